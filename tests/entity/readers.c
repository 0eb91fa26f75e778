/* SPDX-License-Identifier: Apache-2.0 */
/* readers.c - the readers of the diaries' streams. */
#include <assert.h>
#include <hardtack/call.h>

#include "tests/entity/world.h"

static void on_item(ht_actor *self, const ht_reply *reply, void *arg);

static void read_next(ht_actor *self, void *arg)
{
    struct world_reader *r = arg;

    if (!r->is_stuck && !r->ended && !r->is_reading) {
        r->is_reading = ht_stream_next_async(self, r->stream, HT_INFINITE,
                                             on_item, r, NULL) == HT_OK;
    }
}

static void end(struct world_reader *r, ht_err err, const char *reason)
{
    if (!r->ended) {
        r->ended = true;
        r->err = err;
        (void)snprintf(r->reason, sizeof(r->reason), "%s", reason);
    }
}

static void on_item(ht_actor *self, const ht_reply *reply, void *arg)
{
    struct world_reader *r = arg;
    ht_reader reader = ht_reader_reply(reply);
    Diary__Page *page;

    r->is_reading = false;
    if (reply->err != HT_OK) {
        end(r, reply->err, reply->reason);
        return;
    }
    page = (Diary__Page *)ht_read_message(&reader, &diary__page__descriptor);
    assert(page != NULL);
    r->page = *page;
    r->items++;
    diary__page__free_unpacked(page, NULL);
    if (r->on_item != NULL) {
        r->on_item(r);
    }
    read_next(self, r);
}

static void drop_args(void *reader)
{
    ht_args_fini(&((struct world_reader *)reader)->args);
}

static void open_stream(ht_actor *self, void *arg)
{
    struct world_reader *r = arg;
    ht_err err;

    ht_send_restricted(r->restriction);
    err =
        ht_stream_open(ht_actor_node(self),
                       &(ht_dest){.name = r->name, .timeout_ms = r->timeout_ms},
                       r->method != NULL ? r->method : "Follow", r->args.data,
                       r->args.len, &r->stream);
    ht_send_restricted(0);
    drop_args(r);
    if (err != HT_OK) {
        end(r, err, "");
    }
    read_next(self, r);
}

static void close_stream(ht_actor *self, void *arg)
{
    struct world_reader *r = arg;

    end(r, HT_ECANCELLED, "");
    ht_stream_close(ht_actor_node(self), r->stream);
}

static void run_in_caller(struct world_reader *r,
                          void (*run)(ht_actor *self, void *reader),
                          void (*drop)(void *reader))
{
    if (ht_run_in(world_node(r->node), world.nodes[r->node].caller, run, drop,
                  r) != HT_OK) {
        sim_violation(world.sim, "n%u cannot run a reader", r->node);
    }
}

void world_open(unsigned i, struct world_reader *reader, const void *input)
{
    reader->node = i;
    ht_args_message(&reader->args, input);
    run_in_caller(reader, open_stream, drop_args);
}

void world_unstick(struct world_reader *reader)
{
    reader->is_stuck = false;
    run_in_caller(reader, read_next, NULL);
}

void world_close(struct world_reader *reader)
{
    run_in_caller(reader, close_stream, NULL);
}
