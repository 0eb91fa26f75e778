/* SPDX-License-Identifier: Apache-2.0 */
/* user_text.h - normalizes text written by users, such as a configuration file,
 * before Hardtack's parsers read it.
 *
 * Editors and shells may add a byte order mark or end lines with CR LF or CR,
 * and text pasted from a web page or a chat may contain invisible characters.
 * The parsers need not handle any of this: they get UTF-8 with LF line endings.
 * Line numbers still match those in the user's editor.  Other encodings are not
 * converted.  UTF-16 is refused because of the NUL bytes that it contains.
 *
 * The text is converted in place, so any secrets in it are never copied out of
 * the protected memory that holds it.  Bytes that are not valid UTF-8, such as
 * a comment in Latin-1, are left as they are.  node/os/text_file.h uses these
 * functions to read files.
 *
 * Thread: any.  These functions do no I/O. */
#ifndef BASE_TEXT_USER_TEXT_H
#define BASE_TEXT_USER_TEXT_H

#include <hardtack/base.h>

/* These end the error message for a file that is not text. */
#define HTI_TEXT_ADVICE "save it as plain text in UTF-8"
#define HTI_TEXT_HAS_NUL                                                       \
    "a NUL byte; the file is binary, or a part of it is in "                   \
    "UTF-16; " HTI_TEXT_ADVICE

/* How thoroughly hti_text_decode() cleans up the text.  Each level includes the
 * ones before it. */
enum hti_text_form {
    /* Only remove a byte order mark and convert line endings.  This is for
     * formats with free text, such as the configuration file and JSON. */
    HTI_TEXT_FREE,
    /* Also clean up each line with hti_text_plain().  This is for PEM files and
     * tokens. */
    HTI_TEXT_PLAIN,
    /* Also remove comments, which start with a "#" or ";" at the beginning of a
     * line or after a space.  This is for files with one item per line. */
    HTI_TEXT_LIST,
};

/* Converts `*len` bytes of text in place and updates `*len`, which never grows.
 * The result contains no NUL, and is not NUL-terminated.
 *
 * Returns HT_ECONFIG if the bytes contain a NUL or are rich text.  In that case
 * the buffer's contents are undefined, and `why` receives an error message that
 * starts with the name `what`. */
HT_MUSTUSE ht_err hti_text_decode(enum hti_text_form form,
                                  char *text,
                                  size_t *len,
                                  const char *what,
                                  char *why,
                                  size_t why_len);

/* Cleans up a line in place, and returns its new length.  Unusual spaces are
 * replaced with ordinary ones, zero-width characters are removed, and white
 * space is then trimmed from both ends.  An invisible character between two
 * non-ASCII letters is kept, because some scripts need it there. */
size_t hti_text_plain(char *line, size_t len);

/* If `text` starts with an unusual space or a zero-width character, such as a
 * byte order mark, returns that character's length in bytes.  Otherwise returns
 * 0. */
size_t hti_text_invisible(const char *text, size_t len);

#endif /* BASE_TEXT_USER_TEXT_H */
