/* SPDX-License-Identifier: Apache-2.0 */
/* libjose.c - loads libjose at run time.  See libjose.h. */
#include "addons/gateway/token/libjose.h"

#include <pthread.h>

#include "node/os/shared_library.h"

struct gw_jose gw_jose;
static bool loaded;
static char failure[300];

#define SYMBOL(name) {"jose_" #name, (void *)&gw_jose.name},

static void load(void)
{
    const struct hti_symbol symbols[] = {GW_JOSE_FUNCTIONS(SYMBOL){}};

    loaded = hti_shared_library_load("libjose.so.0", symbols, failure,
                                     sizeof(failure));
}

const char *gw_jose_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, load);
    return loaded ? NULL : failure;
}
