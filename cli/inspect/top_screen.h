/* SPDX-License-Identifier: Apache-2.0 */
/* top_screen.h - renders a snapshot of the cluster as the text that `hardtack
 * top` shows. */
#ifndef CLI_INSPECT_TOP_SCREEN_H
#define CLI_INSPECT_TOP_SCREEN_H

#include <stdio.h>

#include "addons/view/dashboard.pb-c.h"

#define TOP_REF_SIZE    512
#define TOP_CHOICES_MAX 40

enum top_order { TOP_BY_HANDLED, TOP_BY_MAILBOX, TOP_BY_BUSY };

/* A selectable line on the screen, which refers to an actor.  The lists are
 * constantly being reordered, so a line is identified by its actor rather than
 * by its position. */
struct top_choice {
    bool is_concern;
    char ref[TOP_REF_SIZE]; /* the actor's ref, or "" for no line */
};

struct top_screen {
    unsigned rows, columns; /* the screen size; 0 means no limit */
    bool colours;
    enum top_order order;
    bool system; /* also list system actors */
    /* The node whose metrics are shown, counting from 1, or 0 for the cluster
     * view. */
    unsigned node;
    unsigned page; /* current page of the node's metrics or of `inspection` */
    char *inspection; /* text shown in place of the cluster view, or NULL */
    struct top_choice cursor;

    /* The lines that the cursor can move to.  top_screen_print() fills these
     * in. */
    struct top_choice choices[TOP_CHOICES_MAX];
    size_t choices_count;
};

/* Prints the snapshot to `out`, ending every line with a newline.  If the
 * cursor's line is not on the screen, nothing is highlighted. */
void top_screen_print(struct top_screen *screen,
                      const Hardtack__Dashboard__ViewReply *view,
                      FILE *out);
/* Moves the cursor down or up by one line.  If the cursor's line is no longer
 * on the screen, moves it to the first selectable line. */
void top_screen_move(struct top_screen *screen, bool down);
/* Returns the ref of the actor on the highlighted line, or NULL if no line is
 * highlighted. */
const char *top_screen_chosen(const struct top_screen *screen);

#endif /* CLI_INSPECT_TOP_SCREEN_H */
