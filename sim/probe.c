/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c - implements the probes of hardtack/test.h.  A probe is an actor that
 * records the messages it receives, and acts on behalf of the test. */
#include <stdlib.h>
#include <string.h>

#include "sim/cluster.h"

#define KEPT_MAX 65536

/* A recorded event that is waiting for the test to read it. */
struct kept {
    STAILQ_ENTRY(kept) link;
    ht_probe_event event;
    alignas(max_align_t) char bytes[]; /* the event's data, then its text */
};

struct ht_probe {
    SLIST_ENTRY(ht_probe) link;
    ht_sim *sim;
    ht_node *node; /* NULL once the probe's actor has ended */
    ht_ref ref;
    STAILQ_HEAD(, kept) kept;
    size_t kept_count;
    struct kept *taken;
};

/* ---- the actor ---------------------------------------------------------- */

static void record_event(ht_probe *probe, ht_probe_event event)
{
    size_t len = event.data.len, text_len = strlen(event.text);
    struct kept *kept = sim_need(calloc(1, sizeof(*kept) + len + text_len + 2));

    if (len > 0) {
        memcpy(kept->bytes, event.data.data, len);
    }
    event.at_ms = ht_sim_now_ms(probe->sim);
    event.data.data = kept->bytes;
    event.text = memcpy(kept->bytes + len + 1, event.text, text_len + 1);
    kept->event = event;
    STAILQ_INSERT_TAIL(&probe->kept, kept, link);
    if (++probe->kept_count > KEPT_MAX) {
        ht_sim_fail(probe->sim, "a probe keeps over %d events", KEPT_MAX);
    }
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    record_event(ht_state(self), (ht_probe_event){.kind = HT_PROBE_MESSAGE,
                                                  .from = ht_msg_from(msg),
                                                  .text = ht_msg_variant(msg),
                                                  .data = ht_msg_args(msg),
                                                  .call = call});
    return HT_OK;
}

static void on_reply(ht_actor *self, const ht_reply *reply, void *)
{
    record_event(ht_state(self),
                 (ht_probe_event){.kind = HT_PROBE_REPLY,
                                  .text = reply->reason,
                                  .data = {reply->data, reply->len},
                                  .err = reply->err});
}

static ht_err on_event(ht_actor *self, const ht_event *event)
{
    if (event->kind == HT_EVENT_DOWN) {
        record_event(ht_state(self),
                     (ht_probe_event){.kind = HT_PROBE_DOWN,
                                      .from = event->u.down.ref,
                                      .text = event->u.down.why.text,
                                      .exit = event->u.down.why.kind});
    }
    return HT_OK;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    ((ht_probe *)ht_state(self))->node = NULL;
}

ht_probe *ht_probe_new(ht_sim *sim, unsigned node, const char *name)
{
    static const ht_behavior behavior = {
        .handle = handle, .on_event = on_event, .terminate = terminate};
    ht_probe *probe = sim_need(malloc(sizeof(*probe)));
    const ht_actor_spec spec = {
        .name = name, .behavior = &behavior, .arg = probe};

    *probe = (ht_probe){.sim = sim, .node = ht_sim_node(sim, node)};
    STAILQ_INIT(&probe->kept);
    SLIST_INSERT_HEAD(&sim->probes, probe, link);
    HT_SIM_OK(sim, ht_spawn(probe->node, &spec, &probe->ref));
    return probe;
}

ht_ref ht_probe_ref(const ht_probe *probe)
{
    return probe->ref;
}

/* ---- reading recorded events --------------------------------------------- */

static bool has_any(void *probe)
{
    return !STAILQ_EMPTY(&((ht_probe *)probe)->kept);
}

/* Removes and returns the oldest recorded event, and frees the one that was
 * returned last time. */
static const ht_probe_event *pop_event(ht_probe *probe)
{
    free(probe->taken);
    probe->taken = STAILQ_FIRST(&probe->kept);
    STAILQ_REMOVE_HEAD(&probe->kept, link);
    probe->kept_count--;
    return &probe->taken->event;
}

const ht_probe_event *ht_probe_next(ht_probe *probe, uint32_t within_ms)
{
    return ht_sim_until(probe->sim, has_any, probe, within_ms)
               ? pop_event(probe)
               : NULL;
}

const ht_probe_event *
ht_probe_expect(ht_probe *probe, const char *variant, uint32_t within_ms)
{
    static const char *const kinds[] = {[HT_PROBE_MESSAGE] = "message",
                                        [HT_PROBE_REPLY] = "reply",
                                        [HT_PROBE_DOWN] = "down"};
    const ht_probe_event *event = ht_probe_next(probe, within_ms);

    if (event == NULL) {
        ht_sim_fail(probe->sim,
                    "a probe expects \"%s\", and gets nothing in %u ms",
                    variant, within_ms);
    }
    if (event->kind != HT_PROBE_MESSAGE || strcmp(event->text, variant) != 0) {
        ht_sim_fail(probe->sim,
                    "a probe expects \"%s\", and gets the %s \"%s\"", variant,
                    kinds[event->kind], event->text);
    }
    return event;
}

void sim_probes_free(ht_sim *sim)
{
    ht_probe *probe;

    while ((probe = SLIST_FIRST(&sim->probes)) != NULL) {
        SLIST_REMOVE_HEAD(&sim->probes, link);
        while (has_any(probe)) {
            (void)pop_event(probe);
        }
        free(probe->taken);
        free(probe);
    }
}

/* ---- acting on behalf of the test ---------------------------------------- */

/* A request to run a function in the probe's actor.  It is sent as an internal
 * message (a letter), so that a full mailbox cannot reject it. */
struct order {
    ht_err (*fn)(ht_actor *self, void *arg);
    void *arg;
    ht_err err;
    bool done;
};

static void finish(void *order)
{
    ((struct order *)order)->done = true;
}

static bool is_done(void *order)
{
    return ((struct order *)order)->done;
}

static ht_err run_order(ht_actor *self, void *letter)
{
    struct order *order = letter;

    order->err = order->fn(self, order->arg);
    finish(order);
    return HT_OK;
}

ht_err ht_probe_run(ht_probe *probe,
                    ht_err (*fn)(ht_actor *self, void *arg),
                    void *arg)
{
    struct order *order = sim_need(ht_letter_new(sizeof(*order)));
    ht_err err;

    *order = (struct order){.fn = fn, .arg = arg, .err = HT_ENOPROC};
    if (probe->node != NULL) {
        ht_letter_send(probe->node, probe->ref, order, run_order, finish);
        (void)!ht_sim_until(probe->sim, is_done, order, HT_INFINITE);
    }
    err = order->err;
    ht_letter_free(order);
    return err;
}

struct sending {
    ht_ref to;
    const char *text;
    ht_bytes data;
    uint32_t timeout_ms;
    ht_call call;
    ht_err code;
};

static ht_err do_cast(ht_actor *self, void *arg)
{
    const struct sending *s = arg;

    return ht_cast(ht_actor_node(self), s->to, s->text, s->data.data,
                   s->data.len);
}

static ht_err do_call(ht_actor *self, void *arg)
{
    const struct sending *s = arg;

    return ht_call_async(self, s->to, s->text, s->data.data, s->data.len,
                         s->timeout_ms, on_reply, NULL, NULL);
}

static ht_err do_reply(ht_actor *self, void *arg)
{
    const struct sending *s = arg;

    return ht_reply_ok(self, s->call, s->data.data, s->data.len);
}

static ht_err do_refuse(ht_actor *self, void *arg)
{
    const struct sending *s = arg;

    return ht_reply_error(self, s->call, s->code, s->text);
}

static ht_err do_monitor(ht_actor *self, void *ref)
{
    ht_monitor_id monitor;

    return ht_monitor(self, *(ht_ref *)ref, &monitor);
}

ht_err ht_probe_cast(ht_probe *probe,
                     ht_ref to,
                     const char *variant,
                     const void *args,
                     size_t args_len)
{
    struct sending s = {.to = to, .text = variant, .data = {args, args_len}};

    return ht_probe_run(probe, do_cast, &s);
}

ht_err ht_probe_call(ht_probe *probe,
                     ht_ref to,
                     const char *variant,
                     const void *args,
                     size_t args_len,
                     uint32_t timeout_ms)
{
    struct sending s = {.to = to,
                        .text = variant,
                        .data = {args, args_len},
                        .timeout_ms = timeout_ms};

    return ht_probe_run(probe, do_call, &s);
}

ht_err
ht_probe_reply(ht_probe *probe, ht_call call, const void *data, size_t len)
{
    struct sending s = {.call = call, .data = {data, len}};

    return ht_probe_run(probe, do_reply, &s);
}

ht_err
ht_probe_refuse(ht_probe *probe, ht_call call, ht_err code, const char *reason)
{
    struct sending s = {.call = call, .code = code, .text = reason};

    return ht_probe_run(probe, do_refuse, &s);
}

ht_err ht_probe_monitor(ht_probe *probe, ht_ref ref)
{
    return ht_probe_run(probe, do_monitor, &ref);
}
