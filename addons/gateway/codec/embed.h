/* SPDX-License-Identifier: Apache-2.0 */
/* embed.h - compiles a file of the source tree into the gateway's library.  The
 * compiler does not report that dependency, so mk/ must name it. */
#ifndef GW_CODEC_EMBED_H
#define GW_CODEC_EMBED_H

/* Defines the arrays `name` and `name_end`, between which stand the bytes of
 * the file.  The assembler includes the file, because C17 cannot. */
#define GW_EMBED(name, path)                                                   \
    __asm__(".section .rodata\n"                                               \
            ".hidden " #name "\n"                                              \
            ".global " #name "\n"                                              \
            ".hidden " #name "_end\n"                                          \
            ".global " #name "_end\n" #name ":\n"                              \
            ".incbin \"" path "\"\n" #name "_end:\n"                           \
            ".byte 0\n"                                                        \
            ".previous\n");                                                    \
    extern const char name[], name##_end[]

#endif /* GW_CODEC_EMBED_H */
