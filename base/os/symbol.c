/* SPDX-License-Identifier: Apache-2.0 */
/* symbol.c - looks up an address in the ELF symbol table of a loaded file, for
 * crash reports. */
#include "base/os/symbol.h"

#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <string.h>
#include <unistd.h>

#define SYMBOLS_AT_ONCE 128

struct search {
    uintptr_t address;
    struct hti_symbol *found;
    const char *path; /* NULL if no loaded file contains the address */
};

static void set_file(struct hti_symbol *symbol, const char *name, size_t len)
{
    len = len < sizeof(symbol->file) ? len : sizeof(symbol->file) - 1;
    memcpy(symbol->file, name, len);
    symbol->file[len] = '\0';
}

/* Replaces the file name of a plugin with its original path.  Plugins are
 * loaded from an in-memory copy named /proc/PID/fd/N, which is a link to
 * "/memfd:NAME (deleted)", where NAME is the original path. */
static void name_original(struct hti_symbol *symbol)
{
    static const char before[] = "/memfd:", after[] = " (deleted)";
    const size_t around = sizeof(before) - 1 + sizeof(after) - 1;
    char link[sizeof(symbol->file) + sizeof(before) + sizeof(after)];
    ssize_t len = readlink(symbol->file, link, sizeof(link));

    if (len > (ssize_t)around &&
        memcmp(link, before, sizeof(before) - 1) == 0) {
        set_file(symbol, link + sizeof(before) - 1, (size_t)len - around);
    }
}

static int find_file(struct dl_phdr_info *info, size_t, void *arg)
{
    struct search *search = arg;
    uintptr_t offset = search->address - info->dlpi_addr;
    bool is_program = info->dlpi_name[0] == '\0';
    const char *name = is_program ? program_invocation_name : info->dlpi_name;

    for (unsigned i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD &&
            offset - segment->p_vaddr < segment->p_memsz) {
            search->path = is_program ? "/proc/self/exe" : info->dlpi_name;
            set_file(search->found, name, strlen(name));
            search->found->offset = offset;
            return 1;
        }
    }
    return 0;
}

/* Reads up to `len` bytes at offset `at`, and returns the number read.  We read
 * the file rather than map it, so that a damaged file cannot cause a fault. */
static size_t read_at(int fd, uint64_t at, void *buf, size_t len)
{
    ssize_t n = pread(fd, buf, len, (off_t)at);

    return n > 0 ? (size_t)n : 0;
}

static bool
read_section(int fd, const ElfW(Ehdr) * file, unsigned index, ElfW(Shdr) * ret)
{
    return index < file->e_shnum &&
           read_at(fd, file->e_shoff + index * sizeof(*ret), ret,
                   sizeof(*ret)) == sizeof(*ret);
}

/* Searches a symbol table for the function that contains `offset`.  Returns the
 * position of its name in the string table, or 0 if there is no such
 * function. */
static uint32_t
find_function(int fd, const ElfW(Shdr) * table, uintptr_t offset)
{
    ElfW(Sym) symbols[SYMBOLS_AT_ONCE];
    size_t len = 1;

    for (uint64_t at = 0; at < table->sh_size && len > 0; at += len) {
        uint64_t left = table->sh_size - at;

        len = read_at(fd, table->sh_offset + at, symbols,
                      left < sizeof(symbols) ? (size_t)left : sizeof(symbols));
        for (size_t i = 0; i < len / sizeof(symbols[0]); i++) {
            if (ELF64_ST_TYPE(symbols[i].st_info) == STT_FUNC &&
                offset - symbols[i].st_value < symbols[i].st_size) {
                return symbols[i].st_name;
            }
        }
    }
    return 0;
}

static void read_name(int fd, struct hti_symbol *symbol)
{
    ElfW(Ehdr) file;
    ElfW(Shdr) table, names;

    if (read_at(fd, 0, &file, sizeof(file)) != sizeof(file)) {
        return;
    }
    for (unsigned i = 0; read_section(fd, &file, i, &table); i++) {
        uint32_t name =
            table.sh_type == SHT_SYMTAB || table.sh_type == SHT_DYNSYM
                ? find_function(fd, &table, symbol->offset)
                : 0;

        if (name != 0 && read_section(fd, &file, table.sh_link, &names)) {
            (void)read_at(fd, names.sh_offset + name, symbol->function,
                          sizeof(symbol->function) - 1);
            return;
        }
    }
}

void hti_symbol_find(uintptr_t address, struct hti_symbol *ret_symbol)
{
    struct search search = {.address = address, .found = ret_symbol};
    int fd;

    *ret_symbol = (struct hti_symbol){.offset = address};
    (void)dl_iterate_phdr(find_file, &search);
    name_original(ret_symbol);
    fd = search.path != NULL ? open(search.path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        read_name(fd, ret_symbol);
        (void)close(fd);
    }
}
