/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - collects rows of text, and prints them in aligned columns for human
 * readers. */
#ifndef CLI_SHELL_TABLE_H
#define CLI_SHELL_TABLE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define TABLE_COLUMNS_MAX 16

struct table {
    size_t columns;
    /* Despite its name, `rows` is the number of cells added so far. */
    size_t rows;
    size_t cap;
    char **cells;   /* in row-major order, starting with the header row */
    unsigned right; /* bitmask of the right-aligned columns */
    int failed;
};

/* Initializes a table.  `header` lists the column titles, separated by '|'.  A
 * column whose title starts with '>' is right-aligned. */
void table_init(struct table *table, const char *header);
void table_fini(struct table *table);
/* These two functions append a cell.  The text is copied and escaped with
 * say_escape(). */
void table_text(struct table *table, const char *text);
void table_value(struct table *table, const void *data, size_t len);
/* Appends `cells` cells containing "?", for values that are not known. */
void table_unknown(struct table *table, unsigned cells);
void table_number(struct table *table, uint64_t number);
/* Appends two cells: a metric's name with its labels, and its value. */
void table_metric(struct table *table,
                  const char *name,
                  const char *labels,
                  double value);
/* These two functions append a cell with a size or a duration in human-readable
 * units, such as "1.2 MiB". */
void table_bytes(struct table *table, uint64_t bytes);
void table_duration(struct table *table, uint64_t ms);
void table_print(const struct table *table, FILE *out);

#endif /* CLI_SHELL_TABLE_H */
