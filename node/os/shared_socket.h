/* SPDX-License-Identifier: Apache-2.0 */
/* shared_socket.h - a Unix socket that carries its data through shared memory
 * if both ends agree to.  Each direction then has its own ring buffer (ring.h),
 * and the socket is used only for wakeups and to signal the end of the
 * connection.
 *
 * The two ends negotiate by passing file descriptors.  A program that does not
 * ask to receive descriptors never sees them, and simply keeps using the
 * socket.
 *
 * 1. One end *offers*: it attaches a sealed memfd containing both rings to a
 *    write.
 * 2. The other end validates and maps the memory, and then *switches*: it sends
 *    a single byte with the memfd attached, and writes all later data to its
 *    ring.
 * 3. When the first end has read that byte, it switches in the same way.
 *
 * A read from a Unix socket stops after the bytes that carry a descriptor, so
 * the reader knows exactly where in the stream the other end switched.  From
 * then on, every byte on the socket is a wakeup.
 *
 * Thread: one reader and one writer at a time.  None of these functions
 * blocks. */
#ifndef HTI_NODE_OS_SHARED_SOCKET_H
#define HTI_NODE_OS_SHARED_SOCKET_H

#include "node/os/ring.h"

struct hti_shared_socket;

/* Wraps a connected Unix socket, which the caller continues to own.  One of the
 * two ends must set `is_offerer`.  Returns NULL if the other end belongs to a
 * different user, or if out of memory, in which case the caller should use the
 * socket directly. */
struct hti_shared_socket *hti_shared_socket_new(int fd, bool is_offerer);
void hti_shared_socket_free(struct hti_shared_socket *s); /* accepts NULL */

/* ---- the writing thread ------------------------------------------------- */

/* Arranges for the offerer's next write to carry the offer of shared memory.
 * Only the first call has any effect. */
void hti_shared_socket_offer(struct hti_shared_socket *s);
/* Writes data, like writev() on a non-blocking socket. */
ssize_t hti_shared_socket_write(struct hti_shared_socket *s,
                                struct iovec *iov,
                                unsigned count);
/* Returns whether writes now go to the ring.  If so, the descriptor being
 * writable says nothing about whether there is room. */
bool hti_shared_socket_writes_ring(const struct hti_shared_socket *s);
/* Requests a wakeup for when the ring has room, after a write has filled it.
 * Returns true if there is room already.  Otherwise the descriptor becomes
 * readable once there is. */
bool hti_shared_socket_await_room(struct hti_shared_socket *s);

/* ---- the reading thread ------------------------------------------------- */

/* Reads data, like readv() on a non-blocking socket.  Fails with EPROTO if the
 * ring is corrupt.  Set `is_readable` if the descriptor was reported as
 * readable.  Otherwise a read from the ring makes no system call, unless it has
 * to wake the other end. */
ssize_t hti_shared_socket_read(struct hti_shared_socket *s,
                               struct iovec *iov,
                               unsigned count,
                               bool is_readable);
/* Returns whether reads now come from the ring.  If so, new data makes the
 * descriptor readable only after hti_shared_socket_poll() has been called with
 * `sleeps` set. */
bool hti_shared_socket_reads_ring(const struct hti_shared_socket *s);
/* Returns whether the ring has data to read.  Set `sleeps` if the caller is
 * about to sleep, so that the other end makes the descriptor readable when it
 * next writes. */
bool hti_shared_socket_poll(struct hti_shared_socket *s, bool sleeps);

#endif /* HTI_NODE_OS_SHARED_SOCKET_H */
