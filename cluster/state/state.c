/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - basic operations on struct hti_cluster, which holds everything that
 * a node knows about other nodes.  They are used throughout cluster/ to release
 * the cluster lock, draw random numbers, log with a rate limit, get the
 * authentication keys and queue frames for other nodes. */
#include "cluster/state/state.h"

#include <stdarg.h>
#include <stdlib.h>

#define LOG_BURST 10

void hti_cluster_unlock(struct hti_cluster *c)
{
    struct hti_waiters done = TAILQ_HEAD_INITIALIZER(done);
    struct hti_waiter *waiter;

    TAILQ_CONCAT(&done, &c->done, entry);
    pthread_mutex_unlock(&c->lock);
    while ((waiter = TAILQ_FIRST(&done)) != NULL) {
        TAILQ_REMOVE(&done, waiter, entry);
        waiter->on_result(waiter->arg, waiter->err, waiter->text);
        free(waiter);
    }
}

uint64_t hti_cluster_random(struct hti_cluster *c)
{
    uint64_t random;

    hti_rt_random(c->node, &random, sizeof random);
    return random;
}

bool hti_cluster_log_limited(struct hti_cluster *c,
                             struct hti_log_limit *limit,
                             ht_log_level level,
                             const char *id,
                             const char *format,
                             ...)
{
    unsigned suppressed = 0;
    uint64_t reason;
    va_list args;

    va_start(args, format);
    reason =
        hti_log_reason_of_line(level, limit == &c->log_refused, format, args);
    va_end(args);
    if (hti_log_allow_for(limit, reason, ht_now_ms(c->node), LOG_BURST,
                          &suppressed)) {
        va_start(args, format);
        hti_log_left_out(hti_rt_log(c->node), level, id, suppressed, format,
                         args);
        va_end(args);
        return true;
    }
    return false;
}

struct hti_keyring *hti_cluster_keys(struct hti_cluster *c)
{
    struct hti_keyring *keys;

    pthread_mutex_lock(&c->lock);
    keys = hti_keyring_ref(c->keys);
    hti_cluster_unlock(c);
    return keys;
}

ht_err hti_route_push(struct hti_cluster *c,
                      uint64_t handle,
                      struct hti_frame *frame,
                      enum hti_budget budget)
{
    struct hti_route route;
    ht_err err = hti_slots_route(&c->slots, handle, &route);

    if (err != HT_OK) {
        hti_frame_free(frame);
        return err;
    }
    err = hti_route_push_inside(&route, frame, budget);
    hti_outbox_leave(route.outbox);
    return err;
}
