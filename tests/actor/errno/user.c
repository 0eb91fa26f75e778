/* SPDX-License-Identifier: Apache-2.0 */
/* user.c - uses errno as a handler that waits would; see mover.c.  The file is
 * both C and C++.  OURS_FIRST selects the order of the headers. */
#undef NDEBUG
#ifdef OURS_FIRST
#include <hardtack/base.h>
#endif

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#ifdef __cplusplus
#include <cerrno>
#include <stdexcept>
#include <string>
#endif

#ifndef OURS_FIRST
#include <hardtack/base.h>
#endif

#include "tests/actor/errno/user.h"

#define TOO_LARGE "99999999999999999999999"
#define WAITS     4

static void check_strtol(void)
{
    for (int i = 0; i < WAITS; i++) {
        errno = 0;
        assert(strtol(TOO_LARGE, NULL, 10) > 0 && errno == ERANGE);
        move_to_another_thread();
        errno = 0;
        assert(strtol("8", NULL, 10) == 8 && errno == 0);
    }
}

#ifdef __cplusplus
/* std::stol() uses errno in inline code, which may precede our header.  The
 * attribute makes sure that this code ends up in the function that waits. */
static __attribute__((flatten)) void check_stol()
{
    int overflows = 0;

    for (int i = 0; i < WAITS; i++) {
        assert(std::stol("8") == 8);
        move_to_another_thread();
        try
        {
            (void)std::stol(TOO_LARGE);
        }
        catch(const std::out_of_range &)
        {
            overflows++;
        }
    }
    assert(overflows == WAITS);
}
#endif

void use_errno(void)
{
    check_strtol();
#ifdef __cplusplus
    check_stol();
#endif
}
