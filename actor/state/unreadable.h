/* SPDX-License-Identifier: Apache-2.0 */
/* unreadable.h - carries the reason why ht_serve() cannot decode a request to
 * the code that answers or logs its HT_EARGS.  ht_serve() must not answer the
 * call itself, because the handler around it may want to do that.
 *
 * A request is identified by its actor and a key.  The key is the number of a
 * call, or the address of a cast's message.
 *
 * Thread: the actor's runner.  Each thread keeps only its last reason. */
#ifndef HTI_ACTOR_STATE_UNREADABLE_H
#define HTI_ACTOR_STATE_UNREADABLE_H

#include <hardtack/actor.h>

void hti_unreadable_keep(const ht_actor *actor, uint64_t key, const char *why);
/* Returns the reason that was kept for this request, or "", and forgets it. The
 * text is valid until the next hti_unreadable_keep(). */
const char *hti_unreadable_take(const ht_actor *actor, uint64_t key);

#endif /* HTI_ACTOR_STATE_UNREADABLE_H */
