/* SPDX-License-Identifier: Apache-2.0 */
/* hosts.c - picks one host out of the lists in libpq's options `host`,
 * `hostaddr` and `port`. */
#include "addons/postgres/connection/hosts.h"

#include <stdlib.h>
#include <string.h>

enum { HOST, ADDRESS, PORT, LISTS };
static const char *const keywords[LISTS] = {"host", "hostaddr", "port"};

/* Returns the value of the option keywords[which], or "" if it is not set. */
static const char *list_of(const PQconninfoOption *options, int which)
{
    for (const PQconninfoOption *o = options; o->keyword != NULL; o++) {
        if (strcmp(o->keyword, keywords[which]) == 0 && o->val != NULL) {
            return o->val;
        }
    }
    return "";
}

static int length_of(const char *list)
{
    int count = *list != '\0';

    for (; *list != '\0'; list++) {
        count += *list == ',';
    }
    return count;
}

/* Returns a malloc'd copy of the item at `index` in a comma-separated list.  If
 * the list has only one item, such as a single port, that item applies to every
 * host. */
static char *copy_item(const char *list, int index)
{
    for (; index > 0 && strchr(list, ',') != NULL; index--) {
        list = strchr(list, ',') + 1;
    }
    return strndup(list, strcspn(list, ","));
}

int htp_hosts_count(const PQconninfoOption *options)
{
    int hosts = length_of(list_of(options, HOST));
    int addresses = length_of(list_of(options, ADDRESS));
    int ports = length_of(list_of(options, PORT));
    int count = addresses > 0 ? addresses : hosts;

    return count > 1 && (hosts == 0 || hosts == count) &&
                   (ports <= 1 || ports == count)
               ? count
               : 1;
}

/* Returns the value to use for option `o` when connecting to the single host
 * described by `items`.  The `service` option is dropped.  The settings from
 * the service file are already among the options, and libpq would otherwise
 * replace an empty item with the file's whole list. */
static const char *value_of(const PQconninfoOption *o, char *const items[LISTS])
{
    for (int i = 0; i < LISTS; i++) {
        if (strcmp(o->keyword, keywords[i]) == 0) {
            return items[i];
        }
    }
    if (strcmp(o->keyword, "target_session_attrs") == 0) {
        return "any";
    }
    return strcmp(o->keyword, "service") == 0 ? NULL : o->val;
}

static PGconn *connect_with(const PQconninfoOption *options,
                            char *const items[LISTS])
{
    size_t count = 0;
    const char **names, **values;
    PGconn *conn;

    while (options[count].keyword != NULL) {
        count++;
    }
    names = calloc(2 * (count + 1), sizeof(*names));
    if (names == NULL) {
        return NULL;
    }
    values = names + count + 1;
    for (size_t i = 0; i < count; i++) {
        names[i] = options[i].keyword;
        values[i] = value_of(&options[i], items);
    }
    conn = PQconnectdbParams(names, values, false);
    free(names);
    return conn;
}

PGconn *htp_hosts_connect(const PQconninfoOption *options, int index)
{
    char *items[LISTS];
    bool copied = true;
    PGconn *conn;

    for (int i = 0; i < LISTS; i++) {
        items[i] = copy_item(list_of(options, i), index);
        copied = copied && items[i] != NULL;
    }
    conn = copied ? connect_with(options, items) : NULL;
    for (int i = 0; i < LISTS; i++) {
        free(items[i]);
    }
    return conn;
}
