/* SPDX-License-Identifier: Apache-2.0 */
/* age.h - checks that a node's memory use depends only on what exists now, and
 * not on what has existed before.  The tests in this folder are called *rows*,
 * and there is one for each kind of object:
 *
 *     ROW(test_keys, .count = 200, .cluster = {.members = 1})
 *     {
 *         create an object called `name`, and destroy it
 *     }
 *
 * A round runs the body `count` times, each time with a new name, then lets a
 * month pass and runs the body once more.  The second round must not grow the
 * heap, which also holds the simulated disks.  The Python package's rows are in
 * tests/python/test_age.py. */
#ifndef TESTS_AGE_AGE_H
#define TESTS_AGE_AGE_H

#include <hardtack/test.h>

#include "tests/age/heap.h"
#include "tests/lib/check.h"

struct age_row {
    /* Must exceed the size limit of the table that holds such objects, if
     * any. */
    unsigned count;
    /* Defaults to two nodes.  A store gets a short log and history. */
    ht_sim_config cluster;
    /* These two run before and after the rounds, and may be NULL. */
    void (*begin)(ht_sim *sim);
    void (*end)(ht_sim *sim);
};

typedef void age_body(ht_sim *sim, const char *name);

void age_check(const struct age_row *row, age_body *body);

/* Returns a fresh name, always of the same length.  It is valid until the next
 * call. */
const char *age_new_name(void);
/* Returns how much heap growth is tolerated in a round of `count` objects.
 * This allows for variation in hash tables and block sizes, but not for leaking
 * one pointer per object. */
int64_t age_noise_bytes(unsigned count);
/* Returns the sum of a node's metrics with that name. */
int64_t age_metric(ht_node *node, const char *name);
/* Sends enough traffic in both directions to grow the link's output buffers to
 * their maximum of 64 KiB, if the nodes have a link. */
void age_fill_link(ht_node *a, ht_node *b);

#define ROW(test, ...)                                                         \
    static age_body test##_body;                                               \
    TEST(test)                                                                 \
    {                                                                          \
        age_check(&(struct age_row){__VA_ARGS__}, test##_body);                \
    }                                                                          \
    static void test##_body([[maybe_unused]] ht_sim *sim,                      \
                            [[maybe_unused]] const char *name)

#endif /* TESTS_AGE_AGE_H */
