/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/kv.h - a key-value store that is replicated with Raft, so that all
 * nodes of a cluster can share data.  Link with libhardtack-raft.
 *
 *   err = ht_kv_put(node, NULL, "motd", "Ahoy", 4, NULL, NULL);
 *
 * A store is replicated on three to seven nodes, each of which runs one
 * replica, called a *member* of the store (see ht_kv_start()).  Every node of
 * the cluster can use the store, whether or not it runs a member.  Each store
 * has a name; a store argument of NULL selects the default name, "kv".
 *
 * This header has functions to read, write and watch keys.  hardtack/kv.proto
 * describes all operations and their guarantees, as the service
 * hardtack.kv.Store.  To call that protobuf service directly, send the requests
 * to the local actor that ht_kv_front() returns.
 *
 * A failed request is retried until ht_kv_config.request_timeout_ms has passed.
 * A write takes effect only once, however often it is retried.
 *
 * Any thread may call these functions, unless a comment says otherwise.  A
 * function blocks only if its comment says so, and an actor may call a blocking
 * function only if it has ht_actor_spec.waits set. */
#ifndef HARDTACK_KV_H
#define HARDTACK_KV_H

#include <hardtack/actor.h>
#include <hardtack/base.h>
#include <hardtack/program.h>
#include <hardtack/raft.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- a member ----------------------------------------------------------- */

/** A handle for this node's member (replica) of a replicated key-value store,
 * from ht_kv_start(). */
typedef struct ht_kv ht_kv;

/**
 * The configuration of one member (replica) of a key-value store.  Its fields
 * correspond to the settings of [kv] in hardtack.conf(5), which gives their
 * defaults and ranges.  Zero selects the default.  Strings are copied.
 */
typedef struct ht_kv_config {
    /* The store's name, made of letters, digits, ".", "_" and "-". */
    const char *store;
    /* The fields from directory to trailing_entries configure Raft; see
     * ht_raft_config. */
    const char *directory;
    bool bootstrap;
    uint32_t heartbeat_ms;
    uint32_t election_ms;
    uint32_t segment_bytes;
    uint32_t snapshot_after_entries;
    uint32_t snapshot_after_bytes;
    uint32_t trailing_entries;
    /* The maximum memory for keys, values and leases.  Replicas may be
     * configured differently: the whole store then obeys the bytes_max and
     * leases_max of the replica that is currently the Raft leader. */
    uint64_t bytes_max;
    uint32_t leases_max;
    uint32_t watchers_max;
    /* How many recent changes of keys this replica keeps, so that a client that
     * watches keys can fetch the changes that it has missed. */
    uint32_t history_max;
    uint32_t history_bytes_max;
    /* The maximum number of unanswered requests that this node's actors and
     * threads may have sent to the key-value store. */
    uint32_t requests_max;
    /* How long a request from this node is retried before it fails. */
    uint32_t request_timeout_ms;
    /* The file from which the store's replicas derive their shared secret.  It
     * is needed only for a store that was created before release 0.1.0. */
    const char *secret_file;
    /* The names (NAME@HOST) of the nodes that keep the store.  With the same
     * list on all of them, the store forms by itself, and replaces a member
     * that has lost its directory.  `bootstrap` must then be false. */
    const char *const *members;
    size_t members_count;
    /* The label of a section [postgres LABEL], whose database then keeps the
     * store in place of Raft.  The program must run ht_postgres_part, and must
     * not set directory, bootstrap or members. */
    const char *postgres;
    uint64_t reserved[4]; /* must be zero */
} ht_kv_config;

/**
 * Starts this node's member (replica) of a key-value store.  The function
 * blocks while it reads the data directory, and returns the same errors as
 * ht_raft_start().  Start the member before anything on this node uses the
 * store; otherwise the function returns HT_EEXIST.
 */
HT_API HT_MUSTUSE ht_err ht_kv_start(ht_node *node,
                                     const ht_kv_config *config,
                                     ht_kv **ret_kv);
/**
 * Stops this node's replica of a key-value store, and frees kv.  Call it before
 * ht_node_free(), and not from an actor, because it blocks.  Does nothing for
 * NULL.
 */
HT_API void ht_kv_free(ht_kv *kv);
/**
 * A component for ht_run() (see hardtack/program.h) that gives a program access
 * to the key-value store.  It reads the section [kv] of the configuration file.
 * If that section sets a data directory or a database, the node also runs a
 * replica of the store.
 */
extern HT_API const ht_part ht_kv_part;
/**
 * Returns the Raft handle of kv, this node's replica of a key-value store.  The
 * store is replicated with the Raft algorithm; pass the handle to
 * ht_raft_status_get() to learn, for example, which node is the leader.  The
 * handle is valid until ht_kv_free(kv).  It is NULL if PostgreSQL keeps the
 * store.
 */
HT_API ht_raft *ht_kv_raft(ht_kv *kv);

/* ---- reading and writing ------------------------------------------------ */

/**
 * Returns in *ret_ref the *front* of a key-value store.  The front is a local
 * proxy actor that accepts requests for the service hardtack.kv.Store, forwards
 * them to the store's Raft leader, and retries them if they fail.  Its name is
 * "hardtack.kv" for the default store, and "hardtack.kv.NAME" for others.  It
 * is started on first use, and lives as long as the node.
 *
 * Returns HT_OK, HT_EINVAL if the store's name is invalid, HT_ENOMEM, or
 * HT_ECLOSED if the node is stopping.
 */
HT_API HT_MUSTUSE ht_err ht_kv_front(ht_node *node,
                                     const char *store,
                                     ht_ref *ret_ref);

/**
 * Explains the last error that a function of this header returned in this
 * thread, or the error that was passed to the running callback.  The result is
 * one of the reasons listed in kv.proto, such as "no_leader: ...", or "".  It
 * is valid until this thread's next request or wait.
 */
HT_API const char *ht_kv_reason(void);

/** The value of a key, with its metadata.  A *revision* is a counter for the
 * whole store that grows with each write. */
typedef struct ht_kv_value {
    /* The value: len bytes, followed by a NUL that len does not count. */
    void *data;
    size_t len;
    /* The revision at which the key was last written. */
    uint64_t revision;
    /* The revision at which the key was created. */
    uint64_t create_revision;
    /* How often the key has been written since it was created, starting at
     * 1. */
    uint64_t version;
    /* The id of the lease to which the key is attached, or 0 for no lease.  The
     * key is deleted when that lease expires or is revoked. */
    uint64_t lease;
    /* The key's time to live, or 0 if the key does not expire. */
    uint64_t ttl_ms;
} ht_kv_value;
/** Frees the data of a value from ht_kv_get().  It is safe to call on a zeroed
 * value, and to call twice. */
HT_API void ht_kv_value_fini(ht_kv_value *value);

/** Options for writing a key.  With all fields zero, the key never expires. */
typedef struct ht_kv_put_opts {
    /* If not 0, this is the id of a lease, and the key is deleted when that
     * lease expires or is revoked. */
    uint64_t lease;
    /* If not 0, the key is deleted after this many milliseconds. */
    uint64_t ttl_ms;
    uint64_t reserved[2]; /* must be zero */
} ht_kv_put_opts;

/* ht_kv_get(), ht_kv_put(), ht_kv_swap(), ht_kv_del() and ht_kv_commit() block
 * for up to ht_kv_config.request_timeout_ms.  Besides the errors in their own
 * comments, they can return HT_ENOMEM, HT_ECLOSED, the errors that any blocking
 * function can return in an actor (see actor.h), and these errors:
 *
 *   HT_EFAILED, HT_EARGS,     The request has failed, and ht_kv_reason() says
 *   HT_ETOOBIG, HT_EOVERLOAD  why.
 *   HT_EINVAL                 An argument is invalid, or the caller is an actor
 *                             without ht_actor_spec.waits.
 *   HT_ETIMEDOUT              The calling actor is handling a call, and that
 *                             call's deadline has passed.  A write may have
 *                             taken effect, or may still take effect. */

/**
 * Reads a key, and blocks until the answer arrives.  Free *ret_value with
 * ht_kv_value_fini().  If the argument `stale` is true, the read works even
 * while the store has no Raft leader, but may return an outdated value.
 * Returns HT_ENOENT if the key does not exist.
 */
HT_API HT_MUSTUSE ht_err ht_kv_get(ht_node *node,
                                   const char *store,
                                   const char *key,
                                   bool stale,
                                   ht_kv_value *ret_value);
/**
 * Creates or overwrites a key, and blocks until the write is committed.
 * *ret_revision receives the write's revision, the value of a store-wide
 * counter that grows with each write.  opts and ret_revision may be NULL.
 */
HT_API HT_MUSTUSE ht_err ht_kv_put(ht_node *node,
                                   const char *store,
                                   const char *key,
                                   const void *data,
                                   size_t len,
                                   const ht_kv_put_opts *opts,
                                   uint64_t *ret_revision);
/**
 * Compare-and-swap: writes a key as ht_kv_put() does, but only if the key has
 * not changed since it was read, that is, if its ht_kv_value.revision still
 * equals expect_revision.  An expect_revision of 0 requires that the key does
 * not exist.  Returns HT_EEXIST if the condition does not hold.
 */
HT_API HT_MUSTUSE ht_err ht_kv_swap(ht_node *node,
                                    const char *store,
                                    const char *key,
                                    uint64_t expect_revision,
                                    const void *data,
                                    size_t len,
                                    const ht_kv_put_opts *opts,
                                    uint64_t *ret_revision);
/** Deletes a key, and blocks until the deletion is committed.  Returns
 * HT_ENOENT if the key does not exist. */
HT_API HT_MUSTUSE ht_err ht_kv_del(ht_node *node,
                                   const char *store,
                                   const char *key);

/* ---- transactions ------------------------------------------------------- */

/**
 * A transaction: several writes that take effect together or not at all.
 *
 *   ht_kv_txn txn = HT_KV_TXN_INIT;
 *
 *   ht_kv_txn_if(&txn, "stock/rum", rum.revision);
 *   ht_kv_txn_put(&txn, "stock/rum", "9", 1, NULL);
 *   ht_kv_txn_put(&txn, "orders/17", "rum", 3, NULL);
 *   err = ht_kv_commit(node, NULL, &txn, NULL);
 *
 * The functions that add a condition, a write or a deletion copy their
 * arguments.  If one of them fails, ht_kv_commit() returns that error.  The
 * method Txn in kv.proto offers more, such as reading keys within a
 * transaction.  All fields of this struct are private.
 */
typedef struct ht_kv_txn {
    uint8_t *data;
    size_t len;
    ht_err err;
} ht_kv_txn;
/** Initialises an empty transaction. */
#define HT_KV_TXN_INIT                                                         \
    {                                                                          \
        NULL, 0, HT_OK                                                         \
    }
/** Frees a transaction that you do not commit.  A committed transaction needs
 * no such call, because committing frees it. */
HT_API void ht_kv_txn_fini(ht_kv_txn *txn);

/**
 * Adds a condition to a transaction: the transaction takes effect only if the
 * key's ht_kv_value.revision, which changes with each write of the key, equals
 * `revision`.  A revision of 0 requires that the key does not exist.
 */
HT_API void ht_kv_txn_if(ht_kv_txn *txn, const char *key, uint64_t revision);
/** Adds the write of a key to a transaction.  opts may be NULL. */
HT_API void ht_kv_txn_put(ht_kv_txn *txn,
                          const char *key,
                          const void *data,
                          size_t len,
                          const ht_kv_put_opts *opts);
/** Adds the deletion of a key to a transaction.  The key need not exist. */
HT_API void ht_kv_txn_del(ht_kv_txn *txn, const char *key);

/**
 * Commits a transaction, and blocks until the result is known.  txn is freed,
 * even after an error.  All its writes get the same revision (the store's write
 * counter), which is stored in *ret_revision unless that is NULL.  Returns
 * HT_EEXIST if a condition does not hold.
 */
HT_API HT_MUSTUSE ht_err ht_kv_commit(ht_node *node,
                                      const char *store,
                                      ht_kv_txn *txn,
                                      uint64_t *ret_revision);

/**
 * Receives the result of ht_kv_commit_async().  err is what ht_kv_commit()
 * would have returned.  `revision` is the value of the store's write counter at
 * which the transaction took effect, or 0 after an error.
 */
typedef void (*ht_kv_done_fn)(ht_actor *self,
                              ht_err err,
                              uint64_t revision,
                              void *arg);
/**
 * Commits a transaction from an actor without blocking, and frees txn.  on_done
 * runs once, as a later callback of self.  If the request cannot be sent,
 * on_done runs before this function returns.  If self ends first, on_done does
 * not run.  In every case drop(arg) runs last, on any thread; drop may be NULL.
 *
 * If self is handling a call when it uses this function, the commit inherits
 * that call's deadline, even if self answers the call right afterwards.  To
 * commit without that deadline, use ht_call_detach() first.
 */
HT_API void ht_kv_commit_async(ht_actor *self,
                               const char *store,
                               ht_kv_txn *txn,
                               ht_kv_done_fn on_done,
                               void *arg,
                               void (*drop)(void *arg));

/* ---- watching keys ------------------------------------------------------ */

/** The kinds of event that an actor gets when it watches keys of the key-value
 * store with ht_kv_watch_start(). */
typedef enum ht_kv_event_kind {
    /* The key existed when the watch began, or has been written. */
    HT_KV_PUT = 1,
    /* The key was deleted or has expired. */
    HT_KV_GONE,
    /* The watch has caught up: the events so far describe the current keys. */
    HT_KV_CURRENT,
} ht_kv_event_kind;

/** One notification about watched keys, as passed to an ht_kv_event_fn.  It is
 * valid only until that callback returns. */
typedef struct ht_kv_event {
    ht_kv_event_kind kind;
    /* The key that the event is about, or "" for HT_KV_CURRENT. */
    const char *key;
    /* The key's value.  For HT_KV_GONE and HT_KV_CURRENT, only value.revision
     * is set. */
    ht_kv_value value;
} ht_kv_event;

/** Receives the notifications about keys that are watched with
 * ht_kv_watch_start().  It runs as a callback of self, the watching actor. */
typedef void (*ht_kv_event_fn)(ht_actor *self,
                               const ht_kv_event *event,
                               void *arg);

/**
 * Tells ht_kv_watch_start() which keys to watch.  Set either the field `key`,
 * to watch a single key, or the field `prefix`, to watch all keys that begin
 * with it.  The prefix "" matches all keys.
 */
typedef struct ht_kv_watch_spec {
    const char *store;
    const char *key;
    const char *prefix;
    ht_kv_event_fn on_event;
    /* The last argument of on_event. */
    void *arg;
    uint64_t reserved[4]; /* must be zero */
} ht_kv_watch_spec;

/** A subscription to changes of keys, from ht_kv_watch_start(). */
typedef struct ht_kv_watch ht_kv_watch;

/**
 * Watches a key, or all keys with a prefix.  on_event runs as a callback of
 * self: first with HT_KV_PUT for each existing key, then once with
 * HT_KV_CURRENT, and then once for each change, in order.  All changes of one
 * transaction are delivered together, with no other callback of self between
 * them.
 *
 * A watch survives lost connections, and replicas of the store that restart,
 * die or hang.  The store keeps only a limited history of changes.  If the
 * watch has missed more than that, self gets the net difference instead:
 * HT_KV_PUT for each key written in the meantime, HT_KV_GONE for each key
 * deleted, and HT_KV_CURRENT again.  So an actor that applies all events to its
 * own copy of the keys always converges to the store's contents.  The watch
 * keeps the names of the keys in memory, but not their values.
 *
 * spec is copied.  If ret_watch is NULL, the watch lasts until self ends.
 * Otherwise you must free *ret_watch with ht_kv_watch_free().  Returns HT_OK,
 * HT_EINVAL, HT_ENOMEM, or HT_ECLOSED if the node is stopping.
 */
HT_API HT_MUSTUSE ht_err ht_kv_watch_start(ht_actor *self,
                                           const ht_kv_watch_spec *spec,
                                           ht_kv_watch **ret_watch);
/**
 * Stops a watch and frees it, so that on_event does not run again.  Call it
 * only from a callback of the watching actor, at the latest from its terminate
 * callback.  Does nothing for NULL.
 */
HT_API void ht_kv_watch_free(ht_kv_watch *watch);

/* ---- global names ------------------------------------------------------- */

/**
 * A node's settings for global names: names of actors that are unique in the
 * whole cluster (see ht_register_global()).  Zero selects the default of each
 * field.
 */
typedef struct ht_global_config {
    /* The name of the key-value store that records which actor has which
     * cluster-wide name. */
    const char *store;
    /* How long the cluster-wide names of this node's actors stay reserved after
     * the node dies.  The default is 10000, and the minimum is 1000. */
    uint32_t lease_ms;
    uint64_t reserved[4]; /* must be zero */
} ht_global_config;
/**
 * Configures how this node registers global names, the names of actors that are
 * unique in the whole cluster.  Call it before the node first uses a global
 * name; afterwards it returns HT_EEXIST.  The other errors are HT_EINVAL,
 * HT_ENOMEM and HT_ECLOSED.
 */
HT_API HT_MUSTUSE ht_err ht_global_start(ht_node *node,
                                         const ht_global_config *config);

/**
 * Gives a local actor a name that is unique in the cluster.  The actor holds
 * the name until it ends or ht_unregister_global() is called.
 *
 * The name is recorded in the replicated key-value store, under a lease that
 * this node keeps renewing.  If the node cannot reach the key-value store, the
 * lease expires, and another actor can take the name.
 *
 * An actor that has lost the name may still be running.  To guard against that,
 * *ret_token receives a fencing token: a number that is greater than the token
 * of every earlier holder of the name.  If the holders write to a shared
 * resource, send the token with each write, and let the resource refuse tokens
 * smaller than the largest it has seen.  ret_token may be NULL.
 *
 * The actor is warned before it loses the name.  When only a fifth of the
 * lease's duration is left, it gets the cast "HtGlobalLost" with two arguments:
 * the name (a string) and the fencing token (a uint64_t).
 *
 * Returns HT_EEXIST if another actor has the name, and HT_ENOPROC if the actor
 * has ended or is not local.  Otherwise it blocks and fails as ht_kv_put()
 * does, except that it ignores the deadline of any call that the calling actor
 * is handling.  An actor that must not block can call the service Names of
 * kv.proto instead.
 */
HT_API HT_MUSTUSE ht_err ht_register_global(ht_node *node,
                                            const char *name,
                                            ht_ref ref,
                                            uint64_t *ret_token);
/**
 * Releases a cluster-wide name that ht_register_global() gave to an actor.
 * Returns HT_ENOENT if no actor on this node holds the name.  Otherwise it
 * blocks and fails as ht_register_global() does.
 */
HT_API ht_err ht_unregister_global(ht_node *node, const char *name);
/**
 * Looks up the actor that holds a cluster-wide name.  *ret_token receives that
 * actor's fencing token, a number that grows with each new holder of the name;
 * ret_token may be NULL.  Returns HT_ENOENT if no actor holds the name.
 * Otherwise it blocks and fails as ht_register_global() does.
 *
 * If this node has no link to the holder's node, *ret_ref is an actor on a
 * member of the store that forwards messages to the holder; see docs/kv.md.
 */
HT_API HT_MUSTUSE ht_err ht_whereis_global(ht_node *node,
                                           const char *name,
                                           ht_ref *ret_ref,
                                           uint64_t *ret_token);

/* ---- singletons --------------------------------------------------------- */

/**
 * Starts a *singleton*: an actor of which only one copy runs in the whole
 * cluster.  Call this function on every node that may run the actor.  One of
 * these nodes runs it under the cluster-wide name spec->name, and restarts it
 * when it ends.  That node holds the name through a lease in the key-value
 * store.  If the node dies or cannot reach the store, the lease expires, and
 * another node starts the actor.  A node that cannot reach the store kills its
 * own copy before the lease expires.
 *
 * When the actor has acquired the name, it gets the cast "HtGlobalHeld" with
 * two arguments: the name, and a fencing token (a number that grows with each
 * new holder of the name).
 *
 * spec and its name, which has 1 to 200 bytes, are copied.  behavior and arg
 * must stay valid until the singleton has stopped or the node has ended.
 * spec->link must be false.  The function does not wait for the actor to start.
 *
 * Returns HT_EEXIST if this node has already started this singleton.  The other
 * errors are HT_EINVAL, HT_ENOMEM and HT_ECLOSED.
 */
HT_API HT_MUSTUSE ht_err ht_singleton_start(ht_node *node,
                                            const ht_actor_spec *spec);
/**
 * Undoes ht_singleton_start(): this node stops running, or offering to run, the
 * cluster-wide actor with this name, so that another node takes over.  The
 * function does not wait; the singleton has stopped on this node when
 * ht_whereis(node, "hardtack.singleton.NAME") returns an all-zero ref.  Returns
 * HT_ENOENT if this node has not started the singleton.
 */
HT_API ht_err ht_singleton_stop(ht_node *node, const char *name);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_KV_H */
