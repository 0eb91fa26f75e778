/* SPDX-License-Identifier: Apache-2.0 */
/* watch.c - sends key changes from a replica of the key-value store to its
 * watchers.  A watcher is either a subscribed actor, which receives the changes
 * as messages, or a pending request that gets its reply at the first change (a
 * long poll).
 *
 * For each watcher, the replica stores a key filter and the revision to
 * continue from.  Watchers need no queues, because they are all served from one
 * bounded history of recent changes (state/history.h).  A watcher that is too
 * slow, or whose node cannot accept more messages, simply falls behind in that
 * history without delaying anyone else.  If the history has dropped changes
 * that the watcher still needs, the watcher is told that they have been
 * compacted. */
#include <hardtack/args.h>
#include <hardtack/call.h>
#include <hardtack/client.pb-c.h>
#include <hardtack/layer.h>
#include <hardtack/service.h>
#include <stdlib.h>
#include <string.h>

#include "addons/store/kv/member/member.h"
#include "addons/store/kv/request/limits.h"
#include "addons/store/kv/state/changes.h"
#include "typed/json/message_json.h"
#include "typed/json/publication.h"

/* The delay before we try again to serve a watcher that could not be served. */
#define RETRY_MS 1000u
/* The time limit for serving watchers in one turn of the actor.  Raft runs in
 * the same actor, and must be able to send its heartbeats in between. */
#define SERVE_BUDGET_MS 10u
/* The interval at which an idle watcher is sent the current revision, so that
 * it never has to resume from one that was compacted long ago. */
#define PROGRESS_MS 10000u
/* How long a member without a leader keeps its watchers.  An election usually
 * takes less time than this. */
#define LEADERLESS_MS  3000u
#define EVENTS_AT_ONCE ((size_t)100)

static uint64_t now_ms(const struct hts_kv_member *member)
{
    return ht_now_ms(ht_actor_node(member->self));
}

static void free_watcher(struct hts_kv_member *member,
                         struct hts_kv_watcher *watcher)
{
    if (watcher->monitor.id != 0) {
        (void)ht_demonitor(member->self, watcher->monitor);
    }
    hts_kv_watchers_remove(&member->watchers, watcher);
    free(watcher);
}

/* ---- sending changes ----------------------------------------------------- */

static ht_err cast_typed(struct hts_kv_member *member,
                         ht_ref ref,
                         const char *method,
                         const ProtobufCMessage *message)
{
    ht_args args = HT_ARGS_INIT;

    ht_args_message(&args, message);
    return ht_args_cast(ht_actor_node(member->self), ref, method, &args);
}

/* Sends events to a gateway client, in all the encodings that such a client can
 * request.  We supply the JSON ourselves to match that of a reply, because the
 * default JSON for events would have null for an absent message. */
static ht_err
cast_client(struct hts_kv_member *member, ht_ref ref, const Events *events)
{
    json_t *object = hti_message_json(&events->base, true);
    char *json = object != NULL ? json_dumps(object, JSON_COMPACT) : NULL;
    ht_args args = HT_ARGS_INIT;
    ht_err err = json != NULL ? hti_publication_put(&args, "KvEvents",
                                                    &events->base, json)
                              : HT_ENOMEM;

    if (err == HT_OK) {
        err =
            ht_args_cast(ht_actor_node(member->self), ref, "HtDeliver", &args);
    }
    ht_args_fini(&args);
    json_decref(object);
    free(json);
    return err;
}

static ht_err cast_events(struct hts_kv_member *member,
                          struct hts_kv_watcher *watcher,
                          const struct hts_kv_changes *changes,
                          const char *ended)
{
    Events events = HARDTACK__KV__EVENTS__INIT;
    ht_err err;

    events.watch = watcher->id;
    events.from_revision = watcher->told;
    events.next_revision = changes->next;
    events.events = changes->events;
    events.n_events = changes->count;
    events.ended = (char *)(uintptr_t)ended;
    err = watcher->client
              ? cast_client(member, watcher->ref, &events)
              : cast_typed(member, watcher->ref, "KvEvents", &events.base);
    if (err == HT_OK) {
        watcher->told = changes->next;
        watcher->told_ms = now_ms(member);
    }
    return err;
}

/* Ends a watch or long poll by reporting an error to it, and frees the
 * watcher. */
static void end_watcher(struct hts_kv_member *member,
                        struct hts_kv_watcher *watcher,
                        enum hts_kv_error error,
                        const char *why)
{
    const struct hts_kv_changes nothing = {.next = watcher->from};
    struct hti_bytes *answer = &member->kv->answer;

    (void)hts_kv_refuse(answer, error, "%s", why);
    if (watcher->id == 0) {
        hts_kv_member_answer(member, watcher->call);
    } else {
        (void)cast_events(member, watcher, &nothing, (char *)answer->data + 1);
    }
    free_watcher(member, watcher);
}

/* Sends changes to a subscribed actor.  Returns whether the watcher can be
 * served again immediately.  It may have been freed if the result is false. */
static bool send_to_actor(struct hts_kv_member *member,
                          struct hts_kv_watcher *watcher,
                          const struct hts_kv_changes *changes)
{
    ht_err err =
        changes->count > 0 ? cast_events(member, watcher, changes, "") : HT_OK;

    if (err == HT_OK) {
        watcher->from = changes->next;
    } else if (err == HT_EBUSY) {
        /* Block the watcher until its actor can accept messages again.  If we
         * cannot request that notification, we retry after RETRY_MS instead. */
        if (ht_notify_writable(member->self, watcher->ref) == HT_OK) {
            hts_kv_watchers_block(&member->watchers, watcher);
        }
    } else if (err == HT_ETOOBIG) {
        end_watcher(member, watcher, HTI_KV_TOO_BIG,
                    "the changes of one revision do not fit into a message");
    } else {
        free_watcher(member, watcher); /* the actor or its node is gone */
    }
    return err == HT_OK;
}

/* Replies to a long poll and frees its watcher, if there are changes or the
 * poll has timed out.  Returns true if the poll is still waiting. */
static bool answer_call(struct hts_kv_member *member,
                        struct hts_kv_watcher *watcher,
                        const struct hts_kv_changes *changes)
{
    ChangesReply reply = HARDTACK__KV__CHANGES_REPLY__INIT;

    watcher->from = changes->next;
    if (changes->count == 0 && now_ms(member) < watcher->until_ms) {
        return true;
    }
    reply.events = changes->events;
    reply.n_events = changes->count;
    reply.next_revision = changes->next;
    (void)hts_kv_answer(&member->kv->answer, &reply.base);
    hts_kv_member_answer(member, watcher->call);
    free_watcher(member, watcher);
    return false;
}

/* Sends the watcher its next batch of changes.  The watcher may be ended and
 * freed in the process.  Returns true if there is more to send immediately. */
static bool serve(struct hts_kv_member *member, struct hts_kv_watcher *watcher)
{
    struct hts_kv_changes changes;
    struct hts_kv_turn turn;
    bool more = false;
    ht_err err;

    if (hts_kv_turn_begin(&turn, member->kv) != HT_OK) {
        return false; /* try again after RETRY_MS */
    }
    err = hts_kv_changes(&turn, &watcher->filter, watcher->from, watcher->limit,
                         &changes);
    if (err == HT_ENOENT) {
        end_watcher(member, watcher, HTI_KV_COMPACTED,
                    "these changes are not kept any more");
    } else if (err == HT_OK) {
        more = (watcher->id != 0 ? send_to_actor : answer_call)(member, watcher,
                                                                &changes) &&
               changes.more;
    }
    hts_kv_turn_end(&turn);
    return more;
}

/* ---- scheduling ---------------------------------------------------------- */

void hts_kv_member_wake(struct hts_kv_member *member)
{
    /* A zero-delay timer lets us serve the watchers once for all the commands
     * that are applied in this turn. */
    if (member->watchers.count > 0 && !member->watch_soon) {
        hts_kv_member_set_timer(member, &member->watch_timer, 0);
        member->watch_soon = member->watch_timer.id != 0;
    }
}

/* Sends a watcher whatever is due: new changes, the reply to a long poll that
 * has timed out, or a progress report.  Returns true if there is more to send
 * immediately. */
static bool send_if_due(struct hts_kv_member *member,
                        struct hts_kv_watcher *watcher,
                        uint64_t now)
{
    const struct hts_kv_changes nothing = {.next = watcher->from};

    if (watcher->blocked) {
        return false;
    }
    if (watcher->from <= member->kv->revision ||
        (watcher->id == 0 && now >= watcher->until_ms)) {
        return serve(member, watcher);
    }
    if (watcher->id != 0 && now - watcher->told_ms >= PROGRESS_MS) {
        (void)cast_events(member, watcher, &nothing, "");
    }
    return false;
}

/* Returns the time at which the watcher next needs attention, even if no key
 * changes. */
static uint64_t next_ms(const struct hts_kv_member *member,
                        const struct hts_kv_watcher *watcher,
                        uint64_t now)
{
    uint64_t at =
        watcher->id != 0 ? watcher->told_ms + PROGRESS_MS : watcher->until_ms;

    if (watcher->blocked) {
        return UINT64_MAX;
    }
    return at > now && watcher->from > member->kv->revision ? at
                                                            : now + RETRY_MS;
}

/* Serves the first watcher in the `due` queue.  If it has more changes pending,
 * it moves to the back of the queue, so that watchers are served
 * round-robin. */
static void serve_first_due(struct hts_kv_member *member, uint64_t now)
{
    struct hts_kv_watchers *all = &member->watchers;
    struct hts_kv_watcher *watcher;
    size_t count = all->count;
    bool more = send_if_due(member, TAILQ_FIRST(&all->due), now);

    if (all->count < count) {
        return; /* the watcher has ended and been freed */
    }
    watcher = TAILQ_FIRST(&all->due);
    hts_kv_watchers_sleep(all, watcher, next_ms(member, watcher, now));
    if (more) {
        hts_kv_watchers_wake(all, watcher);
    }
}

void hts_kv_member_serve_watchers(struct hts_kv_member *member)
{
    struct hts_kv_watchers *all = &member->watchers;
    uint64_t began = now_ms(member);
    uint64_t now = began;

    member->watch_timer.id = 0;
    member->watch_soon = false;
    if (member->kv->restore != NULL) {
        hts_kv_member_set_timer(member, &member->watch_timer, RETRY_MS);
        return;
    }
    hts_kv_watchers_check(all, member->kv, now);
    for (size_t left = all->count;
         left > 0 && !TAILQ_EMPTY(&all->due) && now - began < SERVE_BUDGET_MS;
         left--) {
        serve_first_due(member, now);
        now = now_ms(member);
    }
    if (!TAILQ_EMPTY(&all->due)) {
        hts_kv_member_wake(member);
    } else if (all->count > 0) {
        hts_kv_member_set_timer(member, &member->watch_timer,
                                hts_kv_watchers_first(all)->wake_ms - began);
    }
}

/* ---- adding and removing watchers ---------------------------------------- */

/* Returns whether the actor `ref` may add a watcher.  To keep one actor from
 * taking all the slots, each is limited to about a sixteenth of them once half
 * are in use. */
static bool has_room(struct hts_kv_member *member, ht_ref ref)
{
    struct hts_kv_watchers *all = &member->watchers;

    return all->count < member->watchers_max &&
           (all->count < member->watchers_max / 2 ||
            hts_kv_watchers_count(all, ref) <= member->watchers_max / 16);
}

/* Allocates a watcher with a copy of `filter`.  For a long poll, `ref` is the
 * null ref.  On failure, writes a refusal to kv->answer and returns NULL. */
static struct hts_kv_watcher *watcher_new(struct hts_kv_member *member,
                                          const struct hts_kv_filter *filter,
                                          uint64_t from,
                                          ht_ref ref)
{
    struct hti_bytes *answer = &member->kv->answer;
    struct hts_kv_watcher *watcher = NULL;
    size_t len = strlen(filter->key);

    if (!has_room(member, ref)) {
        (void)hts_kv_refuse(answer, HTI_KV_OVERLOAD,
                            "this member, or the actor that asks, has as many "
                            "watches as it may");
        return NULL;
    }
    if (from != 0 && from <= member->kv->history.compacted) {
        (void)hts_kv_refuse(answer, HTI_KV_COMPACTED,
                            "these changes are not kept any more");
        return NULL;
    }
    watcher = calloc(1, sizeof(*watcher) + len + 1);
    if (watcher == NULL) {
        (void)hts_kv_refuse(answer, HTI_KV_OVERLOAD, "out of memory");
        return NULL;
    }
    watcher->ref = ref;
    watcher->filter = *filter;
    watcher->filter.len = (uint16_t)len;
    watcher->filter.key = memcpy(watcher + 1, filter->key, len);
    watcher->from = from != 0 ? from : member->kv->revision + 1;
    watcher->told = watcher->from;
    return watcher;
}

static void add_watcher(struct hts_kv_member *member,
                        struct hts_kv_watcher *watcher)
{
    hts_kv_watchers_add(&member->watchers, watcher);
    hts_kv_member_wake(member);
}

void hts_kv_watch(struct hts_kv_member *member,
                  const WatchRequest *request,
                  bool hides_records,
                  ht_ref ref)
{
    const struct hts_kv_filter filter = {
        .by_prefix =
            request->what_case == HARDTACK__KV__WATCH_REQUEST__WHAT_PREFIX,
        .as_text = request->as_text != 0,
        .keys_only = request->keys_only != 0,
        .hides_records = hides_records,
        .key = request->key,
    };
    WatchReply reply = HARDTACK__KV__WATCH_REPLY__INIT;
    struct hts_kv_watcher *watcher =
        watcher_new(member, &filter, request->from_revision, ref);
    ht_err err;

    if (watcher == NULL) {
        return;
    }
    watcher->client = request->client != 0;
    watcher->limit = EVENTS_AT_ONCE;
    watcher->told_ms = now_ms(member);
    watcher->id = ht_random(ht_actor_node(member->self)) | 1; /* never 0 */
    reply.watch = watcher->id;
    reply.from_revision = watcher->from;
    err = ht_monitor(member->self, ref, &watcher->monitor);
    add_watcher(member, watcher);
    if (err != HT_OK ||
        hts_kv_answer(&member->kv->answer, &reply.base) != HT_OK) {
        free_watcher(member, watcher);
        (void)hts_kv_refuse(&member->kv->answer, HTI_KV_OVERLOAD,
                            "no memory, or no way to the watcher");
    }
}

/* Removes the watcher of a long poll that has been cancelled.  We look it up by
 * its call, because the watcher may have ended since the call expired. */
static void on_cancel(ht_actor *, ht_call call, ht_err state, void *arg)
{
    struct hts_kv_member *member = arg;
    struct hts_kv_watcher *watcher =
        hts_kv_watchers_lower_bound(&member->watchers, HTS_KV_BY_ID,
                                    &(struct hts_kv_watcher){.call = call});

    if (state == HT_ECANCELLED && watcher != NULL &&
        watcher->call.id == call.id) {
        free_watcher(member, watcher);
    }
}

bool hts_kv_wait(struct hts_kv_member *member,
                 const ChangesRequest *request,
                 bool hides_records,
                 ht_call call)
{
    const struct hts_kv_filter filter = {
        .by_prefix =
            request->what_case == HARDTACK__KV__CHANGES_REQUEST__WHAT_PREFIX,
        .as_text = request->as_text != 0,
        .keys_only = request->keys_only != 0,
        .hides_records = hides_records,
        .key = request->key,
    };
    struct hts_kv_watcher *watcher =
        watcher_new(member, &filter, request->from_revision, (ht_ref){});

    if (watcher != NULL) {
        watcher->call = call;
        watcher->limit =
            request->limit > 0 ? request->limit : HTI_KV_RANGE_DEFAULT;
        watcher->until_ms = now_ms(member) + request->wait_ms;
        add_watcher(member, watcher);
        /* If this fails, a cancelled call just keeps its slot until
         * until_ms. */
        (void)!ht_call_watch(member->self, call, on_cancel, NULL, member);
    }
    return watcher != NULL;
}

void hts_kv_unwatch(struct hts_kv_member *member, uint64_t id, ht_ref ref)
{
    struct hts_kv_watcher *watcher = hts_kv_watchers_lower_bound(
        &member->watchers, HTS_KV_BY_ID,
        &(struct hts_kv_watcher){.ref = ref, .id = id});

    if (watcher != NULL && id != 0 && watcher->id == id &&
        ht_ref_equal(watcher->ref, ref)) {
        free_watcher(member, watcher);
    }
}

void hts_kv_end_watches(struct hts_kv_member *member, const char *why)
{
    struct hts_kv_watcher *watcher;

    while ((watcher = hts_kv_watchers_first(&member->watchers)) != NULL) {
        /* Waking the watcher brings watcher->from up to date. */
        hts_kv_watchers_wake(&member->watchers, watcher);
        end_watcher(member, watcher, HTI_KV_UNKNOWN, why);
    }
}

void hts_kv_watch_leader(struct hts_kv_member *member, bool has_leader)
{
    if (member->self == NULL) {
        return;
    }
    if (has_leader && member->leaderless_timer.id != 0) {
        (void)ht_timer_cancel(member->self, member->leaderless_timer);
        member->leaderless_timer.id = 0;
    } else if (!has_leader && member->leaderless_timer.id == 0) {
        hts_kv_member_set_timer(member, &member->leaderless_timer,
                                LEADERLESS_MS);
    }
}

/* Ends all watches and long polls after this member has been without a leader
 * for too long.  Long polls get an early, empty reply instead of an error, so
 * that they do not fail while the whole store is without a leader. */
void hts_kv_dismiss_watchers(struct hts_kv_member *member)
{
    struct hts_kv_watcher *watcher;

    member->leaderless_timer.id = 0;
    while ((watcher = hts_kv_watchers_first(&member->watchers)) != NULL) {
        /* Waking the watcher brings watcher->from up to date. */
        hts_kv_watchers_wake(&member->watchers, watcher);
        if (watcher->id != 0) {
            end_watcher(member, watcher, HTI_KV_UNKNOWN,
                        "the member has no leader");
        } else {
            watcher->until_ms = 0;
            (void)answer_call(member, watcher,
                              &(struct hts_kv_changes){.next = watcher->from});
        }
    }
}

static void on_down(struct hts_kv_member *member, ht_monitor_id monitor)
{
    struct hts_kv_watcher *watcher = hts_kv_watchers_lower_bound(
        &member->watchers, HTS_KV_BY_MONITOR,
        &(struct hts_kv_watcher){.monitor = monitor});

    if (watcher != NULL && watcher->monitor.id == monitor.id) {
        free_watcher(member, watcher);
    }
}

void hts_kv_watch_event(struct hts_kv_member *member, const ht_event *event)
{
    if (event->kind == HT_EVENT_DOWN) {
        on_down(member, event->u.down.monitor);
    } else if (event->kind == HT_EVENT_WRITABLE &&
               hts_kv_watchers_unblock(&member->watchers,
                                       event->u.writable.ref)) {
        hts_kv_member_wake(member);
    }
}
