/* SPDX-License-Identifier: Apache-2.0 */
/* hardtack/kind.h - starts actors on other nodes.
 *
 * No code travels between nodes.  Instead a node offers a *kind*, which is an
 * actor spec with a name, and any node can then ask it for an actor of that
 * kind.  The new actor is called the *child*.
 *
 *   // on each node that may run it
 *   err = ht_kind_add(node, &(ht_kind_spec){.name = "square",
 *                                           .actor.behavior = &worker});
 *   // anywhere
 *   ht_remote_spec far = {.kind = "square", .args = &x, .args_len = sizeof x};
 *   err = ht_spawn_on_wait(node, &far, &ref);
 *
 * A supervisor keeps such a child running if ht_child_spec.remote is set.  The
 * rules at the top of actor.h apply. */
#ifndef HARDTACK_KIND_H
#define HARDTACK_KIND_H

#include <hardtack/actor.h>

#ifdef __cplusplus
extern "C" {
#endif

struct ProtobufCMessageDescriptor;

/* ---- offering a kind ---------------------------------------------------- */

/**
 * The scope of the groups that list who offers a kind.  Each group has the name
 * of its kind, and one member on each node that offers the kind.
 */
#define HT_SCOPE_KINDS "hardtack.kinds"

/** Describes a kind of actor that a node starts on request. */
typedef struct ht_kind_spec {
    /* The kind's name, which has 1 to 200 bytes and no slash. */
    const char *name;
    /* The spec of each child.  Its `name` and `link` must not be set, because
     * the spawner chooses those.  Every child's init gets the same `arg`.  The
     * behavior and the arg must stay valid as long as the node. */
    ht_actor_spec actor;
    /* The maximum number of children of this kind that run on this node at one
     * time.  0 means 10,000. */
    uint32_t limit;
    /* If true, only this node may spawn the kind.  That is also so if
     * actor.local_only is set. */
    bool local_only;
    uint64_t reserved[4]; /* must be zero */
} ht_kind_spec;

/**
 * Offers a kind until the node stops.  The spec and its name are copied.  The
 * function does not block.
 *
 * The node's actor "hardtack.kind.NAME" starts the children, and runs their
 * init callbacks one after another.  Access rules refer to that name.
 *
 * Returns HT_EEXIST if the node offers a kind of this name already, and
 * HT_ECLOSED if the node is stopping.  Returns HT_EUNSUPPORTED in a subprocess
 * whose parent is older than release 0.4.0.
 */
HT_API HT_MUSTUSE ht_err ht_kind_add(ht_node *node, const ht_kind_spec *spec);

/**
 * Returns the bytes that the spawner has given to the child self
 * (ht_remote_spec.args).  They are valid until self has ended, and are aligned
 * for any type.  They may come from another node, so check them in init, and
 * return HT_EARGS if they do not fit.  For an actor that was not spawned as a
 * kind, the result is empty.
 */
HT_API ht_bytes ht_spawn_args(const ht_actor *self);
/** Says that the child's arguments must be one message of this type, as
 * ht_args_message() writes it.  Call it in the init of self, before refusing
 * other arguments with HT_EARGS.  `hardtack spawn` then converts its JSON to
 * that message, and repeats the spawn.  The caller remains the owner of `type`,
 * which is only read during the call.  The function does nothing on any other
 * thread than the one that runs that init, or for an actor that was not spawned
 * as a kind. */
HT_API void ht_spawn_expect(ht_actor *self,
                            const struct ProtobufCMessageDescriptor *type);
/**
 * Returns the actor that has spawned the child self.  Returns an all-zero ref
 * if a thread, a supervisor or the command line has spawned it, or if self was
 * not spawned as a kind.
 */
HT_API ht_ref ht_spawner(const ht_actor *self);

/* ---- spawning ----------------------------------------------------------- */

/** Describes a child to be started on any node.  Only `kind` is required. */
typedef struct ht_remote_spec {
    /* The name of the kind. */
    const char *kind;
    /* The node ("name@host") that is to run the child.  If it is NULL, a
     * lightly loaded node that offers the kind is chosen, which may be this
     * one.  If that node refuses or is lost, up to seven others are tried.  The
     * spawn fails when a second node is lost, or when the child's init has
     * crashed a subprocess. */
    const char *node;
    /* The name to register for the child on its node, or NULL for none.  It
     * must not contain a slash or begin with "hardtack.". */
    const char *name;
    /* The bytes that the child reads with ht_spawn_args(). */
    const void *args;
    size_t args_len;
    /* The time limit for all tries together, which is at most an hour.  Its
     * default and the inheritance of deadlines are as in ht_call_async(). */
    uint32_t timeout_ms;
    /* If true, the spawning actor is linked to the child, as by ht_link(). */
    bool link;
    /* If true, the spawning actor monitors the child, as by ht_monitor().
     * Unlike a monitor that is set up later, this one reports the true reason
     * even if the child ends at once. */
    bool monitor;
    /* If this is not 0, the program itself has written `args`, and does not
     * pass on the bytes of a client.  A Python child then gets the values of a
     * Pydantic model as they were sent.  See ht_send_vouched(). */
    uint64_t vouched;
    uint64_t reserved[3]; /* must be zero */
} ht_remote_spec;

/** The result of ht_spawn_on_async(). */
typedef struct ht_spawned {
    /* HT_OK, or one of the errors of ht_spawn_on_wait(). */
    ht_err err;
    /* A message that explains the error, or "" after HT_OK. */
    const char *reason;
    /* The child, or an all-zero ref after an error. */
    ht_ref ref;
    /* The id of the monitor, if ht_remote_spec.monitor was set. */
    ht_monitor_id monitor;
} ht_spawned;

/** Receives the result of ht_spawn_on_async().  It runs as a callback of the
 * spawning actor, and `spawned` is valid until it returns. */
typedef void (*ht_spawned_fn)(ht_actor *self,
                              const ht_spawned *spawned,
                              void *arg);

/**
 * Starts a child on a node that offers its kind, and blocks until the child's
 * init callback has returned or has begun to wait.  Stores the child's address
 * in *ret_ref unless ret_ref is NULL.  Only an actor may set spec->link or
 * spec->monitor.
 *
 * After its init, the child does nothing until the spawner's node has confirmed
 * the answer.  So the child's exit never arrives before the answer.  A spawn
 * that fails leaves no child behind, but an init may have run; the child's
 * terminate callback then runs too.
 *
 * ht_spawn_error() explains an error, which is the one that init returned, an
 * error of ht_call_wait(), or one of these:
 *
 *   HT_ENOPROC       No node offers the kind, or the named node does not.
 *   HT_ENOCONN       The named node is not connected.
 *   HT_EUNSUPPORTED  The named node is an Erlang or Rust node.
 *   HT_EEXIST        The child's name is taken on the chosen node.
 *   HT_EOVERLOAD     The kind has reached its limit on each node that was
 *                    tried.
 *   HT_EDENIED       The kind is local_only, or the access rules forbid it.
 */
HT_API HT_MUSTUSE ht_err ht_spawn_on_wait(ht_node *node,
                                          const ht_remote_spec *spec,
                                          ht_ref *ret_ref);
/**
 * Works like ht_spawn_on_wait(), but does not wait.  Later, on_spawned runs as
 * a callback of self.  It does not run if this function returns an error, if
 * the spawn is cancelled, or if self ends first; no child is left behind then.
 *
 * *ret_call receives an id for ht_call_cancel() and ht_call_set_drop(), and
 * ret_call may be NULL.  The spec is copied.
 */
HT_API HT_MUSTUSE ht_err ht_spawn_on_async(ht_actor *self,
                                           const ht_remote_spec *spec,
                                           ht_spawned_fn on_spawned,
                                           void *arg,
                                           ht_call_id *ret_call);
/**
 * Returns a message that explains the error that ht_spawn_on_wait() or
 * ht_spawn_on_async() has just returned in this thread.  It is valid until the
 * caller waits, or calls one of those functions again.
 */
HT_API const char *ht_spawn_error(void);

#ifdef __cplusplus
}
#endif

#endif /* HARDTACK_KIND_H */
