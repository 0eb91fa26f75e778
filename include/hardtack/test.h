/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/test.h - tests a program on a simulated cluster.  Link with
 * libhardtack-test, which contains libhardtack, the store and entities.
 *
 *   static void test(ht_sim *sim, void *arg)
 *   {
 *       ht_sim_kill(sim, 0);
 *       HT_SIM_OK(sim, ht_kv_put(ht_sim_node(sim, 1), NULL, "motd", "Ahoy", 4,
 *                                NULL, NULL));
 *   }
 *
 *   ht_sim_test(&(ht_sim_config){.nodes = 3, .members = 3}, 100, test);
 *
 * The nodes are real, but their clocks, random numbers, network and disks are
 * simulated.  The same seed gives the same run, if the program takes the time
 * from ht_now_ms() or ht_wall_ms(), and random numbers from ht_random().
 *
 * Time      stands still while the test runs.  It passes in ht_sim_run(), and
 *           in each function of Hardtack that would block, such as
 *           ht_call_wait().  Times are in simulated milliseconds.
 * Threads   One thread of the process uses all simulations.  Actors run in it.
 *           They may use only the functions under "looking" and "checks".
 * Errors    A wrong argument, a lack of memory, and a wait without a limit that
 *           has lasted an hour are failures of the test: see ht_sim_fail().
 */
#ifndef HARDTACK_TEST_H
#define HARDTACK_TEST_H

#include <hardtack.h>
#include <hardtack/layer.h>
#include <hardtack/program.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- a cluster ---------------------------------------------------------- */

typedef struct ht_sim ht_sim;

#define HT_SIM_NODES_MAX 32

/** Nodes have numbers from 0.  Node 0 has the name "n0@sim" and the address
 *  "sim:1".  All fields may be zero.  What they point to must exist as long as
 *  the simulation. */
typedef struct ht_sim_config {
    uint64_t seed;       /* 0: 1 */
    unsigned nodes;      /* 0: 1 */
    unsigned members;    /* so many of the first nodes keep a store; up to 7 */
    unsigned spared;     /* ht_sim_fault() ends or pauses none of the last */
    uint32_t latency_ms; /* of a packet, at most; 0: up to 20, by the seed */
    bool apart;          /* the program connects the nodes; members must be 0 */
    bool trace;          /* print what happens, also without HT_SIM_SEED */

    /* The program of each node, as for ht_run(): it ends with NULL.  With
     * members, ht_kv_part comes first, whether it is listed or not. */
    const ht_part *const *parts;
    /* The text of a configuration file.  Names, addresses, peers, cookies,
     * rights, threads and the log are the simulation's own. */
    const char *settings;
    /* Runs before each start of a node, for ht_config_set(). */
    ht_err (*configure)(ht_config_file *file, unsigned node, void *arg);
    /* Runs at each start of a node, after its parts.  It may block. */
    ht_err (*start)(ht_node *node, void *arg);
    /* Frees what start has made, if that succeeded.  Runs however the node
     * ends, before stop of its parts. */
    void (*stop)(ht_node *node, void *arg);
    void *arg;
    uint64_t reserved[8]; /* 0 */
} ht_sim_config;

/**
 * Runs test(sim, config->arg) on a new cluster for each of so many seeds, from
 * config->seed on.  Returns only if all have passed.  In the environment,
 * HT_SIM_SEEDS=N replaces their number, and HT_SIM_SEED=N runs only that seed
 * and prints what happens, with the logs of the nodes.
 */
HT_API void ht_sim_test(const ht_sim_config *config,
                        unsigned seeds,
                        void (*test)(ht_sim *sim, void *arg));

/**
 * Makes one cluster: starts and connects the nodes, forms the store, and starts
 * the program on one node after the other.  It prints what happens if
 * HT_SIM_SEED is its seed.  Returns HT_OK, HT_EINVAL, HT_ECONFIG, HT_ETIMEDOUT,
 * or the error of a start; ht_start_error() explains it.
 *
 * If the process exits or crashes before ht_sim_free(), it prints how to replay
 * the seed.  For that, this handles fatal signals that have no handler yet.
 */
HT_API HT_MUSTUSE ht_err ht_sim_new(const ht_sim_config *config,
                                    ht_sim **ret_sim);
/** Kills all nodes, and frees them and the probes.  NULL is fine. */
HT_API void ht_sim_free(ht_sim *sim);
/** For programs that call ht_raft_start() or ht_kv_start() themselves: makes
 *  all members of the group voters, as `hardtack raft add` does.  One of them
 *  must have bootstrapped it.  Time passes.  HT_ENOENT: no node has a member.
 *  HT_ETIMEDOUT. */
HT_API HT_MUSTUSE ht_err ht_sim_add_members(ht_sim *sim, const char *group);

/* ---- looking ------------------------------------------------------------ */

/** The node, for all functions of Hardtack but ht_node_free().  It is valid
 *  until the test ends it.  NULL: it is down. */
HT_API ht_node *ht_sim_node(ht_sim *sim, unsigned node);
/** The simulation of a simulated node, and its number there. */
HT_API ht_sim *ht_sim_of(const ht_node *node);
HT_API unsigned ht_sim_number(const ht_node *node);
/** The time; ht_now_ms() of all nodes is the same. */
HT_API uint64_t ht_sim_now_ms(const ht_sim *sim);
/** A number from 0 to count - 1, by the seed. */
HT_API unsigned ht_sim_random(ht_sim *sim, unsigned count);
/** A hash over all that has happened.  If two runs of a seed differ in it, the
 *  program depends on something that is not simulated. */
HT_API uint64_t ht_sim_signature(const ht_sim *sim);

/* ---- the clock ---------------------------------------------------------- */

/** Lets that much time pass.  0: actors handle what they have. */
HT_API void ht_sim_run(ht_sim *sim, uint64_t for_ms);
/** Lets time pass until is(arg), which is asked after each event and must not
 *  block.  False: it is not so after within_ms. */
HT_API HT_MUSTUSE bool
ht_sim_until(ht_sim *sim, bool (*is)(void *arg), void *arg, uint32_t within_ms);
/** Sets a node's time of day, ht_wall_ms(), forward or back.  It begins on the
 *  first of January 2030.  Timers do not notice. */
HT_API void ht_sim_shift_clock(ht_sim *sim, unsigned node, int64_t by_ms);

/* ---- faults ------------------------------------------------------------- */

/** Ends a node as SIGKILL does: its connections close, and what it has written
 *  stays.  To free their memory, terminate of its actors and then stop of its
 *  parts still run, but reach neither network nor disk.  This and the next
 *  three do nothing to a node that is down. */
HT_API void ht_sim_kill(ht_sim *sim, unsigned node);
/** The same, but its peers hear nothing, and its disk loses any part of what
 *  was not synced. */
HT_API void ht_sim_power_off(ht_sim *sim, unsigned node);
/** Ends a node as ht_run() does after SIGTERM: it leaves the cluster, hands
 *  over, and drains.  Time passes. */
HT_API void ht_sim_stop(ht_sim *sim, unsigned node);
/** The node stands still, as after SIGSTOP, for that time or HT_INFINITE.  0:
 *  it goes on. */
HT_API void ht_sim_pause(ht_sim *sim, unsigned node, uint32_t for_ms);
/** Starts a node again, with its disk, if it is down.  Does not wait for its
 *  connections.  Fails as ht_sim_new(); then it is still down. */
HT_API HT_MUSTUSE ht_err ht_sim_start(ht_sim *sim, unsigned node);

/** Breaks the connections between two nodes at a random byte. */
HT_API void ht_sim_cut(ht_sim *sim, unsigned a, unsigned b);
/** All packets between two nodes are lost, or no longer. */
HT_API void ht_sim_partition(ht_sim *sim, unsigned a, unsigned b, bool on);
/** The same between a node and all others. */
HT_API void ht_sim_isolate(ht_sim *sim, unsigned node, bool on);
/** Half of a node's packets are lost, so that TCP sends them again. */
HT_API void ht_sim_lose_packets(ht_sim *sim, unsigned node, bool on);

/** Each write of the node's Raft members takes that much longer than the usual
 *  0.1 to 3 ms.  HT_INFINITE: the disk hangs. */
HT_API void ht_sim_slow_disk(ht_sim *sim, unsigned node, uint32_t by_ms);
/** Their files cannot grow, or can again. */
HT_API void ht_sim_fill_disk(ht_sim *sim, unsigned node, bool on);

#define HT_FAULT_CUT       0x01u
#define HT_FAULT_PARTITION 0x02u
#define HT_FAULT_PAUSE     0x04u /* for up to 8 s */
#define HT_FAULT_CRASH     0x08u /* killed, or powered off */
#define HT_FAULT_STOP      0x10u
#define HT_FAULT_SLOW_DISK 0x20u
#define HT_FAULT_ANY       0x3fu
/** Ends some of the faults of these kinds that there are, and causes a new
 *  one, all by the seed.  Time may pass. */
HT_API void ht_sim_fault(ht_sim *sim, unsigned kinds);
/** Ends all faults, and starts the nodes that are down; that must succeed.
 *  Unless they are apart, waits up to two minutes until all are connected. */
HT_API void ht_sim_heal(ht_sim *sim);

/* ---- checks ------------------------------------------------------------- */

/** Prints the text with the seed and how to replay it, and calls abort(). */
HT_API void ht_sim_fail(ht_sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));
/** Adds a line to what a replay prints. */
HT_API void ht_sim_note(ht_sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/** The test fails unless the condition holds. */
#define HT_SIM_CHECK(sim, condition)                                           \
    ((condition)                                                               \
         ? (void)0                                                             \
         : ht_sim_fail(sim, "%s:%d: %s", __FILE__, __LINE__, #condition))
/** The test fails unless the call returns HT_OK. */
#define HT_SIM_OK(sim, call)                                                   \
    do {                                                                       \
        ht_err ht_sim_err_ = (call);                                           \
        if (ht_sim_err_ != HT_OK)                                              \
            ht_sim_fail(sim, "%s:%d: %s: %s", __FILE__, __LINE__, #call,       \
                        ht_errname(ht_sim_err_));                              \
    } while (0)

/* ---- probes ------------------------------------------------------------- */

/** An actor that keeps what it gets for the test, and does what the test says.
 *  If it keeps over 65,536 things, the test fails.  What it has got can still
 *  be read when it has ended. */
typedef struct ht_probe ht_probe;

typedef enum ht_probe_kind {
    HT_PROBE_MESSAGE = 1, /* a cast or a call */
    HT_PROBE_REPLY,       /* to ht_probe_call() */
    HT_PROBE_DOWN,        /* after ht_probe_monitor() */
} ht_probe_kind;

typedef struct ht_probe_event {
    ht_probe_kind kind;
    uint64_t at_ms;
    ht_ref from;       /* who has sent the message, or has ended */
    const char *text;  /* the variant, or the reason of the error or the end */
    ht_bytes data;     /* arguments or answer, and a NUL after them */
    ht_call call;      /* of a message; id 0: it is a cast */
    ht_err err;        /* of a reply */
    ht_exit_kind exit; /* of a down */
} ht_probe_event;

/** Spawns a probe; that must succeed.  name may be NULL.  It belongs to the
 *  simulation. */
HT_API ht_probe *ht_probe_new(ht_sim *sim, unsigned node, const char *name);
/** Like each ref, it is valid on its own node.  Others use ht_find(). */
HT_API ht_ref ht_probe_ref(const ht_probe *probe);
/** Takes the oldest event, and lets up to within_ms pass if there is none yet.
 *  It is valid until the next is taken.  NULL: none has come. */
HT_API const ht_probe_event *ht_probe_next(ht_probe *probe, uint32_t within_ms);
/** The same, but the test fails unless it is a message of that variant. */
HT_API const ht_probe_event *
ht_probe_expect(ht_probe *probe, const char *variant, uint32_t within_ms);

/** Runs fn in a turn of the probe, and returns its result: for stubs and all
 *  else that needs an actor.  Time passes only while its node is paused.
 *  HT_ENOPROC: the probe has ended. */
HT_API HT_MUSTUSE ht_err ht_probe_run(ht_probe *probe,
                                      ht_err (*fn)(ht_actor *self, void *arg),
                                      void *arg);
/** These run ht_cast(), ht_call_async(), ht_reply_ok(), ht_reply_error() and
 *  ht_monitor() in that way. */
HT_API HT_MUSTUSE ht_err ht_probe_cast(ht_probe *probe,
                                       ht_ref to,
                                       const char *variant,
                                       const void *args,
                                       size_t args_len);
HT_API HT_MUSTUSE ht_err ht_probe_call(ht_probe *probe,
                                       ht_ref to,
                                       const char *variant,
                                       const void *args,
                                       size_t args_len,
                                       uint32_t timeout_ms);
HT_API HT_MUSTUSE ht_err ht_probe_reply(ht_probe *probe,
                                        ht_call call,
                                        const void *data,
                                        size_t len);
HT_API HT_MUSTUSE ht_err ht_probe_refuse(ht_probe *probe,
                                         ht_call call,
                                         ht_err code,
                                         const char *reason);
HT_API HT_MUSTUSE ht_err ht_probe_monitor(ht_probe *probe, ht_ref ref);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_TEST_H */
