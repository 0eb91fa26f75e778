/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_user_text.c - any bytes are refused with a reason, or become text
 * without NUL and CR that fits its buffer.  ASCII is the same in UTF-16.
 *
 * Input: a byte that chooses the form and the spare room, then the file.
 */
#include <stdlib.h>
#include <string.h>

#include "base/text/user_text.h"
#include "tests/fuzz/fuzz.h"

static bool is_ascii(const uint8_t *data, size_t size)
{
    while (size > 0 && data[size - 1] > 0 && data[size - 1] < 0x80) {
        size--;
    }
    return size == 0;
}

static void same_in_utf16(enum hti_text_form form,
                          const uint8_t *data,
                          size_t size,
                          const char *want,
                          size_t want_len)
{
    size_t len = 2 * size;
    char *wide = calloc(len + 1, 1);
    char why[100];

    require(wide != NULL);
    for (size_t i = 0; i < size; i++) {
        wide[2 * i] = (char)data[i];
    }
    require(hti_text_decode(form, wide, &len, len, "f", why, sizeof(why)) ==
            HT_OK);
    require(len == want_len && memcmp(wide, want, len) == 0);
    free(wide);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum hti_text_form form;
    size_t len = size - 1, room;
    char why[100] = "";
    char *text;

    if (size < 2) {
        return 0;
    }
    form = (enum hti_text_form)(data[0] % 3);
    room = len + data[0] / 3u;
    text = malloc(room);
    require(text != NULL);
    memcpy(text, data + 1, len);
    if (hti_text_decode(form, text, &len, room, "f", why, sizeof(why)) !=
        HT_OK) {
        require(strncmp(why, "f:", 2) == 0);
    } else {
        require(len <= room && !memchr(text, '\0', len) &&
                !memchr(text, '\r', len));
        if (is_ascii(data + 1, size - 1)) {
            same_in_utf16(form, data + 1, size - 1, text, len);
        }
    }
    free(text);
    return 0;
}
