/* SPDX-License-Identifier: Apache-2.0 */
/* survey.h - a *survey* holds the state of a whole cluster for the dashboard
 * and `hardtack top`: which nodes are up, the traffic between them, and recent
 * events.
 *
 * The state is collected in *rounds*, each of which polls every node once.  The
 * survey itself does no I/O and reads no clock.  That is left to its caller
 * (asker.h), which runs a round as follows:
 *
 *   1. Call htv_survey_begin().
 *   2. Poll each node that htv_survey_next() returns.
 *   3. Report each reply with htv_survey_looked(), and each missing reply with
 *      htv_survey_silent().  A reply may reveal more nodes to poll.
 *   4. Call htv_survey_end().
 *
 * Each round starts with the *first node*, which is named when the survey is
 * created.  If that is the local node, the round polls it, then its peers (the
 * nodes connected to it), and then their peers.  Calls to this last group are
 * relayed by a peer that is connected to them.  Alternatively, a program
 * outside the cluster may be connected only to the first node.  In that case
 * the first node relays the calls to its peers, and no nodes beyond those are
 * polled.
 *
 * A node is *silent* if it is connected but does not reply, and *down* if no
 * node is connected to it.  A member of the store is part of the survey even if
 * it has been down since before the other nodes started.
 *
 * Only one thread at a time may use a survey. */
#ifndef HTI_SURVEY_H
#define HTI_SURVEY_H

#include <hardtack/base.h>

#include "addons/view/dashboard.pb-c.h"
#include "addons/view/queues.h"
#include "proto/admin/admin.pb-c.h"

/* The maximum number of nodes in a survey.  Every node is asked for all its
 * links, so in a full mesh the cost of a round is quadratic in this number. */
#define HTI_SURVEY_NODES_MAX 256
/* The maximum number of links per node.  This is enough for a link to each of
 * the other nodes, plus some links that are hidden or not ready. */
#define HTI_SURVEY_LINKS_MAX (HTI_SURVEY_NODES_MAX + 64)
/* The memory limits for one node's reply.  The smaller limit (HEARSAY) applies
 * to nodes that are not connected to the node where polling starts.  We know of
 * such nodes only through a peer, and a single peer could invent hundreds of
 * them and reply on behalf of them all. */
#define HTI_SURVEY_ANSWER_BYTES_MAX  ((size_t)4 << 20)
#define HTI_SURVEY_HEARSAY_BYTES_MAX ((size_t)512 << 10)

#define HTI_SURVEY_GROUPS_MAX        64
#define HTI_SURVEY_MEMBERS_MAX       8
#define HTI_SURVEY_ACTORS_MAX        20 /* per list of actors */
#define HTI_SURVEY_EVENTS_MAX        100
#define HTI_SURVEY_POINTS_MAX        300
/* How long a node that is down stays in the survey.  It stays longer if some
 * node still lists it as lost. */
#define HTI_SURVEY_FORGET_MS 600000

/* The maximum length of a list of actors in a node's reply.  The list starts
 * with the top actors overall, and is then extended until it contains
 * HTI_SURVEY_ACTORS_MAX non-system actors. */
#define HTI_SURVEY_ROWS_MAX ((size_t)2 * HTI_SURVEY_ACTORS_MAX)

struct htv_survey;

/* The current time in milliseconds, from ht_now_ms() (`ms`) and since the Unix
 * epoch (`unix_ms`). */
struct htv_survey_now {
    uint64_t ms, unix_ms;
};

/* Creates a survey whose rounds start with the node named `first`.  If
 * `through` is true, that node relays the calls to all other nodes.  Otherwise
 * `first` must be the local node.  Returns NULL if out of memory. */
struct htv_survey *htv_survey_new(const char *first, bool through);
void htv_survey_free(struct htv_survey *survey); /* accepts NULL */

void htv_survey_begin(struct htv_survey *survey);
/* Returns the name of the next node to poll in this round, or NULL if there is
 * none at the moment.  The name is valid until another node replies or the
 * round ends. */
const char *htv_survey_next(struct htv_survey *survey);
/* Returns the name of the node that relays calls to the node `name`, or "" if
 * that node is called directly. */
const char *htv_survey_via(const struct htv_survey *survey, const char *name);
/* Returns the memory limit for a reply from the node `name`. */
size_t htv_survey_answer_bytes(const struct htv_survey *survey,
                               const char *name);
/* Records a node's reply, which is a packed LookReply.  If the reply is
 * malformed or too large, the node is treated as silent. */
void htv_survey_looked(struct htv_survey *survey,
                       const char *name,
                       ht_bytes packed,
                       struct htv_survey_now now);
/* Records why a node did not reply, or why our link to it was lost.  Returns
 * false if the node is not in the survey. */
bool htv_survey_silent(struct htv_survey *survey,
                       const char *name,
                       const char *reason);
/* Ends the round, updates each node's state, and records events for what has
 * changed since the previous round.  Call this once no more replies are
 * expected. */
void htv_survey_end(struct htv_survey *survey, struct htv_survey_now now);

/* Returns the number of completed rounds. */
uint64_t htv_survey_rounds(const struct htv_survey *survey);

const struct htv_queues *htv_survey_queues(const struct htv_survey *survey);

/* htv_link_state() returns a link's status for display to an operator.  This is
 * either the state of the link itself, such as "ready" or "broken", or a
 * condition that the peer has reported, such as "leaving" or "busy 8.0 s".  The
 * result may point into `buf`. */
#define HTV_STATE_BYTES 40
const char *htv_link_state(const Hardtack__Admin__Node *link,
                           char buf[HTV_STATE_BYTES]);

/* htv_actor_title() returns a display name for an actor: "NAME (LABEL)" if it
 * has both, otherwise whichever one it has, or failing that its ref.  The
 * result may point into `buf`. */
#define HTV_TITLE_BYTES 400
const char *htv_actor_title(const Hardtack__Admin__Actor *actor,
                            char buf[HTV_TITLE_BYTES]);

/* Finds a metric by name, and also by labels unless `labels` is NULL.  Returns
 * NULL if there is no match. */
const Hardtack__Admin__Metric *
htv_metric(Hardtack__Admin__Metric *const *metrics,
           size_t count,
           const char *name,
           const char *labels);

/* A *view* is a snapshot of the survey.  Release it with htv_view_fini(). */
struct htv_view {
    Hardtack__Dashboard__ViewReply reply;
    void *memory;
};
/* Builds a view of the last round.  It includes the events and chart points
 * since round `after`, or all of them if `after` is 0.  It includes all metrics
 * of the node `metrics_of`, but omits zeros and the metrics of links and job
 * queues for the other nodes.  If `metrics_of` is NULL, it includes all metrics
 * of all nodes.
 *
 * `bytes` limits the view's encoded size, as either JSON or protobuf.  Whatever
 * does not fit is omitted, except for the first node's name and state.  The
 * view points into the survey, so use it before the next reply arrives.
 * Returns HT_ENOMEM if out of memory. */
HT_MUSTUSE ht_err htv_survey_view(const struct htv_survey *survey,
                                  uint64_t after,
                                  const char *metrics_of,
                                  size_t bytes,
                                  struct htv_survey_now now,
                                  struct htv_view *ret_view);
void htv_view_fini(struct htv_view *view);

#endif /* HTI_SURVEY_H */
