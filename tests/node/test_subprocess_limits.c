/* SPDX-License-Identifier: Apache-2.0 */
/* A subprocess keeps the mailbox limits that it sets, and inherits the others.
 */
#include <hardtack/subprocess.h>
#include <limits.h>

#include "tests/node/fixture.h"

/* This variable tells the subprocess which limit to set, if any. */
#define OWN_LIMIT "OWN_LIMIT"

enum { PARENT_MESSAGES = 50, CAST_BYTES = 10000 };

/* Answers with the number of casts that fit into its own mailbox. */
static ht_err measure(ht_actor *self, const ht_msg *, ht_call call)
{
    static const char payload[CAST_BYTES];
    unsigned count = 0;

    while (call.id != 0 && count < 1000 &&
           ht_cast(ht_actor_node(self), ht_self(self), "Fill", payload,
                   sizeof(payload)) == HT_OK) {
        count++;
    }
    return call.id != 0 ? ht_reply_ok(self, call, &count, sizeof(count))
                        : HT_OK;
}

/* The test starts its own program as the subprocess, which runs only this. */
__attribute__((constructor)) static void serve_as_a_subprocess(void)
{
    static const ht_behavior behavior = {.handle = measure};
    static const ht_actor_spec spec = {.name = "gauge", .behavior = &behavior};
    const char *own = getenv(OWN_LIMIT);
    ht_config config = {.name = "inside"};
    ht_node *node;

    if (getenv("HARDTACK_PARENT_FD") == NULL || own == NULL) {
        return;
    }
    config.mailbox_messages_max = strcmp(own, "messages") == 0 ? 80 : 0;
    config.mailbox_bytes_max = strcmp(own, "bytes") == 0 ? 20 * CAST_BYTES : 0;
    _exit(ht_node_start(&config, &node) != HT_OK ||
          ht_spawn(node, &spec, NULL) != HT_OK || ht_node_run(node) != HT_OK);
}

static unsigned capacity_with(const char *own_limit)
{
    static struct log lines = LOG_INIT;
    ht_config config = node_config("parent", HT_ENCRYPT_NONE, &lines);
    char program[PATH_MAX];
    unsigned count;
    ht_reply reply;
    ht_node *node;

    assert_int_equal(setenv(OWN_LIMIT, own_limit, 1), 0);
    config.mailbox_messages_max = PARENT_MESSAGES;
    node = node_start(&config);
    assert_non_null(realpath("/proc/self/exe", program));
    CHECK_OK(ht_subprocess_start(
        node, &(ht_subprocess_spec){.name = "inside", .program = program},
        NULL));
    WAIT_FOR(!ht_ref_is_none(ht_whereis(node, "gauge")));
    CHECK_OK(ht_call_name_wait(node, NULL, "gauge", "Measure", NULL, 0,
                               PATIENCE_MS, &reply));
    assert_int_equal(reply.len, sizeof(count));
    memcpy(&count, reply.data, sizeof(count));
    ht_reply_fini(&reply);
    ht_node_free(node);
    log_fini(&lines);
    return count;
}

/* The ranges allow for the call that is being handled, and for the overhead of
 * each message. */

TEST(test_a_higher_limit_on_messages_is_kept)
{
    assert_in_range(capacity_with("messages"), 79, 80);
}

TEST(test_a_lower_limit_on_bytes_is_kept)
{
    assert_in_range(capacity_with("bytes"), 18, 20);
}

TEST(test_a_limit_that_is_not_set_is_inherited)
{
    assert_in_range(capacity_with("none"), PARENT_MESSAGES - 1,
                    PARENT_MESSAGES);
}

CHECK_MAIN(NULL, NULL)
