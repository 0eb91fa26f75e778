/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the requests of the command-line client against a fake admin actor. */
#include "cli/shell/cli.h"
#include "node/admin/answer.h"
#include "proto/admin/admin.pb-c.h"
#include "tests/node/fixture.h"

enum { PAGE = 1000, PEERS = 2 * PAGE + 1 };

static struct log log_ = LOG_INIT;
static struct client client;
static _Atomic unsigned requests;

/* Answers every request with a page of the list of nodes. */
static ht_err on_admin(ht_actor *self, const ht_msg *msg, ht_call call)
{
    static Hardtack__Admin__Node nodes[PAGE], *list[PAGE];
    static char names[PAGE][32];
    Hardtack__Admin__NodesReply reply = HARDTACK__ADMIN__NODES_REPLY__INIT;
    ht_reader reader = ht_reader_args(msg);
    Hardtack__Admin__PageRequest *page = (void *)ht_read_message(
        &reader, &hardtack__admin__page_request__descriptor);

    requests++;
    for (size_t i = 0; page != NULL && i < PAGE && page->after + i < PEERS;
         i++) {
        snprintf(names[i], sizeof(names[i]), "n%zu@h", (size_t)page->after + i);
        hardtack__admin__node__init(&nodes[i]);
        nodes[i].name = names[i];
        nodes[i].state = (char *)"ready";
        nodes[i].auth = (char *)"hardtack";
        list[reply.n_nodes++] = &nodes[i];
    }
    reply.nodes = list;
    reply.total = PEERS;
    hti_admin_send(self, call, &reply);
    protobuf_c_message_free_unpacked((ProtobufCMessage *)page, NULL);
    return HT_OK;
}

static int setup(void **)
{
    static const ht_behavior admin = {.handle = on_admin};
    ht_config config = node_config("a", HT_ENCRYPT_COOKIE, &log_);
    ht_ref ref;

    requests = 0;
    client = (struct client){.node = node_start(&config),
                             .peer = strdup("a@localhost"),
                             .timeout_ms = PATIENCE_MS};
    CHECK_OK(ht_stop(client.node, ht_find(client.node, "hardtack.admin"),
                     "it is replaced"));
    WAIT_FOR(ht_ref_is_none(ht_find(client.node, "hardtack.admin")));
    CHECK_OK(ht_spawn(
        client.node,
        &(ht_actor_spec){.name = "hardtack.admin", .behavior = &admin}, &ref));
    return 0;
}

static int teardown(void **)
{
    client_close(&client);
    log_fini(&log_);
    return 0;
}

static void expect_next(const char *node, void *arg)
{
    unsigned *count = arg;
    char name[32];

    snprintf(name, sizeof(name), "n%u@h", (*count)++);
    assert_string_equal(node, name);
}

TEST(test_the_nodes_of_every_page_are_visited)
{
    unsigned count = 0;

    CHECK(client_each_peer(&client, expect_next, &count) == EXIT_OK);
    assert_int_equal(count, PEERS);
    assert_int_equal(requests, 3);
}

TEST(test_a_request_that_cannot_be_encoded_is_not_relayed)
{
    const struct client_method to = {
        "hardtack.admin", &hardtack__admin__admin__descriptor, "Nodes"};
    ProtobufCMessage *out = NULL;
    char reason[CLIENT_REASON_MAX] = "stale";

    CHECK_ERR(
        client_relay_call(&client, "b@h", &to, NULL, PATIENCE_MS, &out, reason),
        HT_EINVAL);
    assert_string_equal(reason, ht_strerror(HT_EINVAL));
    assert_int_equal(requests, 0);
}

CHECK_MAIN(setup, teardown)
