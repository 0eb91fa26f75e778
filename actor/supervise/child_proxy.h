/* SPDX-License-Identifier: Apache-2.0 */
/* child_proxy.h - a *child proxy* is the local actor that a supervisor starts
 * in place of a child that may run on any node (ht_child_spec.remote).
 *
 * The proxy spawns the real child, retrying until it succeeds.  From then on,
 * each of the two ends when the other does.  The proxy exits with the child's
 * exit reason, unless the child's node or process shut down.  In that case the
 * child did not choose to end, so the proxy reports HT_EXIT_NOCONNECTION.
 *
 * When the proxy is asked to stop, it stops the real child, kills it if it
 * exceeds its shutdown time, and waits for it to exit.  This keeps a
 * replacement from starting while the old child is still running.  The proxy
 * gives up on the exit only after the kill, and only if the child's node is
 * unreachable or its own node has run out of time.
 *
 * If a permanent child's node is leaving and another node could run the child,
 * the proxy asks the leaving node to retire it (retire.h).
 *
 * An upgrade may *carry* the child into a new process (hardtack/carry.h).  The
 * child's successor there links to the proxy before its state is restored, so
 * it cannot outlive the proxy.  Once the upgrade is certain, the old child
 * tells the proxy to follow the successor.  If that message is lost, the proxy
 * ends with the old child, and the successor ends with the proxy.
 *
 * These functions may be called from any thread, unless noted otherwise.  A
 * proxy serves only one real child; each restart creates a new proxy. */
#ifndef HTI_ACTOR_SUPERVISE_CHILD_PROXY_H
#define HTI_ACTOR_SUPERVISE_CHILD_PROXY_H

#include "actor/runtime.h"
#include "actor/supervise/health.h"

/* Starts a child proxy and links it to its supervisor.  Call this from one of
 * the supervisor's callbacks.  The proxy copies `id` and `spec`, and takes a
 * reference to `health`.  Fails like ht_spawn(). */
ht_err hti_child_proxy_start(ht_node *node,
                             const char *id,
                             const ht_remote_spec *spec,
                             struct hti_child_health *health,
                             uint32_t pause_max_ms,
                             uint32_t shutdown_ms,
                             bool may_move,
                             ht_ref *ret_ref);

/* Tells a child proxy that some node has announced that it is leaving. */
void hti_child_proxy_tell_leaving(ht_node *node, ht_ref child_proxy);

/* Examines a call that a subprocess makes to another node.  If the call spawns
 * a remote child, that node's calls are still admitted once this one has
 * closed, just as if the child's proxy ran in this process. */
void hti_child_proxy_note_call(ht_node *node, const struct hti_view *view);

/* Tells the child proxy of `self`, if there is one, that an upgrade has
 * replaced `self` with `successor`, an actor on the same node.  Call this from
 * a callback of `self`, in a subprocess. */
void hti_child_proxy_tell_carried(ht_actor *self, uint64_t successor);

/* The next two functions accept any child of a supervisor, whether it is a
 * local actor or a child proxy.
 *
 * Asks the child to end with HT_EXIT_SHUTDOWN.  is_orphan says whether the
 * reason is that its supervisor has ended.  Returns a timer of `self`; the
 * caller must kill the child when it fires.  The timer's id is 0 if no timer is
 * needed, for example for a child proxy. */
ht_timer_id hti_supervised_stop(ht_actor *self,
                                ht_ref child,
                                uint32_t shutdown_ms,
                                bool is_orphan);
/* Returns the actor that does a child's work: the real child if `child` is a
 * proxy, or else `child` itself.  Returns a null ref if that actor is not
 * running. */
ht_ref hti_supervised_real(ht_node *node, ht_ref child);

#endif /* HTI_ACTOR_SUPERVISE_CHILD_PROXY_H */
