/* SPDX-License-Identifier: Apache-2.0 */
/* slow_plugin - an untyped actor, "slow", for tests of whole programs:
 *
 *   Slow  answers "done" after the plugin's argument, in milliseconds
 *   Busy  computes for as long, and answers nothing
 *   Echo  answers with its argument block
 */
#include <hardtack/plugin.h>

#include <stdlib.h>
#include <time.h>

static uint32_t delay_ms;

static uint64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void compute(void)
{
    uint64_t end = now_ms() + delay_ms;

    while (now_ms() < end) {
    }
}

static ht_err slow_handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *variant = ht_msg_variant(msg);
    ht_timer_id timer;

    if (variant[0] == 'B') {
        compute();
    }
    if (call.id == 0) {
        return HT_OK;
    }
    if (variant[0] == 'E') {
        ht_bytes args = ht_msg_args(msg);
        return ht_reply_ok(self, call, args.data, args.len);
    }
    return ht_timer_start(self, delay_ms, 0, (void *)(uintptr_t)call.id,
                          &timer);
}

static ht_err slow_on_event(ht_actor *self, const ht_event *event)
{
    if (event->kind == HT_EVENT_TIMER) {
        ht_call call = {(uintptr_t)event->u.timer.arg};

        (void)ht_reply_ok(self, call, "done", 4);
    }
    return HT_OK;
}

static ht_err slow_start(ht_node *node, const char *args)
{
    static const ht_behavior behavior = {.handle = slow_handle,
                                         .on_event = slow_on_event};
    ht_actor_spec spec = {.behavior = &behavior, .name = "slow"};
    ht_ref ref;

    delay_ms = (uint32_t)strtoul(args, NULL, 10);
    return ht_spawn(node, &spec, &ref);
}

HT_PLUGIN = {HT_PLUGIN_ABI, "slow", slow_start, NULL};
