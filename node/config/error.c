/* SPDX-License-Identifier: Apache-2.0 */
/* error.c - stores the error message that ht_start_error() returns, which
 * explains why a node could not start, reload or connect.  Each thread has its
 * own message. */
#include "node/config/error.h"

#include <stdarg.h>

#include "base/os/error_message.h"
#include "base/text/utf8.h"

static _Thread_local char *last_error;

const char *ht_start_error(void)
{
    return hti_error_message(last_error);
}

ht_err hti_start_fail(ht_err err, const char *format, ...)
{
    char text[HTI_ERROR_MESSAGE_BYTES];
    va_list args;

    va_start(args, format);
    (void)hti_utf8_format_v(text, sizeof(text), format, args);
    va_end(args);
    hti_error_message_set(&last_error, text);
    return err;
}
