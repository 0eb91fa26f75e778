/* SPDX-License-Identifier: Apache-2.0 */
/* rooms_plugin.c - keeps many named users in rooms.  It is written for release
 * 0.5.0; do not adapt it to a later release.  Its argument is a letter from a
 * to c, with which the names begin.
 *
 * The actor "rooms" replaces users from its start or the call Churn until the
 * call Rest.  It answers each call with the number of names and of members that
 * its node knows, and a checksum of both. */
#include <hardtack/plugin.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define USERS 6000
#define ROOMS 2000

static ht_ref users[USERS];
static char letter;
static unsigned serial;
static bool churns = true;

struct tally {
    size_t names, members;
    unsigned long long sum;
};

static ht_err ignore(ht_actor *, const ht_msg *, ht_call)
{
    return HT_OK;
}

static ht_err replace_user(ht_node *node)
{
    static const ht_behavior user = {.handle = ignore};
    unsigned at = serial++ % USERS * 7 % USERS;
    char name[32], room[32];
    ht_err err;

    snprintf(name, sizeof(name), "%c-%u", letter, at);
    snprintf(room, sizeof(room), "%u", serial % ROOMS + 1);
    if (ht_unregister(node, name) == HT_OK) {
        (void)!ht_stop(node, users[at], NULL);
    }
    err = ht_spawn(node, &(ht_actor_spec){.name = name, .behavior = &user},
                   &users[at]);
    return err == HT_OK ? ht_group_join(node, "rooms", room, users[at]) : err;
}

static void count_room(const char *scope,
                       const char *room,
                       const ht_ref *refs,
                       size_t count,
                       void *arg)
{
    struct tally *tally = arg;

    for (size_t i = 0; i < count && strcmp(scope, "rooms") == 0; i++) {
        tally->members++;
        tally->sum += refs[i].pid * strtoull(room, NULL, 10);
    }
}

static ht_err handle(ht_actor *self, const ht_msg *msg, ht_call call)
{
    struct tally tally = {};
    char text[80];

    churns = strcmp(ht_msg_variant(msg), "Churn") == 0;
    for (unsigned i = 0; i < 3 * USERS; i++) {
        uint64_t pid;

        snprintf(text, sizeof(text), "%c-%u", "abc"[i / USERS], i % USERS);
        pid = ht_find(ht_actor_node(self), text).pid;
        tally.names += pid != 0;
        tally.sum += pid * (i + 1);
    }
    ht_group_each(ht_actor_node(self), count_room, &tally);
    snprintf(text, sizeof(text), "%zu %zu %llu", tally.names, tally.members,
             tally.sum);
    ht_reply_ok(self, call, text, strlen(text));
    return HT_OK;
}

static ht_err init(ht_actor *self, void *arg)
{
    return ht_timer_start(self, 2, 2, arg, &(ht_timer_id){});
}

static ht_err churn(ht_actor *self, const ht_event *event)
{
    return churns && event->kind == HT_EVENT_TIMER
               ? replace_user(ht_actor_node(self))
               : HT_OK;
}

static ht_err start(ht_node *node, const char *args)
{
    static const ht_behavior rooms = {
        .init = init, .handle = handle, .on_event = churn};
    const ht_actor_spec spec = {.name = "rooms", .behavior = &rooms};
    ht_err err = HT_OK;
    ht_ref ref;

    letter = args[0];
    while (err == HT_OK && serial < USERS) {
        err = replace_user(node);
    }
    return err == HT_OK ? ht_spawn(node, &spec, &ref) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "rooms", start, NULL};
