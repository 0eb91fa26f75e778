/* SPDX-License-Identifier: Apache-2.0 */
/* print.c - interprets a printf format, and passes each string argument to a
 * function that can escape it. */
#include "base/text/print.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/utf8.h"

/* A parsed conversion specification, such as %-*.3lu. */
struct spec {
    char flags[6];
    int width;     /* negative means left-aligned */
    int precision; /* negative if not specified */
    char length;   /* length modifier ('H' for hh, 'L' for ll or L), or 0 */
    char kind;
};

/* Wraps a va_list so that it can be passed by pointer.  va_list may be an array
 * type, in which case taking the address of a va_list parameter does not
 * work. */
struct arguments {
    va_list list;
};

size_t hti_escape(char out[4], const char *text, size_t len, size_t *ret_used)
{
    static const char hex[] = "0123456789abcdef";
    const uint8_t *s = (const uint8_t *)text;
    size_t n = hti_utf8_next(s, len);

    *ret_used = 1;
    if (n > 0 && hti_utf8_printable(s, n)) {
        memcpy(out, s, n);
        *ret_used = n;
        return n;
    }
    out[0] = '\\';
    if (s[0] == '\n' || s[0] == '\t') {
        out[1] = s[0] == '\n' ? 'n' : 't';
        return 2;
    }
    out[1] = 'x';
    out[2] = hex[s[0] >> 4];
    out[3] = hex[s[0] & 15];
    return 4;
}

/* ---- parsing a conversion ------------------------------------------------ */

/* Parses a width or precision.  This is either a number, or a `*` that takes
 * the value from the next argument. */
static int read_count(const char **at, struct arguments *args)
{
    int count = 0;

    if (**at == '*') {
        ++*at;
        return va_arg(args->list, int);
    }
    while (**at >= '0' && **at <= '9') {
        count = count < 100000 ? count * 10 + (**at - '0') : count;
        ++*at;
    }
    return count;
}

/* Parses the conversion that starts at `at`, just after the %.  Returns a
 * pointer to the text that follows it. */
static const char *
read_spec(struct spec *spec, const char *at, struct arguments *args)
{
    size_t flags = strspn(at, "-+ #0");

    *spec = (struct spec){.precision = -1};
    memcpy(spec->flags, at,
           flags < sizeof(spec->flags) ? flags : sizeof(spec->flags) - 1);
    at += flags;
    spec->width = read_count(&at, args);
    if (*at == '.') {
        at++;
        spec->precision = read_count(&at, args);
    }
    while (*at != '\0' && strchr("hlLjzt", *at) != NULL) {
        /* A repeated letter means hh or ll. */
        spec->length = spec->length == *at ? (*at == 'h' ? 'H' : 'L') : *at;
        at++;
    }
    spec->kind = *at;
    return *at != '\0' ? at + 1 : at;
}

/* ---- numbers ------------------------------------------------------------ */

static intmax_t read_signed(char length, struct arguments *args)
{
    switch (length) {
    case 'l':
        return va_arg(args->list, long);
    case 'L':
        return va_arg(args->list, long long);
    case 'j':
        return va_arg(args->list, intmax_t);
    case 'z':
    case 't':
        return va_arg(args->list, ptrdiff_t);
    default: {
        int value = va_arg(args->list, int);
        return length == 'H'   ? (signed char)value
               : length == 'h' ? (short)value
                               : value;
    }
    }
}

static uintmax_t read_unsigned(char length, struct arguments *args)
{
    switch (length) {
    case 'l':
        return va_arg(args->list, unsigned long);
    case 'L':
        return va_arg(args->list, unsigned long long);
    case 'j':
        return va_arg(args->list, uintmax_t);
    case 'z':
    case 't':
        return va_arg(args->list, size_t);
    default: {
        unsigned value = va_arg(args->list, unsigned);
        return length == 'H'   ? (unsigned char)value
               : length == 'h' ? (unsigned short)value
                               : value;
    }
    }
}

/* write_number() uses a non-literal format, but builds it from pieces of a
 * format that the compiler has already checked. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
static int write_number(char *buf,
                        size_t len,
                        const struct spec *spec,
                        struct arguments *args)
{
    bool whole = strchr("diuxXo", spec->kind) != NULL;
    int width = spec->width, precision = spec->precision;
    char format[16];

    (void)snprintf(format, sizeof(format), "%%%s*.*%s%c", spec->flags,
                   whole ? "j" : "", spec->kind);
    switch (spec->kind) {
    case 'd':
    case 'i':
        return snprintf(buf, len, format, width, precision,
                        read_signed(spec->length, args));
    case 'c':
        return snprintf(buf, len, format, width, precision,
                        va_arg(args->list, int));
    case 'p':
        return snprintf(buf, len, format, width, precision,
                        va_arg(args->list, void *));
    case '%':
        return snprintf(buf, len, "%%");
    default:
        return whole ? snprintf(buf, len, format, width, precision,
                                read_unsigned(spec->length, args))
                     : snprintf(buf, len, format, width, precision,
                                spec->length == 'L'
                                    ? (double)va_arg(args->list, long double)
                                    : va_arg(args->list, double));
    }
}
#pragma GCC diagnostic pop

/* ---- strings and the main loop ------------------------------------------- */

static void pad(const struct hti_printer *printer, size_t width, size_t len)
{
    for (; len < width; len++) {
        printer->put(printer->arg, " ", 1);
    }
}

static void put_string(const struct hti_printer *printer,
                       const struct spec *spec,
                       const char *text)
{
    bool left = spec->width < 0 || strchr(spec->flags, '-') != NULL;
    size_t width = (size_t)abs(spec->width);
    size_t len;

    text = text != NULL ? text : "(null)";
    len = spec->precision >= 0 ? strnlen(text, (size_t)spec->precision)
                               : strlen(text);
    pad(printer, left ? 0 : width, len);
    printer->put_string(printer->arg, text, len);
    pad(printer, left ? width : 0, len);
}

void hti_print_v(const struct hti_printer *printer,
                 const char *format,
                 va_list args)
{
    struct arguments arguments;
    struct spec spec;
    char number[400]; /* formatting 1e308 with %f needs 317 bytes */

    va_copy(arguments.list, args);
    while (*format != '\0') {
        size_t plain = strcspn(format, "%");

        printer->put(printer->arg, format, plain);
        format += plain;
        if (*format == '\0') {
            break;
        }
        format = read_spec(&spec, format + 1, &arguments);
        if (spec.kind == 's') {
            put_string(printer, &spec, va_arg(arguments.list, const char *));
        } else {
            int n = write_number(number, sizeof(number), &spec, &arguments);

            printer->put(printer->arg, number,
                         n < 0 ? 0 : strnlen(number, sizeof(number)));
        }
    }
    va_end(arguments.list);
}
