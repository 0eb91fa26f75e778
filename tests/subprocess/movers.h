/* SPDX-License-Identifier: Apache-2.0 */
/* movers.h - the program that test_upgrade_sim.c upgrades, and the checks that
 * its actors make.  See subprocess/parent/closing.c for the terms.
 *
 * The start-up code of each process spawns a *worker*, which has a name, a
 * *listener*, which subscribes, and a *client*.  More clients run outside of
 * the subprocess.  The clients send messages to the workers and movers, and a
 * message may start a *job*, which is a call to a client that takes a while. */
#ifndef TESTS_SUBPROCESS_MOVERS_H
#define TESTS_SUBPROCESS_MOVERS_H

#include <hardtack/gateway.h>
#include <inttypes.h>
#include <stdarg.h>
#include <sys/param.h>

#include "tests/lib/splitmix.h"
#include "tests/subprocess/scene.h"

#define MOVERS_MAX   2
#define ACTORS_MAX   48
#define MESSAGES_MAX 65536
#define PUBLISH_MS   40 /* the period of the publications from outside */
/* The limit on the time that a message or record is on its way. */
#define LAG_MS 100

/* An actor and its successors have the same role. */
enum role {
    MOVER,
    HELPER = MOVER + MOVERS_MAX,
    WORKER = HELPER + MOVERS_MAX,
    LISTENER,
    CLIENT,
    ROLES
};

/* How the actors of a role behave, and what they are sent. */
struct habits {
    bool is_singleton;     /* otherwise, a mover is a remote child */
    bool moves_away;       /* a singleton restarts on the other node */
    unsigned cast_percent; /* the share of casts among its messages */
    uint32_t job_ms;       /* the longest job of an ordinary message, or 0 */
    bool answers_late;     /* it answers a call only after the job */
    bool calls_caller;     /* the sender of a message does the job */
    bool is_called_back;   /* that sender first makes a call of its own */
    bool reports;          /* it calls the sender once the job is done */
    bool has_helper, links_helper;
    bool delegates; /* its helper does the job, and casts the result */
    bool subscribes, publishes;
    bool has_group; /* a helper gets messages through a group */
};

struct actor {
    unsigned role;
    ht_node *node;
    ht_ref ref;
    struct actor *mover, *helper; /* each may be NULL */
    bool is_alive;
    unsigned jobs;      /* those that are not finished */
    uint32_t published; /* the number of its latest publication */
    /* For each client, the lowest id that its next message may have. */
    uint32_t floor[ACTORS_MAX];
    /* For each publisher, the number that must come next, or 0 if any may. */
    uint32_t next[ACTORS_MAX];
    /* When it last heard from the outside publisher, or was told of a gap. */
    uint64_t current_ms;
    unsigned gaps;
    uint64_t named_ms; /* when it got its name, or 0 */
};

/* A message's id is its index, so ids grow in the order of sending. */
struct message {
    struct actor *from;
    unsigned to;                               /* a role */
    uint64_t sent_ms, handled_ms, answered_ms; /* each is 0 until then */
    uint32_t job_ms;
    bool is_call, is_reported;
    bool has_seen_reopening; /* while it was waiting for its answer */
    bool is_unsent;          /* its sender has found no receiver */
    ht_ref sender;           /* `from`, as the receiver knows it */
    ht_err err;              /* what its sender was told */
    ht_call open;            /* the message itself, while its job runs */
    ht_call asked; /* the call for its job, while a client works on that */
    struct message *cause; /* for a call-back, the message of the job */
};

struct publication {
    struct actor *from;
    uint32_t number;
    uint64_t sent_ms;
    bool is_heard[ROLES];
};

static struct {
    uint64_t seed, dice;
    bool traces;
    unsigned violations;

    unsigned movers;
    struct habits habits[ROLES];
    uint32_t period_ms, timeout_ms; /* of each client's messages */
    bool has_crew;                  /* the remote children share a group */
    bool overlaps; /* each process's client always has a job in its worker */
    bool flows;    /* the clients send and publish */
    bool may_cut;  /* an upgrade has been forced */
    struct actor *publisher; /* the client that publishes */

    struct actor actors[ACTORS_MAX];
    unsigned actors_count;
    uint32_t messages_count, publications_count;
    /* Like actor.floor, but for all the actors that have had a role. */
    uint32_t floor[ROLES][ACTORS_MAX];
} play;
static struct message messages[MESSAGES_MAX];
static struct publication publications[MESSAGES_MAX];
static uint64_t signature; /* a hash of what has happened in all seeds */

static const char *const names[ROLES] = {
    "mover0", "mover1", "helper0", "helper1", "worker", "listener", "client"};
static const ht_behavior behavior;

static unsigned roll(unsigned sides)
{
    return (unsigned)(splitmix(play.dice++) % sides);
}

static uint64_t now_ms(void)
{
    return pipe_now_ms(scene.world);
}

#define SAY(format, ...)                                                       \
    printf("seed %" PRIu64 " at %" PRIu64 " ms: " format "\n", play.seed,      \
           now_ms() __VA_OPT__(, ) __VA_ARGS__)
/* Counts a violation, and prints it if it is the first or the run is traced. */
#define EXPECT(condition, ...)                                                 \
    (void)(!(condition) && (play.violations++ == 0 || play.traces) &&          \
           SAY(__VA_ARGS__))

static void sign(uint64_t value)
{
    signature = splitmix(signature + value + 1);
}

/* Adds an event to the signature, and prints it if the run is traced. */
[[gnu::format(printf, 1, 2)]] static void note(const char *format, ...)
{
    char line[256];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    sign(now_ms());
    for (const char *p = line; *p != '\0'; p++) {
        sign((uint8_t)*p);
    }
    if (play.traces) {
        SAY("%s", line);
    }
}

static unsigned index_of(const struct actor *a)
{
    return (unsigned)(a - play.actors);
}

static uint32_t id_of(const struct message *m)
{
    return (uint32_t)(m - messages);
}

static uint32_t number_in(const void *data)
{
    uint32_t number;

    memcpy(&number, data, sizeof(number));
    return number;
}

static bool is_mover(unsigned role)
{
    return role < HELPER;
}

static bool is_outside(const struct actor *a)
{
    return a->node == node_at(PARENT) || a->node == node_at(BANK) ||
           a->node == node_at(REMOTE);
}

static struct actor *actor_new(unsigned role)
{
    CHECK(play.actors_count < ACTORS_MAX);
    play.actors[play.actors_count].role = role;
    return &play.actors[play.actors_count++];
}

static struct actor *spawn(ht_node *node, unsigned role, ht_actor_spec spec)
{
    struct actor *a = actor_new(role);

    spec.behavior = &behavior;
    spec.arg = a;
    CHECK_OK(ht_spawn(node, &spec, NULL));
    return a;
}

/* ---- publications ------------------------------------------------------- */

static void publish(struct actor *a)
{
    static const ht_dest news = {
        .scope = HT_GATEWAY_SCOPE, .group = "news", .all = true};
    const uint32_t id = play.publications_count++;

    CHECK(id < MESSAGES_MAX);
    publications[id] = (struct publication){
        .from = a, .number = ++a->published, .sent_ms = now_ms()};
    note("actor %u publishes %u", index_of(a), id);
    (void)!ht_cast_to(a->node, &news, "News", &id, sizeof(id));
}

static void hear(struct actor *a, uint32_t id)
{
    struct publication *p = &publications[id];
    uint32_t *next = &a->next[index_of(p->from)];

    note("%s %u hears %u", names[a->role], index_of(a), id);
    EXPECT(!p->is_heard[a->role], "publication %u reaches two of %s", id,
           names[a->role]);
    EXPECT(*next == 0 || *next == p->number,
           "%s is not told that it has missed a publication before %u",
           names[a->role], id);
    p->is_heard[a->role] = true;
    *next = p->number + 1;
    if (p->from == play.publisher) {
        a->current_ms = now_ms();
    }
}

static void note_gap(struct actor *a)
{
    note("%s %u is told of a gap", names[a->role], index_of(a));
    memset(a->next, 0, sizeof(a->next));
    a->current_ms = now_ms();
    a->gaps++;
}

/* ---- clients ------------------------------------------------------------ */

/* The reply says which messages the client has sent before it. */
static void answer_job(ht_actor *self, const struct message *m)
{
    const uint32_t stamp[2] = {index_of(ht_state(self)), play.messages_count};

    (void)ht_reply_ok(self, m->asked, stamp, sizeof(stamp));
}

static void conclude(ht_actor *self, struct message *m, ht_err err)
{
    note("message %u ends with %s", id_of(m), ht_errname(err));
    EXPECT(m->answered_ms == 0, "call %u is answered twice", id_of(m));
    m->answered_ms = now_ms();
    m->err = err;
    if (m->cause != NULL) {
        CHECK_OK(ht_timer_start(self, m->cause->job_ms, 0, m->cause, NULL));
    }
}

static void on_answer(ht_actor *self, const ht_reply *reply, void *m)
{
    conclude(self, m, reply->err);
}

static ht_dest dest_of(unsigned role)
{
    const bool is_global = play.habits[role].is_singleton;
    const bool is_group = play.habits[role].has_group;

    return (ht_dest){.global = is_global ? names[role] : NULL,
                     .group = is_group ? names[role] : NULL,
                     .name = is_global || is_group ? NULL : names[role],
                     .timeout_ms = play.timeout_ms};
}

static void send_message(ht_actor *self, ht_dest dest, struct message what)
{
    const uint32_t id = play.messages_count++;
    struct message *m = &messages[id];
    ht_err err;

    CHECK(id < MESSAGES_MAX);
    *m = what;
    m->from = ht_state(self);
    m->sent_ms = now_ms();
    note("client %u sends %s %u to %s", index_of(m->from),
         m->is_call ? "call" : "cast", id, names[m->to]);
    err = m->is_call
              ? ht_ask_async(self, &dest, "Message", &id, sizeof(id), on_answer,
                             m, NULL)
              : ht_cast_to(m->from->node, &dest, "Message", &id, sizeof(id));
    if (err != HT_OK) {
        m->is_unsent = true;
        conclude(self, m, err);
    }
}

static void send_any(ht_actor *self)
{
    unsigned to = roll(play.movers + 1);

    if (to == play.movers) {
        to = WORKER;
    } else if (play.habits[HELPER + to].has_group && roll(3) == 0) {
        to += HELPER;
    }
    send_message(
        self, dest_of(to),
        (struct message){.to = to,
                         .is_call = roll(100) >= play.habits[to].cast_percent,
                         .job_ms = roll(play.habits[to].job_ms + 1)});
    if (play.overlaps && !is_outside(ht_state(self))) {
        send_message(
            self, dest_of(WORKER),
            (struct message){.to = WORKER, .job_ms = 2 * play.period_ms});
    }
}

static void do_job(ht_actor *self, struct message *m, ht_ref owner)
{
    ht_dest dest = {.ref = owner, .timeout_ms = play.timeout_ms};

    if (m->is_reported) {
        answer_job(self, m);
    } else if (play.habits[m->to].is_called_back && m->from == ht_state(self)) {
        send_message(
            self, dest,
            (struct message){.to = m->to, .is_call = true, .cause = m});
    } else {
        CHECK_OK(ht_timer_start(self, m->job_ms, 0, m, NULL));
    }
}

/* ---- movers, helpers and workers ---------------------------------------- */

static void start_job(ht_actor *self, struct message *m, ht_dest dest);

static void finish_job(ht_actor *self, struct message *m)
{
    struct actor *a = ht_state(self);

    if (play.habits[a->role].reports && is_outside(m->from) &&
        !m->is_reported) {
        m->is_reported = true;
        start_job(self, m, (ht_dest){.ref = m->sender});
        return;
    }
    note("%s %u finishes job %u", names[a->role], index_of(a), id_of(m));
    a->jobs--;
    if (play.habits[a->role].publishes) {
        publish(a);
    }
    if (m->open.id != 0) {
        (void)ht_reply_ok(self, m->open, NULL, 0);
    }
}

static void on_job_done(ht_actor *self, const ht_reply *reply, void *m)
{
    struct actor *a = ht_state(self);
    const uint32_t id = id_of(m);
    uint32_t stamp[2];

    EXPECT(reply->err == HT_OK || play.may_cut, "job %u fails with %s", id,
           ht_errname(reply->err));
    if (reply->err == HT_OK) {
        memcpy(stamp, reply->data, sizeof(stamp));
        a->floor[stamp[0]] = stamp[1];
    }
    if (messages[id].to != a->role) {
        (void)!ht_cast(a->node, a->mover->ref, "Done", &id, sizeof(id));
    } else {
        finish_job(self, m);
    }
}

static void start_job(ht_actor *self, struct message *m, ht_dest dest)
{
    const uint32_t id = id_of(m);
    ht_err err;

    dest.timeout_ms = HT_INFINITE;
    err =
        ht_ask_async(self, &dest, "Job", &id, sizeof(id), on_job_done, m, NULL);
    if (err != HT_OK) {
        on_job_done(self, &(ht_reply){.err = err}, m);
    }
}

static void check_order(struct actor *a, struct message *m)
{
    const unsigned from = index_of(m->from);
    const uint32_t id = id_of(m);

    EXPECT(m->handled_ms == 0, "message %u is handled twice", id);
    EXPECT(id >= play.floor[a->role][from],
           "%s gets message %u after a later one", names[a->role], id);
    EXPECT(id >= a->floor[from], "%s gets message %u after a later reply",
           names[a->role], id);
    m->handled_ms = now_ms();
    play.floor[a->role][from] = MAX(play.floor[a->role][from], id + 1);
}

static void serve(ht_actor *self, struct message *m, ht_call call)
{
    struct actor *a = ht_state(self);
    const struct habits *h = &play.habits[a->role];
    const uint32_t id = id_of(m);

    note("%s %u handles %u", names[a->role], index_of(a), id);
    check_order(a, m);
    a->jobs++;
    if (m->job_ms == 0 || h->answers_late) {
        m->open = call;
    } else {
        (void)ht_reply_ok(self, call, NULL, 0);
    }
    if (m->job_ms == 0) {
        finish_job(self, m);
    } else if (h->calls_caller && is_outside(m->from)) {
        start_job(self, m, (ht_dest){.ref = m->sender});
    } else if (h->delegates) {
        CHECK_OK(ht_cast(a->node, a->helper->ref, "Do", &id, sizeof(id)));
    } else {
        start_job(self, m, (ht_dest){.name = "idle"});
    }
}

/* ---- the behavior of all roles ------------------------------------------ */

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    const char *method = ht_msg_variant(msg);
    const uint32_t id = number_in(ht_msg_args(msg).data);

    if (strcmp(method, "News") == 0) {
        hear(ht_state(self), id);
    } else if (strcmp(method, "Message") == 0) {
        messages[id].sender = ht_msg_from(msg);
        serve(self, &messages[id], call);
    } else if (strcmp(method, "Job") == 0) {
        messages[id].asked = call;
        do_job(self, &messages[id], ht_msg_from(msg));
    } else if (strcmp(method, "Do") == 0) {
        start_job(self, &messages[id], (ht_dest){.name = "idle"});
    } else {
        finish_job(self, &messages[id]);
    }
    return HT_OK;
}

/* A timer's argument is NULL for a client's next message, the publisher for its
 * next publication, and otherwise the message whose job is done. */
static ht_err on_event(ht_actor *self, const ht_event *event)
{
    struct actor *a = ht_state(self);

    if (event->kind == HT_EVENT_DROPPED) {
        note_gap(a);
    } else if (event->u.timer.arg != NULL && event->u.timer.arg != a) {
        answer_job(self, event->u.timer.arg);
    } else if (play.flows && event->u.timer.arg == a) {
        publish(a);
    } else if (play.flows) {
        send_any(self);
    }
    return HT_OK;
}

static void start_mover(struct actor *a)
{
    const struct habits *h = &play.habits[a->role];

    a->named_ms = h->is_singleton ? 0 : now_ms();
    if (h->has_helper) {
        a->helper = spawn(a->node, HELPER + a->role,
                          (ht_actor_spec){.link = h->links_helper});
        a->helper->mover = a;
    }
    if (play.has_crew && !h->is_singleton) {
        CHECK_OK(ht_group_join(a->node, NULL, "crew", a->ref));
    }
}

/* A remote child has no `arg`, and finds its role in its spawn arguments. */
static ht_err init(ht_actor *self, void *arg)
{
    struct actor *a =
        arg != NULL ? arg : actor_new(number_in(ht_spawn_args(self).data));

    ht_set_state(self, a);
    a->node = ht_actor_node(self);
    a->ref = ht_self(self);
    a->is_alive = true;
    a->current_ms = now_ms();
    note("%s %u starts", names[a->role], index_of(a));
    if (is_mover(a->role)) {
        start_mover(a);
    }
    if (play.habits[a->role].has_group) {
        CHECK_OK(ht_group_join(a->node, NULL, names[a->role], a->ref));
    }
    if (play.habits[a->role].subscribes) {
        CHECK_OK(ht_monitor_drops(self));
        CHECK_OK(ht_group_join(a->node, HT_GATEWAY_SCOPE, "news", a->ref));
    }
    return HT_OK;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    struct actor *a = ht_state(self);

    note("%s %u ends", names[a->role], index_of(a));
    EXPECT(a->jobs == 0 || play.may_cut, "a job of %s is cut", names[a->role]);
    a->is_alive = false;
}

static const ht_behavior behavior = {.init = init,
                                     .handle = handle,
                                     .on_event = on_event,
                                     .terminate = terminate};

#endif /* TESTS_SUBPROCESS_MOVERS_H */
