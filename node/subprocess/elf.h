/* SPDX-License-Identifier: Apache-2.0 */
/* elf.h - checks a shared object or a program before it is loaded.  The dynamic
 * loader trusts a file's headers, so it crashes with SIGBUS on a file that was
 * only partly copied.
 *
 * The file may hold any bytes.  It is read and not mapped, so it may also
 * change meanwhile.  Thread: any. */
#ifndef HTI_NODE_SUBPROCESS_ELF_H
#define HTI_NODE_SUBPROCESS_ELF_H

#include <stdint.h>

enum hti_elf {
    HTI_ELF_WHOLE,
    HTI_ELF_ORIGIN,    /* whole, and it finds its libraries by $ORIGIN */
    HTI_ELF_DLADDR,    /* whole, and it may ask the loader for its own path */
    HTI_ELF_SCRIPT,    /* it begins with #! */
    HTI_ELF_FOREIGN,   /* it is for another kind of processor */
    HTI_ELF_TRUNCATED, /* its headers describe more bytes than it has */
    HTI_ELF_OTHER,     /* it is no shared object and no program */
};

/* size is that of the file. */
enum hti_elf hti_elf_check(int fd, uint64_t size);

#endif /* HTI_NODE_SUBPROCESS_ELF_H */
