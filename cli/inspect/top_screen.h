/* SPDX-License-Identifier: Apache-2.0 */
/* top_screen.h - renders a snapshot of the cluster as the text that `hardtack
 * top` shows. */
#ifndef CLI_INSPECT_TOP_SCREEN_H
#define CLI_INSPECT_TOP_SCREEN_H

#include <stdbool.h>
#include <stdio.h>

#include "addons/view/dashboard.pb-c.h"

struct top_screen {
    unsigned rows, columns; /* the size of the screen; 0 means no limit */
    bool colours;
    bool by_mailbox; /* sort actors by mailbox size, not by handled messages */
    bool system;     /* also list system actors */
    unsigned node;   /* whose metrics are shown, from 1; 0: the cluster */
    unsigned page;   /* the page of that node's metrics */
};

/* Prints the snapshot to out.  Every line ends with a line feed. */
void top_screen_print(const struct top_screen *screen,
                      const Hardtack__Dashboard__ViewReply *view,
                      FILE *out);

#endif /* CLI_INSPECT_TOP_SCREEN_H */
