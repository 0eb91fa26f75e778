/* SPDX-License-Identifier: Apache-2.0 */
/* trusted_file.h - opens the files that control a node or prove its identity,
 * such as its configuration and its private keys.
 *
 * Whoever can write one of these files controls the node, and whoever can read
 * a secret can impersonate the node.  So the file must belong to the process's
 * user or to root, and its permissions must exclude others.  The check is made
 * on the open file, not on its name.  The check gives no protection if others
 * may write to the directory, since they could move another file of this user
 * into its place.
 *
 * The rule for secrets has two exceptions.  A secret that belongs to root may
 * be readable by its group, unless the process runs as root.  A secret in a
 * Secret volume of Kubernetes may be readable by all.
 *
 * Thread: any.  The functions block on the disk, and wait for a pipe for at
 * most HTI_TRUSTED_PIPE_MS at a time. */
#ifndef HTI_NODE_OS_TRUSTED_FILE_H
#define HTI_NODE_OS_TRUSTED_FILE_H

#include <hardtack/base.h>

#define HTI_TRUSTED_PIPE_MS 10000
#define HTI_STDIN_NAME      "standard input"

enum hti_trusted_kind {
    HTI_TRUSTED_SECRET, /* nobody else may read it: cookies, keys for tokens */
    HTI_TRUSTED_KEY,    /* its group may read it: private keys */
    HTI_TRUSTED_FILE,   /* everybody may read it: certificates, plugins */
    /* everybody may read it, and it may be a pipe or a device */
    HTI_TRUSTED_SETTINGS,
};

/* Returns whether a secret seems to stand in place of the name of its file or
 * variable.  A message then has HTI_NOT_SHOWN instead of that name. */
bool hti_looks_secret(const char *name);
#define HTI_NOT_SHOWN                                                          \
    "(its name looks like the secret itself, and is not shown)"

/* Checks the owner and the permissions of path, and opens the file for reading.
 * Returns HT_ENOENT, HT_EACCES or HT_EIO, with a text in why that begins with
 * the path. */
HT_MUSTUSE ht_err hti_trusted_file_open(const char *path,
                                        enum hti_trusted_kind kind,
                                        int *ret_fd,
                                        char *why,
                                        size_t why_len);
/* Checks the file, and reads all of it into buf.  Returns HT_ECONFIG if it is
 * larger than max.  Use node/os/text_file.h for text. */
HT_MUSTUSE ht_err hti_trusted_file_read(const char *path,
                                        enum hti_trusted_kind kind,
                                        void *buf,
                                        size_t max,
                                        size_t *ret_len,
                                        char *why,
                                        size_t why_len);
/* Reads the whole input of a command into buf, without checking its owner and
 * without a time limit.  If path is NULL, it reads standard input. */
HT_MUSTUSE ht_err hti_any_file_read(const char *path,
                                    void *buf,
                                    size_t max,
                                    size_t *ret_len,
                                    char *why,
                                    size_t why_len);

#endif /* HTI_NODE_OS_TRUSTED_FILE_H */
