/* SPDX-License-Identifier: Apache-2.0 */
/* user_text.h - cleans up text that users wrote, such as a configuration file,
 * before Hardtack's parsers read it.
 *
 * Editors and shells may add a byte order mark, write UTF-16, and end lines
 * with CR LF or CR.  Text that is copied from a web page or a chat may contain
 * invisible characters.  The parsers need not handle any of this: they get
 * UTF-8 whose lines end with LF.  The line numbers stay those that the user's
 * editor shows.
 *
 * The text is converted in place, so a secret in it is never copied out of the
 * protected memory that holds it.  Bytes that are not UTF-8, such as a comment
 * in Latin-1, stay as they are.  node/os/text_file.h reads files with these
 * functions.
 *
 * Thread: any.  The functions do no I/O. */
#ifndef BASE_TEXT_USER_TEXT_H
#define BASE_TEXT_USER_TEXT_H

#include <hardtack/base.h>

/* Each form also does what those before it do. */
enum hti_text_form {
    /* Only the encoding and the ends of lines change.  This is for formats that
     * contain free text: the configuration, JSON. */
    HTI_TEXT_FREE,
    /* Each line also goes through hti_text_plain(): PEM, a token. */
    HTI_TEXT_PLAIN,
    /* Comments are removed too.  One begins with "#" or ";", at the start of a
     * line or after a space.  This is for files with one item in each line. */
    HTI_TEXT_LIST,
};

/* Converts the *len bytes in text, a buffer of room bytes, and updates *len.
 * The result contains no NUL, and none is appended.  Returns HT_ECONFIG if the
 * bytes are no text or do not fit as UTF-8.  Then the buffer's contents are
 * undefined, and why has the cause, after the name in what. */
HT_MUSTUSE ht_err hti_text_decode(enum hti_text_form form,
                                  char *text,
                                  size_t *len,
                                  size_t room,
                                  const char *what,
                                  char *why,
                                  size_t why_len);

/* Replaces unusual spaces in a line with ordinary ones, removes characters that
 * have no width, and then removes white space at both ends.  Such a character
 * stays if it stands between two letters that are not ASCII, because some
 * scripts need it there.  Returns the new length. */
size_t hti_text_plain(char *line, size_t len);

/* Returns the length of the first character if that is an unusual space or has
 * no width, such as a byte order mark.  Otherwise returns 0. */
size_t hti_text_invisible(const char *text, size_t len);

#endif /* BASE_TEXT_USER_TEXT_H */
