/* SPDX-License-Identifier: Apache-2.0 */
/* elf.c - checks an ELF file before it is loaded.  See elf.h. */
#include "node/subprocess/elf.h"

#include <hardtack/plugin.h>
#include <link.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#define SEGMENTS_MAX 64
#define ENTRIES_MAX  4096 /* maximum entries read from the dynamic section */

#define OUR_CLASS    (sizeof(void *) == 8 ? ELFCLASS64 : ELFCLASS32)
#define OUR_ORDER                                                              \
    (__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? ELFDATA2LSB : ELFDATA2MSB)
#if defined(__x86_64__)
#define IS_OUR_MACHINE(machine) ((machine) == EM_X86_64)
#elif defined(__aarch64__)
#define IS_OUR_MACHINE(machine) ((machine) == EM_AARCH64)
#else
/* On other architectures, leave the check to the dynamic loader. */
#define IS_OUR_MACHINE(machine) ((machine) != EM_NONE)
#endif

struct file {
    int fd;
    uint64_t size;
    ElfW(Phdr) segments[SEGMENTS_MAX];
    unsigned count;
};

static bool is_within_file(const struct file *file, uint64_t at, uint64_t len)
{
    return at <= file->size && len <= file->size - at;
}

static bool read_at(const struct file *file, uint64_t at, void *buf, size_t len)
{
    return is_within_file(file, at, len) &&
           pread(file->fd, buf, len, (off_t)at) == (ssize_t)len;
}

/* Converts a virtual address to a file offset.  Returns the file's size if no
 * segment contains the address. */
static uint64_t file_offset_of(const struct file *file, uint64_t address)
{
    for (unsigned i = 0; i < file->count; i++) {
        const ElfW(Phdr) *segment = &file->segments[i];

        if (segment->p_type == PT_LOAD && address >= segment->p_vaddr &&
            address - segment->p_vaddr < segment->p_filesz) {
            return segment->p_offset + (address - segment->p_vaddr);
        }
    }
    return file->size;
}

static bool read_entry(const struct file *file,
                       const ElfW(Phdr) * dynamic,
                       unsigned index,
                       ElfW(Dyn) * ret)
{
    return index < ENTRIES_MAX && index < dynamic->p_filesz / sizeof(*ret) &&
           read_at(file, dynamic->p_offset + index * sizeof(*ret), ret,
                   sizeof(*ret)) &&
           ret->d_tag != DT_NULL;
}

/* Returns whether the string at offset `at` in the string table mentions
 * $ORIGIN.  `strtab` is the file offset of the table. */
static bool names_origin(const struct file *file, uint64_t strtab, uint64_t at)
{
    char text[4096] = "";

    return is_within_file(file, strtab, at) &&
           pread(file->fd, text, sizeof(text) - 1, (off_t)(strtab + at)) > 0 &&
           (strstr(text, "$ORIGIN") != NULL ||
            strstr(text, "${ORIGIN}") != NULL);
}

/* Returns whether the string table at file offset `strtab` has a name that
 * starts with "dladdr".  The table is read in overlapping chunks, so that a
 * match cannot be missed at a chunk boundary. */
static bool names_dladdr(const struct file *file, uint64_t strtab, uint64_t len)
{
    static const char name[] = "\0dladdr";
    char chunk[4096];

    for (uint64_t at = 0; is_within_file(file, strtab, len) && at < len;
         at += sizeof(chunk) - sizeof(name)) {
        size_t count =
            len - at < sizeof(chunk) ? (size_t)(len - at) : sizeof(chunk);

        if (read_at(file, strtab + at, chunk, count) &&
            memmem(chunk, count, name, sizeof(name) - 1) != NULL) {
            return true;
        }
    }
    return false;
}

/* Scans the dynamic section for signs that the file depends on its own path:
 * $ORIGIN in a library name or search path, or a reference to dladdr(). */
static enum hti_elf check_dynamic(const struct file *file,
                                  const ElfW(Phdr) * dynamic)
{
    uint64_t strtab = file->size, strtab_len = 0;
    ElfW(Dyn) entry;

    for (unsigned i = 0; read_entry(file, dynamic, i, &entry); i++) {
        if (entry.d_tag == DT_STRTAB) {
            strtab = file_offset_of(file, entry.d_un.d_ptr);
        } else if (entry.d_tag == DT_STRSZ) {
            strtab_len = entry.d_un.d_val;
        }
    }
    for (unsigned i = 0; read_entry(file, dynamic, i, &entry); i++) {
        if ((entry.d_tag == DT_NEEDED || entry.d_tag == DT_RPATH ||
             entry.d_tag == DT_RUNPATH) &&
            names_origin(file, strtab, entry.d_un.d_val)) {
            return HTI_ELF_ORIGIN;
        }
    }
    return names_dladdr(file, strtab, strtab_len) ? HTI_ELF_DLADDR
                                                  : HTI_ELF_WHOLE;
}

static enum hti_elf check_segments(const struct file *file)
{
    const ElfW(Phdr) *dynamic = NULL;

    for (unsigned i = 0; i < file->count; i++) {
        const ElfW(Phdr) *segment = &file->segments[i];

        if (segment->p_filesz != 0 &&
            !is_within_file(file, segment->p_offset, segment->p_filesz)) {
            return HTI_ELF_TRUNCATED;
        }
        dynamic = segment->p_type == PT_DYNAMIC ? segment : dynamic;
    }
    return dynamic != NULL ? check_dynamic(file, dynamic) : HTI_ELF_WHOLE;
}

enum hti_elf hti_elf_check(int fd, uint64_t size)
{
    struct file file = {.fd = fd, .size = size};
    ElfW(Ehdr) head = {};
    ssize_t len = pread(fd, &head, sizeof(head), 0);

    if (memcmp(head.e_ident, "#!", 2) == 0) {
        return HTI_ELF_SCRIPT;
    }
    if (memcmp(head.e_ident, ELFMAG, SELFMAG) != 0) {
        return size == 0 ? HTI_ELF_TRUNCATED : HTI_ELF_OTHER;
    }
    if (len != (ssize_t)sizeof(head)) {
        return HTI_ELF_TRUNCATED;
    }
    if (head.e_ident[EI_CLASS] != OUR_CLASS ||
        head.e_ident[EI_DATA] != OUR_ORDER || !IS_OUR_MACHINE(head.e_machine)) {
        return HTI_ELF_FOREIGN;
    }
    if ((head.e_type != ET_DYN && head.e_type != ET_EXEC) ||
        head.e_phentsize != sizeof(ElfW(Phdr)) || head.e_phnum > SEGMENTS_MAX) {
        return HTI_ELF_OTHER;
    }
    /* Linkers put the section header table at the very end of the file, so it
     * is the first thing that a truncated file loses. */
    file.count = head.e_phnum;
    if (!is_within_file(&file, head.e_shoff,
                        (uint64_t)head.e_shnum * head.e_shentsize) ||
        !read_at(&file, head.e_phoff, file.segments,
                 file.count * sizeof(ElfW(Phdr)))) {
        return HTI_ELF_TRUNCATED;
    }
    return check_segments(&file);
}

/* ---- the release of a plugin --------------------------------------------- */

static bool read_section(const struct file *file,
                         const ElfW(Ehdr) * head,
                         unsigned index,
                         ElfW(Shdr) * ret)
{
    return index < head->e_shnum &&
           read_at(file, head->e_shoff + index * sizeof(*ret), ret,
                   sizeof(*ret));
}

/* Searches a symbol table for the definition of ht_plugin_main. */
static bool find_plugin_main(const struct file *file,
                             const ElfW(Shdr) * symbols,
                             const ElfW(Shdr) * names,
                             ElfW(Sym) * ret)
{
    static const char wanted[] = "ht_plugin_main";
    char name[sizeof(wanted)];

    for (uint64_t i = 0; i < symbols->sh_size / sizeof(*ret) &&
                         read_at(file, symbols->sh_offset + i * sizeof(*ret),
                                 ret, sizeof(*ret));
         i++) {
        if (ret->st_shndx != SHN_UNDEF &&
            read_at(file, names->sh_offset + ret->st_name, name,
                    sizeof(name)) &&
            memcmp(name, wanted, sizeof(name)) == 0) {
            return true;
        }
    }
    return false;
}

unsigned hti_elf_plugin_abi(int fd, uint64_t size)
{
    const struct file file = {.fd = fd, .size = size};
    ElfW(Ehdr) head;
    ElfW(Shdr) symbols = {}, names, data;
    ElfW(Sym) symbol;
    unsigned abi;

    if (!read_at(&file, 0, &head, sizeof(head))) {
        return 0;
    }
    for (unsigned i = 0; symbols.sh_type != SHT_DYNSYM; i++) {
        if (!read_section(&file, &head, i, &symbols)) {
            return 0;
        }
    }
    return read_section(&file, &head, symbols.sh_link, &names) &&
                   find_plugin_main(&file, &symbols, &names, &symbol) &&
                   read_section(&file, &head, symbol.st_shndx, &data) &&
                   data.sh_type == SHT_PROGBITS &&
                   read_at(&file,
                           data.sh_offset + (symbol.st_value - data.sh_addr) +
                               offsetof(ht_plugin, abi),
                           &abi, sizeof(abi))
               ? abi
               : 0;
}
