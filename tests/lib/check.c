/* SPDX-License-Identifier: Apache-2.0 */
/* check.c - collects the tests that TEST() defines, and gives them to cmocka.
 */
#include "tests/lib/check.h"

#define TESTS_MAX 256

static struct check_test *registered;

/* Makes cmocka run only the tests whose names match HT_TEST, in which * is a
 * wildcard.  The filter also applies to groups that a program passes to cmocka
 * directly. */
__attribute__((constructor)) static void choose_tests(void)
{
    cmocka_set_test_filter(getenv("HT_TEST"));
}

/* Constructors run in no defined order, so keep the list sorted by line. */
void check_register(struct check_test *test)
{
    struct check_test **at = &registered;

    while (*at != NULL && (*at)->line <= test->line) {
        at = &(*at)->next;
    }
    test->next = *at;
    *at = test;
}

static int run(CMFixtureFunction setup,
               CMFixtureFunction teardown,
               CMFixtureFunction before_all,
               CMFixtureFunction after_all)
{
    static struct CMUnitTest units[TESTS_MAX];
    size_t count = 0;

    for (const struct check_test *test = registered; test != NULL;
         test = test->next) {
        if (count == TESTS_MAX) {
            print_error("this file has more than %d tests\n", TESTS_MAX);
            return 1;
        }
        units[count] = test->unit;
        if (!test->has_own_fixture) {
            units[count].setup_func = setup;
            units[count].teardown_func = teardown;
        }
        count++;
    }
    if (count == 0) {
        print_error("this file has no test\n");
        return 1;
    }
    /* pytest compares this number with the tests that it found in the source.
     */
    print_message("this file defines %zu tests\n", count);
    return _cmocka_run_group_tests("tests", units, count, before_all,
                                   after_all);
}

int check_run(CMFixtureFunction setup, CMFixtureFunction teardown)
{
    return run(setup, teardown, NULL, NULL);
}

int check_run_sharing(CMFixtureFunction setup, CMFixtureFunction teardown)
{
    return run(NULL, NULL, setup, teardown);
}
