/* SPDX-License-Identifier: Apache-2.0 */
/* survey.h - a "survey", which holds the state of a whole cluster for the
 * dashboard and for `hardtack top`: which nodes are up, the traffic between
 * them, and recent events.
 *
 * The state is collected in rounds, each of which asks every node once.  The
 * survey itself does no I/O and reads no clock.  Its caller (asker.h) does
 * that, and runs a round as follows:
 *
 *  1. It calls htv_survey_begin().
 *  2. It gets each node to ask from htv_survey_next(), and asks that node.
 *  3. It reports an answer with htv_survey_looked(), and a missing answer with
 *     htv_survey_silent().  A report may add more nodes to ask.
 *  4. It calls htv_survey_end().
 *
 * A round begins with the "first node", which is named when the survey is
 * created.  If that is the local node, the round asks it, then its peers (the
 * nodes connected to it), and then the peers of those.  A node of that last
 * kind is asked through a peer that is connected to it.  A program outside the
 * cluster may instead be connected only to the first node.  Then the first node
 * relays the requests to its peers, and no nodes beyond those are asked.
 *
 * Only one thread at a time may use a survey. */
#ifndef HTI_SURVEY_H
#define HTI_SURVEY_H

#include <hardtack/base.h>
#include <stdbool.h>

#include "addons/view/dashboard.pb-c.h"
#include "proto/admin/admin.pb-c.h"

/* Each node is asked for all its links, so in a mesh the work of a round is the
 * square of the number of nodes. */
#define HTI_SURVEY_NODES_MAX 256
/* A node has a link to each other node, and some hidden or unready ones. */
#define HTI_SURVEY_LINKS_MAX (HTI_SURVEY_NODES_MAX + 64)
/* The most memory for one node's answer.  The lower limit applies to a node
 * that is not connected to the first node, because one peer can invent hundreds
 * of those nodes and answer for them all. */
#define HTI_SURVEY_ANSWER_BYTES_MAX  ((size_t)4 << 20)
#define HTI_SURVEY_HEARSAY_BYTES_MAX ((size_t)512 << 10)

#define HTI_SURVEY_GROUPS_MAX        64
#define HTI_SURVEY_MEMBERS_MAX       8
#define HTI_SURVEY_ACTORS_MAX        20 /* of each list */
#define HTI_SURVEY_EVENTS_MAX        100
#define HTI_SURVEY_POINTS_MAX        300
/* How long a node that is down is shown, unless a node still lists it as lost.
 */
#define HTI_SURVEY_FORGET_MS 600000

/* A node's list has the first of all its actors, and then as many more as it
 * takes to have HTI_SURVEY_ACTORS_MAX that are no system actors. */
#define HTI_SURVEY_ROWS_MAX ((size_t)2 * HTI_SURVEY_ACTORS_MAX)

struct htv_survey;

/* The time in milliseconds: of ht_now_ms(), and since 1970. */
struct htv_survey_now {
    uint64_t ms, unix_ms;
};

/* Creates a survey whose rounds begin with the node called first.  If through
 * is set, all other nodes are asked through that node; otherwise first is the
 * local node.  Returns NULL without memory. */
struct htv_survey *htv_survey_new(const char *first, bool through);
void htv_survey_free(struct htv_survey *survey); /* does nothing for NULL */

void htv_survey_begin(struct htv_survey *survey);
/* The next node to ask in this round, valid until another node answers or the
 * round ends; NULL: none at present. */
const char *htv_survey_next(struct htv_survey *survey);
/* Returns the node through which to ask the node called name, or "" if it is
 * asked directly. */
const char *htv_survey_via(const struct htv_survey *survey, const char *name);
/* A node has answered with a packed LookReply.  If that is malformed or too
 * large, the node is silent. */
void htv_survey_looked(struct htv_survey *survey,
                       const char *name,
                       ht_bytes packed,
                       struct htv_survey_now now);
/* A node did not answer, or our link to it was lost.  Returns false if the
 * survey does not have that node. */
bool htv_survey_silent(struct htv_survey *survey,
                       const char *name,
                       const char *reason);
/* All nodes have answered, or will not.  Compares with the last round. */
void htv_survey_end(struct htv_survey *survey, struct htv_survey_now now);

/* The number of rounds that have ended. */
uint64_t htv_survey_rounds(const struct htv_survey *survey);

/* Returns the state of a link as an operator sees it.  That is either the
 * link's state, such as "ready" or "broken", or what the peer has reported,
 * such as "leaving" or "busy 8.0 s".  The result may point into buf. */
#define HTV_STATE_BYTES 40
const char *htv_link_state(const Hardtack__Admin__Node *link,
                           char buf[HTV_STATE_BYTES]);

/* Returns "NAME (LABEL)", or the one of them that the actor has, or else its
 * ref.  The result may point into buf. */
#define HTV_TITLE_BYTES 400
const char *htv_actor_title(const Hardtack__Admin__Actor *actor,
                            char buf[HTV_TITLE_BYTES]);

/* Finds a metric by name, and by labels if these are not NULL.  Returns NULL if
 * there is none. */
const Hardtack__Admin__Metric *
htv_metric(Hardtack__Admin__Metric *const *metrics,
           size_t count,
           const char *name,
           const char *labels);

/* htv_survey_view() builds a view, which is a snapshot of the last round, with
 * the events and chart points since the round `after`, or all of them if that
 * is 0.  It includes all metrics of the node metrics_of, and only the non-zero
 * metrics of other nodes; NULL selects all metrics of all nodes.  bytes limits
 * the view's size as JSON or as protobuf.  What does not fit is left out,
 * except the name and state of the first node.  The view points into the
 * survey, so use it before the next answer arrives.  The function fails with
 * HT_ENOMEM. */
struct htv_view {
    Hardtack__Dashboard__ViewReply reply;
    void *memory;
};
HT_MUSTUSE ht_err htv_survey_view(const struct htv_survey *survey,
                                  uint64_t after,
                                  const char *metrics_of,
                                  size_t bytes,
                                  struct htv_survey_now now,
                                  struct htv_view *ret_view);
void htv_view_fini(struct htv_view *view);

#endif /* HTI_SURVEY_H */
