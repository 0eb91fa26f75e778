/* SPDX-License-Identifier: Apache-2.0 */
/* check.h - cmocka, with additions for our tests.
 *
 *   TEST(test_x)
 *   {
 *       CHECK(...);
 *   }
 *
 *   CHECK_MAIN(setup, teardown)
 *
 * Each test runs between setup and teardown, which may be NULL, and sees
 * cmocka's parameter `state`.  pytest runs each in a process of its own, by
 * setting HT_TEST to its name.  Without that, the program runs them all, in the
 * order of the file. */
#ifndef TESTS_LIB_CHECK_H
#define TESTS_LIB_CHECK_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <hardtack.h>
#include <hardtack/layer.h>

#define CHECK(condition)      assert_true(condition)
#define CHECK_OK(call)        check_err_(call, HT_OK, #call, __FILE__, __LINE__)
#define CHECK_ERR(call, want) check_err_(call, want, #call, __FILE__, __LINE__)

/* Marks a function that takes the place of the C library's.  Without this mark,
 * the product's shared library would not see it. */
#define REPLACES_LIBC __attribute__((visibility("default")))

static inline void check_err_(
    ht_err got, ht_err want, const char *call, const char *file, int line)
{
    if (got != want) {
        print_error("%s: %s, expected %s\n", call, ht_errname(got),
                    ht_errname(want));
        _fail(file, line);
    }
}

struct check_test {
    struct CMUnitTest unit;
    bool has_own_fixture;
    int line;
    struct check_test *next;
};

void check_register(struct check_test *test);

#define TEST(name) CHECK_DEFINE_(name, false, NULL, NULL)
/* Defines a test whose setup and teardown differ from those of its file. */
#define TEST_WITH(name, setup, teardown)                                       \
    CHECK_DEFINE_(name, true, setup, teardown)

#define CHECK_DEFINE_(name, own, setup, teardown)                              \
    static void name(void **state);                                            \
    __attribute__((constructor)) static void register_##name(void)             \
    {                                                                          \
        static struct check_test test = {                                      \
            {#name, name, setup, teardown, NULL}, own, __LINE__, NULL};        \
        check_register(&test);                                                 \
    }                                                                          \
    static void name(__attribute__((unused)) void **state)

/* These two run the tests for a file with its own main(), and return how many
 * have failed.  With the second, setup runs once before all tests, and teardown
 * once after them. */
int check_run(CMFixtureFunction setup, CMFixtureFunction teardown);
int check_run_sharing(CMFixtureFunction setup, CMFixtureFunction teardown);

#define CHECK_MAIN(setup, teardown)                                            \
    int main(void)                                                             \
    {                                                                          \
        return check_run(setup, teardown);                                     \
    }

#endif /* TESTS_LIB_CHECK_H */
