/* SPDX-License-Identifier: Apache-2.0 */
/* stack_cxx.c - finds the C++ runtime, if the process has loaded it.  The code
 * that switches between coroutine stacks (stack.c) needs that runtime to save
 * and restore the C++ exceptions that are being handled. */
#include "base/os/stack.h"

#include <dlfcn.h>
#include <link.h>

#define GET_GLOBALS "__cxa_get_globals"

/* A weak reference to __cxa_get_globals().  The linker resolves it if the
 * program is linked with a C++ runtime. */
struct hti_exceptions *linked_globals(void) __asm__(GET_GLOBALS)
    __attribute__((weak, visibility("default")));

static int count_loads(struct dl_phdr_info *info, size_t, void *ret_loads)
{
    *(unsigned long long *)ret_loads = info->dlpi_adds;
    return 1;
}

/* Looks for a C++ runtime that was loaded along with a plugin, in which case
 * dlopen() has kept its symbols private.  We leave the handle open so that the
 * runtime is never unloaded. */
static hti_exceptions_fn find_loaded(void)
{
    static const char *const runtimes[] = {"libstdc++.so.6", "libc++abi.so.1"};
    hti_exceptions_fn found = NULL;

    for (size_t i = 0; found == NULL && i < 2; i++) {
        void *handle = dlopen(runtimes[i], RTLD_LAZY | RTLD_NOLOAD);

        if (handle != NULL) {
            *(void **)&found = dlsym(handle, GET_GLOBALS);
        }
    }
    return found;
}

void hti_stack_find_cxx(void)
{
    static _Atomic unsigned long long searched_at;
    unsigned long long loads = 0;
    hti_exceptions_fn found;

    if (atomic_load(&hti_stack_exceptions) != NULL) {
        return;
    }
    /* Searching opens files, so repeat it only if a library has been loaded
     * since the last search. */
    (void)dl_iterate_phdr(count_loads, &loads);
    if (loads == atomic_load(&searched_at)) {
        return;
    }
    found = linked_globals != NULL ? linked_globals : find_loaded();
    if (found != NULL) {
        atomic_store(&hti_stack_exceptions, found);
    }
    atomic_store(&searched_at, loads);
}
