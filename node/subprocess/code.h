/* SPDX-License-Identifier: Apache-2.0 */
/* code.h - keeps a plugin, a program or a Python script as it was when it was
 * read, so that a later change of the file does not affect it.
 *
 * A plugin or a Python script is copied into a sealed file in memory.  A
 * program is kept by a descriptor of its file, which the kernel protects from
 * writes while the program runs.  Two kinds of file must be used by their path
 * and are therefore not kept: a program with a #! line, and a plugin that finds
 * its libraries by $ORIGIN.
 *
 * Thread: any.  The functions block on the disk. */
#ifndef HTI_NODE_SUBPROCESS_CODE_H
#define HTI_NODE_SUBPROCESS_CODE_H

#include <hardtack/base.h>

#define HTI_HASH_CHARS     64
#define HTI_CODE_WHY_BYTES 400

/* Tells one state of a file from another.  It is zero for a missing file. */
struct hti_stamp {
    uint64_t device, inode, size, changed_ns;
};

enum hti_code_kind { HTI_CODE_PLUGIN, HTI_CODE_PROGRAM, HTI_CODE_PYTHON };

struct hti_code {
    int fd;
    /* NULL if fd is what runs.  Otherwise the path must be used, and this is a
     * sentence that says why. */
    const char *not_kept;
    bool calls_dladdr;      /* which would tell it the path of the copy */
    struct hti_stamp stamp; /* of the file when it was read */
};

/* Reads and checks a file.  The caller closes ret_code->fd.  Returns HT_ENOENT,
 * HT_EACCES, HT_ECONFIG or HT_EIO, with a text in why that begins with the
 * path. */
HT_MUSTUSE ht_err hti_code_read(const char *path,
                                enum hti_code_kind kind,
                                struct hti_code *ret_code,
                                char why[HTI_CODE_WHY_BYTES]);
/* Writes the SHA-256 of the code in hexadecimal. */
void hti_code_hash(const struct hti_code *code, char hash[HTI_HASH_CHARS + 1]);

struct hti_stamp hti_stamp_of(const char *path);
bool hti_stamp_equal(const struct hti_stamp *a, const struct hti_stamp *b);

#endif /* HTI_NODE_SUBPROCESS_CODE_H */
