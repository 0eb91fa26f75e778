/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_records.c - a subprocess sends its parent any records and questions, and
 * any bytes, while others call its actors and while it is promoted, replaced,
 * rolled back and ended.  The parent must go on and keep its link to another
 * node.  When the processes have gone, it has nothing left of them.
 *
 * Input: steps of eight bytes: what to do, and the members of a record. */
#include "actor/call/call.h"
#include "actor/state/slot.h"
#include "subprocess/parent/state.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/pipe.h"

static struct pipe_world *w;
static struct pipe_node *parent, *remote;
static struct hti_configured_subprocess *subprocess;
static struct hti_child_process *process, *before;
static ht_ref near, far; /* actors of the parent and of the other node */
static const uint8_t zeros[8192];

static void ignore(ht_actor *, const ht_reply *, void *)
{
}

/* It answers half of the calls, and calls the subprocess in turn. */
static ht_err serve(ht_actor *self, const ht_msg *msg, ht_call call)
{
    ht_stream stream;

    if (strcmp(ht_msg_variant(msg), "go") != 0) {
        return ht_msg_args(msg).len % 2 == 0 ? ht_reply_ok(self, call, "", 0)
                                             : HT_OK;
    }
    (void)!ht_ask_async(self, &(ht_dest){.name = "x", .timeout_ms = 50}, "m",
                        NULL, 0, ignore, NULL, NULL);
    (void)!ht_stream_open(
        ht_actor_node(self),
        &(ht_dest){.name = "y", .timeout_ms = 50, .window = 2}, "m", NULL, 0,
        &stream);
    return HT_OK;
}

static uint64_t pid_of(uint8_t x)
{
    const uint64_t pids[] = {0, near.pid, far.pid, UINT64_MAX};

    return x % 8 < 4 ? (uint64_t)process->number << 24 | (1u + x % 4)
                     : pids[x % 4];
}

static ht_ref ref_of(uint8_t x)
{
    const uint64_t nodes[] = {near.node, near.node, far.node, x / 32u};

    return (ht_ref){nodes[x / 8 % 4], pid_of(x)};
}

static ht_bytes part_of(unsigned x)
{
    static const ht_bytes parts[] = {{NULL, 0},      {"x", 1},
                                     {"y", 1},       {"far", 3},
                                     {"\xff/\0", 3}, {zeros, sizeof(ht_trace)},
                                     {zeros, 8192},  {zeros, 512}};

    return parts[x % 8];
}

static void send_record(const uint8_t *x)
{
    const struct hti_record record = {
        .kind = (uint16_t)(x[1] % HTI_RECORD_KINDS),
        .flags = x[2] % 32,
        .code = x[2] < 128 ? x[2] / 32u : hti_via_of(pid_of(x[3])),
        .number = x[7] < 224 ? x[7] % 16u : HT_INFINITE,
        .demand = x[7] / 16u % 4,
        .from = x[3] < 128 ? (ht_ref){near.node, pid_of(x[3])} : ref_of(x[3]),
        .to = ref_of(x[4]),
        .pid = pid_of(x[3]),
        .id = (uint64_t)(x[0] / 64u) << 32 | x[6] / 64u,
        .text = part_of(x[5]),
        .name = part_of(x[5] / 8u),
        .data = part_of(x[6]),
        .trace = part_of(x[6] / 8u)};
    static uint8_t bytes[5 * sizeof(zeros)];

    hti_record_write(bytes, &record, NULL, 0);
    (void)hti_wire_receive(
        record.kind > HTI_RECORD_ANSWER ? hti_child_process_questions(process)
                                        : hti_child_process_wire(process),
        (ht_bytes){bytes, hti_record_size(&record, NULL, 0)});
}

static void say_ready(void)
{
    const struct hti_record record = {.kind = HTI_RECORD_READY,
                                      .number = HT_RELEASE};
    static uint8_t bytes[sizeof(zeros)];

    hti_record_write(bytes, &record, NULL, 0);
    (void)hti_wire_receive(
        hti_child_process_wire(process),
        (ht_bytes){bytes, hti_record_size(&record, NULL, 0)});
}

/* Either process sends a step of an upgrade that carries actors, about one of
 * its own pids or another. */
static void send_carry(const uint8_t *x)
{
    struct hti_child_process *from =
        x[2] % 2 && before != NULL ? before : process;
    const uint64_t own = (uint64_t)from->number << 24 | (1u + x[3] % 4);
    const uint64_t ids[] = {process->id, x[4] / 4u, UINT64_C(1) << 32 | 1, 0};
    const struct hti_record record = {.kind = HTI_RECORD_CARRY,
                                      .number = x[1] % (HTI_CARRY_GO + 1u),
                                      .demand = x[7] / 128u,
                                      .from = ref_of(x[7]),
                                      .to = {near.node, own},
                                      .pid = x[3] < 224 ? own : pid_of(x[3]),
                                      .id = ids[x[4] % 4],
                                      .text = part_of(x[5]),
                                      .name = part_of(x[5] / 8u),
                                      .data = part_of(x[6])};
    static uint8_t bytes[4 * sizeof(zeros)];

    hti_record_write(bytes, &record, NULL, 0);
    (void)hti_wire_receive(
        x[2] / 2 % 2 ? hti_child_process_questions(from)
                     : hti_child_process_wire(from),
        (ht_bytes){bytes, hti_record_size(&record, NULL, 0)});
}

static void nothing(void *)
{
}

static void on_promoted(void *, bool)
{
}

static void on_broken(void *, ht_err err, const char *why)
{
    require(err != HT_OK && why[0] != '\0');
}

static struct hti_child_process *attach(void)
{
    static const struct hti_child_process_ops ops = {
        nothing, on_promoted, nothing, on_broken, nothing};
    const struct hti_child_process_config config = {.ops = &ops,
                                                    .finish = nothing};
    struct hti_child_process *attached;

    require(hti_child_process_new(subprocess, &config, &attached) == HT_OK);
    return attached;
}

static void end(struct hti_child_process **p)
{
    if (*p != NULL) {
        hti_child_process_end(*p, &(struct hti_child_process_end){
                                      .why = {HT_EXIT_FAILED, "crash"},
                                      .restarts = true,
                                      .on_probation = (*p)->id % 2 == 0,
                                      .call = 1});
        *p = NULL;
    }
}

static void replace(bool crashes)
{
    end(&before);
    before = process;
    if (crashes) {
        end(&before);
    }
    process = attach();
}

static void step(const uint8_t *x, size_t left)
{
    if (x[0] % 16 == 10) {
        send_carry(x);
    } else if (x[0] % 16 < 11) {
        send_record(x);
    } else if (x[0] % 16 == 11) {
        say_ready();
        hti_child_process_promote(process);
        pipe_run(w, x[1] % 64u);
    } else if (x[0] % 16 == 12) {
        (void)!ht_cast(parent->node, x[1] % 2 ? near : far, "go", NULL, 0);
        pipe_settle(w);
    } else if (x[0] % 16 == 13) {
        pipe_stall(parent, remote, x[1] % 2);
    } else if (x[0] % 16 == 14) {
        (void)hti_wire_receive(hti_child_process_wire(process),
                               (ht_bytes){x + 1, left - 1});
    }
    if (x[0] % 16 == 15 || hti_child_process_wire(process)->err != HT_OK) {
        replace(x[1] % 2);
    }
}

static struct pipe_node *start(const char *name)
{
    static const ht_behavior behavior = {.handle = serve};
    const ht_actor_spec spec = {
        .name = name, .behavior = &behavior, .mailbox_messages_max = 2};
    struct pipe_node *n =
        pipe_start(w, name, &(struct pipe_opts){.outbox_bytes_max = 32 * 1024});

    require(ht_spawn(n->node, &spec, NULL) == HT_OK);
    return n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ht_actor_info info = {};

    w = pipe_new(1);
    parent = start("near");
    remote = start("far");
    require(pipe_connect(remote, "near:1", NULL, true, NULL, NULL) == HT_OK);
    pipe_settle(w);
    near = ht_find(parent->node, "near");
    far = ht_find(parent->node, "far");
    require(hti_configured_subprocess_new(parent->node, "shop", &subprocess) ==
            HT_OK);
    process = attach();
    for (; size >= 8; data += 8, size -= 8) {
        step(data, size);
    }
    end(&before);
    end(&process);
    hti_configured_subprocess_free(subprocess);
    pipe_stall(parent, remote, false);
    pipe_run(w, 100);
    require(ht_is_alive(parent->node, far) &&
            hti_flights_pending(parent->node) == 0);
    while (hti_rt_actor_next(parent->node, &info)) {
        require(hti_actor_find(parent->node, info.ref.pid)->role !=
                HTI_ROLE_PROCESS_PROXY);
    }
    pipe_free(w);
    return 0;
}
