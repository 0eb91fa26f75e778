/* SPDX-License-Identifier: Apache-2.0 */
/* test_known_types.c - tests how ht_message_merge() treats protobuf's
 * well-known types. */
#include "tests/lib/check.h"

#include <hardtack/message.h>

#include "tests/message/known.pb-c.h"

typedef Google__Protobuf__Settings Settings;

#define KNOWN(type, name, ...)                                                 \
    (&(Google__Protobuf__##type){.base = PROTOBUF_C_MESSAGE_INIT(              \
                                     &google__protobuf__##name##__descriptor), \
                                 __VA_ARGS__})
#define SETTINGS(...) KNOWN(Settings, settings, __VA_ARGS__)

/* Returns the result of merging `patch` into a copy of `stored`. */
static Settings *merged(const Settings *stored, const Settings *patch)
{
    Settings *settings = google__protobuf__settings__unpack(NULL, 0, NULL);

    assert_non_null(settings);
    CHECK_OK(ht_message_merge(settings, stored));
    CHECK_OK(ht_message_merge(settings, patch));
    return settings;
}

TEST(test_a_merge_replaces_a_single_value_including_its_zeros)
{
    Settings *settings = merged(
        SETTINGS(.period = KNOWN(Duration, duration, .seconds = 30),
                 .since = KNOWN(Timestamp, timestamp, .seconds = 1, .nanos = 2),
                 .enabled = KNOWN(BoolValue, bool_value, .value = true)),
        SETTINGS(.period = KNOWN(Duration, duration, .nanos = 500),
                 .since = KNOWN(Timestamp, timestamp, .seconds = 9),
                 .enabled = KNOWN(BoolValue, bool_value, .value = false)));

    CHECK(settings->period->seconds == 0 && settings->period->nanos == 500);
    CHECK(settings->since->seconds == 9 && settings->since->nanos == 0);
    CHECK(!settings->enabled->value);
    google__protobuf__settings__free_unpacked(settings, NULL);
}

TEST(test_a_merge_keeps_an_absent_value_and_combines_other_messages)
{
    char path[] = "period", *paths[] = {path};
    Google__Protobuf__FieldMask *mask =
        KNOWN(FieldMask, field_mask, .n_paths = 1, .paths = paths);
    Settings *settings =
        merged(SETTINGS(.period = KNOWN(Duration, duration, .seconds = 30),
                        .mask = mask, .corner = KNOWN(Point, point, .x = 1)),
               SETTINGS(.mask = mask, .corner = KNOWN(Point, point, .y = 2)));

    assert_int_equal(settings->period->seconds, 30);
    assert_int_equal(settings->mask->n_paths, 2);
    CHECK(settings->corner->x == 1 && settings->corner->y == 2);
    google__protobuf__settings__free_unpacked(settings, NULL);
}

CHECK_MAIN(NULL, NULL)
