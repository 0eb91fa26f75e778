/* SPDX-License-Identifier: Apache-2.0 */
/* Which of its decoded commands a leader keeps, and when it uses them. */
#include "addons/store/kv/member/decoded.h"
#include "tests/lib/check.h"

static struct hts_kv_decoded_list list;
static Command commands[2];

static struct hts_kv_decoded *
add(const Command *command, const void *data, size_t len)
{
    struct hti_arena *arena = hti_arena_new(1u << 20);
    struct hts_kv_decoded *decoded =
        hts_kv_decoded_add(&list, &arena, command, (ht_bytes){data, len});

    CHECK(arena == NULL);
    return decoded;
}

static const Command *find(const char *text)
{
    return hts_kv_decoded_find(&list, (ht_bytes){text, strlen(text)});
}

TEST(test_only_the_same_bytes_find_a_command)
{
    struct hts_kv_decoded *first, *second;

    hts_kv_decoded_init(&list);
    first = add(&commands[0], "abc", 3);
    second = add(&commands[1], "abd", 3);
    CHECK(find("abc") == &commands[0]);
    CHECK(find("ab") == NULL && find("abcd") == NULL && find("abd") == NULL);
    hts_kv_decoded_remove(&list, first);
    CHECK(find("abc") == NULL && find("abd") == &commands[1]);
    hts_kv_decoded_remove(&list, second);
    CHECK(find("abd") == NULL);
}

TEST(test_few_and_small_commands_are_kept)
{
    static const uint8_t large[HTI_KV_DECODED_BYTES_MAX + 1];
    struct hts_kv_decoded *kept[HTI_KV_DECODED_MAX];

    hts_kv_decoded_init(&list);
    CHECK(add(commands, large, sizeof(large)) == NULL);
    for (size_t i = 0; i < HTI_KV_DECODED_MAX; i++) {
        kept[i] = add(commands, large, sizeof(large) - 1);
        CHECK(kept[i] != NULL);
    }
    CHECK(add(commands, "a", 1) == NULL);
    hts_kv_decoded_remove(&list, NULL);
    for (size_t i = 0; i < HTI_KV_DECODED_MAX; i++) {
        hts_kv_decoded_remove(&list, kept[i]);
    }
    CHECK(list.count == 0);
}

CHECK_MAIN(NULL, NULL)
