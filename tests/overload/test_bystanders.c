/* SPDX-License-Identifier: Apache-2.0 */
/* test_bystanders.c - the rule for overload spares the *bystanders*, which are
 * the callers that get 95 % of their answers if no call is ever refused.
 *
 * released.inc has their answers with the last release.  After a release, run
 * this program with RECORD=tests/overload/released.inc to write it anew, and
 * remove any exceptions in margin_of(). */
#include <sys/param.h>

#include "tests/lib/check.h"
#include "tests/overload/model.h"

#define MIXES 500
/* A bystander may lose this share of its calls, or this many if that is more.
 * Any change moves the start of an overload, which alone makes such
 * differences. */
#define MARGIN_PERCENT 2
#define MARGIN_CALLS   3

static const struct bystander {
    unsigned mix;
    int class_index, sent, answered;
} released[] = {
#include "tests/overload/released.inc"
};

static int margin_of(const struct bystander *b)
{
    return MAX(b->sent * MARGIN_PERCENT / 100, MARGIN_CALLS);
}

static void record(const char *path)
{
    FILE *file = fopen(path, "w");
    unsigned count = 0;

    assert_non_null(file);
    fputs("/* SPDX-License-Identifier: Apache-2.0 */\n"
          "/* test_bystanders.c has written this file. */",
          file);
    for (unsigned mix = 1; mix <= MIXES; mix++) {
        struct load load = model_mix(mix);
        struct outcome plain = model_run(&load, mix, false);
        struct outcome got = model_run(&load, mix, true);

        for (int i = 0; i < CLASSES_MAX; i++) {
            if (plain.sent[i] > 0 &&
                100 * plain.answered[i] >= 95 * plain.sent[i]) {
                fprintf(file, "%s{%u, %d, %d, %d},",
                        count++ % 4 == 0 ? "\n" : " ", mix, i, got.sent[i],
                        got.answered[i]);
            }
        }
    }
    fputs("\n", file);
    CHECK(fclose(file) == 0);
}

TEST(test_no_bystander_gets_fewer_answers_than_with_the_last_release)
{
    const char *path = getenv("RECORD");
    unsigned hurt = 0;

    if (path != NULL) {
        record(path);
    }
    for (size_t i = 0; i < sizeof(released) / sizeof(*released); i++) {
        const struct bystander *b = &released[i];
        struct load load = model_mix(b->mix);
        int answered = model_run(&load, b->mix, true).answered[b->class_index];

        if (b->answered - answered > margin_of(b)) {
            print_error("class %d of mix %u gets %d answers instead of %d\n",
                        b->class_index, b->mix, answered, b->answered);
            hurt++;
        }
    }
    assert_int_equal(hurt, 0);
}

/* Checks the share of the first class's calls that is answered in time. */
static void expect_percent(const struct load *load, int least)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct outcome got = model_run(load, seed, true);

        assert_in_range(100 * got.answered[0] / got.sent[0], least, 100);
    }
}

TEST(test_a_healthy_device_answers_beside_offline_ones)
{
    struct load load = {
        .groups = {{1, 1, 1}, {24, 1, 1}, {4, 2, 1}},
        .classes = {{.timeout = 1000,
                     .from = 1,
                     .rate = 0.7,
                     .is_even = true,
                     .burst = 5,
                     .sleep = 1},
                    {.rate = 0.7, .is_even = true, .sleep = 200},
                    {.group = 1, .timeout = 1000, .rate = 80, .sleep = 1050}}};

    expect_percent(&load, 100);
    /* A batch job keeps both threads busy. */
    load.classes[3] =
        (struct traffic){.group = 2, .rate = 500, .is_even = true, .cpu = 4.1};
    expect_percent(&load, 100);
}

TEST(test_callers_that_call_again_do_not_keep_an_overload_alive)
{
    const struct load load = {
        .groups = {{1, 1, 1}},
        .classes = {{.timeout = 1000, .loop = 70, .cpu = 10},
                    {.timeout = 1000, .rate = 300, .cpu = 10, .to = 5000}},
        .seconds = 400};

    expect_percent(&load, 90);
}

/* The backend can do a third of the calls. */
TEST(test_siblings_with_one_backend_still_refuse_together)
{
    const struct load load = {
        .groups = {{70, 1, 1}},
        .classes = {{.timeout = 1000, .rate = 300, .backend = 10}}};

    expect_percent(&load, 17);
}

CHECK_MAIN(NULL, NULL)
