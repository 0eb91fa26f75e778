/* SPDX-License-Identifier: Apache-2.0 */
/* look.c - implements the subcommands of `hardtack` that inspect a running node
 * (ping, status, nodes, groups), and those that change its connections
 * to other nodes (connect, disconnect). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "addons/view/survey.h"
#include "base/os/clock.h"
#include "base/report/setting.h"
#include "cli/inspect/health.h"
#include "cli/shell/cli.h"
#include "cli/shell/out.h"
#include "cli/shell/pb_json.h"
#include "cli/shell/table.h"
#include "proto/admin/admin.pb-c.h"

#define PAGE       500
#define NAME_BYTES 256 /* buffer size for a scope or group name */

static struct look {
    struct cli cli;
    const char *scope;
    uint32_t count;
    bool check;
} given = {.count = 1};

static struct link {
    struct cli cli;
    const char *name, *server_name;
    uint32_t encryption;
    bool any_peer, once;
} given_link;

/* ---- ping --------------------------------------------------------------- */

static int ping_once(struct client *client, double *ret_ms)
{
    Hardtack__Admin__Target request = HARDTACK__ADMIN__TARGET__INIT;
    ProtobufCMessage *reply = NULL;
    uint64_t start_ns = hti_read_clock_ns(CLOCK_MONOTONIC);
    int code;

    request.name = (char *)"hardtack.admin";
    code = client_admin(client, "Whereis", &request.base, 0, &reply);
    *ret_ms = (double)(hti_read_clock_ns(CLOCK_MONOTONIC) - start_ns) / 1e6;
    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

static int run_ping(void *arg)
{
    struct look *in = arg;
    struct client *client = &in->cli.client;
    json_t *times = json_array();
    int code = EXIT_OK;

    for (uint32_t i = 0; code == EXIT_OK && i < in->count; i++) {
        double ms;

        code = ping_once(client, &ms);
        (void)json_array_append_new(times, json_real(ms));
        if (code == EXIT_OK && !client->json) {
            say("%s answers after %.3f ms\n", client->peer, ms);
        }
    }
    if (code == EXIT_OK && client->json) {
        code = pb_json_print(
            json_pack("{s:s, s:O}", "name", client->peer, "ms", times));
    }
    json_decref(times);
    return code;
}

/* ---- status ------------------------------------------------------------- */

static void print_metrics(const Hardtack__Admin__StatusReply *s)
{
    struct table table;

    table_init(&table, "METRIC|>VALUE|WHAT");
    for (size_t i = 0; i < s->n_metrics; i++) {
        const Hardtack__Admin__Metric *metric = s->metrics[i];

        if (metric->value != 0) {
            table_metric(&table, metric->name, metric->labels, metric->value);
            table_text(&table, metric->help);
        }
    }
    table_print(&table, stdout);
    table_fini(&table);
}

static void print_status(const Hardtack__Admin__StatusReply *s)
{
    say("node         %s\n", s->name);
    say("incarnation  %" PRIu64 "\n", s->incarnation);
    say("version      %s, process %" PRIu64 "\n", s->version, s->pid);
    say("up           %" PRIu64 ".%03" PRIu64 " s\n", s->uptime_ms / 1000,
        s->uptime_ms % 1000);
    if (s->port != 0) {
        say("port         %u\n", s->port);
    } else {
        say("port         none\n");
    }
    if (s->unready[0] != '\0') {
        say("not ready    %s\n", s->unready);
    }
    say("nodes        %" PRIu64 " ready of %" PRIu64 " known\n\n",
        s->nodes_ready, s->nodes);
    print_metrics(s);
}

static int run_status(void *arg)
{
    struct look *in = arg;
    struct client *client = &in->cli.client;
    Hardtack__Admin__StatusRequest request =
        HARDTACK__ADMIN__STATUS_REQUEST__INIT;
    ProtobufCMessage *reply = NULL;
    int code = client_admin(client, "Status", &request.base, 0, &reply);

    if (code == EXIT_OK && client->json) {
        code = pb_json_print(pb_json(reply));
    } else if (code == EXIT_OK) {
        print_status((const void *)reply);
    }
    if (code == EXIT_OK && in->check) {
        code = health_check(client, (const void *)reply);
    }
    protobuf_c_message_free_unpacked(reply, NULL);
    return code;
}

/* ---- lists -------------------------------------------------------------- */

/* Processes one page of a list.  Adds the page's rows to `table` and `array`,
 * updates `request` to ask for the next page, and returns the number of items
 * on this page. */
typedef size_t (*page_fn)(const ProtobufCMessage *reply,
                          struct table *table,
                          json_t *array,
                          void *request);

static void table_state(struct table *table, const Hardtack__Admin__Node *node)
{
    char text[HTV_STATE_BYTES];

    table_text(table, node->hidden ? "client" : htv_link_state(node, text));
}

static size_t nodes_page(const ProtobufCMessage *message,
                         struct table *table,
                         json_t *array,
                         void *request)
{
    const Hardtack__Admin__NodesReply *reply = (const void *)message;
    Hardtack__Admin__PageRequest *next = request;

    for (size_t i = 0; i < reply->n_nodes; i++) {
        const Hardtack__Admin__Node *node = reply->nodes[i];

        if (strcmp(node->name, ht_node_name(given.cli.client.node)) == 0) {
            continue; /* hide this command's own connection */
        }
        (void)json_array_append_new(array, pb_json(&node->base));
        table_text(table, node->name[0] != '\0' ? node->name : "?");
        table_text(table, node->address);
        table_state(table, node);
        table_text(table, node->encryption);
        table_text(table, node->auth);
        table_duration(table, node->since_ms);
        table_text(table, node->initiated ? "us" : "them");
        table_bytes(table, node->sent_bytes);
        table_bytes(table, node->received_bytes);
        table_number(table, node->calls_in_flight);
        table_text(table, node->last_error);
    }
    next->after += reply->n_nodes;
    return reply->n_nodes;
}

/* A Groups request, together with storage for its paging cursor. */
struct groups_request {
    Hardtack__Admin__GroupsRequest request;
    Hardtack__Admin__Group last;
    char scope[NAME_BYTES], group[NAME_BYTES];
};

/* Updates the request so that the next page starts after `group`. */
static void set_page_cursor(struct groups_request *next,
                            const Hardtack__Admin__Group *group)
{
    snprintf(next->scope, sizeof(next->scope), "%s", group->scope);
    snprintf(next->group, sizeof(next->group), "%s", group->group);
    next->last.scope = next->scope;
    next->last.group = next->group;
    next->request.last = &next->last;
}

static size_t groups_page(const ProtobufCMessage *message,
                          struct table *table,
                          json_t *array,
                          void *request)
{
    const Hardtack__Admin__GroupsReply *reply = (const void *)message;

    for (size_t i = 0; i < reply->n_groups; i++) {
        const Hardtack__Admin__Group *group = reply->groups[i];

        set_page_cursor(request, group);
        (void)json_array_append_new(array, pb_json(&group->base));
        for (size_t m = 0; m < group->n_members; m++) {
            table_text(table, m == 0 ? group->scope : "");
            table_text(table, m == 0 ? group->group : "");
            table_text(table, group->members[m]);
        }
        if (group->count > group->n_members) {
            table_text(table, "");
            table_text(table, "");
            table_text(table, "...");
        }
    }
    return reply->n_groups;
}

/* Fetches every page of a list, and prints the result as a table or as JSON.
 * Returns an exit code. */
static int run_list(struct client *client,
                    const char *method,
                    ProtobufCMessage *request,
                    page_fn add_page,
                    const char *header)
{
    struct table table;
    json_t *array = json_array();
    size_t added = PAGE;
    int code = EXIT_OK;

    table_init(&table, header);
    while (code == EXIT_OK && added == PAGE) {
        ProtobufCMessage *reply = NULL;

        code = client_admin(client, method, request, 0, &reply);
        if (code == EXIT_OK) {
            added = add_page(reply, &table, array, request);
        }
        protobuf_c_message_free_unpacked(reply, NULL);
    }
    if (code == EXIT_OK && client->json) {
        code = pb_json_print(json_incref(array));
    } else if (code == EXIT_OK) {
        table_print(&table, stdout);
    }
    json_decref(array);
    table_fini(&table);
    return code;
}

static int run_nodes(void *arg)
{
    struct look *in = arg;
    Hardtack__Admin__PageRequest request = HARDTACK__ADMIN__PAGE_REQUEST__INIT;

    request.limit = PAGE;
    return run_list(&in->cli.client, "Nodes", &request.base, nodes_page,
                    "NODE|ADDRESS|STATE|ENCRYPTION|AUTH|>SINCE|DIALLED BY|"
                    ">SENT|>RECEIVED|>CALLS|LAST ERROR");
}

static int run_groups(void *arg)
{
    struct look *in = arg;
    struct groups_request next = {
        .request = HARDTACK__ADMIN__GROUPS_REQUEST__INIT,
        .last = HARDTACK__ADMIN__GROUP__INIT,
    };

    next.request.limit = PAGE;
    if (in->scope != NULL) {
        next.request.scope = (char *)in->scope;
    }
    if (in->cli.count > 0) {
        next.request.group = (char *)in->cli.arguments[0];
    }
    return run_list(&in->cli.client, "Groups", &next.request.base, groups_page,
                    "SCOPE|GROUP|MEMBERS");
}

/* ---- links -------------------------------------------------------------- */

/* Prints the result of `connect` or `disconnect`, and returns an exit code.
 * `error` is the name of the error, or "" on success. */
static int print_link(const struct cli *in,
                      const char *verb,
                      const char *past,
                      const char *error,
                      const char *reason)
{
    const char *peer = in->arguments[0];
    int code = EXIT_OK;

    if (in->client.json) {
        code = pb_json_print(json_pack("{s:s, s:s, s:s, s:s}", "node",
                                       in->client.peer, "peer", peer, "error",
                                       error, "reason", reason));
    } else if (error[0] == '\0') {
        say("%s %s %s\n", in->client.peer, past, peer);
    } else {
        cli_error("%s cannot %s %s: %s", in->client.peer, verb, peer,
                  reason[0] != '\0' ? reason
                                    : ht_strerror(cli_err_from_name(error)));
    }
    return error[0] != '\0' ? EXIT_FAILED : code;
}

static int run_connect(void *arg)
{
    struct link *in = arg;
    Hardtack__Admin__ConnectRequest request =
        HARDTACK__ADMIN__CONNECT_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    int code;

    request.address = (char *)in->cli.arguments[0];
    request.name = (char *)(in->name != NULL ? in->name : "");
    request.server_name =
        (char *)(in->server_name != NULL ? in->server_name : "");
    request.encryption = in->encryption;
    request.any_peer = in->any_peer;
    request.once = in->once;
    code =
        client_admin(&in->cli.client, "Connect", &request.base, 5000, &message);
    if (code == EXIT_OK) {
        const Hardtack__Admin__ConnectReply *reply = (const void *)message;

        code = print_link(&in->cli, "connect to", "is connected to",
                          reply->error, reply->reason);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return code;
}

static int run_disconnect(void *arg)
{
    struct cli *in = arg;
    Hardtack__Admin__DisconnectRequest request =
        HARDTACK__ADMIN__DISCONNECT_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    int code;

    request.name = (char *)in->arguments[0];
    code = client_admin(&in->client, "Disconnect", &request.base, 0, &message);
    if (code == EXIT_OK) {
        const Hardtack__Admin__DisconnectReply *reply = (const void *)message;

        code = print_link(in, "disconnect from", "is disconnected from",
                          reply->error, reply->reason);
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return code;
}

/* ---- the commands ------------------------------------------------------- */

static const ht_setting ping_options[] = {{.name = "count",
                                           .option = "c",
                                           CLI_OPTION(COUNT, look, count),
                                           .max = 1000000,
                                           .otherwise = "1",
                                           .help = "The number of pings."},
                                          {.name = NULL}};
static const ht_setting status_options[] = {
    {.name = "check",
     CLI_OPTION(BOOL, look, check),
     .help =
         "Exit with status 1 unless the node is ready.  A node that uses a "
         "store passes this check only if it can reach the store's leader.  "
         "A member of the store must also have caught up with the leader."},
    {.name = NULL}};
static const ht_setting groups_options[] = {
    {.name = "scope",
     CLI_OPTION(TEXT, look, scope),
     .value = "SCOPE",
     .help = "List only the groups in this scope."},
    {.name = NULL}};
static const ht_setting connect_options[] = {
    {.name = "name",
     CLI_OPTION(TEXT, link, name),
     .value = "NAME@HOST",
     .help = "Connect only if the peer has this name."},
    {.name = "with",
     CLI_OPTION(WORD, link, encryption),
     .words = HTI_ENCRYPTION_WORDS,
     .help = "How to encrypt the link."},
    {.name = "any-peer",
     CLI_OPTION(BOOL, link, any_peer),
     .help = "Allow the peer to be a ractor_cluster node."},
    {.name = "server-name",
     CLI_OPTION(TEXT, link, server_name),
     .value = "NAME",
     .help = "The TLS server name, which a ractor_cluster peer's certificate "
             "must contain."},
    {.name = "once",
     CLI_OPTION(BOOL, link, once),
     .help = "Do not reconnect if the link is lost."},
    {.name = NULL}};

#define AT_A_NODE                                                              \
    .in = &given, .timeout_ms = 5000, .arguments = "[ADDRESS]", .most = 1,     \
    .at_argument = true

const struct command look_commands[] = {
    {.name = "ping",
     .help = "Measure how quickly a node replies.",
     .run = run_ping,
     AT_A_NODE,
     .options = ping_options},
    {.name = "status",
     .help = "Show a node's status and metrics.  With --json, the output also "
             "includes metrics whose value is 0.",
     .run = run_status,
     AT_A_NODE,
     .options = status_options},
    {.name = "nodes",
     .help = "List the peers that a node is connected to or is dialling.",
     .run = run_nodes,
     AT_A_NODE},
    {.name = "groups",
     .help = "List the groups that a node knows about, and their members.",
     .run = run_groups,
     .in = &given,
     .timeout_ms = 5000,
     .arguments = "[GROUP]",
     .most = 1,
     .options = groups_options},
    {.name = "connect",
     .help = "Connect one node to another.  The node selected by --node dials "
             "ADDRESS, and redials it whenever the link is lost, until you run "
             "`hardtack disconnect`.",
     .run = run_connect,
     .in = &given_link,
     .timeout_ms = 5000,
     .arguments = "ADDRESS",
     .least = 1,
     .most = 1,
     .options = connect_options},
    {.name = "disconnect",
     .help = "Disconnect one node from another.  The node selected by --node "
             "closes the link, and does not redial.",
     .run = run_disconnect,
     .in = &given,
     .timeout_ms = 5000,
     .arguments = "NAME@HOST",
     .least = 1,
     .most = 1},
    {.name = NULL}};
