/* SPDX-License-Identifier: Apache-2.0 */
/* socket.h - wraps the socket calls that both a node and its HTTP gateway need:
 * listening, accepting and sending.  All sockets are non-blocking.
 *
 * Thread: any. */
#ifndef HTI_NODE_OS_SOCKET_H
#define HTI_NODE_OS_SOCKET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/uio.h>

/* Marks a descriptor that a forked child must not keep, and returns it.  fd may
 * be -1.  ht_node_forked() closes the marked descriptors. */
int hti_fd_mark(int fd);
/* Closes every marked descriptor of the process.  It is async-signal-safe. */
void hti_fd_close_marked(void);

/* Listens on a TCP port.  If ip is NULL, it listens on all IPv4 and IPv6
 * addresses.  If port is 0, the system chooses a free port.  With shared, other
 * sockets of this user may listen on the port too.  Returns the socket and its
 * address, or -1 with errno set. */
int hti_listen(const char *ip,
               int port,
               bool shared,
               struct sockaddr_storage *ret_address);
/* Returns a new connection and its peer's address, or -1 with errno set.
 * EAGAIN means that no connection is waiting. */
int hti_accept(int fd, struct sockaddr_storage *ret_peer);
/* Returns the number of bytes that the socket took, or -1 with errno set. */
ssize_t hti_send(int fd, struct iovec *iov, unsigned count);
/* Returns the shortest round trip that the kernel has measured on the socket.
 * Returns 0 if it is unknown, as for a Unix socket. */
uint64_t hti_rtt_ns(int fd);
/* Returns how many packets have arrived behind a lost one so far.  Returns 0 if
 * that is unknown, as before Linux 5.4. */
uint32_t hti_packets_out_of_order(int fd);

#endif /* HTI_NODE_OS_SOCKET_H */
