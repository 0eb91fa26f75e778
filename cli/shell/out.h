/* SPDX-License-Identifier: Apache-2.0 */
/* out.h - safe printing to the standard output of the `hardtack` program.
 *
 * Names, keys, values and error reasons come from other nodes and users, so
 * they may contain control characters.  These functions escape them, which
 * prevents untrusted text from starting a new line or moving the cursor.  A
 * value that the user asked for is escaped only on a terminal, and is written
 * unchanged to a file or pipe.  JSON has its own escapes, which change no value
 * and are therefore always used.
 *
 * All untrusted text must be printed through these functions or those in
 * table.h, which `hardtack top` also uses.  The only exception is a node's
 * log. */
#ifndef CLI_SHELL_OUT_H
#define CLI_SHELL_OUT_H

#include <stddef.h>

/* Like hti_escape(), but escapes every direction mark. */
size_t say_escape(char out[4], const char *text, size_t len, size_t *ret_used);

/* Like printf(), but escapes each %s argument with say_escape(). */
void say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints `len` bytes to standard output, escaping them with say_escape(). */
void say_text(const void *data, size_t len);

/* Prints a complete value to standard output.  On a terminal, it is escaped
 * except for tabs and newlines.  Otherwise it is written unchanged. */
void say_value(const void *data, size_t len);

/* Prints the result of json_dumps() to standard output, with \uXXXX for each
 * unprintable character in its strings. */
void say_json(const char *text, size_t len);

/* Flushes standard output, so that the reader of a pipe receives everything
 * printed so far.  Returns false if any output has been lost, in which case
 * there is no point in continuing. */
bool say_flush(void);

/* Flushes and closes standard output at exit.  If any output was lost, prints
 * an error and changes the exit status to 1. */
void say_end(void);

#endif /* CLI_SHELL_OUT_H */
