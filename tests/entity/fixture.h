/* SPDX-License-Identifier: Apache-2.0 */
/* fixture.h - helpers for tests that make calls step by step, in a world (see
 * world.h) without random faults. */
#ifndef TESTS_ENTITY_FIXTURE_H
#define TESTS_ENTITY_FIXTURE_H

#include "tests/lib/check.h"

#include "tests/entity/world.h"

#define A          "diary/a"
#define B          "diary/b"
#define C          "diary/c"
#define TEXT(text) hte_unconst(text)
#define READ       DEED(.entry = 0)
#define HOUR_MS    UINT64_C(3600000)

static struct world_call calls[8192], *last;
static size_t calls_count;

static inline void prepare(unsigned nodes)
{
    world_new(
        &(struct sim_options){.seed = 1, .nodes = nodes, .only_cuts = true});
    world.sim->latency_ms = 1;
    world.sim->way = SIM_BY_LIST;
    calls_count = 0;
}

static inline void start(unsigned nodes)
{
    prepare(nodes);
    world_start();
}

static inline int finish(void **)
{
    for (size_t i = 0; i < calls_count; i++) {
        protobuf_c_message_free_unpacked(calls[i].output, NULL);
    }
    return !world_free();
}

static inline struct world_call *
begin(unsigned node, struct world_call like, const void *input)
{
    CHECK(calls_count < sizeof(calls) / sizeof(calls[0]));
    last = &calls[calls_count++];
    *last = like;
    world_call(node, last, input);
    return last;
}
#define BEGIN(node, input, ...)                                                \
    begin(node, (struct world_call){.name = __VA_ARGS__}, input)

static inline ht_err end_of(const struct world_call *call)
{
    while (!call->ended) {
        world_run(1);
    }
    return call->err;
}
#define CALL(...) end_of(BEGIN(__VA_ARGS__))

static inline uint32_t count_of(unsigned node, const char *name)
{
    CHECK_OK(CALL(node, READ, name));
    return last->page.count;
}

static inline const Hardtack__Entity__WhereReply *ask_about(const char *method,
                                                            const char *name)
{
    CHECK_OK(CALL(0,
                  MESSAGE(Hardtack__Entity__WhereRequest,
                          hardtack__entity__where_request, .name = TEXT(name)),
                  HT_ENTITIES, .method = method));
    return last->output;
}

static inline ht_err move(const char *name, const char *node)
{
    ht_err err = CALL(
        0,
        MESSAGE(Hardtack__Entity__MoveRequest, hardtack__entity__move_request,
                .type = TEXT("diary"),
                .shard = hte_shard_number(hte_id_of(name), world.type.shards),
                .node = TEXT(node)),
        HT_ENTITIES, .method = "Move");

    world_run(200);
    return err;
}

static inline void outage(uint64_t for_ms)
{
    sim_crash(world.sim, 0);
    sim_run(world.sim, for_ms);
    world_restart(0);
}

static inline size_t stored_answers(const char *name)
{
    Hardtack__Hub__Record *record = way_record(name);
    size_t count = record->n_answers;

    hardtack__hub__record__free_unpacked(record, NULL);
    return count;
}

/* The log lines with the id given to watch_log().  Lines with count=0, which
 * repeat an event at the debug level, are ignored. */
static struct {
    const char *id;
    unsigned lines, events; /* `events` sums the lines' count= fields */
    char last[1024];
} watched;

static inline void
note_line(struct sim_node *, const char *id, const char *text)
{
    const char *count = strstr(text, " count=");

    if (strcmp(id, watched.id) == 0 && strstr(text, " count=0") == NULL) {
        watched.lines++;
        watched.events +=
            count != NULL ? (unsigned)strtoul(count + 7, NULL, 10) : 1;
        (void)snprintf(watched.last, sizeof(watched.last), "%s", text);
    }
}

static inline void watch_log(const char *id)
{
    static struct sim_program program;

    program = *world.sim->program;
    program.log = note_line;
    world.sim->program = &program;
    watched.id = id;
    watched.lines = watched.events = 0;
}

#endif /* TESTS_ENTITY_FIXTURE_H */
