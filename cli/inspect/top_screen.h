/* SPDX-License-Identifier: Apache-2.0 */
/* top_screen.h - renders a snapshot of the cluster as the text that `hardtack
 * top` shows. */
#ifndef CLI_INSPECT_TOP_SCREEN_H
#define CLI_INSPECT_TOP_SCREEN_H

#include <stdbool.h>
#include <stdio.h>

#include "addons/view/dashboard.pb-c.h"

#define TOP_REF_SIZE    512
#define TOP_CHOICES_MAX 40

enum top_order { TOP_BY_HANDLED, TOP_BY_MAILBOX, TOP_BY_BUSY };

/* A line that shows an actor.  The lists change their order all the time, so a
 * line is known by its actor and not by its position. */
struct top_choice {
    bool is_concern;
    char ref[TOP_REF_SIZE]; /* "": there is no such line */
};

struct top_screen {
    unsigned rows, columns; /* the size of the screen; 0 means no limit */
    bool colours;
    enum top_order order;
    bool system;      /* also list system actors */
    unsigned node;    /* whose metrics are shown, from 1; 0: the cluster */
    unsigned page;    /* the page of those metrics, or of the inspection */
    char *inspection; /* a text that is shown instead of the cluster, or NULL */
    struct top_choice cursor;

    /* top_screen_print() writes the lines that the cursor can reach. */
    struct top_choice choices[TOP_CHOICES_MAX];
    size_t choices_count;
};

/* Prints the snapshot to out.  Every line ends with a line feed.  If the line
 * of the cursor is not on the screen, no line is marked. */
void top_screen_print(struct top_screen *screen,
                      const Hardtack__Dashboard__ViewReply *view,
                      FILE *out);
/* Moves the cursor one line down or up, or to the first line. */
void top_screen_move(struct top_screen *screen, bool down);
/* Returns the ref of the actor in the line that is marked, or NULL. */
const char *top_screen_chosen(const struct top_screen *screen);

#endif /* CLI_INSPECT_TOP_SCREEN_H */
