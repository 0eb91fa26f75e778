/* SPDX-License-Identifier: Apache-2.0 */
/* test_typed_state.c - a handler that asks for its state as another message
 * fails its call, and changes nothing. */
#include "tests/entity/careless.pb-ht.h"
#include "tests/entity/diary.pb-ht.h"
#include "tests/entity/fixture.h"

/* A deed's entry says what the handler does wrong. */
enum { NOTHING = 1, CHANGES, READS, CHANGES_AND_COMMITS };

static void act(Diary__Diary_Service *,
                const Deed *deed,
                Diary__Page_Closure reply,
                void *call)
{
    Diary__Page page = DIARY__PAGE__INIT;

    if (deed->entry != 0) {
        careless__state__change()->count++;
    }
    if (deed->entry == READS) {
        CHECK(diary__page__state()->count == 0);
    } else if (deed->entry > NOTHING) {
        diary__page__change()->count += 500;
    }
    if (deed->entry == CHANGES_AND_COMMITS) {
        ht_entity_commit();
    }
    page.count = careless__state__state()->count;
    reply(&page, call);
}

static void check_mistakes(bool interleave)
{
    static const Diary__Diary_Service service = {
        .base = DIARY__DIARY__BASE_INIT, .act = act};
    static const ht_behavior behavior = {.handle = ht_serve,
                                         .service = &service.base};

    prepare(1);
    world.type.actor.behavior = &behavior;
    world.type.state = &careless__state__descriptor;
    world.type.interleave = interleave;
    world_start();
    CHECK_OK(CALL(0, DEED(.entry = NOTHING), A));
    for (uint32_t entry = CHANGES; entry <= CHANGES_AND_COMMITS; entry++) {
        const struct world_call *call = BEGIN(0, DEED(.entry = entry), A);

        CHECK_ERR(end_of(call), HT_EFAILED);
        assert_string_equal(
            call->reason,
            "the entity's state is careless.State, not diary.Page");
        assert_int_equal(count_of(0, A), 1);
    }
}

TEST(test_another_type_fails_the_call_and_changes_nothing)
{
    check_mistakes(false);
}

TEST(test_another_type_changes_nothing_with_interleave)
{
    check_mistakes(true);
}

CHECK_MAIN(NULL, finish)
