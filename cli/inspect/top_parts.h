/* SPDX-License-Identifier: Apache-2.0 */
/* top_parts.h - the parts that `hardtack top` shows one below the other. */
#ifndef CLI_INSPECT_TOP_PARTS_H
#define CLI_INSPECT_TOP_PARTS_H

#include "cli/inspect/top_screen.h"

enum top_part {
    TOP_SUMMARY,
    TOP_CONCERNS,
    TOP_NODES,
    TOP_PROCESSES,
    TOP_SLOW,
    TOP_STORES,
    TOP_LINKS,
    TOP_EVENTS,
    TOP_ACTORS /* the last part */
};

/* Prints a part as plain text, or nothing if it has nothing to show. */
void top_part_print(enum top_part which,
                    const struct top_screen *screen,
                    const Hardtack__Dashboard__ViewReply *view,
                    FILE *out);
/* Returns the ref of the actor in a row of a part's table, or "". */
const char *top_part_ref(const struct top_screen *screen,
                         const Hardtack__Dashboard__ViewReply *view,
                         enum top_part which,
                         size_t row);
unsigned top_count_lines(const char *text);

#endif /* CLI_INSPECT_TOP_PARTS_H */
