/* SPDX-License-Identifier: Apache-2.0 */
/* print.h - a printf that passes each string argument through a function, which
 * can escape it.
 *
 * The format is trusted, but the argument of a %s often comes from outside.  It
 * must not be able to end the line, the quotes or the column that the format
 * puts it in.  The log and the command line each supply one escaping function,
 * so their callers need not escape anything.
 *
 * All conversions of printf are supported, except %n, %ls and %lc. */
#ifndef BASE_TEXT_PRINT_H
#define BASE_TEXT_PRINT_H

#include <stdarg.h>
#include <stddef.h>

struct hti_printer {
    /* Receives the format's own text, and numbers. */
    void (*put)(void *arg, const char *text, size_t len);
    /* Receives the arguments of %s. */
    void (*put_string)(void *arg, const char *text, size_t len);
    void *arg;
};

void hti_print_v(const struct hti_printer *printer,
                 const char *format,
                 va_list args) __attribute__((format(printf, 2, 0)));

/* Writes the next character of text (len > 0), as \n, \t or \xNN if it is not
 * printable UTF-8.  Returns the number of bytes written; *ret_used is the
 * number of bytes read. */
size_t hti_escape(char out[4], const char *text, size_t len, size_t *ret_used);

#endif /* BASE_TEXT_PRINT_H */
