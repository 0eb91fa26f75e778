/* SPDX-License-Identifier: Apache-2.0 */
/* match_plugin - a match passes each move to all players, and stores nothing.
 */
#include <hardtack/entity.h>
#include <hardtack/plugin.h>

#include <stdlib.h>
#include <sys/queue.h>

#include "bench/rooms/match.pb-c.h"

struct player {
    LIST_ENTRY(player) entry;
    ht_call call;
};

struct match {
    LIST_HEAD(, player) players;
    uint32_t moves;
};

/* A player whose stream is full misses the move, which fails the benchmark. */
static void show(const struct player *player, const Match__Cursor *cursor)
{
    (void)!ht_service_more(player->call, &cursor->base);
}

static void on_change(ht_actor *, ht_call, ht_err state, void *arg)
{
    struct player *player = arg;

    if (state != HT_OK) {
        LIST_REMOVE(player, entry);
    }
}

static void match__join(Match__Match_Service *,
                        const Hardtack__Empty *,
                        Match__Cursor_Closure,
                        void *call)
{
    static const Match__Cursor none = MATCH__CURSOR__INIT;
    struct match *match = ht_state(ht_current());
    struct player *player = malloc(sizeof(*player));

    if (player == NULL || ht_call_watch(ht_current(), ht_service_call(call),
                                        on_change, free, player) != HT_OK) {
        free(player);
        ht_fail(call, HT_EOVERLOAD, "the node has no memory");
        return;
    }
    player->call = ht_service_call(call);
    LIST_INSERT_HEAD(&match->players, player, entry);
    show(player, &none);
}

static void match__move(Match__Match_Service *,
                        const Match__Input *in,
                        Hardtack__Empty_Closure reply,
                        void *call)
{
    static const Hardtack__Empty done = HARDTACK__EMPTY__INIT;
    struct match *match = ht_state(ht_current());
    Match__Cursor cursor = MATCH__CURSOR__INIT;
    const struct player *player;

    cursor.number = ++match->moves;
    cursor.user = (char *)ht_current_user(ht_current());
    cursor.x = in->x;
    cursor.y = in->y;
    cursor.note = in->note;
    LIST_FOREACH (player, &match->players, entry) {
        show(player, &cursor);
    }
    reply(&done, call);
}

static ht_err init(ht_actor *self, void *)
{
    ht_set_state(self, calloc(1, sizeof(struct match)));
    return ht_state(self) != NULL ? HT_OK : HT_ENOMEM;
}

static void terminate(ht_actor *self, const ht_exit *)
{
    free(ht_state(self));
}

static ht_err start(ht_node *node, const char *)
{
    static const Match__Match_Service service = MATCH__MATCH__INIT(match__);
    static const ht_behavior behavior = {.init = init,
                                         .handle = ht_serve,
                                         .terminate = terminate,
                                         .service = &service.base};
    const ht_entity_type type = {
        .actor = {.name = "match", .behavior = &behavior},
        .state = &match__state__descriptor,
        .streams = 1};
    ht_err err = ht_service_declare_stream(&match__match__descriptor, "Join");

    return err == HT_OK ? ht_entity_host(node, &type) : err;
}

HT_PLUGIN = {HT_PLUGIN_ABI, "match", start, NULL};
