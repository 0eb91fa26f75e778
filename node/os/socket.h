/* SPDX-License-Identifier: Apache-2.0 */
/* socket.h - wrappers for the socket calls that both a node and its HTTP
 * gateway need: listening, accepting and sending.  All sockets are
 * non-blocking.
 *
 * Thread: any. */
#ifndef HTI_NODE_OS_SOCKET_H
#define HTI_NODE_OS_SOCKET_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/uio.h>

/* Marks `fd` as a descriptor that a forked child must not keep, and returns it.
 * `fd` may be -1.  ht_node_forked() closes the marked descriptors. */
int hti_fd_mark(int fd);
/* Closes every descriptor in the process that was marked with hti_fd_mark().
 * This function is async-signal-safe. */
void hti_fd_close_marked(void);

/* Listens on a TCP port.  A NULL `ip` means all IPv4 and IPv6 addresses, and
 * port 0 lets the system choose a free port.  If `shared` is set, other sockets
 * of the same user may listen on the port too (SO_REUSEPORT).  Returns the
 * socket and stores its address in *ret_address, or returns -1 with errno
 * set. */
int hti_listen(const char *ip,
               int port,
               bool shared,
               struct sockaddr_storage *ret_address);
/* Accepts a connection and stores the peer's address in *ret_peer.  Returns the
 * new socket, or -1 with errno set.  EAGAIN means that no connection is
 * pending. */
int hti_accept(int fd, struct sockaddr_storage *ret_peer);
/* Sends data without raising SIGPIPE.  Returns the number of bytes that the
 * socket accepted, or -1 with errno set. */
ssize_t hti_send(int fd, struct iovec *iov, unsigned count);
/* Returns the minimum round-trip time that the kernel has measured on the
 * socket, or 0 if it is unknown, as it is for a Unix socket. */
uint64_t hti_rtt_ns(int fd);
/* Returns the total number of packets received out of order, such as those that
 * follow a lost packet.  Returns 0 if the number is unknown, for example before
 * Linux 5.4. */
uint32_t hti_packets_out_of_order(int fd);

#endif /* HTI_NODE_OS_SOCKET_H */
