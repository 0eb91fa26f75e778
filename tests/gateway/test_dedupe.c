/* SPDX-License-Identifier: Apache-2.0 */
/* msg_ids: what comes again is answered again, within bounds. */
#include "addons/gateway/call/dedupe.h"
#include "addons/gateway/call/services.h"
#include "tests/lib/check.h"

static enum gw_seen seen(struct gw_dedupe *d, const char *id)
{
    enum gw_seen what = GW_SEEN_NEVER;
    struct gw_frame *answer = NULL;

    CHECK_OK(gw_dedupe_note(d, id, &what, &answer));
    CHECK((what == GW_SEEN_ANSWERED) == (answer != NULL));
    return what;
}

static void answer(struct gw_dedupe *d, const char *id, size_t len)
{
    static const char zeros[2 * GW_DEDUPE_BYTES_MAX];
    size_t head = len < 126 ? 2 : 4;
    struct gw_frame *frame = gw_frame_ws(GW_OP_TEXT, false, zeros, len - head);

    assert_non_null(frame);
    gw_dedupe_answer(d, id, frame);
    gw_frame_unref(frame);
}

TEST(test_an_id_goes_from_new_to_answered)
{
    struct gw_dedupe *d = gw_dedupe_new();

    assert_int_equal(seen(d, "a"), GW_SEEN_NEVER);
    assert_int_equal(seen(d, "a"), GW_SEEN_UNDERWAY);
    assert_int_equal(seen(d, "b"), GW_SEEN_NEVER);
    answer(d, "a", 2);
    assert_int_equal(seen(d, "a"), GW_SEEN_ANSWERED);
    assert_int_equal(seen(d, "b"), GW_SEEN_UNDERWAY);
    gw_dedupe_forget(d, "b");
    assert_int_equal(seen(d, "b"), GW_SEEN_NEVER);
    gw_dedupe_forget(d, "a");
    assert_int_equal(seen(d, "a"), GW_SEEN_NEVER);
    gw_dedupe_forget(d, "never");
    answer(d, "never", 2);
    gw_dedupe_free(d);
    gw_dedupe_free(NULL);
}

TEST(test_the_oldest_answers_are_forgotten)
{
    struct gw_dedupe *d = gw_dedupe_new();
    char id[16];

    assert_int_equal(seen(d, "under way"), GW_SEEN_NEVER);
    for (unsigned i = 0; i < GW_DEDUPE_IDS_MAX + 10; i++) {
        snprintf(id, sizeof(id), "%u", i);
        assert_int_equal(seen(d, id), GW_SEEN_NEVER);
        answer(d, id, 2);
    }
    assert_int_equal(seen(d, "10"), GW_SEEN_ANSWERED);
    assert_int_equal(seen(d, id), GW_SEEN_ANSWERED);
    assert_int_equal(seen(d, "9"), GW_SEEN_NEVER);
    assert_int_equal(seen(d, "under way"), GW_SEEN_UNDERWAY);
    gw_dedupe_free(d);
}

static bool has_answer(struct gw_dedupe *d, const char *id)
{
    struct gw_frame *stored = NULL;
    enum gw_seen is = GW_SEEN_NEVER;

    CHECK_OK(gw_dedupe_note(d, id, &is, &stored));
    assert_int_equal(is, GW_SEEN_ANSWERED);
    return stored != NULL;
}

TEST(test_large_answers_are_dropped_but_not_their_ids)
{
    struct gw_dedupe *d = gw_dedupe_new();

    for (const char *id = "abc"; *id != '\0'; id++) {
        (void)seen(d, id);
        answer(d, id, GW_DEDUPE_BYTES_MAX / 2);
    }
    CHECK(has_answer(d, "c") && has_answer(d, "bc") && !has_answer(d, "abc"));
    /* One that is larger than all there is room for is kept until the next. */
    (void)seen(d, "large");
    answer(d, "large", GW_DEDUPE_BYTES_MAX * 2);
    CHECK(has_answer(d, "large") && has_answer(d, "bc"));
    (void)seen(d, "next");
    answer(d, "next", 10);
    CHECK(!has_answer(d, "large") && !has_answer(d, "bc"));
    CHECK(has_answer(d, "c") && has_answer(d, "next"));
    gw_dedupe_free(d);
}

/* ---- services.h --------------------------------------------------------- */

/* Returns a reference to what the cache has for the actor afterwards. */
static struct gw_service *
describe(struct gw_services *services, unsigned pid, unsigned kind)
{
    Hardtack__Admin__Description is = HARDTACK__ADMIN__DESCRIPTION__INIT;
    char ref[16], name[16];
    uint8_t packed[64];
    struct gw_service *service;

    snprintf(is.ref = ref, sizeof(ref), "%u", pid);
    snprintf(is.service = name, sizeof(name), "%u", kind);
    service = gw_service_new(hardtack__admin__description__unpack(
        NULL, hardtack__admin__description__pack(&is, packed), packed));
    gw_services_add(services, (ht_ref){1, pid}, service);
    gw_service_unref(service);
    service = gw_services_find(services, (ht_ref){1, pid});
    assert_string_equal(service->description->service, name);
    return service;
}

static bool knows(struct gw_services *services, unsigned pid)
{
    struct gw_service *service = gw_services_find(services, (ht_ref){1, pid});
    bool known = service != NULL;

    gw_service_unref(service);
    return known;
}

TEST(test_actors_share_a_description)
{
    struct gw_services services = {};
    struct gw_service *first = describe(&services, 1, 0);

    for (unsigned pid = 2; pid <= GW_SERVICES_ACTORS_MAX + 1; pid++) {
        CHECK(knows(&services, 1) && describe(&services, pid, 0) == first);
        gw_service_unref(first);
    }
    CHECK(!knows(&services, 1) && knows(&services, 2));
    gw_services_fini(&services);
    assert_int_equal(first->refs, 1);
    gw_service_unref(first);
}

TEST(test_the_oldest_service_gives_way)
{
    struct gw_services services = {};

    for (unsigned pid = 0; pid < 2 * (GW_SERVICES_MAX + 1); pid++) {
        gw_service_unref(describe(&services, pid, pid / 2));
    }
    CHECK(!knows(&services, 0) && !knows(&services, 1) && knows(&services, 2));
    gw_services_fini(&services);
}

CHECK_MAIN(NULL, NULL)
