/* SPDX-License-Identifier: Apache-2.0 */
/* The index of keys chooses as a look at every point does, whatever the ids. */
#include "actor/groups/key_hash.h"
#include "tests/lib/check.h"
#include "tests/lib/splitmix.h"

enum { IDS = 200, POINTS = 4, KEY = 12345 };

static struct entry {
    uint64_t id;
    uint32_t place;
    bool in;
} entries[IDS];

static const struct entry *nearest(uint64_t key, unsigned probes)
{
    const struct entry *best = NULL;
    uint64_t least = UINT64_MAX;

    for (const struct entry *e = entries; e < entries + IDS; e++) {
        for (unsigned i = 0; e->in && i < POINTS * probes; i++) {
            uint64_t distance = splitmix(splitmix(e->id) + i % POINTS) ^
                                splitmix(key + i / POINTS);

            if (distance <= least) {
                least = distance;
                best = e;
            }
        }
    }
    return best;
}

/* Entries come and go in an index that stays between a third and all of its
 * room. */
static void come_and_go(void)
{
    struct hti_keys *keys = hti_keys_new(IDS * 2 / 3);

    for (uint64_t step = 0; step < 10 * IDS; step++) {
        struct entry *e = &entries[step < IDS ? step : splitmix(step) % IDS];

        if (e->in) {
            assert_int_equal(hti_keys_place(keys, e->id, e), e->place);
            hti_keys_remove(&keys, e->place);
        } else {
            e->place = hti_keys_add(&keys, e->id, e);
        }
        e->in = !e->in;
        assert_non_null(keys);
        assert_ptr_equal(hti_keys_find(keys, KEY, 2), nearest(KEY, 2));
        /* A single probe often finds its bucket empty. */
        assert_ptr_equal(hti_keys_find(keys, step, 1), nearest(step, 1));
        assert_ptr_equal(hti_keys_find(keys, step, 16), nearest(step, 16));
    }
    free(keys);
}

TEST(test_ordinary_ids)
{
    for (uint64_t i = 0; i < IDS; i++) {
        entries[i] = (struct entry){.id = i};
    }
    come_and_go();
}

TEST(test_ids_that_fill_one_bucket)
{
    for (uint64_t i = 0; i < IDS; i++) {
        entries[i] = (struct entry){.id = id_near_key(KEY, i << i % 2 * 40)};
    }
    come_and_go();
}

TEST(test_ids_that_leave_most_buckets_empty)
{
    for (uint64_t i = 0, id = 0; i < IDS; id++) {
        uint64_t all = 0;

        for (unsigned point = 0; point < POINTS; point++) {
            all |= splitmix(splitmix(id) + point);
        }
        if (all >> 61 == 0) {
            entries[i++] = (struct entry){.id = id};
        }
    }
    come_and_go();
}

TEST(test_ids_that_share_points_in_any_order)
{
    struct hti_keys *keys[2] = {hti_keys_new(IDS), hti_keys_new(IDS)};

    for (unsigned i = 0; i < 2 * IDS; i++) {
        unsigned at = i < IDS ? i : 2 * IDS - 1 - i;

        (void)hti_keys_add(&keys[i / IDS], splitmix_undo(at), &entries[at]);
    }
    for (uint64_t key = 0; key < 1000; key++) {
        assert_ptr_equal(hti_keys_find(keys[0], splitmix(key), 16),
                         hti_keys_find(keys[1], splitmix(key), 16));
    }
    free(keys[0]);
    free(keys[1]);
}

CHECK_MAIN(NULL, NULL)
