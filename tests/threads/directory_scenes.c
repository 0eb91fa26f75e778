/* SPDX-License-Identifier: Apache-2.0 */
/* directory_scenes.c - has the scenes of lookups that share the directory's
 * lock while it changes. */
#include "actor/groups/groups.h"
#include "actor/state/state.h"
#include "tests/threads/scene.h"

#define READERS 3
#define CHANGES 12

/* A scene is far too short for the reads after which a lock becomes shared. */
static void share_soon(struct hti_lock *lock)
{
    hti_lock_long_read(lock);
    lock->reads_left = between(1, 2);
    hti_unlock(lock);
}

static void pause_briefly(void)
{
    usleep(shuffle_random(20));
    work();
}

/* ---- the lock alone ----------------------------------------------------- */

static struct hti_lock lock;
static volatile unsigned guarded; /* It is odd during a change. */

static void read_or_write(ht_actor *self, unsigned index)
{
    for (unsigned i = 0; i < 2 * CHANGES; i++) {
        if (one_in(6)) {
            hti_lock(&lock);
            guarded++;
            pause_briefly();
            guarded++;
            hti_unlock(&lock);
            share_soon(&lock);
        } else {
            struct hti_spin *mark = hti_lock_read(&lock);
            unsigned seen = guarded;

            pause_briefly();
            MUST(seen % 2 == 0 && guarded == seen);
            hti_unlock_read(&lock, mark);
        }
    }
}

/* No read overlaps a change. */
SCENE(shared_lock, .nodes = ONE_NODE)
{
    MUST(hti_lock_init(&lock));
    start_senders(read_or_write, READERS);
    await_finished(READERS);
}

/* ---- lookups ------------------------------------------------------------ */

static ht_ref members[CHANGES];
/* So many members have left the group, and have lost the name. */
static atomic_uint replaced;

static bool is_member_from(ht_ref ref, unsigned first)
{
    while (first < CHANGES && !ht_ref_equal(members[first], ref)) {
        first++;
    }
    return first < CHANGES;
}

/* The readers go on until the last change, so the writer must not starve. */
static void *look_up(void *arg)
{
    for (unsigned first = 0, key = 0; first < CHANGES - 1; key++) {
        const ht_route routes[] = {
            {.by = HT_BY_TURN},
            {.by = HT_BY_LOAD},
            {.by = HT_BY_KEY, .key = &key, .key_len = sizeof(key)}};
        ht_ref ref;

        first = replaced;
        OK(ht_group_route(near, NULL, "members", &routes[key % 3], &ref));
        MUST(is_member_from(ref, first));
        ref = ht_whereis(near, "newest");
        MUST(ht_ref_is_none(ref) || is_member_from(ref, first));
        usleep(shuffle_random(1u << between(1, 9)));
    }
    return NULL;
}

/* No lookup finds an actor that had been replaced before the lookup began. */
SCENE(lookups, .nodes = ONE_NODE)
{
    for (unsigned i = 0; i < CHANGES; i++) {
        members[i] = spawn(near, (ht_actor_spec){.behavior = &echo});
    }
    OK(ht_group_join(near, NULL, "members", members[0]));
    for (unsigned i = 0; i < READERS; i++) {
        start_thread(look_up, NULL);
    }
    for (unsigned i = 1; i < CHANGES; i++) {
        OK(ht_register(near, "newest", members[i - 1]));
        OK(ht_group_join(near, NULL, "members", members[i]));
        share_soon(&near->directory->lock);
        usleep(shuffle_random(300));
        OK(ht_unregister(near, "newest"));
        share_soon(&near->directory->lock);
        pause_briefly();
        OK(ht_group_leave(near, NULL, "members", members[i - 1]));
        replaced = i;
    }
    join_threads();
}
