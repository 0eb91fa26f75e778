/* SPDX-License-Identifier: Apache-2.0 */
/* shared_library.h - loads, at run time, a library that only some nodes need,
 * such as libcurl.  A program that does not use the library need not link
 * against it, and avoids its startup cost.  The library is never unloaded.
 *
 * Thread: any. */
#ifndef HTI_NODE_OS_SHARED_LIBRARY_H
#define HTI_NODE_OS_SHARED_LIBRARY_H

#include <stddef.h>

/* The name of a library function, and the function pointer in which to store
 * its address. */
struct hti_symbol {
    const char *name;
    void *pointer;
};

/* Loads the library with the given soname and resolves `symbols`, an array that
 * ends with a NULL name.  On failure, returns false and writes the reason to
 * `why`. */
bool hti_shared_library_load(const char *soname,
                             const struct hti_symbol *symbols,
                             char *why,
                             size_t why_len);

#endif /* HTI_NODE_OS_SHARED_LIBRARY_H */
