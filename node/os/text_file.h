/* SPDX-License-Identifier: Apache-2.0 */
/* text_file.h - reads text files written by users, such as configuration files.
 *
 * All user-edited files are read through this module, so that they accept the
 * same line endings and byte order mark.  base/text/user_text.h describes what
 * is accepted and how it is normalized.
 *
 * Both functions write the text to `buf`, which holds `max` bytes, and do not
 * append a NUL.  On failure, they write a message to `why` that gives the
 * file's name and then the cause.
 *
 * Thread: any.  These functions block. */
#ifndef HTI_NODE_OS_TEXT_FILE_H
#define HTI_NODE_OS_TEXT_FILE_H

#include "base/text/user_text.h"
#include "node/os/trusted_file.h"

/* Reads a file that controls a node, after checking its owner and permissions
 * (node/os/trusted_file.h).  Fails with HT_ECONFIG if the file is not text or
 * is larger than `max`, and otherwise with HT_ENOENT, HT_EACCES or HT_EIO. */
HT_MUSTUSE ht_err hti_text_file_read(const char *path,
                                     enum hti_trusted_kind kind,
                                     enum hti_text_form form,
                                     char *buf,
                                     size_t max,
                                     size_t *ret_len,
                                     char *why,
                                     size_t why_len);

/* Reads the input file of a command-line tool, regardless of who owns it.  If
 * `path` is NULL or "-", reads standard input.  There is no timeout when
 * reading from a pipe or terminal.  Fails with the same errors as
 * hti_text_file_read(). */
HT_MUSTUSE ht_err hti_text_input_read(const char *path,
                                      enum hti_text_form form,
                                      char *buf,
                                      size_t max,
                                      size_t *ret_len,
                                      char *why,
                                      size_t why_len);

#endif /* HTI_NODE_OS_TEXT_FILE_H */
