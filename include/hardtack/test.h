/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/test.h - tests a program on a simulated cluster.  Link with
 * libhardtack-test, which contains libhardtack, the key-value store and
 * entities.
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
 * The nodes run the real code, but their clocks, random numbers, network and
 * disks are simulated.  A seed always produces the same run, provided that the
 * program takes the time from ht_now_ms() or ht_wall_ms(), and random numbers
 * from ht_random().
 *
 * Time: Simulated time stands still while the test's own code runs.  It
 * advances in ht_sim_run(), and in every Hardtack function that would block,
 * such as ht_call_wait().  All times are in simulated milliseconds.
 *
 * Threads: A single thread of the process must run all simulations, and the
 * actors run in that thread.  Actors may call only the functions in the
 * sections "inspecting" and "checks" of this header.
 *
 * Errors: The test fails, as with ht_sim_fail(), if an argument is invalid, if
 * memory runs out, or if a wait without a timeout has lasted for a simulated
 * hour. */
#ifndef HARDTACK_TEST_H
#define HARDTACK_TEST_H

#include <hardtack.h>
#include <hardtack/layer.h>
#include <hardtack/program.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- a cluster ---------------------------------------------------------- */

/** A simulated cluster. */
typedef struct ht_sim ht_sim;

/** The maximum number of nodes in a simulated cluster. */
#define HT_SIM_NODES_MAX 32

/**
 * Describes a simulated cluster.  Nodes are numbered from 0; node 0 has the
 * name "n0@sim" and the address "sim:1".  Every field may be zero.  Whatever
 * the fields point to must outlive the simulation.
 */
typedef struct ht_sim_config {
    /* The seed of all random decisions. 0 means 1. */
    uint64_t seed;
    /* The number of nodes. 0 means 1. */
    unsigned nodes;
    /* How many nodes run a replica of the key-value store, at most 7.  These
     * are the nodes with the lowest numbers. */
    unsigned members;
    /* How many nodes ht_sim_fault() must never end or pause when it injects
     * random faults.  These are the nodes with the highest numbers. */
    unsigned spared;
    /* The maximum latency of a packet.  With 0, the seed chooses a maximum of
     * up to 20 ms. */
    uint32_t latency_ms;
    /* If true, the nodes start unconnected, and the program connects them.  The
     * field `members` must then be 0. */
    bool apart;
    /* If true, the simulation prints its events even if the environment
     * variable HT_SIM_SEED is not set. */
    bool trace;

    /* The program's components that each node runs, as a NULL-terminated array
     * like that of ht_config_load().  If the field `members` is not 0, the
     * key-value store (ht_kv_part) is started first, whether it is listed or
     * not. */
    const ht_part *const *parts;
    /* The text of a configuration file for every node.  The simulation itself
     * sets names, addresses, peers, cookies, rights, threads and the log. */
    const char *settings;
    /* Runs before every start of a node, and can adjust that node's settings
     * with ht_config_set(). */
    ht_err (*configure)(ht_config_file *file, unsigned node, void *arg);
    /* Runs at every start of a node, after the components in `parts` have
     * started.  It may call blocking functions. */
    ht_err (*start)(ht_node *node, void *arg);
    /* Frees what a successful call of the start callback has created.  It runs
     * whenever the node ends, even in a simulated crash, and before the
     * components in `parts` are stopped. */
    void (*stop)(ht_node *node, void *arg);
    void *arg;
    /* If true, the store's members get the setting `members`, so the store
     * forms and heals itself.  Otherwise node 0 gets `bootstrap`, and the
     * simulation adds the others once. */
    bool self_forming;
    uint64_t reserved[7]; /* must be zero */
} ht_sim_config;

/**
 * Runs test(sim, config->arg) repeatedly, each time on a new simulated cluster
 * with a different random seed.  `seeds` is the number of runs, and the seeds
 * count up from config->seed.  The function returns only if all runs pass.
 *
 * The environment variable HT_SIM_SEEDS=N overrides the number of seeds.
 * HT_SIM_SEED=N runs only seed N, and prints the simulation's events and the
 * nodes' logs.
 */
HT_API void ht_sim_test(const ht_sim_config *config,
                        unsigned seeds,
                        void (*test)(ht_sim *sim, void *arg));

/**
 * Creates one simulated cluster.  It starts and connects the nodes, forms the
 * key-value store, and starts the program on one node after another.  If the
 * environment variable HT_SIM_SEED equals its seed, the simulation prints its
 * events.
 *
 * Returns HT_OK, HT_EINVAL, HT_ECONFIG, HT_ETIMEDOUT, or the error of a start
 * callback.  ht_start_error() explains the error.
 *
 * If the process exits or crashes before ht_sim_free(), the library prints how
 * to replay the seed.  For that purpose it installs handlers for the fatal
 * signals that have no handler yet.
 */
HT_API HT_MUSTUSE ht_err ht_sim_new(const ht_sim_config *config,
                                    ht_sim **ret_sim);
/** Kills all nodes, and frees the simulation with its nodes and its probes (the
 * test actors from ht_probe_new()).  Does nothing for NULL. */
HT_API void ht_sim_free(ht_sim *sim);
/**
 * Forms a Raft group in a simulated cluster: adds every member that the nodes
 * have started for the group as a voter, as `hardtack raft add` does.  It is
 * for programs that call ht_raft_start() or ht_kv_start() themselves.  One
 * member must have bootstrapped the group.  Simulated time advances.  Returns
 * HT_ENOENT if no node has a member of the group, and HT_ETIMEDOUT if the group
 * does not form.
 */
HT_API HT_MUSTUSE ht_err ht_sim_add_members(ht_sim *sim, const char *group);

/* ---- inspecting --------------------------------------------------------- */

/**
 * Returns the simulated node with this number, or NULL if that node is down.
 * You can pass it to every Hardtack function except ht_node_free().  The
 * pointer is valid until the test ends the node.
 */
HT_API ht_node *ht_sim_node(ht_sim *sim, unsigned node);
/** Returns the simulation to which a simulated node belongs. */
HT_API ht_sim *ht_sim_of(const ht_node *node);
/** Returns the number of a simulated node within its simulation. */
HT_API unsigned ht_sim_number(const ht_node *node);
/** Returns the simulated time, which equals ht_now_ms() on every node. */
HT_API uint64_t ht_sim_now_ms(const ht_sim *sim);
/** Returns a random number from 0 to count - 1, derived from the seed. */
HT_API unsigned ht_sim_random(ht_sim *sim, unsigned count);
/**
 * Returns a hash of everything that has happened in the simulation so far.  If
 * two runs with one seed have different hashes, the program depends on
 * something that is not simulated.
 */
HT_API uint64_t ht_sim_signature(const ht_sim *sim);

/* ---- the clock ---------------------------------------------------------- */

/** Advances simulated time by for_ms.  With 0, the actors only handle the work
 * that is already pending. */
HT_API void ht_sim_run(ht_sim *sim, uint64_t for_ms);
/**
 * Advances simulated time until the predicate `is`, called with arg, returns
 * true.  The predicate is called after each event and must not block.  Returns
 * false if the predicate is still false after within_ms.
 */
HT_API HT_MUSTUSE bool
ht_sim_until(ht_sim *sim, bool (*is)(void *arg), void *arg, uint32_t within_ms);
/** Moves a node's wall clock, ht_wall_ms(), forward or back.  The wall clock
 * starts at 1 January 2030.  Timers are not affected. */
HT_API void ht_sim_shift_clock(ht_sim *sim, unsigned node, int64_t by_ms);

/* ---- faults ------------------------------------------------------------- */

/**
 * Ends a node as SIGKILL would: its connections close, and what it has written
 * to disk is kept.  The terminate callbacks of its actors and then the stop
 * callbacks of its components (ht_part) still run to free their memory, but
 * they cannot reach the network or the disk.  Does nothing if the node is down.
 */
HT_API void ht_sim_kill(ht_sim *sim, unsigned node);
/**
 * Ends a node as a power failure would.  Unlike with ht_sim_kill(), its peers
 * are not notified, and its disk may lose any data that was not synced.  Does
 * nothing if the node is down.
 */
HT_API void ht_sim_power_off(ht_sim *sim, unsigned node);
/**
 * Shuts a node down as ht_run() does after SIGTERM: the node leaves the
 * cluster, hands its work over to other nodes, and finishes what remains.
 * Simulated time advances.  Does nothing if the node is down.
 */
HT_API void ht_sim_stop(ht_sim *sim, unsigned node);
/**
 * Freezes a node as SIGSTOP would, for for_ms or, with HT_INFINITE,
 * indefinitely.  A for_ms of 0 resumes the node.  Does nothing if the node is
 * down.
 */
HT_API void ht_sim_pause(ht_sim *sim, unsigned node, uint32_t for_ms);
/**
 * Restarts a node that is down, with the contents of its disk.  It does not
 * wait for the node to connect.  It returns the same errors as ht_sim_new(),
 * and after an error the node stays down.
 */
HT_API HT_MUSTUSE ht_err ht_sim_start(ht_sim *sim, unsigned node);

/** Breaks the connections between the simulated nodes a and b, at a random
 * position in their byte streams. */
HT_API void ht_sim_cut(ht_sim *sim, unsigned a, unsigned b);
/** While `on` is true, all packets between the nodes a and b are lost. */
HT_API void ht_sim_partition(ht_sim *sim, unsigned a, unsigned b, bool on);
/** While `on` is true, all packets between this node and all others are lost.
 */
HT_API void ht_sim_isolate(ht_sim *sim, unsigned node, bool on);
/** While `on` is true, half of the node's packets are lost, and the simulated
 * TCP retransmits them. */
HT_API void ht_sim_lose_packets(ht_sim *sim, unsigned node, bool on);

/**
 * Slows down the simulated disk on which a node keeps its Raft data.  Every
 * write, which normally takes 0.1 to 3 ms, takes by_ms longer.  With
 * HT_INFINITE, the disk hangs.
 */
HT_API void ht_sim_slow_disk(ht_sim *sim, unsigned node, uint32_t by_ms);
/** While `on` is true, the node's disk is full, so the files in which it keeps
 * Raft data cannot grow. */
HT_API void ht_sim_fill_disk(ht_sim *sim, unsigned node, bool on);

/** The kinds of fault that ht_sim_fault() can inject.  A pause lasts for up to
 * 8 seconds, and a crash either kills a node or powers it off. */
#define HT_FAULT_CUT       0x01u
#define HT_FAULT_PARTITION 0x02u
#define HT_FAULT_PAUSE     0x04u
#define HT_FAULT_CRASH     0x08u
#define HT_FAULT_STOP      0x10u
#define HT_FAULT_SLOW_DISK 0x20u
#define HT_FAULT_ANY       0x3fu
/**
 * Injects one random fault into the simulated cluster.  `kinds` is an OR of the
 * HT_FAULT_* bits from which the fault is chosen.  Before that, it repairs some
 * of the existing faults of those kinds.  The seed determines all choices.
 * Simulated time may advance.
 */
HT_API void ht_sim_fault(ht_sim *sim, unsigned kinds);
/**
 * Repairs all faults and restarts the nodes that are down; the test fails if a
 * node cannot start.  Unless ht_sim_config.apart is set, it then waits for up
 * to two simulated minutes until all nodes are connected.
 */
HT_API void ht_sim_heal(ht_sim *sim);

/* ---- checks ------------------------------------------------------------- */

/** Fails the test: prints the message, the seed and how to replay the run, and
 * calls abort(). */
HT_API void ht_sim_fail(ht_sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));
/** Adds a line to the events that are printed when a seed is replayed. */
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

/**
 * A probe is an actor that the test controls.  It records the messages and
 * replies that it receives, and sends messages for the test.  The recorded
 * events can still be read after the probe has ended.  The test fails if a
 * probe holds more than 65,536 events.
 */
typedef struct ht_probe ht_probe;

/** The kinds of event that a probe records.  A probe is an actor that a test
 * controls. */
typedef enum ht_probe_kind {
    /* The probe (the test's actor) has received a cast or a call. */
    HT_PROBE_MESSAGE = 1,
    /* The probe has received the reply to an ht_probe_call(). */
    HT_PROBE_REPLY,
    /* An actor that is watched with ht_probe_monitor() has ended. */
    HT_PROBE_DOWN,
} ht_probe_kind;

/** One event that a probe, an actor that a test controls, has recorded. */
typedef struct ht_probe_event {
    ht_probe_kind kind;
    uint64_t at_ms;
    /* The sender of the message, or the monitored actor that has ended. */
    ht_ref from;
    /* Depending on the kind of event, this is the method name of the message,
     * the reason why a call has failed, or the reason why the monitored actor
     * has ended. */
    const char *text;
    /* The message's arguments or the reply's data, followed by a NUL. */
    ht_bytes data;
    /* For HT_PROBE_MESSAGE, the call to answer.  Its id is 0 for a cast. */
    ht_call call;
    /* For HT_PROBE_REPLY, the result of the call. */
    ht_err err;
    /* For HT_PROBE_DOWN, how the actor has ended. */
    ht_exit_kind exit;
} ht_probe_event;

/**
 * Spawns a probe, an actor that the test controls, on a simulated node.  The
 * test fails if that is not possible.  name may be NULL.  The simulation owns
 * the probe and frees it.
 */
HT_API ht_probe *ht_probe_new(ht_sim *sim, unsigned node, const char *name);
/**
 * Returns the ref of a probe, an actor that the test controls.  The ref is
 * meaningful only on the probe's own node.  On other nodes, look the probe up
 * by name with ht_find().
 */
HT_API ht_ref ht_probe_ref(const ht_probe *probe);
/**
 * Removes and returns the oldest event, such as a received message, that a
 * probe (the test's actor) has recorded.  If no event is waiting, simulated
 * time advances by up to within_ms.  Returns NULL if no event came.  The event
 * is valid until the next event is taken.
 */
HT_API const ht_probe_event *ht_probe_next(ht_probe *probe, uint32_t within_ms);
/** Takes the next event as ht_probe_next() does, and fails the test unless the
 * event is a message whose method name equals `variant`. */
HT_API const ht_probe_event *
ht_probe_expect(ht_probe *probe, const char *variant, uint32_t within_ms);

/**
 * Runs fn as a callback of a probe (an actor that the test controls), and
 * returns fn's result.  Use it to call service stubs and other functions that
 * must be called from an actor.  No simulated time passes, unless the probe's
 * node is paused and fn has to wait for it.  Returns HT_ENOPROC if the probe
 * has ended.
 */
HT_API HT_MUSTUSE ht_err ht_probe_run(ht_probe *probe,
                                      ht_err (*fn)(ht_actor *self, void *arg),
                                      void *arg);
/** Makes a probe (the test's actor) send a cast, and returns the result of
 * ht_cast(). */
HT_API HT_MUSTUSE ht_err ht_probe_cast(ht_probe *probe,
                                       ht_ref to,
                                       const char *variant,
                                       const void *args,
                                       size_t args_len);
/** Makes a probe (the test's actor) call an actor, and returns the result of
 * ht_call_async().  The reply is recorded as an HT_PROBE_REPLY event. */
HT_API HT_MUSTUSE ht_err ht_probe_call(ht_probe *probe,
                                       ht_ref to,
                                       const char *variant,
                                       const void *args,
                                       size_t args_len,
                                       uint32_t timeout_ms);
/** Makes a probe (the test's actor) answer a call that it has received, and
 * returns the result of ht_reply_ok(). */
HT_API HT_MUSTUSE ht_err ht_probe_reply(ht_probe *probe,
                                        ht_call call,
                                        const void *data,
                                        size_t len);
/** Makes a probe (the test's actor) answer a call with an error, and returns
 * the result of ht_reply_error(). */
HT_API HT_MUSTUSE ht_err ht_probe_refuse(ht_probe *probe,
                                         ht_call call,
                                         ht_err code,
                                         const char *reason);
/** Makes a probe (the test's actor) monitor an actor, and returns the result of
 * ht_monitor().  The actor's end is recorded as an HT_PROBE_DOWN event. */
HT_API HT_MUSTUSE ht_err ht_probe_monitor(ht_probe *probe, ht_ref ref);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_TEST_H */
