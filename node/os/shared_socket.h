/* SPDX-License-Identifier: Apache-2.0 */
/* shared_socket.h - a Unix socket whose bytes travel through shared memory, if
 * both ends agree.  Each direction then has a ring (ring.h), and the socket
 * only carries wakes and the end of the connection.
 *
 * The ends agree by passing descriptors.  A program that does not ask for
 * descriptors never sees them, so older nodes keep using the socket.
 *
 * 1. One end *offers*: it attaches a sealed memfd with both rings to a write.
 * 2. The other end checks and maps the memory, and *switches*: it sends one
 *    byte with the memfd attached.  Its further bytes go into its ring.
 * 3. The first end switches in the same way when it has read that byte.
 *
 * A read from a Unix socket ends with the bytes that carry a descriptor, so the
 * reader knows where the other end has switched.  After that, each byte on the
 * socket is a wake.
 *
 * Thread: one thread at a time may read, and one may write.  No function
 * blocks. */
#ifndef HTI_NODE_OS_SHARED_SOCKET_H
#define HTI_NODE_OS_SHARED_SOCKET_H

#include "node/os/ring.h"

struct hti_shared_socket;

/* Wraps a connected Unix socket, which stays the caller's.  One end must be the
 * offerer.  Returns NULL if the other end belongs to another user, or if memory
 * is short.  The caller then uses the socket directly. */
struct hti_shared_socket *hti_shared_socket_new(int fd, bool is_offerer);
void hti_shared_socket_free(struct hti_shared_socket *s); /* accepts NULL */

/* ---- the writing thread ------------------------------------------------- */

/* Lets the offerer's next write carry the offer.  Only the first call counts.
 */
void hti_shared_socket_offer(struct hti_shared_socket *s);
/* Works like writev() on a socket that does not block. */
ssize_t hti_shared_socket_write(struct hti_shared_socket *s,
                                struct iovec *iov,
                                unsigned count);
/* Whether bytes are written to the ring.  It then means nothing that the
 * descriptor is writable. */
bool hti_shared_socket_writes_ring(const struct hti_shared_socket *s);
/* Call it when a write has filled the ring.  Returns true if there is room
 * again. Otherwise the descriptor becomes readable when there is. */
bool hti_shared_socket_await_room(struct hti_shared_socket *s);

/* ---- the reading thread ------------------------------------------------- */

/* Works like readv() on a socket that does not block, and fails with EPROTO if
 * the ring is damaged.  is_readable says that the descriptor was reported as
 * readable.  Otherwise a read from the ring makes no system call. */
ssize_t hti_shared_socket_read(struct hti_shared_socket *s,
                               struct iovec *iov,
                               unsigned count,
                               bool is_readable);
/* Whether bytes are read from the ring.  The descriptor then becomes readable
 * only after hti_shared_socket_poll() with `sleeps`. */
bool hti_shared_socket_reads_ring(const struct hti_shared_socket *s);
/* Returns whether the ring has bytes to read.  `sleeps` says whether the other
 * end must make the descriptor readable for the next bytes. */
bool hti_shared_socket_poll(struct hti_shared_socket *s, bool sleeps);

#endif /* HTI_NODE_OS_SHARED_SOCKET_H */
