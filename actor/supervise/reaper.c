/* SPDX-License-Identifier: Apache-2.0 */
/* reaper.c - the actor that stops a supervisor's children after the supervisor
 * has ended.  See reaper.h. */
#include "actor/supervise/reaper.h"

#include <stdlib.h>

#include "actor/run/lifecycle.h"
#include "actor/run/stop_pace.h"
#include "actor/state/state.h"
#include "actor/supervise/child_proxy.h"

static void stop_at_once(ht_actor *self, ht_ref ref)
{
    (void)hti_supervised_stop(self, ref, HT_INFINITE, true);
}

struct child {
    struct hti_reap reap;
    ht_timer_id timer; /* kills the child when it fires; id is 0 if unset */
};

/* The state of a reaper.  The children at indexes `first` to `left - 1` are the
 * batch currently being stopped.  We monitor only the last of them.  If another
 * one ends earlier, its monitor will fire as soon as we create it. */
struct reaper {
    size_t first, left;
    struct hti_stop_pace pace;
    ht_monitor_id monitor;
    struct child children[];
};

static void stop_batch(ht_actor *self, struct reaper *reaper)
{
    bool are_alike = reaper->children[reaper->left - 1].reap.behavior ==
                     reaper->children[reaper->left / 2].reap.behavior;
    size_t count =
        hti_stop_pace_next(&reaper->pace, self->node, reaper->left, are_alike);

    while (count-- > 0) {
        struct child *child = &reaper->children[--reaper->first];

        child->timer = hti_supervised_stop(self, child->reap.ref,
                                           child->reap.shutdown_ms, true);
    }
}

/* Monitors the last remaining child.  If the previous batch is finished, this
 * also starts stopping the next one. */
static ht_err reap_last(ht_actor *self, struct reaper *reaper)
{
    const struct child *child = &reaper->children[reaper->left - 1];
    ht_err err = ht_monitor(self, child->reap.ref, &reaper->monitor);

    if (err == HT_OK && reaper->first == reaper->left) {
        stop_batch(self, reaper);
    }
    return err;
}

static ht_err reaper_init(ht_actor *self, void *arg)
{
    ht_set_state(self, arg);
    return reap_last(self, arg);
}

static ht_err reaper_event(ht_actor *self, const ht_event *event)
{
    struct reaper *reaper = ht_state(self);

    if (event->kind == HT_EVENT_TIMER) {
        for (size_t i = reaper->first; i < reaper->left; i++) {
            if (reaper->children[i].timer.id == event->u.timer.timer.id) {
                ht_kill(self->node, reaper->children[i].reap.ref);
            }
        }
    } else if (event->kind == HT_EVENT_DOWN &&
               event->u.down.monitor.id == reaper->monitor.id) {
        ht_timer_cancel(self, reaper->children[--reaper->left].timer);
        if (reaper->left > 0) {
            return reap_last(self, reaper);
        }
        ht_stop(ht_actor_node(self), ht_self(self), NULL);
    }
    return HT_OK;
}

static void reaper_terminate(ht_actor *self, const ht_exit *)
{
    struct reaper *reaper = ht_state(self);

    /* If the reaper itself is ended early, tell all the remaining children to
     * stop now. */
    while (reaper->left > 0) {
        stop_at_once(self, reaper->children[--reaper->left].reap.ref);
    }
    free(reaper);
}

void hti_reap(ht_node *node, const struct hti_reap *children, size_t count)
{
    static const ht_behavior behavior = {.init = reaper_init,
                                         .on_event = reaper_event,
                                         .terminate = reaper_terminate};
    ht_actor_spec spec = {.behavior = &behavior,
                          .link = true,
                          .trap_exit = true,
                          .local_only = true};
    struct reaper *reaper;
    ht_ref ref;

    if (count == 0) {
        return;
    }
    reaper = calloc(1, sizeof *reaper + count * sizeof reaper->children[0]);
    if (reaper != NULL) {
        reaper->first = reaper->left = count;
        for (size_t i = 0; i < count; i++) {
            reaper->children[i].reap = children[i];
        }
        spec.arg = reaper;
        if (hti_spawn_flagged(node, &spec, HTI_ACTOR_REAPER | HTI_ACTOR_SYSTEM,
                              &ref) == HT_OK) {
            return;
        }
        free(reaper);
    }
    while (count > 0) {
        stop_at_once(ht_current(), children[--count].ref);
    }
}
