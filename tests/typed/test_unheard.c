/* SPDX-License-Identifier: Apache-2.0 */
/* test_unheard.c - what no caller of a service can be told goes to the log. */
#include <hardtack/layer.h>

#include "tests/node/fixture.h"
#include "tests/typed/service.pb-c.h"

static ht_node *node;
static ht_ref kitchen;
static Test__Number_Closure answer;
static const Test__Number zero = TEST__NUMBER__INIT;
static atomic_uint lines;
static char last_line[1024];

static void note_line(ht_log_level, const char *id, const char *text, void *)
{
    if (strcmp(id, "HT-INVALID") == 0 || strcmp(id, "HT-CAST-FAILED") == 0) {
        (void)snprintf(last_line, sizeof(last_line), "%s %s", id, text);
        lines++;
    }
}

static void note(Test__Kitchen_Service *,
                 const Test__Text *,
                 Hardtack__None_Closure,
                 void *call)
{
    ht_fail(call, HT_EDENIED, "no ink");
}

/* It also fails a call that it has not kept, which must do nothing. */
static void twice(Test__Kitchen_Service *,
                  const Test__Number *in,
                  Test__Number_Closure reply,
                  void *call)
{
    ht_fail(NULL, HT_EFAILED, "replaced");
    reply(in, call);
}

static void nothing(Test__Kitchen_Service *,
                    const Hardtack__None *,
                    Test__Text_Closure reply,
                    void *call)
{
    reply(&(Test__Text)TEST__TEXT__INIT, call);
}

static void answer_in_job(void *call)
{
    answer(&zero, call);
}

static void answer_after_job(ht_actor *, void *call)
{
    answer(&zero, call);
}

static void later(Test__Kitchen_Service *,
                  const Test__Number *,
                  Test__Number_Closure reply,
                  void *call)
{
    answer = reply;
    (void)!ht_block(ht_current(), answer_in_job, answer_after_job, NULL, call);
}

static int setup(void **)
{
    static const Test__Kitchen_Service service = {.base =
                                                      TEST__KITCHEN__BASE_INIT,
                                                  .twice = twice,
                                                  .later = later,
                                                  .nothing = nothing,
                                                  .note = note};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};
    ht_config config = node_config("a", HT_ENCRYPT_DEFAULT, NULL);

    config.log = note_line;
    node = node_start(&config);
    lines = 0;
    return ht_spawn(node,
                    &(ht_actor_spec){.name = "kitchen", .behavior = &behavior},
                    &kitchen);
}

static int teardown(void **)
{
    ht_node_free(node);
    return 0;
}

/* The request is a packed message after its length. */
static void ask(const char *method, const char *request)
{
    ht_args args = HT_ARGS_INIT;
    ht_reply reply;

    ht_args_bytes(&args, request, 1 + (size_t)request[0]);
    CHECK_OK(
        ht_args_call_wait(node, kitchen, method, &args, PATIENCE_MS, &reply));
    ht_reply_fini(&reply);
}

TEST(test_failed_casts_are_logged_with_a_limited_rate)
{
    uint64_t start_ms = ht_now_ms(node);

    for (unsigned i = 0; i < 200; i++) {
        ht_args args = HT_ARGS_INIT;

        ht_args_message(&args, &zero.base);
        CHECK_OK(ht_args_cast(node, kitchen, "Note", &args));
    }
    ask("Twice", "");
    assert_in_range(lines, 20, 20 * ((ht_now_ms(node) - start_ms) / 1000 + 2));
    assert_non_null(
        strstr(last_line, "HT-CAST-FAILED err=HT_EDENIED text=\"no ink\""));
    assert_non_null(strstr(last_line, "method=Note"));
}

TEST(test_a_request_without_a_known_field_warns_once)
{
    ask("Twice", "");
    ask("Twice", "\x04\x38\x01\x08\x00"); /* the field 7, and a known zero */
    ask("Nothing", "\x02\x38\x01");
    assert_int_equal(lines, 0);

    ask("Twice", "\x02\x38\x01");
    ask("Twice", "\x02\x40\x01");
    assert_int_equal(lines, 1);
    assert_non_null(strstr(last_line, "test.Kitchen.Twice"));
    assert_non_null(strstr(last_line, "number 7"));
}

TEST(test_a_reply_from_a_job_warns_once)
{
    ask("Later", "");
    ask("Later", "");
    assert_int_equal(lines, 1);
    assert_non_null(strstr(last_line, "a job of the actor kitchen"));
}

CHECK_MAIN(setup, teardown)
