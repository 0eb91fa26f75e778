/* SPDX-License-Identifier: Apache-2.0 */
/* symbol.h - finds the function that an address of this process belongs to.
 *
 * dladdr() knows only exported functions, and handlers are usually static.  So
 * this reads the symbol table in the file of the program or library.  It
 * allocates nothing, so the report of a crash can use it.
 *
 * Thread: any. */
#ifndef BASE_OS_SYMBOL_H
#define BASE_OS_SYMBOL_H

#include <stdint.h>

struct hti_symbol {
    char file[256];     /* "": not known */
    uintptr_t offset;   /* the address in that file, as addr2line takes it */
    char function[200]; /* "": not known, as in a stripped file */
};

void hti_symbol_find(uintptr_t address, struct hti_symbol *ret_symbol);

#endif /* BASE_OS_SYMBOL_H */
