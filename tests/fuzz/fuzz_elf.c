/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_elf.c - any file can be checked, and one that passes has every byte of
 * its segments, so that mapping them cannot cause SIGBUS.
 *
 * Input: a file.  It is checked as it is, and with a valid beginning, which the
 * fuzzer would take long to find. */
#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/subprocess/elf.h"
#include "tests/fuzz/fuzz.h"

static void check(int fd, size_t size)
{
    enum hti_elf kind = hti_elf_check(fd, size);
    ElfW(Ehdr) head;
    ElfW(Phdr) segment;

    (void)hti_elf_plugin_abi(fd, size);
    if (kind != HTI_ELF_WHOLE && kind != HTI_ELF_ORIGIN &&
        kind != HTI_ELF_DLADDR) {
        return;
    }
    if (pread(fd, &head, sizeof(head), 0) != sizeof(head)) {
        abort();
    }
    for (size_t i = 0; i < head.e_phnum; i++) {
        if (pread(fd, &segment, sizeof(segment),
                  (off_t)(head.e_phoff + i * sizeof(segment))) !=
                sizeof(segment) ||
            (segment.p_filesz != 0 &&
             (segment.p_offset > size ||
              segment.p_filesz > size - segment.p_offset))) {
            abort();
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int fd = memfd_create("fuzz", MFD_CLOEXEC);
    /* The header of this program lies directly before its segments' table. */
    ElfW(Ehdr) head = ((const ElfW(Ehdr) *)getauxval(AT_PHDR))[-1];

    if (fd < 0 || write(fd, data, size) != (ssize_t)size) {
        abort();
    }
    check(fd, size);
    if (size > sizeof(head)) {
        head.e_phnum = data[0] % 4;
        head.e_shoff = head.e_shnum = 0;
        (void)!pwrite(fd, &head, sizeof(head), 0);
        check(fd, size);
    }
    (void)close(fd);
    return 0;
}
