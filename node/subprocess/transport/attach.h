/* SPDX-License-Identifier: Apache-2.0 */
/* attach.h - connects the parent's side of a subprocess
 * (subprocess/child_process.h) to a socket.
 *
 * Thread: any. */
#ifndef NODE_SUBPROCESS_TRANSPORT_ATTACH_H
#define NODE_SUBPROCESS_TRANSPORT_ATTACH_H

#include "subprocess/child_process.h"

/* Creates the parent's state for a new process of the subprocess.  fd is the
 * parent's end of a socketpair(AF_UNIX, SOCK_STREAM), and the function takes
 * ownership of it, also if it fails.  The process need not have started yet.
 * settings, of at most 1 MiB, are copied and become hti_parent.settings in the
 * process.
 *
 * Fails with HT_EBUSY if the node has 255 processes, and with HT_ECLOSED,
 * HT_EIO or HT_ENOMEM. */
HT_MUSTUSE ht_err
hti_child_process_attach(struct hti_configured_subprocess *subprocess,
                         int fd,
                         ht_bytes settings,
                         const struct hti_child_process_ops *ops,
                         void *arg,
                         struct hti_child_process **ret_process);

#endif /* NODE_SUBPROCESS_TRANSPORT_ATTACH_H */
