/* SPDX-License-Identifier: Apache-2.0 */
/* embed.h - embeds a file from the source tree in the gateway library.  The
 * compiler does not report the dependency on that file, so it must be listed in
 * the makefiles in mk/. */
#ifndef GW_CODEC_EMBED_H
#define GW_CODEC_EMBED_H

/* Embeds the file at `path`, and defines the symbols `name` and `name_end` to
 * mark the start and end of its contents.  The compilers of Debian 12 lack
 * #embed, so we use the assembler's .incbin. */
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
