/* SPDX-License-Identifier: Apache-2.0 */
/* elf.h - checks a shared object or program before it is loaded.  The dynamic
 * loader trusts a file's headers, so it would crash with SIGBUS on a file that
 * was only partly copied.
 *
 * The file may contain arbitrary bytes.  Since we read it rather than map it,
 * it may even change during the check.  May be called from any thread. */
#ifndef HTI_NODE_SUBPROCESS_ELF_H
#define HTI_NODE_SUBPROCESS_ELF_H

#include <stdint.h>

/* The result of checking a file.  The first three values mean that it is a
 * complete ELF file. */
enum hti_elf {
    HTI_ELF_WHOLE,
    HTI_ELF_ORIGIN,    /* locates its libraries through $ORIGIN */
    HTI_ELF_DLADDR,    /* may ask the loader for its own path */
    HTI_ELF_SCRIPT,    /* starts with #! */
    HTI_ELF_FOREIGN,   /* built for another processor architecture */
    HTI_ELF_TRUNCATED, /* shorter than its headers say */
    HTI_ELF_OTHER,     /* neither a shared object nor a program */
};

/* Checks and classifies the open file `fd`, which is `size` bytes long. */
enum hti_elf hti_elf_check(int fd, uint64_t size);

/* Returns the value of ht_plugin_main.abi in a plugin's file, without running
 * any of its code.  Returns 0 if only loading the plugin can tell, for example
 * because a C++ constructor fills in that struct. */
unsigned hti_elf_plugin_abi(int fd, uint64_t size);

#endif /* HTI_NODE_SUBPROCESS_ELF_H */
