/* SPDX-License-Identifier: Apache-2.0 */
#include <malloc.h>
#include <pthread.h>

#include "base/data/mem.h"
#include "base/data/mem_cache.h"
#include "base/data/mem_large.h"
#include "base/data/mpsc.h"
#include "base/data/table.h"
#include "tests/lib/check.h"

TEST(test_blocks_of_every_size_are_aligned_and_whole)
{
    enum { STEP = 61 };
    void *blocks[400];

    for (size_t i = 0; i < 400; i++) {
        size_t size = i * STEP;

        blocks[i] = hti_alloc(size);
        assert_non_null(blocks[i]);
        assert_int_equal((uintptr_t)blocks[i] % 16, 0);
        memset(blocks[i], (int)i, size);
    }
    for (size_t i = 0; i < 400; i++) {
        const unsigned char *p = blocks[i];

        for (size_t k = 0; k < i * STEP; k++) {
            CHECK(p[k] == (unsigned char)i);
        }
        hti_free(blocks[i]);
    }
    hti_free(NULL);
}

#define LARGE ((size_t)4 << 20)

static void put_new_blocks(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        hti_large_put(malloc(LARGE), LARGE);
    }
}

TEST(test_four_large_blocks_are_kept_for_a_second)
{
    put_new_blocks(1);
    assert_int_equal(hti_large_spare_bytes(), 0);
    hti_large_expire(5000);
    put_new_blocks(6);
    assert_int_equal(hti_large_spare_bytes(), 4 * LARGE);
    hti_large_expire(5900);
    put_new_blocks(1);
    hti_large_expire(6100);
    assert_int_equal(hti_large_spare_bytes(), LARGE);
    hti_large_stop();
    put_new_blocks(1);
    assert_int_equal(hti_large_spare_bytes(), 0);
}

TEST(test_cached_blocks_are_reused_if_they_fit_and_freed_otherwise)
{
    const struct {
        size_t asked, got, spare;
    } rows[] = {{LARGE, LARGE, LARGE},
                {LARGE / 4 * 3, LARGE, LARGE},
                {LARGE / 2, LARGE / 2, 0},
                {LARGE + 1, LARGE + 1, 0}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        size_t bytes = rows[i].asked;

        hti_large_expire(5000);
        put_new_blocks(2);
        free(hti_large_take(&bytes));
        assert_int_equal(bytes, rows[i].got);
        assert_int_equal(hti_large_spare_bytes(), rows[i].spare);
        hti_large_stop();
    }
}

/* Returns the MiB that stay allocated after a burst of 20 MiB in such blocks.
 */
static size_t kept_after_burst(size_t size)
{
    const struct mallinfo2 before = mallinfo2();
    size_t count = ((size_t)20 << 20) / size;
    struct mallinfo2 after;
    void *blocks[100];

    for (size_t i = 0; i < count; i++) {
        blocks[i] = hti_alloc(size);
        assert_non_null(blocks[i]);
    }
    for (size_t i = 0; i < count; i++) {
        hti_free(blocks[i]);
    }
    after = mallinfo2();
    return (after.uordblks + after.hblkhd - before.uordblks - before.hblkhd) >>
           20;
}

TEST(test_large_size_classes_share_their_extra_cache_space)
{
    if (hti_has_memory_checker()) {
        skip(); /* It must see each block freed, so none is kept. */
    }
    for (int round = 0; round < 2; round++) {
        hti_depots_empty();
        assert_int_equal(kept_after_burst(250000), 16);
        assert_int_equal(kept_after_burst(500000), 4);
    }
}

TEST(test_a_freed_block_comes_back_zeroed_when_asked)
{
    for (int i = 0; i < 3; i++) {
        unsigned char *p = hti_zalloc(100);

        assert_non_null(p);
        for (size_t k = 0; k < 100; k++) {
            CHECK(p[k] == 0);
        }
        memset(p, 0xaa, 100);
        hti_free(p);
    }
}

TEST(test_an_impossible_size_is_refused)
{
    assert_null(hti_alloc(SIZE_MAX - 4));
    assert_null(hti_buf_new(SIZE_MAX - 4));
}

TEST(test_the_nth_allocation_fails)
{
    void *a, *b;

    hti_alloc_fail_after(2);
    a = hti_alloc(8);
    b = hti_alloc(8);
    assert_non_null(a);
    assert_null(b);
    b = hti_alloc(8);
    assert_non_null(b);
    hti_free(a);
    hti_free(b);
    hti_alloc_fail_after(1);
    assert_null(hti_buf_new(8));
    hti_alloc_fail_after(0);
}

TEST(test_a_buffer_lives_until_its_last_reference)
{
    struct hti_buf *buf = hti_buf_new(100);

    assert_non_null(buf);
    assert_int_equal(buf->cap, 100);
    hti_buf_ref(buf);
    assert_null(hti_buf_unref(buf));
    memset(buf->data, 1, 100);
    assert_null(hti_buf_unref(buf));
    assert_null(hti_buf_unref(NULL));
}

/* One thread makes, another frees, through a queue: what messages do. */
struct note {
    struct hti_mpsc_node node; /* first */
    unsigned producer;
    unsigned number;
    unsigned char fill[];
};

#define PRODUCERS 3
#define NOTES     20000

static struct hti_mpsc queue;

static void *produce(void *arg)
{
    unsigned producer = *(const unsigned *)arg;

    for (unsigned i = 0; i < NOTES; i++) {
        size_t size = (i * 37) % 600;
        struct note *note = hti_alloc(sizeof *note + size);

        if (note == NULL) {
            abort();
        }
        note->producer = producer;
        note->number = i;
        memset(note->fill, (int)i, size);
        hti_mpsc_push(&queue, &note->node);
    }
    return NULL;
}

TEST(test_blocks_cross_threads_in_order)
{
    unsigned ids[PRODUCERS], next[PRODUCERS] = {}, got = 0;
    pthread_t threads[PRODUCERS];

    hti_mpsc_init(&queue);
    for (unsigned i = 0; i < PRODUCERS; i++) {
        ids[i] = i;
        assert_int_equal(pthread_create(&threads[i], NULL, produce, &ids[i]),
                         0);
    }
    while (got < PRODUCERS * NOTES) {
        struct note *note = (struct note *)(void *)hti_mpsc_pop(&queue);
        size_t size;

        if (note == NULL) {
            continue;
        }
        size = (note->number * 37) % 600;
        CHECK(note->number == next[note->producer]++);
        CHECK(size == 0 || note->fill[size - 1] == (unsigned char)note->number);
        hti_free(note);
        got++;
    }
    CHECK(hti_mpsc_is_empty(&queue));
    for (unsigned i = 0; i < PRODUCERS; i++) {
        pthread_join(threads[i], NULL);
    }
}

struct entry {
    UT_hash_handle hh;
    unsigned key;
};

TEST(test_a_table_keeps_its_order_under_a_keyed_hash)
{
    struct entry *table = NULL, *entry, *next;
    unsigned want = 0;

    CHECK(hti_hash("abc", 3) == hti_hash("abc", 3));
    for (unsigned i = 0; i < 1000; i++) {
        entry = calloc(1, sizeof *entry);
        assert_non_null(entry);
        entry->key = i * 7919;
        HASH_ADD(hh, table, key, sizeof entry->key, entry);
        CHECK(hti_in_table(&entry->hh));
    }
    HASH_ITER(hh, table, entry, next)
    {
        assert_int_equal(entry->key, want++ * 7919);
        HASH_DEL(table, entry);
        free(entry);
    }
}

CHECK_MAIN(NULL, NULL)
