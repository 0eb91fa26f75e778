/* SPDX-License-Identifier: Apache-2.0 */
/* inbox_turn.c - the turns of an actor that has an inbox.
 *
 * A callback that waits is spread over several turns, perhaps on several
 * threads.  So everything that concerns the thread or its scheduler is done
 * here, on the thread's own stack, around each part of the callback. */
#include "actor/fiber.h"
#include "actor/inbox.h"
#include "actor/lend.h"
#include "actor/relation.h"
#include "actor/trace.h"
#include "actor/wait.h"

/* ---- one callback ------------------------------------------------------- */

static void call_back(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);

    if (in->item == NULL) {
        in->result = a->behavior->init(a, a->state);
    } else if (a->behavior->handle_batch != NULL &&
               in->item->kind == HTI_ITEM_MESSAGE) {
        in->result = hti_batch_run(a, hti_msg_of(in->item));
    } else {
        in->result = hti_item_run(a, in->item);
    }
    a->serving = 0; /* of ht_receive() */
    /* A layer must not keep what a cancelled callback has half done. */
    if (a->layer != NULL && in->item != NULL && in->result == HT_OK &&
        a->life == HTI_LIFE_ALIVE && !in->cancelled) {
        in->result = a->layer->after(a);
    }
}

/* To return after each callback would cost a wrong prediction. */
static HTI_FLAT void on_stack(void *fiber)
{
    const struct hti_fiber *f = fiber;

    while (f->actor != NULL) {
        call_back(f->actor);
        (void)hti_stack_suspend(f->stack);
    }
}

static void begin(ht_actor *a, struct hti_inbox *in, struct hti_item *item)
{
    in->item = item;
    in->word = item != NULL ? hti_item_word(item) : "(init)";
    in->frees_item = item != NULL && hti_item_outlives_run(item);
    in->cancelled = false;
    in->fiber = in->waits ? hti_fiber_take(a, on_stack) : NULL;
}

/* Run the callback until it returns (true) or waits. */
static inline bool proceed(ht_actor *a, struct hti_inbox *in)
{
    if (in->fiber == NULL) {
        call_back(a);
        return true;
    }
    if (in->fiber->trace.hops != 0) {
        hti_thread.trace = in->fiber->trace;
        in->fiber->trace.hops = 0;
    }
    hti_stack_run(in->fiber->stack, in->result);
    if (hti_inbox_wait(in) != NULL) {
        in->fiber->trace = hti_thread.trace;
        return false;
    }
    hti_fiber_give_back(in->fiber);
    in->fiber = NULL;
    if (in->received != NULL) {
        ht_msg_free(in->received);
        in->received = NULL;
    }
    return true;
}

ht_err hti_inbox_run_init(ht_actor *a)
{
    struct hti_inbox *in = hti_inbox_of(a);

    in->idle = false;
    begin(a, in, NULL);
    return proceed(a, in) ? in->result : HT_OK;
}

static void finish(ht_actor *a, const struct hti_inbox *in)
{
    static const ht_behavior without_terminate = {0};

    if (in->frees_item) {
        hti_item_free(in->item);
    }
    if (in->result == HT_OK || a->life != HTI_LIFE_ALIVE) {
        return;
    }
    if (in->item == NULL) {
        a->behavior = &without_terminate;
    }
    if (!in->cancelled) {
        hti_actor_end(a, &(ht_exit){HT_EXIT_FAILED, ht_strerror(in->result)});
        return;
    }
    /* It ends for the reason that has cancelled its wait.  A drain must not go
     * on to functions of ht_run_in() after an error. */
    (void)hti_actor_control(a->node, a->own_pid, HTI_CONTROL_STOP,
                            HT_EXIT_DRAINED, "drained");
}

static void run(ht_actor *a, struct hti_inbox *in)
{
    ht_actor *outer = hti_thread.actor;
    struct hti_worker *lent = hti_lend(a, in->word);
    bool returned;

    hti_thread.actor = a;
    returned = proceed(a, in);
    hti_thread.actor = outer;
    hti_trace_clear();
    hti_unlend(lent);
    if (returned) {
        finish(a, in);
    }
}

/* ---- turns -------------------------------------------------------------- */

/* False: there is nothing to do now. */
static bool begin_next(ht_actor *a, struct hti_inbox *in)
{
    struct hti_item *item;

    if (atomic_load(&a->control) != 0) {
        hti_actor_obey(a);
    }
    while (a->has_inbox && (item = hti_inbox_take(a)) != NULL) {
        if (item->pid == a->own_pid) {
            hti_inbox_count(a, item);
            begin(a, in, item);
            return true;
        }
        hti_item_bounce(a->node, item);
    }
    return false;
}

/* Whether a callback can begin or go on.  This look covers all wakes so far:
 * otherwise each would cost another turn, in which there is nothing to do. */
static bool find_work(ht_actor *a, struct hti_inbox *in)
{
    if (hti_inbox_wait(in) == NULL && begin_next(a, in)) {
        return true;
    }
    if (atomic_load(&a->run_state) != HTI_RUN_RUNNING) {
        atomic_exchange(&a->run_state, HTI_RUN_RUNNING);
    }
    return hti_inbox_wait(in) != NULL ? hti_wait_poll(a) : begin_next(a, in);
}

HTI_FLAT unsigned hti_inbox_handle(ht_actor *a, unsigned limit)
{
    struct hti_inbox *in = hti_inbox_of(a);
    unsigned n = 0;

    in->idle = false;
    while (n < limit && !hti_thread.end_turn) {
        if (!find_work(a, in)) {
            in->idle = true;
            break;
        }
        run(a, in);
        n++;
    }
    if (atomic_load(&a->waiters)) {
        hti_relation_check_writable(a);
    }
    return n;
}

/* Whatever can end a wait wakes the actor, and then the exchange fails. */
void hti_inbox_let_go(ht_actor *a)
{
    unsigned running = HTI_RUN_RUNNING;

    if (!hti_inbox_of(a)->idle || hti_inbox_has_new(a) ||
        !atomic_compare_exchange_strong(&a->run_state, &running,
                                        HTI_RUN_IDLE)) {
        atomic_exchange(&a->run_state, HTI_RUN_QUEUED);
        hti_schedule(a);
    }
}
