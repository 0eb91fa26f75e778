/* SPDX-License-Identifier: Apache-2.0 */
/* line.h - reads the file that `hardtack entities import` is given.  Each line
 * is one of these JSON objects:
 *
 *   {"id": "17", "state": {...}}
 *   {"id": "17", "type": "order", "record": "BASE64"}
 *   {"count": 2, "partial": true}
 *
 * A raw export has lines of the second kind, and ends with their count.  It is
 * partial if it may lack entities of the type.
 *
 * The line of an entity with rows also has "has_rows": true, and lacks "state"
 * if that is empty.  A line for each row follows it, and then their count:
 *
 *   {"id": "17", "key": "lines/1", "value": "BASE64"}
 *   {"id": "17", "rows": 1}
 *
 * So a file cannot be cut within an entity unnoticed, and an earlier release
 * refuses the entity's first line.
 *
 * The file may be larger than memory, so node/os/text_file.h cannot read it. It
 * may have the same encodings and line ends as the files that are read there.
 */
#ifndef CLI_DATA_LINE_H
#define CLI_DATA_LINE_H

#include <jansson.h>
#include <stdio.h>

#include "base/data/bytes.h"

#define DATA_LINE_MAX ((size_t)32 << 20)
#define DATA_WHY_MAX  512

/* Set `file`, and leave the rest zero. */
struct data_lines {
    FILE *file;
    uint64_t number; /* of the line that was read last */
    enum { DATA_UNKNOWN, DATA_UTF8, DATA_UTF16LE, DATA_UTF16BE } encoding;
    bool after_cr;
    struct hti_bytes text;
    /* The entity whose rows are being read, or "", and how many have come. */
    char rows_of[256];
    uint64_t rows;
};

/* The pointers are valid until data_line_fini(). */
struct data_line {
    enum {
        DATA_END,
        DATA_STATE,
        DATA_RECORD,
        DATA_COUNT,
        DATA_ROW,
        DATA_ROWS_END
    } kind;
    char id[256];
    bool has_rows;
    const json_t *state; /* NULL: the entity has only rows */
    const char *type;    /* NULL: the line does not name it */
    const char *key;
    uint8_t *data; /* the record, or the row's value */
    size_t len;
    uint64_t count;
    bool partial;
    json_t *json;
};

/* Reads the next line that is not empty.  Returns false, with the reason in
 * why, if that line is bad or out of place.  Call data_line_fini() in any
 * case. */
bool data_line_read(struct data_lines *lines,
                    struct data_line *line,
                    char why[DATA_WHY_MAX]);
void data_line_fini(struct data_line *line);
void data_lines_fini(struct data_lines *lines);

#endif /* CLI_DATA_LINE_H */
