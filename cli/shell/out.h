/* SPDX-License-Identifier: Apache-2.0 */
/* out.h - prints text safely to the standard output of the command-line program
 * `hardtack`.
 *
 * Names, keys, values and error reasons come from other nodes and users, so
 * they may contain control characters.  These functions escape them, so that
 * such untrusted text can neither end a line nor move the cursor.  A value that
 * the user asked for is written unchanged to a file or a pipe, and is escaped
 * only on a terminal.
 *
 * The program must print all untrusted text through these functions or through
 * those of table.h, which `hardtack top` uses too.  The only exception is a
 * node's log. */
#ifndef CLI_SHELL_OUT_H
#define CLI_SHELL_OUT_H

#include <stdbool.h>
#include <stddef.h>

/* Print to standard output.  The text of each %s is escaped as by hti_escape().
 */
void say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Print len bytes to standard output, escaped as by hti_escape(). */
void say_text(const void *data, size_t len);

/* Print a whole value.  It is escaped only on a terminal, except for tabs and
 * line feeds. */
void say_value(const void *data, size_t len);

/* Flush, so that the reader of a pipe gets everything so far.  Returns false if
 * output was lost: there is no use in going on. */
bool say_now(void);

/* Called at exit: if output was lost, print an error and make the exit status
 * 1. */
void say_end(void);

#endif /* CLI_SHELL_OUT_H */
