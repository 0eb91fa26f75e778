/* SPDX-License-Identifier: Apache-2.0 */
/* backlog.h - lets an export wait for an entity's backlog, the row changes that
 * are stored in its record until the storage has applied them.
 *
 * Every write that applies a part of the backlog changes the entity's tag, just
 * as a call would.  An export that did not wait could not tell the two apart,
 * and would have to fail. */
#ifndef CLI_DATA_BACKLOG_H
#define CLI_DATA_BACKLOG_H

#include "cli/data/data.h"

/* What a scan has found out about an entity's backlog. */
struct data_backlog {
    uint64_t tag;     /* the entity's tag, which changes with each write */
    uint64_t bytes;   /* the backlog's size, or 0 if there is none */
    uint64_t seen_ms; /* when this tag was first seen, on the monotonic clock */
};

/* Waits until the backlog is gone, or until more waiting is pointless because
 * it has stalled or grown.  Waits for at most a minute.  Returns an exit code,
 * which is a failure only if the entity cannot be read. */
int data_backlog_await(struct client *client,
                       const char *type,
                       const char *id,
                       struct data_backlog backlog);

#endif /* CLI_DATA_BACKLOG_H */
