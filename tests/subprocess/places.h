/* SPDX-License-Identifier: Apache-2.0 */
/* places.h - EVERYWHERE() defines a test that runs once for every placement of
 * the actors `a` and `b`.  Each can be in the parent, in either of two
 * subprocesses, or on another node.  The placements without a subprocess
 * confirm that the test expects what ordinary actors do. */
#ifndef TESTS_SUBPROCESS_PLACES_H
#define TESTS_SUBPROCESS_PLACES_H

#include "tests/subprocess/scene.h"

static struct witness a, b, c;
static enum place place_a, place_b;
static ht_ref to_b, to_a; /* a's ref for b, and b's ref for a */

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
