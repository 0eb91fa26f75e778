/* SPDX-License-Identifier: Apache-2.0 */
#include "node/os/text_file.h"

#include <string.h>

ht_err hti_text_file_read(const char *path,
                          enum hti_trusted_kind kind,
                          enum hti_text_form form,
                          char *buf,
                          size_t max,
                          size_t *ret_len,
                          char *why,
                          size_t why_len)
{
    size_t len = 0;
    ht_err err =
        hti_trusted_file_read(path, kind, buf, max, &len, why, why_len);

    if (err == HT_OK) {
        err = hti_text_decode(form, buf, &len, path, why, why_len);
    }
    if (err == HT_OK) {
        *ret_len = len;
    }
    return err;
}

ht_err hti_text_input_read(const char *path,
                           enum hti_text_form form,
                           char *buf,
                           size_t max,
                           size_t *ret_len,
                           char *why,
                           size_t why_len)
{
    const char *file = path != NULL && strcmp(path, "-") != 0 ? path : NULL;
    size_t len = 0;
    ht_err err = hti_any_file_read(file, buf, max, &len, why, why_len);

    if (err == HT_OK) {
        err =
            hti_text_decode(form, buf, &len,
                            file != NULL ? file : HTI_STDIN_NAME, why, why_len);
    }
    if (err == HT_OK) {
        *ret_len = len;
    }
    return err;
}
