/* SPDX-License-Identifier: Apache-2.0 */
/* courier.h - passes the descriptors of carried actors between a parent and its
 * subprocess (subprocess/wire/carry.h).  They need a socket of their own, of
 * the type SOCK_SEQPACKET, since the records may travel in shared memory.
 *
 * Thread: any. */
#ifndef HTI_NODE_SUBPROCESS_TRANSPORT_COURIER_H
#define HTI_NODE_SUBPROCESS_TRANSPORT_COURIER_H

#include <sys/types.h>

#include "subprocess/wire/carry.h"

/* The kernel passes so many descriptors in one message. */
#define HTI_FDS_AT_ONCE 253

extern const struct hti_courier_ops hti_courier_ops;

/* Sends one byte with 1 to HTI_FDS_AT_ONCE descriptors, without blocking.
 * Returns false, with errno set, after an error. */
bool hti_fds_send(int socket, const int *fds, size_t count);
/* Receives such a byte, with the flags of recv().  Returns how many descriptors
 * have come with it, or -1 if no byte has. */
ssize_t hti_fds_receive(int socket, int fds[HTI_FDS_AT_ONCE], int flags);

#endif /* HTI_NODE_SUBPROCESS_TRANSPORT_COURIER_H */
