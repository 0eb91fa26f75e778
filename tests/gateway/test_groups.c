/* SPDX-License-Identifier: Apache-2.0 */
/* Who subscribed to a group hears everything, or is told that it has not. */
#include <semaphore.h>

#include "tests/gateway/web.h"

static struct gate gate;
static struct web_frame f;

static int setup(void **state)
{
    ht_gateway_config config = {.queued_bytes_max = 256u << 20};

    (void)state;
    gate_start(&gate, &config);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    gate_stop(&gate);
    return 0;
}

static void subscribe(struct web *w, const char *more)
{
    char text[200];

    web_socket(w, gate.port);
    snprintf(text, sizeof(text),
             "{\"type\":\"subscribe\",\"to\":\"group:g\",\"msg_id\":\"s\"%s}",
             more);
    web_text(w, text);
}

/* The subscribers' actor on this node. */
static ht_ref fanout(void)
{
    ht_ref ref;

    assert_int_equal(
        ht_group_members(gate.node, HT_GATEWAY_SCOPE, "g", &ref, 1), 1);
    return ref;
}

TEST(test_subscription_that_ends_by_itself)
{
    struct web w;

    subscribe(&w, "");
    web_expect(&w, "\"ok\"");
    CHECK_OK(ht_kill(gate.node, fanout()));
    web_expect(&w, "\"error\" \"from\":\"group:g\" \"HT_ENOPROC\"");
    web_text(&w,
             "{\"type\":\"subscribe\",\"to\":\"group:g\",\"msg_id\":\"t\"}");
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

static unsigned count(const char *text, const char *what)
{
    unsigned n = 0;

    for (; (text = strstr(text, what)) != NULL; text++) {
        n++;
    }
    return n;
}

TEST(test_all_members_are_told)
{
    enum { MEMBERS = 300 };
    static const ht_behavior nothing = {.init = NULL};
    unsigned told = 0;
    struct web w;

    for (int i = 0; i < MEMBERS; i++) {
        ht_ref ref;

        CHECK_OK(
            ht_spawn(gate.node, &(ht_actor_spec){.behavior = &nothing}, &ref));
        CHECK_OK(ht_group_join(gate.node, NULL, "g", ref));
    }
    subscribe(&w, ",\"members\":true");
    while (told < MEMBERS) {
        web_next(&w, &f);
        assert_non_null(strstr(f.data, "\"members\""));
        told += count(f.data, "<web@");
    }
    assert_int_equal(told, MEMBERS);
    web_expect(&w, "\"ok\"");
    web_close(&w);
}

static void hold(ht_actor *self, void *sent)
{
    (void)self;
    while (sem_wait(sent) != 0) {
    }
}

/* More than the fan-out actor's mailbox takes.  If the fan-out actor were not
 * held, it might keep up until the client's queue is full instead. */
TEST(test_lost_messages_are_told)
{
    static char text[60000];
    static sem_t sent;
    struct web w;

    memset(text, 'x', sizeof(text));
    subscribe(&w, "");
    web_expect(&w, "\"ok\"");
    CHECK(sem_init(&sent, 0, 0) == 0);
    CHECK_OK(ht_run_in(gate.node, fanout(), hold, NULL, &sent));
    while (ht_group_cast(gate.node, HT_GATEWAY_SCOPE, "g", "", text,
                         sizeof(text)) > 0) {
    }
    CHECK(sem_post(&sent) == 0);
    do {
        web_next(&w, &f);
        assert_int_equal(f.op, OP_TEXT);
    } while (strstr(f.data, "\"error\"") == NULL);
    assert_non_null(strstr(f.data, "\"from\":\"group:g\""));
    assert_non_null(strstr(f.data, "HT_EBUSY"));
    web_close(&w);
}

CHECK_MAIN(setup, teardown)
