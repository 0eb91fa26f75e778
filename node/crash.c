/* SPDX-License-Identifier: Apache-2.0 */
/* crash.c - decides when a process whose handler has crashed may die.
 *
 * The crashed thread waits in its signal handler (subprocess/child/catch.c)
 * while a layer fails the actor's calls.  A small system actor then follows
 * those errors out of the process.  It first waits until the system actors have
 * passed them on, since a proxy or a gateway may stand between the layer and
 * the caller, and then until the links have written them.
 *
 * The peers also confirm that they have read them.  A process that dies with
 * unread input resets its connections, which can discard written data. */
#include <hardtack/layer.h>
#include <stdlib.h>

#include "actor/run/work.h"
#include "cluster/cluster.h"
#include "node/server/server.h"
#include "node/subprocess/child/catch.h"

/* How long we wait for the confirmation of a peer that is silent. */
#define SILENCE_MS 50

struct last_words {
    bool are_queued; /* the system actors have passed the errors on */
    struct hti_flush flush;
};

static ht_err on_init(ht_actor *self, void *)
{
    struct last_words *words = malloc(sizeof(*words));

    if (words == NULL) {
        return HT_ENOMEM;
    }
    *words = (struct last_words){.flush = {.silence_ms = SILENCE_MS,
                                           .is_last_round = true,
                                           .is_behind = true}};
    ht_set_state(self, words);
    return ht_timer_start(self, 0, 1, NULL, &(ht_timer_id){});
}

static ht_err on_timer(ht_actor *self, const ht_event *)
{
    struct last_words *words = ht_state(self);
    ht_node *node = ht_actor_node(self);
    struct hti_server *server = hti_server_of(node);

    words->are_queued =
        words->are_queued || hti_work_is_done(node, HTI_WORK_SYSTEM, true);
    if (words->are_queued &&
        hti_cluster_flush(server->cluster, &words->flush) &&
        server->unsent == 0) {
        hti_crashes_note_answered();
        return ht_stop(node, ht_self(self), NULL);
    }
    return HT_OK;
}

static void on_terminate(ht_actor *self, const ht_exit *)
{
    free(ht_state(self));
}

/* If the actor cannot be spawned, the signal handler waits out its limit. */
void ht_layer_end_crash(ht_node *node)
{
    static const ht_behavior behavior = {
        .init = on_init, .on_event = on_timer, .terminate = on_terminate};
    const ht_actor_spec spec = {
        .behavior = &behavior, .local_only = true, .system = true};

    (void)!ht_spawn(node, &spec, NULL);
}

void ht_layer_catch_crashes(ht_node *node)
{
    if (hti_server_of(node) != NULL && !node->single_threaded) {
        hti_crashes_catch_for_layers();
    }
}
