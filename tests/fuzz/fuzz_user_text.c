/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_user_text.c - any bytes are refused with a reason, or become text
 * without NUL and CR that is no longer than the input.
 *
 * Input: a byte that chooses the form, then the file.
 */
#include <stdlib.h>
#include <string.h>

#include "base/text/user_text.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum hti_text_form form;
    size_t len = size - 1;
    char why[100] = "";
    char *text;

    if (size < 2) {
        return 0;
    }
    form = (enum hti_text_form)(data[0] % 3);
    text = malloc(len);
    require(text != NULL);
    memcpy(text, data + 1, len);
    if (hti_text_decode(form, text, &len, "f", why, sizeof(why)) != HT_OK) {
        require(strncmp(why, "f:", 2) == 0);
    } else {
        require(len < size && !memchr(text, '\0', len) &&
                !memchr(text, '\r', len));
    }
    free(text);
    return 0;
}
