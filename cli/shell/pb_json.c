/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/pb_json.h"

#include <stdlib.h>
#include <string.h>

#include "cli/shell/cli.h"
#include "cli/shell/out.h"
#include "typed/json/json_real.h"
#include "typed/json/message_json.h"

json_t *pb_json(const ProtobufCMessage *message)
{
    return hti_message_json(message, false);
}

json_t *pb_json_unsigned(uint64_t number)
{
    return hti_json_unsigned(number, false);
}

void pb_json_unknown(json_t *objects, const char *const *names)
{
    json_t *object;
    size_t i;

    json_array_foreach(objects, i, object)
    {
        for (const char *const *name = names; *name != NULL; name++) {
            (void)json_object_set_new(object, *name, json_null());
        }
    }
}

static int print(json_t *value, size_t flags, bool shorten)
{
    char *text =
        value != NULL ? json_dumps(value, flags | JSON_ENCODE_ANY) : NULL;

    json_decref(value);
    if (text == NULL) {
        return cli_fail("the answer cannot be printed as JSON");
    }
    say_json(text, shorten ? hti_json_shorten(text) : strlen(text));
    say("\n");
    free(text);
    return EXIT_OK;
}

int pb_json_print(json_t *value)
{
    return print(value, JSON_INDENT(2), false);
}

int pb_json_print_line(json_t *value)
{
    int code = print(value, JSON_COMPACT, false);

    return say_flush() ? code : EXIT_FAILED;
}

int pb_json_print_canonical(json_t *value, bool one_line)
{
    int code = print(value, one_line ? JSON_COMPACT : JSON_INDENT(2), true);

    return say_flush() ? code : EXIT_FAILED;
}
