/* SPDX-License-Identifier: Apache-2.0 */
/* invalid.h - warns of a field that has no effect.  The program works
 * nonetheless, and may pass the field with each message.  So a node logs each
 * such warning only once.
 *
 * Thread: any. */
#ifndef HTI_ACTOR_STATE_INVALID_H
#define HTI_ACTOR_STATE_INVALID_H

#include <hardtack/actor.h>

/* Logs HT-INVALID, unless why is NULL.  type is the name of the struct.  why
 * must be a string literal, because its address identifies the warning. */
void hti_warn_once(ht_node *node, const char *type, const char *why);
/* Between these two calls, this thread's hti_warn_once() only keeps its last
 * warning, and the second call logs it.  They surround a lock, because the
 * program's log function may block. */
void hti_warnings_hold(void);
void hti_warnings_release(ht_node *node);

#endif /* HTI_ACTOR_STATE_INVALID_H */
