/* SPDX-License-Identifier: Apache-2.0 */
/* libpq.c - loads libpq with dlopen() and looks up its functions.  We cannot
 * use node/os/shared_library.h here, because plugins link this library on its
 * own. */
#include "addons/postgres/connection/libpq.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define SONAME "libpq.so.5"

struct htp_libpq htp_libpq;
static char failure[400];

static bool load_symbol(void *library, const char *name, void *pointer)
{
    void *address = dlsym(library, name);

    memcpy(pointer, &address, sizeof(address));
    return address != NULL;
}

static void load(void)
{
#define SYMBOL(name) {#name, &htp_libpq.name##_fn},
    static const struct {
        const char *name;
        void *pointer;
    } symbols[] = {HTP_LIBPQ_FUNCTIONS(SYMBOL)};
#undef SYMBOL
    void *library = dlopen(SONAME, RTLD_NOW | RTLD_LOCAL);
    bool found = library != NULL;
    const char *cause;

    for (size_t i = 0; found && i < sizeof(symbols) / sizeof(symbols[0]); i++) {
        found = load_symbol(library, symbols[i].name, symbols[i].pointer);
    }
    if (found) {
        (void)load_symbol(library, "SSL_pending", &htp_libpq.tls_pending);
        return;
    }
    cause = dlerror();
    (void)snprintf(failure, sizeof(failure),
                   "PostgreSQL needs the library " SONAME
                   " of release 14 or later (the package libpq5 or libpq), "
                   "which is not installed or cannot be used: %s",
                   cause != NULL ? cause : "");
}

const char *htp_libpq_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, load);
    return failure[0] != '\0' ? failure : NULL;
}
