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
    size_t rows;
    size_t cap;
    char **cells;   /* rows of columns; the first row is the header */
    unsigned right; /* bit per column: align right */
    int failed;
};

/* header: columns separated by '|'; one that begins with '>' is aligned
 * right. */
void table_init(struct table *table, const char *header);
void table_fini(struct table *table);
/* Add a cell.  The text is copied, and escaped as by hti_escape(). */
void table_text(struct table *table, const char *text);
void table_value(struct table *table, const void *data, size_t len);
/* Add cells whose values only another node knows. */
void table_unknown(struct table *table, unsigned cells);
void table_number(struct table *table, uint64_t number);
/* Add two cells: a metric's name with its labels, and its value. */
void table_metric(struct table *table,
                  const char *name,
                  const char *labels,
                  double value);
/* These two functions add a cell with a size or a duration in a readable unit,
 * such as "1.2 MiB". */
void table_bytes(struct table *table, uint64_t bytes);
void table_duration(struct table *table, uint64_t ms);
void table_print(const struct table *table, FILE *out);

#endif /* CLI_SHELL_TABLE_H */
