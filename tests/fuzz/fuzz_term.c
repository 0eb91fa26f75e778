/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_term.c - Erlang's terms.  The input is tried as a term, as text, and as
 * arguments with a sequence of reads.  What is accepted must be the same term
 * after it was text, a message, or an answer. */
#include <hardtack/args.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"
#include "tests/fuzz/fuzz.h"
#include "tests/typed/term.pb-c.h"
#include "typed/erlang/term_pb.h"
#include "typed/erlang/term_text.h"

static ht_bytes bytes_of(const ht_term *t)
{
    require(t->err == HT_OK);
    return (ht_bytes){t->data, t->len};
}

/* Two terms are the same if they cannot both be keys of a map.  Frees b. */
static void require_same(ht_bytes a, ht_term *b)
{
    ht_term map = HT_TERM_INIT;

    require(hti_term_check(bytes_of(b)) == HT_OK);
    ht_term_format(&map, "#{%t => 1, %t => 2}", a, bytes_of(b));
    require(hti_term_check(bytes_of(&map)) == HT_EINVAL);
    ht_term_fini(&map);
    ht_term_fini(b);
}

static void through_text(ht_bytes term)
{
    ht_term_reader r = ht_term_of_bytes(term.data, term.len);
    ht_term back = HT_TERM_INIT;
    char *text = malloc(8 * term.len);
    const char *wrong;

    require(ht_term_read_text(&r, text, 8 * term.len));
    require(hti_utf8_printable(text, strlen(text)));
    wrong = ht_term_parse(&back, text);
    if (wrong == NULL) {
        require_same(term, &back);
    }
    require(wrong == NULL || *wrong == '#');
    ht_term_fini(&back);
    free(text);
}

static void through_message(ht_bytes term)
{
    ht_term ours = HT_TERM_INIT, back = HT_TERM_INIT;
    ht_bytes variant = hti_term_to_args(&ours, term);

    hti_term_of_message(&back, variant, bytes_of(&ours));
    require_same(term, &back);
    ht_term_fini(&ours);
    hti_term_to_data(&ours, term);
    hti_term_of_answer(&back, HT_OK, "", bytes_of(&ours));
    require_same(term, &back);
    ht_term_fini(&ours);
}

static void read_one(ht_reader *r, uint8_t what)
{
    ht_term t = HT_TERM_INIT;

    if (what % 8 < 5) {
        ht_vec v = ht_read_vec(r, (size_t)1 << what % 8);

        for (size_t i = 0; i <= v.count; i++) {
            (void)ht_vec_i128(&v, i);
            (void)ht_vec_f32(&v, i);
            (void)ht_vec_f64(&v, i);
        }
    } else if (what % 8 == 5) {
        ht_term_raw(&t, what < 128 ? ht_read_str(r) : ht_read_bytes(r));
    } else if (what % 8 == 6) {
        (void)ht_read_i128(r);
    } else {
        ProtobufCMessage *m = ht_read_message(r, &term_test__mixed__descriptor);

        hti_term_message(&t, NULL, m);
        protobuf_c_message_free_unpacked(m, NULL);
    }
    ht_term_fini(&t);
}

/* Each value is read as every type; the input chooses with which to go on. */
static void read_all(const ht_term *args)
{
    ht_reader r = ht_reader_block(args->data, args->len);

    for (int i = 0; i < 8 && r.err == HT_OK; i++) {
        const ht_reader before = r;

        r.err = HT_EARGS;
        for (unsigned what = 0; what < 8; what++) {
            ht_reader next = before;

            read_one(&next, (uint8_t)(args->data[args->len - 1] + what));
            require(next.at <= next.len);
            r = next.err == HT_OK ? next : r;
        }
    }
}

static void read_parts(ht_bytes term)
{
    ht_term_reader r = ht_term_of_bytes(term.data, term.len), steps = r;
    struct hti_term_part part;

    while (hti_term_tag(&r) != 0) {
        require(hti_term_read_part(&r, &part) == hti_term_step(&steps));
        require(r.at == steps.at && r.err == steps.err);
        require(part.id.node.len == 0 || hti_term_is_atom(part.id.node));
    }
}

/* What goes to the log is UTF-8, wherever it is cut. */
static void for_the_log(ht_bytes term, const ht_term *args)
{
    ht_term_reader r = ht_term_of_bytes(term.data, term.len);
    char text[HTI_TERM_REASON_SIZE];
    size_t size = 1 + term.len % 64;

    hti_term_text(r, text, size);
    require(strlen(text) < size && hti_utf8_valid(text, strlen(text)));
    (void)ht_term_read_tuple(&r);
    hti_term_text_formatted(r, text, size);
    require(strlen(text) < size && hti_utf8_valid(text, strlen(text)));
    hti_term_explain_request((ht_bytes){args->data, args->len}, NULL,
                             &term_test__mixed__descriptor, text);
    require(hti_utf8_valid(text, strlen(text)));
}

static void try_bytes(ht_bytes term)
{
    char text[HTI_TERM_REASON_SIZE];
    ht_term t = HT_TERM_INIT;

    /* In a tuple, since the text of a string is one level deeper. */
    ht_term_format(&t, "{%t}", term);
    if (hti_term_check(bytes_of(&t)) == HT_OK) {
        through_text(term);
        through_message(term);
    }
    ht_term_fini(&t);
    hti_term_mark(&t);
    ht_term_raw(&t, term);
    read_all(&t);
    ht_term_fini(&t);
    (void)hti_term_to_args(&t, term);
    read_all(&t);
    for_the_log(term, &t);
    ht_term_fini(&t);
    read_parts(term);
    (void)hti_term_to_exit(term, text);
    require(hti_utf8_printable(text, strlen(text)));
    (void)hti_term_to_entity((ht_bytes){"cart", 4}, &term, text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    ht_term t = HT_TERM_INIT;

    try_bytes((ht_bytes){data, size});
    if (ht_term_parse(&t, text) == NULL) {
        try_bytes(bytes_of(&t));
    }
    ht_term_fini(&t);
    free(text);
    return 0;
}
