/* SPDX-License-Identifier: Apache-2.0 */
/* supervisor.c - supervisors: actors that start their children in order, and
 * restart them when they end.
 *
 * A supervisor is an ordinary actor that gets an event when a child ends (it
 * traps exits, as in Erlang).  Its restart strategy decides which children are
 * affected, and only marks them with the flags stop_due and start_due.
 * hti_sup_advance() then stops the marked children one at a time, from the last
 * to the first, and waits for each to end.  After that it starts the marked
 * children from the first to the last.
 *
 * A child that has failed restarts after a pause (base/data/backoff.h).  A
 * supervisor may have a restart limit, called its intensity.  If more than that
 * many children end by themselves within period_ms, the supervisor gives up and
 * ends.  However it ends, a helper actor (reaper.h) stops its children in order
 * before that end is reported.
 *
 * A child that may run on another node is represented by a local deputy
 * (deputy.h), which the supervisor treats like any other child.
 *
 * A request to add or remove a child runs inside the supervisor actor, like one
 * of its callbacks, so the supervisor's state needs no lock. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "actor/event/relation.h"
#include "actor/event/timer.h"
#include "actor/registry/directory.h"
#include "actor/run/lifecycle.h"
#include "actor/run/wait.h"
#include "actor/supervise/deputy.h"
#include "actor/supervise/kind.h"
#include "actor/supervise/reaper.h"
#include "base/data/backoff.h"
#include "base/data/table.h"
#include "base/report/invalid.h"
#include "base/text/utf8.h"

#define INTENSITY_MAX     65536
#define PAUSE_MIN_MS      1
#define PERIOD_MS_DEFAULT 5000
/* A pause has this id if there was no memory for its timer.  All such pauses
 * end together, with the supervisor's spare timer. */
#define SPARE_PAUSE UINT64_MAX

/* A caller waits here until a child has been added or removed.  If the wait is
 * cancelled first, the supervisor frees this. */
struct hti_sup_waiter {
    struct hti_wait wait;
    _Atomic bool ended;
    ht_err err;
};

/* Queues of the children that are marked, so that no step looks at all. */
enum hti_sup_queue {
    HTI_SUP_STOPS,
    HTI_SUP_STARTS,
    HTI_SUP_ADDS,
    HTI_SUP_QUEUES
};

struct hti_sup_child {
    UT_hash_handle hh;     /* by id */
    UT_hash_handle by_ref; /* while it runs */
    TAILQ_ENTRY(hti_sup_child) due[HTI_SUP_QUEUES];
    bool queued[HTI_SUP_QUEUES];
    ht_actor_spec actor;    /* its name is in id[] */
    ht_remote_spec *remote; /* NULL: it is a local child */
    ht_restart restart;
    uint32_t shutdown_ms;
    ht_ref ref;     /* none: it does not run */
    bool stop_due;  /* to be stopped */
    bool start_due; /* to be started */
    bool forget;    /* to be removed when it has ended */
    bool added;     /* not started yet: an error goes to the waiter */
    struct hti_sup_waiter *waiter;   /* may be NULL */
    struct hti_child_health *health; /* NULL until a supervisor has it */
    struct hti_backoff backoff;
    ht_timer_id pause; /* it is not started again before that; 0: none */
    char id[];
};
TAILQ_HEAD(hti_sup_children, hti_sup_child);

static const ht_behavior hti_sup_behavior;

/* The end of a child that counts against the intensity. */
struct hti_sup_end {
    uint64_t at_ms;
    /* The subprocess whose crash was the cause, or zeros. */
    uint64_t node;
    unsigned process;
    uintptr_t child; /* This address of the child is never dereferenced. */
};

struct hti_sup {
    ht_actor *self;
    ht_ref parent;
    ht_strategy strategy;
    uint32_t intensity; /* 0: no limit */
    uint32_t period_ms;
    struct hti_sup_child *children; /* in their order */
    struct hti_sup_child *running;
    struct hti_sup_children due[HTI_SUP_QUEUES];
    struct hti_timer *spare;
    size_t pauses;                  /* children that have one */
    struct hti_sup_child *stopping; /* told to stop, not ended yet; or NULL */
    ht_timer_id timer;              /* when stopping is killed; 0: never */
    uint64_t ends;               /* children that ended by themselves, so far */
    struct hti_sup_end latest[]; /* the last `intensity` of them, a ring */
};

/* ---- children ----------------------------------------------------------- */

static const char *hti_sup_id_of(const ht_child_spec *spec)
{
    if (spec->id != NULL) {
        return spec->id;
    }
    return spec->remote != NULL ? spec->remote->name : spec->actor.name;
}

static void hti_sup_child_free(struct hti_sup_child *child)
{
    if (child != NULL) {
        hti_child_health_unref(child->health);
        free(child->remote);
        free(child);
    }
}

static struct hti_sup_child *hti_sup_child_new(const ht_child_spec *spec)
{
    const char *id = hti_sup_id_of(spec), *name = spec->actor.name;
    size_t id_size = strlen(id) + 1;
    size_t name_size = name != NULL ? strlen(name) + 1 : 0;
    struct hti_sup_child *child =
        calloc(1, sizeof *child + id_size + name_size);

    if (child == NULL ||
        (spec->remote != NULL &&
         (child->remote = hti_remote_spec_copy(spec->remote)) == NULL)) {
        hti_sup_child_free(child);
        return NULL;
    }
    memcpy(child->id, id, id_size);
    child->actor = spec->actor;
    child->actor.link = true;
    if (name != NULL) {
        child->actor.name = memcpy(child->id + id_size, name, name_size);
    }
    child->restart = spec->restart;
    child->shutdown_ms =
        spec->shutdown_ms != 0 ? spec->shutdown_ms : HTI_SHUTDOWN_MS_DEFAULT;
    return child;
}

static struct hti_sup_child *hti_sup_child_by_id(struct hti_sup *sup,
                                                 const char *id)
{
    struct hti_sup_child *child;

    HASH_FIND(hh, sup->children, id, (unsigned)strlen(id), child);
    return child;
}

/* HT_EEXIST, HT_ENOMEM. */
static ht_err hti_sup_child_enter(struct hti_sup *sup,
                                  struct hti_sup_child *child)
{
    if (hti_sup_child_by_id(sup, child->id) != NULL) {
        return HT_EEXIST;
    }
    child->health = hti_child_health_new(sup->self);
    if (child->health == NULL) {
        return HT_ENOMEM;
    }
    hti_backoff_init(&child->backoff, PAUSE_MIN_MS, sup->period_ms);
    HASH_ADD(hh, sup->children, id, (unsigned)strlen(child->id), child);
    return hti_in_table(&child->hh) ? HT_OK : HT_ENOMEM;
}

static struct hti_sup_child *hti_sup_child_by_ref(struct hti_sup *sup,
                                                  ht_ref ref)
{
    struct hti_sup_child *child;

    HASH_FIND(by_ref, sup->running, &ref, sizeof ref, child);
    return child;
}

static void hti_sup_set_queued(struct hti_sup *sup,
                               struct hti_sup_child *child,
                               enum hti_sup_queue q,
                               bool queued)
{
    if (child->queued[q]) {
        TAILQ_REMOVE(&sup->due[q], child, due[q]);
    }
    if (queued) {
        TAILQ_INSERT_TAIL(&sup->due[q], child, due[q]);
    }
    child->queued[q] = queued;
}

/* Updates the queues of a child whose marks have changed.  It goes to the end
 * of its queues. */
static void hti_sup_requeue(struct hti_sup *sup, struct hti_sup_child *child)
{
    bool rests = sup->strategy == HT_ONE_FOR_ONE && child->pause.id != 0;

    hti_sup_set_queued(sup, child, HTI_SUP_STOPS,
                       child->stop_due || child->forget);
    hti_sup_set_queued(sup, child, HTI_SUP_STARTS, child->start_due && !rests);
    hti_sup_set_queued(sup, child, HTI_SUP_ADDS,
                       child->start_due && child->added);
}

static bool hti_sup_child_runs(const struct hti_sup_child *child)
{
    return !ht_ref_is_none(child->ref);
}

static void hti_sup_child_answer(struct hti_sup_child *child, ht_err err)
{
    struct hti_sup_waiter *waiter = child->waiter;

    child->waiter = NULL;
    if (waiter == NULL || atomic_exchange(&waiter->ended, true)) {
        free(waiter);
        return;
    }
    waiter->err = err;
    hti_wait_signal(&waiter->wait);
}

/* Frees a child whose supervisor has ended. */
static void hti_sup_child_drop(void *child)
{
    hti_sup_child_answer(child, HT_ENOPROC);
    hti_sup_child_free(child);
}

/* Ends the pause before a restart, whether or not its time has passed. */
static void hti_sup_pause_end(struct hti_sup *sup, struct hti_sup_child *child)
{
    if (child->pause.id != 0) {
        ht_timer_cancel(sup->self, child->pause);
        child->pause.id = 0;
        sup->pauses--;
    }
}

static void hti_sup_child_forget(struct hti_sup *sup,
                                 struct hti_sup_child *child)
{
    assert(!hti_sup_child_runs(child) && sup->stopping != child);
    hti_sup_pause_end(sup, child);
    hti_sup_child_answer(child, HT_OK);
    for (enum hti_sup_queue q = 0; q < HTI_SUP_QUEUES; q++) {
        hti_sup_set_queued(sup, child, q, false);
    }
    HASH_DEL(sup->children, child);
    hti_sup_child_free(child);
}

/* A child that could not be found at its end would never start again. */
static ht_err hti_sup_child_track(struct hti_sup *sup,
                                  struct hti_sup_child *child)
{
    HASH_ADD(by_ref, sup->running, ref, sizeof child->ref, child);
    if (hti_in_table(&child->by_ref)) {
        return HT_OK;
    }
    ht_kill(ht_actor_node(sup->self), child->ref);
    return HT_ENOMEM;
}

static ht_err hti_sup_child_start(struct hti_sup *sup,
                                  struct hti_sup_child *child)
{
    ht_node *node = ht_actor_node(sup->self);
    ht_err err =
        child->remote != NULL
            ? hti_deputy_start(node, child->id, child->remote, child->health,
                               sup->period_ms, child->shutdown_ms, &child->ref)
            : hti_spawn_flagged(node, &child->actor, HTI_ACTOR_CHILD,
                                &child->ref);

    if (err == HT_OK) {
        err = hti_sup_child_track(sup, child);
    }
    if (err != HT_OK) {
        child->ref = (ht_ref){0, 0};
        return err;
    }
    child->start_due = false;
    hti_sup_requeue(sup, child);
    /* HT_ENOPROC: it has ended already. */
    err = hti_directory_register_child(node->directory, ht_self(sup->self).pid,
                                       child->id, child->ref.pid);
    if (err == HT_ENOMEM) {
        hti_log(hti_rt_log(node), HT_LOG_WARN, "HT-SUPERVISOR-LOOKUP",
                "child cannot be looked up: err=\"%s\"", ht_strerror(err));
    }
    return HT_OK;
}

/* ---- restarts ----------------------------------------------------------- */

static void log_child(struct hti_sup *sup,
                      ht_log_level level,
                      const char *id,
                      const struct hti_sup_child *child,
                      const char *what,
                      const char *text)
{
    hti_log(hti_rt_log(ht_actor_node(sup->self)), level, id,
            "child=\"%s\" %s=\"%s\"", child->id, what, text);
}

static struct hti_sup_end end_of(const struct hti_sup *sup,
                                 const struct hti_sup_child *child,
                                 const ht_exit *why)
{
    struct hti_sup_end end = {.at_ms = ht_now_ms(ht_actor_node(sup->self))};
    struct hti_child_facts facts;

    if (why->kind == HT_EXIT_FAILED &&
        strstr(why->text, HTI_CRASHED_WITH) != NULL) {
        hti_child_health_read(child->health, &facts);
        end.child = (uintptr_t)child;
        end.node = facts.real.node;
        end.process = hti_pid_process(facts.real.pid);
    }
    return end;
}

/* Returns whether the crash that has caused an end was counted with another
 * child.  The next process of a subprocess has another number.  One crash
 * cannot end a child twice, so such a child only passes on the reason of a
 * crash. */
static bool is_counted(const struct hti_sup *sup, struct hti_sup_end end)
{
    for (uint64_t back = 1;
         end.process != 0 && back <= sup->ends && back <= sup->intensity;
         back++) {
        const struct hti_sup_end *earlier =
            &sup->latest[(sup->ends - back) % sup->intensity];

        if (end.at_ms - earlier->at_ms >= sup->period_ms) {
            break;
        }
        if (earlier->node == end.node && earlier->process == end.process) {
            return earlier->child != end.child;
        }
    }
    return false;
}

/* Counts a child that has ended by itself.  Returns false if that exceeds the
 * restart intensity. */
static bool hti_sup_end_allowed(struct hti_sup *sup,
                                const struct hti_sup_child *child,
                                const ht_exit *why)
{
    const struct hti_sup_end end = end_of(sup, child, why);
    struct hti_sup_end *oldest;

    if (sup->intensity == 0 || is_counted(sup, end)) {
        return true;
    }
    oldest = &sup->latest[sup->ends % sup->intensity];
    if (sup->ends >= sup->intensity &&
        end.at_ms - oldest->at_ms < sup->period_ms) {
        return false;
    }
    *oldest = end;
    sup->ends++;
    return true;
}

static void pause_begin(struct hti_sup *sup, struct hti_sup_child *child)
{
    uint64_t random;
    uint32_t pause_ms;

    hti_rt_random(ht_actor_node(sup->self), &random, sizeof random);
    pause_ms = hti_backoff_next(&child->backoff,
                                ht_now_ms(ht_actor_node(sup->self)), random);
    hti_sup_pause_end(sup, child);
    if (ht_timer_start(sup->self, pause_ms, 0, child, &child->pause) != HT_OK) {
        child->pause.id = SPARE_PAUSE;
        hti_timer_spare_start(sup->spare, pause_ms);
    }
    sup->pauses++;
}

static void pause_expire(struct hti_sup *sup, struct hti_sup_child *child)
{
    hti_sup_pause_end(sup, child);
    if (sup->strategy == HT_ONE_FOR_ONE) {
        hti_sup_requeue(sup, child);
    }
}

/* Mark what must stop and start because a child has failed. */
static void plan_restart(struct hti_sup *sup, struct hti_sup_child *failed)
{
    struct hti_sup_child *child;

    failed->start_due = true;
    pause_begin(sup, failed);
    if (sup->strategy == HT_ONE_FOR_ONE) {
        hti_sup_set_queued(sup, failed, HTI_SUP_STARTS, false);
        return;
    }
    for (child = sup->strategy == HT_ONE_FOR_ALL ? sup->children : failed;
         child != NULL; child = child->hh.next) {
        if (child != failed && hti_sup_child_runs(child)) {
            child->stop_due = true;
            child->forget |= child->restart == HT_TEMPORARY;
            child->start_due = !child->forget;
        }
        hti_sup_requeue(sup, child);
    }
}

/* ---- stopping and starting ---------------------------------------------- */

/* Stops the next marked child.  Returns true while a child is being stopped;
 * its exit will call hti_sup_advance() again. */
static bool advance_stops(struct hti_sup *sup)
{
    struct hti_sup_child *child;

    if (sup->stopping != NULL) {
        return true;
    }
    while ((child = TAILQ_LAST(&sup->due[HTI_SUP_STOPS], hti_sup_children)) !=
           NULL) {
        if (child->stop_due && hti_sup_child_runs(child)) {
            /* If it has ended by itself, its exit will come. */
            sup->stopping = child;
            sup->timer = hti_supervised_stop(sup->self, child->ref,
                                             child->shutdown_ms, false);
            return true;
        }
        child->stop_due = false;
        hti_sup_set_queued(sup, child, HTI_SUP_STOPS, false);
        if (child->forget && !hti_sup_child_runs(child)) {
            hti_sup_child_forget(sup, child);
        }
    }
    return false;
}

/* An init that has failed may have started a branch, which is being stopped
 * now. The child counts as running until then, so that no successor starts
 * beside that branch.  Without memory, the successor does not wait. */
static void await_remains(struct hti_sup *sup, struct hti_sup_child *child)
{
    const ht_ref ref = {ht_self(sup->self).node, hti_relation_owned(sup->self)};
    ht_monitor_id monitor;

    if (ref.pid == 0 || hti_sup_child_by_ref(sup, ref) != NULL ||
        ht_monitor(sup->self, ref, &monitor) != HT_OK) {
        return;
    }
    child->ref = ref;
    child->stop_due = hti_sup_child_track(sup, child) == HT_OK;
    if (!child->stop_due) {
        child->ref = (ht_ref){0, 0};
    }
}

static ht_err
start_failed(struct hti_sup *sup, struct hti_sup_child *child, ht_err err)
{
    if (child->added) {
        hti_sup_child_answer(child, err);
        hti_sup_child_forget(sup, child);
        return HT_OK;
    }
    log_child(sup, HT_LOG_WARN, "HT-SUPERVISOR-START", child, "err",
              hti_init_failure(err));
    if (err == HT_ECLOSED) {
        return err; /* the node is stopping */
    }
    hti_child_set_error(child->health, "start", hti_init_failure(err));
    hti_child_count_restart(child->health, true);
    await_remains(sup, child);
    plan_restart(sup, child);
    return HT_OK;
}

/* Returns the next child to start, or NULL.  While a child waits out its pause,
 * no other child restarts, unless the strategy is HT_ONE_FOR_ONE.  A newly
 * added child never waits. */
static struct hti_sup_child *next_start(const struct hti_sup *sup)
{
    bool paused = sup->strategy != HT_ONE_FOR_ONE && sup->pauses > 0;

    return TAILQ_FIRST(&sup->due[paused ? HTI_SUP_ADDS : HTI_SUP_STARTS]);
}

/* Stop and start what is marked.  An error ends the supervisor. */
static ht_err hti_sup_advance(struct hti_sup *sup)
{
    while (!advance_stops(sup)) {
        struct hti_sup_child *child = next_start(sup);
        ht_err err;

        if (child == NULL) {
            return HT_OK;
        }
        hti_init_failure_clear();
        err = hti_sup_child_start(sup, child);
        if (err == HT_OK) {
            child->added = false;
            hti_sup_child_answer(child, HT_OK);
        } else {
            err = start_failed(sup, child, err);
            if (err != HT_OK) {
                return err;
            }
        }
    }
    return HT_OK;
}

/* ---- what happens to children ------------------------------------------- */

static bool is_abnormal(ht_exit_kind kind)
{
    return kind != HT_EXIT_NORMAL && kind != HT_EXIT_SHUTDOWN &&
           kind != HT_EXIT_DRAINED;
}

static ht_err child_ended(struct hti_sup *sup,
                          struct hti_sup_child *child,
                          const ht_exit *why)
{
    bool asked = child->stop_due || child->forget;
    /* One node may have run more children than the intensity allows, or an
     * actor to which they all were linked. */
    bool is_lost =
        child->remote != NULL &&
        (why->kind == HT_EXIT_NOCONNECTION || why->kind == HT_EXIT_SHUTDOWN);

    HASH_DELETE(by_ref, sup->running, child);
    child->ref = (ht_ref){0, 0};
    if (sup->stopping == child) {
        sup->stopping = NULL;
        if (sup->timer.id != 0) {
            ht_timer_cancel(sup->self, sup->timer);
            sup->timer.id = 0;
        }
    }
    child->stop_due = false;
    if (!asked && is_abnormal(why->kind)) {
        hti_child_set_error(child->health, ht_exit_name(why->kind), why->text);
    }
    if (!asked &&
        (child->restart == HT_PERMANENT ||
         (child->restart == HT_TRANSIENT && is_abnormal(why->kind)))) {
        /* A member of the store ends itself in order to begin anew. */
        bool is_planned = child->actor.system && why->kind == HT_EXIT_NORMAL;

        log_child(sup, is_planned ? HT_LOG_INFO : HT_LOG_WARN,
                  "HT-SUPERVISOR-RESTART", child, ht_exit_name(why->kind),
                  why->text);
        if (!is_lost && !hti_sup_end_allowed(sup, child, why)) {
            log_child(sup, HT_LOG_ERROR, "HT-SUPERVISOR-GIVE-UP", child,
                      "reason", "too many restarts");
            hti_health_give_up(sup->self, child->id);
            return HT_EFAILED;
        }
        hti_child_count_restart(child->health, !is_lost);
        plan_restart(sup, child);
    } else if (child->restart == HT_TEMPORARY && !child->start_due) {
        child->forget = true;
        hti_sup_requeue(sup, child);
    }
    return hti_sup_advance(sup);
}

static ht_err hti_sup_event(ht_actor *self, const ht_event *event)
{
    struct hti_sup *sup = ht_state(self);

    if (event->kind == HT_EVENT_TIMER && event->u.timer.arg == sup) {
        for (struct hti_sup_child *c = sup->children; c != NULL;
             c = c->hh.next) {
            if (c->pause.id == SPARE_PAUSE) {
                pause_expire(sup, c);
            }
        }
        return hti_sup_advance(sup);
    }
    if (event->kind == HT_EVENT_TIMER && event->u.timer.arg != NULL) {
        pause_expire(sup, event->u.timer.arg);
        return hti_sup_advance(sup);
    }
    if (event->kind == HT_EVENT_TIMER) {
        sup->timer.id = 0;
        if (sup->stopping != NULL) {
            ht_kill(ht_actor_node(self), sup->stopping->ref);
        }
    } else if (event->kind == HT_EVENT_DOWN) {
        struct hti_sup_child *child =
            hti_sup_child_by_ref(sup, event->u.down.ref);

        if (child != NULL) {
            return child_ended(sup, child, &event->u.down.why);
        }
    } else if (event->kind == HT_EVENT_EXIT) {
        struct hti_sup_child *child =
            hti_sup_child_by_ref(sup, event->u.exit.from);

        if (child != NULL) {
            return child_ended(sup, child, &event->u.exit.why);
        }
        if (ht_ref_equal(event->u.exit.from, sup->parent)) {
            ht_stop(ht_actor_node(self), ht_self(self), "its parent ended");
        }
    }
    return HT_OK;
}

/* ---- adding and removing ------------------------------------------------ */

static void go_on(struct hti_sup *sup)
{
    ht_err err = hti_sup_advance(sup);

    if (err != HT_OK) {
        hti_actor_end(sup->self, &(ht_exit){HT_EXIT_FAILED, ht_strerror(err)});
    }
}

static void on_add(ht_actor *self, void *arg)
{
    bool is_one = hti_actor_behavior(self) == &hti_sup_behavior;
    struct hti_sup *sup = ht_state(self);
    struct hti_sup_child *child = arg;
    ht_err err = is_one ? hti_sup_child_enter(sup, child) : HT_EINVAL;

    if (err != HT_OK) {
        hti_sup_child_answer(child, err);
        hti_sup_child_free(child);
        return;
    }
    child->added = true;
    child->start_due = true;
    hti_sup_requeue(sup, child);
    go_on(sup);
}

/* arg is no child of the supervisor: it has the id of one, and a waiter. */
static void on_remove(ht_actor *self, void *arg)
{
    struct hti_sup *sup = ht_state(self);
    struct hti_sup_child *asked = arg, *child = NULL;

    if (hti_actor_behavior(self) == &hti_sup_behavior) {
        child = hti_sup_child_by_id(sup, asked->id);
    }
    if (child == NULL || child->forget) {
        hti_sup_child_answer(asked, HT_ENOENT);
        free(asked);
        return;
    }
    hti_sup_child_answer(child, HT_ECANCELLED);
    child->waiter = asked->waiter;
    free(asked);
    child->stop_due = true;
    child->start_due = false;
    child->forget = true;
    hti_sup_requeue(sup, child);
    go_on(sup);
}

static ht_err waiter_new(ht_node *node, struct hti_sup_waiter **ret_waiter)
{
    struct hti_sup_waiter *waiter = calloc(1, sizeof *waiter);
    ht_err err = waiter != NULL
                     ? hti_wait_init(&waiter->wait, node, "a supervisor")
                     : HT_ENOMEM;

    if (err != HT_OK) {
        free(waiter);
        return err;
    }
    *ret_waiter = waiter;
    return HT_OK;
}

/* Takes waiter.  A stop cancels the wait, because the supervisor may be waiting
 * for the end of this very actor. */
static ht_err waiter_wait(struct hti_sup_waiter *waiter)
{
    ht_err err = hti_wait_for(&waiter->wait, HTI_WAIT_PAUSE, HT_INFINITE);

    if (err != HT_OK) {
        if (!atomic_exchange(&waiter->ended, true)) {
            return err;
        }
        (void)hti_wait_for(&waiter->wait, HTI_WAIT_BRIEF, HT_INFINITE);
    }
    err = waiter->err;
    hti_wait_fini(&waiter->wait);
    free(waiter);
    return err;
}

/* Run fn, which takes child, in a turn of the supervisor.  Wait for the result
 * if the caller may. */
static ht_err request(ht_node *node,
                      ht_ref supervisor,
                      void (*fn)(ht_actor *self, void *child),
                      struct hti_sup_child *child)
{
    struct hti_sup_waiter *waiter = NULL;
    ht_err err;

    if (child == NULL) {
        return HT_ENOMEM;
    }
    err = hti_may_wait(node) ? waiter_new(node, &waiter) : HT_OK;
    if (err == HT_OK) {
        child->waiter = waiter;
        err = ht_run_in(node, supervisor, fn, hti_sup_child_drop, child);
    }
    if (err != HT_OK) {
        hti_sup_child_answer(child, err);
        hti_sup_child_free(child);
    }
    return waiter != NULL ? waiter_wait(waiter) : err;
}

static const char *why_invalid_child(const ht_child_spec *spec)
{
    const char *problem = HTI_WHY_INVALID(spec);

    if (problem != NULL) {
        return problem;
    }
    if (spec->remote != NULL) {
        problem = spec->actor.behavior != NULL || spec->actor.name != NULL
                      ? "set only one of actor and remote"
                      : hti_why_no_remote_spec(spec->remote);
    } else if (spec->actor.behavior == NULL) {
        problem = "actor.behavior is NULL";
    }
    if (problem != NULL) {
        return problem;
    }
    if (hti_name_len(hti_sup_id_of(spec)) <= 0 ||
        (spec->actor.name != NULL && hti_name_len(spec->actor.name) <= 0)) {
        return "it needs an id or actor.name, of 1 to 255 bytes of UTF-8";
    }
    return spec->restart < HT_PERMANENT || spec->restart > HT_TEMPORARY
               ? "restart is none of its constants"
               : NULL;
}

static ht_err hti_sup_check_child(ht_node *node, const ht_child_spec *spec)
{
    return hti_invalid(node, "ht_child_spec", why_invalid_child(spec));
}

ht_err
ht_supervisor_add(ht_node *node, ht_ref supervisor, const ht_child_spec *spec)
{
    ht_err err = hti_sup_check_child(node, spec);

    return err == HT_OK
               ? request(node, supervisor, on_add, hti_sup_child_new(spec))
               : err;
}

ht_err ht_supervisor_remove(ht_node *node, ht_ref supervisor, const char *id)
{
    const ht_child_spec spec = {.id = id};

    return hti_name_len(id) > 0
               ? request(node, supervisor, on_remove, hti_sup_child_new(&spec))
               : HT_EINVAL;
}

ht_ref ht_supervisor_child(ht_node *node, ht_ref supervisor, const char *id)
{
    uint64_t pid =
        hti_is_local(node, supervisor)
            ? hti_directory_find_child(node->directory, supervisor.pid, id)
            : 0;

    if (pid == 0) {
        return (ht_ref){0, 0};
    }
    return hti_supervised_real(node, (ht_ref){supervisor.node, pid});
}

/* ---- inspection --------------------------------------------------------- */

static void
show_child(ht_node *node, const struct hti_sup_child *child, FILE *out)
{
    const ht_ref ref = hti_supervised_real(node, child->ref);
    char id[HTI_NAME_BYTES_MAX + 1], on[HTI_NAME_BYTES_MAX + 1];
    struct hti_child_facts facts;
    const char *state;

    hti_child_health_read(child->health, &facts);
    hti_utf8_copy_printable(id, sizeof id, child->id, strlen(child->id));
    hti_name_node(node, ref.node, on, sizeof on);
    state = facts.state == HTI_CHILD_HELD                   ? "held"
            : facts.state == HTI_CHILD_WAITS                ? "waiting"
            : child->stop_due                               ? "stopping"
            : !ht_ref_is_none(ref)                          ? "running"
            : child->start_due || hti_sup_child_runs(child) ? "starting"
                                                            : "ended";
    (void)fprintf(out, "child=%s node=%s state=%s restarts=%" PRIu64, id,
                  on[0] != '\0' ? on : "-", state, facts.restarts);
    (void)fprintf(out, "%s%s\n", facts.error[0] != '\0' ? " last_error=" : "",
                  facts.error);
}

/* The text is cut at HT_SHOW_MAX, which makes the stream fail. */
static void sup_show(ht_actor *self, FILE *out)
{
    const struct hti_sup *sup = ht_state(self);

    for (const struct hti_sup_child *child = sup->children;
         child != NULL && !ferror(out); child = child->hh.next) {
        show_child(self->node, child, out);
    }
}

/* ---- lifecycle ---------------------------------------------------------- */

/* A reaper ends the children.  They are unlinked first: otherwise the end of
 * the supervisor would end them all at once. */
static void sup_free(struct hti_sup *sup, ht_actor *self)
{
    struct hti_reap *reap = calloc(HASH_COUNT(sup->children) + 1, sizeof *reap);
    struct hti_sup_child *first = sup->children, *child;
    size_t count = 0;

    HASH_CLEAR(by_ref, sup->running);
    HASH_CLEAR(hh, sup->children);
    for (child = first; child != NULL; child = child->hh.next) {
        if (!hti_sup_child_runs(child)) {
            continue;
        }
        ht_unlink(self, child->ref);
        if (reap != NULL) {
            reap[count].ref = child->ref;
            reap[count++].shutdown_ms = child->shutdown_ms;
        } else {
            ht_stop(ht_actor_node(self), child->ref, NULL);
        }
    }
    hti_reap(ht_actor_node(self), reap, count);
    free(reap);
    while ((child = first) != NULL) {
        first = child->hh.next;
        hti_sup_child_drop(child);
    }
    hti_health_leave(self);
    free(sup);
}

static void sup_terminate(ht_actor *self, const ht_exit *why)
{
    (void)why;
    sup_free(ht_state(self), self);
}

struct sup_args {
    const ht_supervisor_spec *spec;
    ht_ref parent;
};

static struct hti_sup *sup_new(ht_actor *self, const struct sup_args *args)
{
    const ht_supervisor_spec *spec = args->spec;
    struct hti_sup *sup =
        calloc(1, sizeof *sup + spec->intensity * sizeof sup->latest[0]);

    if (sup == NULL || (sup->spare = hti_timer_spare_new(self, sup)) == NULL) {
        free(sup);
        return NULL;
    }
    sup->self = self;
    sup->parent = args->parent;
    sup->strategy = spec->strategy;
    sup->intensity = spec->intensity;
    sup->period_ms = spec->period_ms != 0 ? spec->period_ms : PERIOD_MS_DEFAULT;
    for (enum hti_sup_queue q = 0; q < HTI_SUP_QUEUES; q++) {
        TAILQ_INIT(&sup->due[q]);
    }
    return sup;
}

static ht_err sup_init(ht_actor *self, void *arg)
{
    const struct sup_args *args = arg;
    struct hti_sup *sup = sup_new(self, args);
    ht_err err;

    if (sup == NULL) {
        return HT_ENOMEM;
    }
    err = hti_health_enter(self);
    for (size_t i = 0; err == HT_OK && i < args->spec->children_count; i++) {
        struct hti_sup_child *child =
            hti_sup_child_new(&args->spec->children[i]);

        err = child != NULL ? hti_sup_child_enter(sup, child) : HT_ENOMEM;
        if (err != HT_OK) {
            hti_sup_child_free(child);
            break;
        }
        err = hti_sup_child_start(sup, child);
    }
    if (err != HT_OK) {
        sup_free(sup, self);
        return err;
    }
    ht_set_state(self, sup);
    return HT_OK;
}

static const ht_behavior hti_sup_behavior = {.init = sup_init,
                                             .on_event = hti_sup_event,
                                             .terminate = sup_terminate,
                                             .show = sup_show};

static const char *why_invalid(const ht_supervisor_spec *spec)
{
    const char *problem = HTI_WHY_INVALID(spec);

    if (problem != NULL) {
        return problem;
    }
    if (spec->strategy < HT_ONE_FOR_ONE || spec->strategy > HT_REST_FOR_ONE) {
        return "strategy is none of its constants";
    }
    if (spec->children == NULL && spec->children_count > 0) {
        return "children is NULL";
    }
    return spec->intensity > INTENSITY_MAX ? "intensity is too large" : NULL;
}

ht_err ht_supervisor_start(ht_node *node,
                           const ht_supervisor_spec *spec,
                           ht_ref *ret_ref)
{
    ht_actor *parent = ht_current();
    struct sup_args args = {spec, {0, 0}};
    ht_actor_spec actor = {.behavior = &hti_sup_behavior,
                           .arg = &args,
                           .trap_exit = true,
                           .local_only = true};

    if (hti_invalid(node, "ht_supervisor_spec", why_invalid(spec)) != HT_OK) {
        return HT_EINVAL;
    }
    if (spec->children != NULL && spec->children_count == 0) {
        ht_log_mistake(node, "ht_supervisor_spec",
                       "children is set, but children_count is 0, so the "
                       "supervisor starts none of them");
    }
    for (size_t i = 0; i < spec->children_count; i++) {
        if (hti_sup_check_child(node, &spec->children[i]) != HT_OK) {
            return HT_EINVAL;
        }
        actor.system = actor.system || spec->children[i].actor.system;
    }
    actor.name = spec->name;
    if (parent != NULL && ht_actor_node(parent) == node) {
        actor.link = true;
        args.parent = ht_self(parent);
    }
    return hti_spawn_flagged(node, &actor, actor.link ? HTI_ACTOR_NESTED : 0,
                             ret_ref);
}
