/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/shell/out.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text/print.h"
#include "base/text/utf8.h"
#include "cli/shell/cli.h"

/* The errno of the first failure on standard output, or 0. */
static int first_errno;

static void record_write_result(bool good)
{
    if (!good && first_errno == 0) {
        first_errno = errno != 0 ? errno : EIO;
    }
}

static void put(void *arg, const char *text, size_t len)
{
    FILE *out = arg;
    bool good = fwrite(text, 1, len, out) == len;

    if (out == stdout) {
        record_write_result(good);
    }
}

size_t say_escape(char out[4], const char *text, size_t len, size_t *ret_used)
{
    /* Stored names may contain the Arabic letter mark, U+061C, so it has to
     * count as printable.  Its first byte on its own does not. */
    bool is_mark = len >= 2 && memcmp(text, "\xd8\x9c", 2) == 0;

    return hti_escape(out, text, is_mark ? 1 : len, ret_used);
}

/* Writes `text` to `out` with escaping, but passes the characters in `keep`
 * through unchanged. */
static void
put_escaped(FILE *out, const char *text, size_t len, const char *keep)
{
    while (len > 0) {
        size_t used = 1;
        char one[4];

        if (text[0] != '\0' && strchr(keep, text[0]) != NULL) {
            put(out, text, 1);
        } else {
            put(out, one, say_escape(one, text, len, &used));
        }
        text += used;
        len -= used;
    }
}

static void put_string(void *arg, const char *text, size_t len)
{
    put_escaped(arg, text, len, "");
}

static void __attribute__((format(printf, 2, 0)))
print(FILE *out, const char *format, va_list args)
{
    struct hti_printer printer = {put, put_string, out};

    hti_print_v(&printer, format, args);
}

void say(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print(stdout, format, args);
    va_end(args);
}

/* Prints an error message to stderr.  The message is assembled in memory and
 * sent in a single write(), so that a node's log lines cannot end up in the
 * middle of it. */
void cli_error(const char *format, ...)
{
    char *text = NULL;
    size_t len = 0;
    FILE *line = open_memstream(&text, &len);
    va_list args;

    if (line == NULL) {
        return;
    }
    put(line, "hardtack: ", strlen("hardtack: "));
    va_start(args, format);
    print(line, format, args);
    va_end(args);
    put(line, "\n", 1);
    if (fclose(line) == 0) {
        (void)say_flush(); /* flush standard output first */
        put(stderr, text, len);
    }
    free(text);
}

void say_text(const void *data, size_t len)
{
    put_escaped(stdout, data, len, "");
}

void say_value(const void *data, size_t len)
{
    if (isatty(STDOUT_FILENO)) {
        put_escaped(stdout, data, len, "\n\t");
    } else {
        put(stdout, data, len);
    }
}

void say_json(const char *text, size_t len)
{
    size_t from = 0;

    /* jansson has escaped the characters below a space, and checked the UTF-8.
     * No unprintable character is above U+FFFF. */
    for (size_t at = 0, used; at < len; at += used) {
        char one[4];

        used = 1;
        if ((uint8_t)text[at] >= 0x7f &&
            say_escape(one, text + at, len - at, &used) == 4 && used == 1) {
            used = hti_utf8_next(text + at, len - at);
            put(stdout, text + from, at - from);
            say("\\u%04X", (unsigned)hti_utf8_decode(text + at, used));
            from = at + used;
        }
    }
    put(stdout, text + from, len - from);
}

bool say_flush(void)
{
    record_write_result(fflush(stdout) == 0);
    return first_errno == 0;
}

void say_end(void)
{
    bool is_used = __fpending(stdout) > 0 || first_errno != 0;

    /* Some file systems do not report write errors until the file is flushed or
     * closed.  If standard output was already closed at startup, that is not an
     * error for a command that prints nothing. */
    (void)say_flush();
    record_write_result(ferror(stdout) == 0);
    record_write_result(fclose(stdout) == 0 || (errno == EBADF && !is_used));
    if (first_errno != 0) {
        (void)fprintf(stderr, "hardtack: cannot write: %s\n",
                      strerror(first_errno));
        _exit(EXIT_FAILED);
    }
}
