/* SPDX-License-Identifier: Apache-2.0 */
/* text_file.h - reads the text files that users write, such as configuration
 * files.
 *
 * All files that users edit are read here, so that they all accept the same
 * encodings and line ends.  base/text/user_text.h describes which of them are
 * accepted, and the text to which they are converted.  Both functions write the
 * text to the buffer `buf`, whose size is `max`, and append no NUL.  After an
 * error, the buffer `why` holds a message that begins with the file's name and
 * names the cause.
 *
 * Thread: any.  The functions block. */
#ifndef HTI_NODE_OS_TEXT_FILE_H
#define HTI_NODE_OS_TEXT_FILE_H

#include "base/text/user_text.h"
#include "node/os/trusted_file.h"

/* Reads a file that controls a node, with the checks of node/os/trusted_file.h.
 * Returns HT_ENOENT, HT_EACCES or HT_EIO, or HT_ECONFIG if the file is no text
 * or is larger than max. */
HT_MUSTUSE ht_err hti_text_file_read(const char *path,
                                     enum hti_trusted_kind kind,
                                     enum hti_text_form form,
                                     char *buf,
                                     size_t max,
                                     size_t *ret_len,
                                     char *why,
                                     size_t why_len);

/* Reads the input of a command, which may belong to anybody.  If path is NULL
 * or "-", it reads standard input.  It waits for a pipe or a terminal without a
 * time limit.  It returns the errors of hti_text_file_read(). */
HT_MUSTUSE ht_err hti_text_input_read(const char *path,
                                      enum hti_text_form form,
                                      char *buf,
                                      size_t max,
                                      size_t *ret_len,
                                      char *why,
                                      size_t why_len);

#endif /* HTI_NODE_OS_TEXT_FILE_H */
