/* SPDX-License-Identifier: Apache-2.0 */
#include "node/admin_answer.h"

#include <stdarg.h>
#include <stdio.h>

void hti_admin_send(ht_actor *self, ht_call call, const void *message)
{
    ht_args args = HT_REPLY_INIT;

    ht_args_message(&args, message);
    /* An error here means that the caller no longer waits. */
    (void)ht_args_reply(self, call, &args);
}

void hti_admin_answer(const struct hti_asked *asked, const void *message)
{
    if (message == NULL || hti_arena_starved(asked->memory)) {
        (void)ht_reply_error(asked->self, asked->call, HT_EFAILED,
                             "out of memory");
        return;
    }
    hti_admin_send(asked->self, asked->call, message);
}

void hti_admin_refuse(const struct hti_asked *asked,
                      ht_err err,
                      const char *reason)
{
    (void)ht_reply_error(asked->self, asked->call, err, reason);
}

void hti_admin_set_result(char **error,
                          char **reason,
                          ht_err err,
                          const char *why)
{
    if (err != HT_OK) {
        *error = (char *)ht_errname(err);
        *reason = (char *)(why[0] != '\0' ? why : ht_strerror(err));
    }
}

ht_err
hti_admin_say(struct hti_asked *asked, ht_err err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(asked->reason, sizeof(asked->reason), format, args);
    va_end(args);
    return err;
}
