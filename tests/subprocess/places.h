/* SPDX-License-Identifier: Apache-2.0 */
/* places.h - runs a case with its actors a and b in each pair of places: the
 * parent, two subprocesses and another node.  The pairs without a subprocess
 * show that the expected result is that of an ordinary actor. */
#ifndef TESTS_SUBPROCESS_PLACES_H
#define TESTS_SUBPROCESS_PLACES_H

#include "tests/subprocess/scene.h"

static struct witness a, b, c;
static enum place place_a, place_b;
static ht_ref to_b, to_a; /* as a and b see each other */

static void everywhere(void (*test)(void))
{
    for (place_a = 0; place_a < PLACES; place_a++) {
        for (place_b = 0; place_b < PLACES; place_b++) {
            scene_start(1);
            (void)witness_at(&a, place_a, NULL);
            (void)witness_at(&b, place_b, "b");
            to_b = ref_for(a.node, &b);
            to_a = ref_for(b.node, &a);
            test();
            scene_stop();
        }
    }
}

#define EVERYWHERE(name)                                                       \
    static void name(void);                                                    \
    TEST(test_##name)                                                          \
    {                                                                          \
        everywhere(name);                                                      \
    }                                                                          \
    static void name(void)

#endif /* TESTS_SUBPROCESS_PLACES_H */
