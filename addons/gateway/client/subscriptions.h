/* SPDX-License-Identifier: Apache-2.0 */
/* subscriptions.h - delivers the messages sent to a group (a named set of
 * actors) to the web clients that have subscribed to that group.
 *
 * The gateway spreads its clients over the scheduler threads.  Each thread has
 * one *fan-out actor* for every group that has subscribers on that thread.
 * This actor joins the group on their behalf and forwards each message to them.
 * A message for ten thousand subscribers thus reaches each thread only once,
 * and is encoded there only once per format (JSON or protobuf).
 *
 * Fan-out actors join in a separate group namespace, the HT_GATEWAY_SCOPE
 * scope.  If they joined the application's own group of that name, they would
 * receive a share of the calls that are meant for its members.
 *
 * A fan-out actor lingers for a few seconds after its last subscriber leaves.
 * All other nodes are notified when it starts or stops, and the delay avoids
 * causing that traffic every time a client comes or goes.
 *
 * Thread: the scheduler thread that serves the subscribers. */
#ifndef GW_CLIENT_SUBSCRIPTIONS_H
#define GW_CLIENT_SUBSCRIPTIONS_H

#include "addons/gateway/client/client.h"

/* The fan-out actors of one loop. */
struct gw_subscription_table {
    struct gw_subscriptions *table; /* hash table, keyed by group name */
    TAILQ_HEAD(gw_idle, gw_subscriptions) idle; /* longest idle first */
    size_t idle_count;
};

/* Subscribes the client to a group.  If `members` is set, the client is also
 * sent the current members and notified of changes.  Succeeds even if the
 * client is already subscribed. */
HT_MUSTUSE ht_err gw_subscriptions_join(struct gw_client *client,
                                        const char *group,
                                        bool members,
                                        char reason[GW_REASON_MAX]);
/* Unsubscribes the client from a group.  Does nothing if it is not
 * subscribed. */
void gw_subscriptions_leave(struct gw_client *client, const char *group);
void gw_subscriptions_leave_all(struct gw_client *client);
/* Ends any subscriptions that the access rules no longer allow, and notifies
 * the client. */
void gw_subscriptions_recheck(struct gw_client *client);

/* Stops the fan-out actors that have had no subscribers for a while.  Call this
 * periodically from the loop's manager actor.  Returns whether there are still
 * idle ones that will need to be stopped later. */
bool gw_subscription_table_tick(struct gw_loop *loop, uint64_t now_ms);

/* Sends a client's message to all subscribers of a group, on all nodes.
 * Returns the errors of ht_cast_to(), except that for a full subscriber. */
ht_err gw_publish(struct gw_client *client,
                  const char *group,
                  const struct gw_message *in);

#endif /* GW_CLIENT_SUBSCRIPTIONS_H */
