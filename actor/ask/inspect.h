/* SPDX-License-Identifier: Apache-2.0 */
/* inspect.h - lets one actor ask for the inspection of another
 * (inspect/inspect.h).
 *
 * Thread: the runner of the asking actor. */
#ifndef HTI_ACTOR_ASK_INSPECT_H
#define HTI_ACTOR_ASK_INSPECT_H

#include "actor/inspect/inspect.h"

/* Begins an inspection, which must be zero except for its pid.  on_done runs as
 * the reply to a call of self, when the results are complete or wait_ms have
 * passed.  Fails as ht_call_async() does.  Whatever it returns, call
 * hti_inspection_stop() before the struct is freed. */
ht_err hti_inspection_start(ht_actor *self,
                            struct hti_inspection *inspection,
                            uint32_t wait_ms,
                            ht_reply_fn on_done,
                            void *arg,
                            ht_call_id *ret_call);

#endif /* HTI_ACTOR_ASK_INSPECT_H */
