/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_http_response.c - a server's answer stays within its limit, and means
 * the same however the network cuts it into pieces.
 *
 * Input: a byte with the size of the pieces, and then the answer. */
#include <stdlib.h>

#include "node/os/http_response.h"

#define BODY_MAX 300

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct input {
    const uint8_t *data;
    size_t left, piece;
};

static ssize_t next(void *arg, void *buf, size_t len)
{
    struct input *in = arg;

    len = len < in->piece ? len : in->piece;
    len = len < in->left ? len : in->left;
    memcpy(buf, in->data, len);
    in->data += len;
    in->left -= len;
    return (ssize_t)len;
}

static bool equal(const struct hti_bytes *a, const struct hti_bytes *b)
{
    return a->len == b->len &&
           (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hti_http_response whole = {0}, cut = {0};
    ht_err err;

    if (size == 0) {
        return 0;
    }
    err = hti_http_response_read(
        &whole, next, &(struct input){data + 1, size - 1, size}, BODY_MAX);
    if ((err == HT_OK) !=
            (hti_http_response_read(
                 &cut, next,
                 &(struct input){data + 1, size - 1, data[0] % 16u + 1},
                 BODY_MAX) == HT_OK) ||
        whole.status != cut.status || !equal(&whole.headers, &cut.headers) ||
        whole.body.len > BODY_MAX ||
        (err == HT_OK ? whole.status < 200 || !equal(&whole.body, &cut.body)
                      : whole.keep_alive)) {
        abort();
    }
    hti_http_response_fini(&whole);
    hti_http_response_fini(&cut);
    return 0;
}
