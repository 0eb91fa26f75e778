/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/health.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "addons/store/kv/request/client.h"
#include "base/os/clock.h"
#include "cli/shell/cli.h"

#define POLL_MS 50

typedef Hardtack__Admin__StatusReply Status;

/* Returns whether the node reports this metric and its value is below
 * `least`. */
static bool is_below(const Status *status,
                     const char *name,
                     const char *labels,
                     double least)
{
    for (size_t i = 0; i < status->n_metrics; i++) {
        if (strcmp(status->metrics[i]->name, name) == 0 &&
            strcmp(status->metrics[i]->labels, labels) == 0) {
            return status->metrics[i]->value < least;
        }
    }
    return false;
}

/* Polls until the node's store member knows a leader and has reached
 * `revision`, or the timeout expires.  We have to wait because a follower
 * learns of a write slightly later than the leader.  A node that does not
 * report these metrics passes immediately.  Returns an exit code. */
static int
await_member(struct client *client, const char *labels, uint64_t revision)
{
    const struct timespec again = {0, POLL_MS * 1000000L};
    Hardtack__Admin__StatusRequest request =
        HARDTACK__ADMIN__STATUS_REQUEST__INIT;
    uint64_t end_ms = hti_monotonic_ms() + client->timeout_ms;

    do {
        ProtobufCMessage *reply = NULL;
        int code = client_admin(client, "Status", &request.base, 0, &reply);
        const Status *status = (const void *)reply;
        bool is_behind =
            code == EXIT_OK &&
            (is_below(status, "hardtack_store_has_leader", labels, 1) ||
             is_below(status, "hardtack_store_revision", labels,
                      (double)revision));

        protobuf_c_message_free_unpacked(reply, NULL);
        if (!is_behind) {
            return code;
        }
        (void)nanosleep(&again, NULL);
    } while (hti_monotonic_ms() < end_ms);
    return cli_fail("%s has not caught up with the store", client->peer);
}

/* Checks the store identified by the metric labels.  Reads a key to prove that
 * the node can reach a leader, then waits for the node to catch up with the
 * revision in the reply. */
static int check_store(struct client *client, const char *labels)
{
    GetRequest request = HARDTACK__KV__GET_REQUEST__INIT;
    char store[65] = HTI_KV_STORE, front[80], reason[CLIENT_REASON_MAX];
    const struct client_method get = {front, &hardtack__kv__store__descriptor,
                                      "Get"};
    ProtobufCMessage *reply = NULL;
    uint64_t revision;
    ht_err err;

    (void)sscanf(labels, "store=\"%64[^\"]", store);
    hts_kv_front_name(store, front);
    request.key = (char *)"hardtack/ready"; /* the key need not exist */
    err = client_call(client, &get, &request.base, client->timeout_ms, &reply,
                      reason);
    if (err != HT_OK) {
        return cli_fail("%s reaches no leader of the store: %s", client->peer,
                        reason[0] != '\0' ? reason : ht_strerror(err));
    }
    revision = ((const Hardtack__Kv__GetReply *)reply)->revision;
    protobuf_c_message_free_unpacked(reply, NULL);
    return await_member(client, labels, revision);
}

/* Returns whether `metric` identifies a store that the node actually uses.
 * Every node reports hardtack_store_requests_waiting for each of its stores,
 * even if the cluster runs no store, so we also check hardtack_store_in_use. */
static bool is_store_in_use(const Status *status,
                            const Hardtack__Admin__Metric *metric)
{
    return strcmp(metric->name, "hardtack_store_requests_waiting") == 0 &&
           !is_below(status, "hardtack_store_in_use", metric->labels, 1);
}

int health_check(struct client *client, const Status *status)
{
    int code =
        status->unready[0] == '\0'
            ? EXIT_OK
            : cli_fail("%s is not ready: %s", client->peer, status->unready);

    for (size_t i = 0; code == EXIT_OK && i < status->n_metrics; i++) {
        if (is_store_in_use(status, status->metrics[i])) {
            code = check_store(client, status->metrics[i]->labels);
        }
    }
    return code;
}
