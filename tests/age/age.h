/* SPDX-License-Identifier: Apache-2.0 */
/* age.h - checks that what a node holds depends on what exists, and not on what
 * has existed.  The rows of this folder form one table, with a row for each
 * kind of thing:
 *
 *   ROW(test_keys, .count = 200, .cluster = {.members = 1})
 *   {
 *       make a thing that is called `name`, and end it
 *   }
 *
 * A round runs the body `count` times with ever new names, lets a month pass,
 * and runs it once more.  The second round must add no bytes to the heap, which
 * also holds the simulated disks.  The Python package has its rows in
 * tests/python/test_age.py. */
#ifndef TESTS_AGE_AGE_H
#define TESTS_AGE_AGE_H

#include <hardtack/test.h>

#include "tests/age/heap.h"
#include "tests/lib/check.h"

struct age_row {
    /* This must exceed the limit of the thing's table, if it has one. */
    unsigned count;
    /* By default it has two nodes.  A store gets a short log and history. */
    ht_sim_config cluster;
    /* These two run before and after the rounds, and may be NULL. */
    void (*begin)(ht_sim *sim);
    void (*end)(ht_sim *sim);
};

typedef void age_body(ht_sim *sim, const char *name);

void age_check(const struct age_row *row, age_body *body);

/* Returns a name that is new, and as long as all others.  It is valid until the
 * next call. */
const char *age_new_name(void);
/* Returns how much a round of `count` things may add.  Hash tables and the
 * rounding of blocks vary a little, but one pointer for each thing is too much.
 */
int64_t age_noise_bytes(unsigned count);
/* Returns the sum of a node's metrics with that name. */
int64_t age_metric(ht_node *node, const char *name);
/* A link's output buffer doubles with its traffic, up to 64 KiB.  This sends
 * enough in both directions for that, if the nodes have a link. */
void age_fill_link(ht_node *a, ht_node *b);

#define ROW(test, ...)                                                         \
    static age_body test##_body;                                               \
    TEST(test)                                                                 \
    {                                                                          \
        age_check(&(struct age_row){__VA_ARGS__}, test##_body);                \
    }                                                                          \
    static void test##_body(__attribute__((unused)) ht_sim *sim,               \
                            __attribute__((unused)) const char *name)

#endif /* TESTS_AGE_AGE_H */
