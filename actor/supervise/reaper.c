/* SPDX-License-Identifier: Apache-2.0 */
/* reaper.c - the actor that stops the children of a supervisor that has ended
 * (reaper.h). */
#include "actor/supervise/reaper.h"

#include <stdlib.h>
#include <string.h>

#include "actor/lifecycle/lifecycle.h"
#include "actor/state/state.h"
#include "actor/supervise/deputy.h"

static void stop_at_once(ht_actor *self, ht_ref ref)
{
    (void)hti_supervised_stop(self, ref, HT_INFINITE, true);
}

struct reaper {
    size_t left; /* children[left - 1] is being stopped */
    ht_monitor_id monitor;
    ht_timer_id timer; /* 0: none */
    struct hti_reap children[];
};

/* Stop the last child that is left. */
static ht_err reap_last(ht_actor *self, struct reaper *reaper)
{
    const struct hti_reap *child = &reaper->children[reaper->left - 1];
    ht_err err = ht_monitor(self, child->ref, &reaper->monitor);

    if (err == HT_OK) {
        reaper->timer =
            hti_supervised_stop(self, child->ref, child->shutdown_ms, true);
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

    if (reaper->left == 0) {
        return HT_OK;
    }
    if (event->kind == HT_EVENT_TIMER &&
        event->u.timer.timer.id == reaper->timer.id) {
        reaper->timer.id = 0;
        ht_kill(ht_actor_node(self), reaper->children[reaper->left - 1].ref);
    } else if (event->kind == HT_EVENT_DOWN &&
               event->u.down.monitor.id == reaper->monitor.id) {
        if (reaper->timer.id != 0) {
            ht_timer_cancel(self, reaper->timer);
            reaper->timer.id = 0;
        }
        reaper->left--;
        if (reaper->left > 0) {
            return reap_last(self, reaper);
        }
        ht_stop(ht_actor_node(self), ht_self(self), NULL);
    }
    return HT_OK;
}

static void reaper_terminate(ht_actor *self, const ht_exit *why)
{
    struct reaper *reaper = ht_state(self);

    (void)why;
    /* If the reaper itself is ended early, the others are told to stop at
     * once. */
    while (reaper->left > 0) {
        stop_at_once(self, reaper->children[--reaper->left].ref);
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
    reaper = calloc(1, sizeof *reaper + count * sizeof *children);
    if (reaper != NULL) {
        reaper->left = count;
        memcpy(reaper->children, children, count * sizeof *children);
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
