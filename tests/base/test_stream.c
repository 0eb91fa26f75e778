/* SPDX-License-Identifier: Apache-2.0 */
#include "base/data/mem.h"
#include "base/data/stream.h"
#include "tests/lib/check.h"

static void count(void *arg)
{
    ++*(unsigned *)arg;
}

static void append(struct hti_stream *s, const char *text)
{
    CHECK_OK(hti_stream_append(s, text, strlen(text)));
}

static void refer(struct hti_stream *s, const char *text, unsigned *released)
{
    CHECK_OK(hti_stream_append_ref(s, text, strlen(text), count, released));
}

/* What is to be written, as text. */
static const char *rest(const struct hti_stream *s)
{
    static char text[100];
    struct iovec iov[8];
    unsigned n = hti_stream_peek(s, iov, 8);
    size_t len = 0;

    for (unsigned i = 0; i < n; i++) {
        memcpy(text + len, iov[i].iov_base, iov[i].iov_len);
        len += iov[i].iov_len;
    }
    text[len] = '\0';
    return text;
}

TEST(test_bytes_are_kept_until_released)
{
    struct hti_stream s = {};
    unsigned released = 0;

    append(&s, "one ");
    refer(&s, "two ", &released);
    append(&s, "three");
    assert_string_equal(rest(&s), "one two three");
    hti_stream_written(&s, 6);
    assert_string_equal(rest(&s), "o three");
    hti_stream_seek(&s, 2);
    assert_string_equal(rest(&s), "e two three");
    hti_stream_written(&s, 5);
    hti_stream_forget(&s, 13); /* only what is written */
    assert_int_equal(s.begin, 7);
    assert_int_equal(released, 0);
    hti_stream_written(&s, 6);
    assert_string_equal(rest(&s), "");
    hti_stream_forget(&s, 8);
    assert_int_equal(released, 1);
    hti_stream_seek(&s, 8);
    assert_string_equal(rest(&s), "three");
    append(&s, "!");
    assert_string_equal(rest(&s), "three!");
    hti_stream_fini(&s);
}

TEST(test_an_empty_stream_takes_no_memory)
{
    struct hti_stream s = {};

    for (unsigned i = 0; i < 1000; i++) {
        append(&s, "some");
        append(&s, "");
        hti_stream_written(&s, 4);
        hti_stream_forget(&s, s.at);
        assert_null(s.first);
    }
    assert_int_equal(s.end, 4000);
    CHECK(s.piece_bytes < 1024);
}

TEST(test_without_memory_nothing_is_added)
{
    struct hti_stream s = {};
    unsigned released = 0;

    append(&s, "a");
    hti_alloc_fail_after(1);
    CHECK_ERR(hti_stream_append_ref(&s, "b", 1, count, &released), HT_ENOMEM);
    hti_alloc_fail_after(1);
    CHECK_ERR(hti_stream_append(&s, (char[2000]){}, 2000), HT_ENOMEM);
    hti_alloc_fail_after(0);
    append(&s, "c");
    assert_string_equal(rest(&s), "ac");
    hti_stream_fini(&s);
    assert_int_equal(released, 0);
}

/* ---- against a simple one ----------------------------------------------- */

enum { TOTAL = 4 * 1024 * 1024, LARGE = 100000 };

/* The byte of that number: no two places of a large piece look alike. */
static uint8_t byte_at(uint64_t n)
{
    return (uint8_t)((n * 2654435761u) >> 13);
}

struct run {
    struct hti_stream stream;
    uint8_t *bytes;                    /* all that it may contain */
    uint64_t refs[TOTAL / LARGE * 16]; /* where borrowed pieces end */
    unsigned refs_count, released;
};

static unsigned below(unsigned n)
{
    return (unsigned)rand() % n;
}

static void check_peek(const struct run *r)
{
    const struct hti_stream *s = &r->stream;
    struct iovec iov[4];
    unsigned max = 1 + below(4);
    unsigned n = hti_stream_peek(s, iov, max);
    uint64_t at = s->at;

    for (unsigned i = 0; i < n; i++) {
        CHECK(iov[i].iov_len > 0 && iov[i].iov_len <= s->end - at);
        assert_memory_equal(iov[i].iov_base, r->bytes + at, iov[i].iov_len);
        at += iov[i].iov_len;
    }
    CHECK(n == max || at == s->end);
}

static void step(struct run *r)
{
    struct hti_stream *s = &r->stream;
    uint64_t before = s->begin, at = s->at, end = s->end;
    size_t len = below(4) == 0 ? below(LARGE) : below(200);

    len = len < TOTAL - end ? len : (size_t)(TOTAL - end);
    switch (below(6)) {
    case 0:
    case 1:
        CHECK_OK(hti_stream_append(s, r->bytes + end, len));
        end += len;
        break;
    case 2:
        CHECK_OK(
            hti_stream_append_ref(s, r->bytes + end, len, count, &r->released));
        end += len;
        CHECK(r->refs_count < sizeof(r->refs) / sizeof(r->refs[0]));
        r->refs[r->refs_count++] = end;
        break;
    case 3:
        at += below((unsigned)(end - at) + 1);
        hti_stream_written(s, (size_t)(at - s->at));
        break;
    case 4:
        at = before + below((unsigned)(end - before) + 1);
        hti_stream_seek(s, at);
        break;
    case 5:
        len = below((unsigned)(end - before) + 1);
        hti_stream_forget(s, before + len);
        before = before + len < at ? before + len : at;
        break;
    }
    CHECK(s->begin == before && s->at == at && s->end == end);
}

TEST(test_any_order_of_steps)
{
    struct run *r = calloc(1, sizeof(*r));

    assert_non_null(r);
    r->bytes = malloc(TOTAL);
    assert_non_null(r->bytes);
    for (uint64_t i = 0; i < TOTAL; i++) {
        r->bytes[i] = byte_at(i);
    }
    for (unsigned seed = 1; seed <= 20; seed++) {
        srand(seed);
        while (r->stream.end < TOTAL) {
            unsigned gone = 0;

            step(r);
            check_peek(r);
            while (gone < r->refs_count && r->refs[gone] <= r->stream.begin) {
                gone++;
            }
            assert_int_equal(r->released, gone);
        }
        hti_stream_fini(&r->stream);
        assert_int_equal(r->released, r->refs_count);
        r->released = r->refs_count = 0;
    }
    free(r->bytes);
    free(r);
}

CHECK_MAIN(NULL, NULL)
