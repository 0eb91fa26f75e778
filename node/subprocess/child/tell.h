/* SPDX-License-Identifier: Apache-2.0 */
/* tell.h - sends reports (report.h) from a subprocess to its parent.
 *
 * These functions may be called from any thread, but only in a subprocess, and
 * only after hti_tell_joined(). */
#ifndef HTI_NODE_SUBPROCESS_CHILD_TELL_H
#define HTI_NODE_SUBPROCESS_CHILD_TELL_H

#include <hardtack/node.h>

#include "node/subprocess/child/report.h"

/* Announces this process to the parent, and installs handlers that report a
 * later crash, or a call to exit() from a callback. */
void hti_tell_joined(void);
/* Sends a heartbeat, which includes the node's current fault, if any. */
void hti_tell_beat(ht_node *node);
void hti_tell_metrics(ht_node *node);
/* Names the actors that have work, if there are any. */
void hti_tell_busy(ht_node *node);
void hti_tell_failed(const char *why);
/* Reports that the process is shutting down cleanly in response to a signal. */
void hti_tell_terminated(void);
/* Reports why the process is about to kill itself.  If no callback is to blame,
 * no signal handler will run, so this also sends the crash report. */
void hti_tell_cause(enum hti_cause cause, bool blames_callback);

/* An ht_log_fn that forwards log lines to the parent.  It never blocks: if the
 * pipe is full, the line is dropped and counted as lost. */
void hti_tell_log(ht_log_level level,
                  const char *id,
                  const char *text,
                  void *arg);
void hti_tell_set_log_level(unsigned level);

#endif /* HTI_NODE_SUBPROCESS_CHILD_TELL_H */
