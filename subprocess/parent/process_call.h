/* SPDX-License-Identifier: Apache-2.0 */
/* process_call.h - lets an actor of the parent call a subprocess as a whole.
 *
 * Such a call has the pid 0 as its target, and passes through no stand-in, so
 * no full mailbox holds it up.  The subprocess gives it to a new actor with the
 * behavior ht_node.inspector.  A process of release 0.3.0 answers HT_ENOPROC
 * without a reason.
 *
 * A process is named by the number that its pids have (hti_pid_process()). */
#ifndef HTI_SUBPROCESS_PARENT_PROCESS_CALL_H
#define HTI_SUBPROCESS_PARENT_PROCESS_CALL_H

#include <hardtack/actor.h>

/* Returns the lowest number of a process that is at least `from`, and writes
 * the name of its subprocess.  Returns 0 if there is none.  Any thread may call
 * it. */
unsigned
hti_process_next(ht_node *node, unsigned from, char *name, size_t name_size);

struct hti_process_call {
    unsigned process;
    const char *method;
    ht_bytes args;
    uint32_t timeout_ms;
};

/* Works like ht_call_async().  Fails with HT_ENOPROC if the process is gone. */
ht_err hti_process_call(ht_actor *self,
                        const struct hti_process_call *what,
                        ht_reply_fn on_reply,
                        void *arg,
                        ht_call_id *ret_call);

#endif /* HTI_SUBPROCESS_PARENT_PROCESS_CALL_H */
