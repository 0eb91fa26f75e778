/* SPDX-License-Identifier: Apache-2.0 */
/* reaper.h - a reaper is an actor that stops the children of a supervisor that
 * has ended.  It stops them from the last to the first, in batches if time is
 * short (run/stop_pace.h), and gives each its shutdown time.  The actor
 * that starts a reaper owns it (run/exit.c), so the end of that actor is
 * reported only after the last child's.
 *
 * Thread: start it from a callback.  Lifetime: until the last child has
 * ended. */
#ifndef HTI_ACTOR_SUPERVISE_REAPER_H
#define HTI_ACTOR_SUPERVISE_REAPER_H

#include <hardtack.h>

#define HTI_SHUTDOWN_MS_DEFAULT 5000

struct hti_reap {
    ht_ref ref;
    uint32_t shutdown_ms;
    const ht_behavior *behavior; /* It is only compared, and may be NULL. */
};

/* Starts a reaper, even while the node is stopping.  The array is copied.  If
 * there is no memory for a reaper, all children are told to stop at once. */
void hti_reap(ht_node *node, const struct hti_reap *children, size_t count);

#endif /* HTI_ACTOR_SUPERVISE_REAPER_H */
