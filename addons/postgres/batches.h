/* SPDX-License-Identifier: Apache-2.0 */
/* batches.h - queues and batches the requests that read and write entities in
 * PostgreSQL.  A *batcher* is a queue of requests with its own database
 * connection.  This header also has the state that all batchers of one entity
 * type share.
 *
 * Reads and each kind of write have separate batchers, so a read does not wait
 * for a commit.  The requests that arrive while a statement runs form the
 * batcher's next batch, or one batch for each statement that shares it.
 *
 * A single row can make the server roll back a whole batch, if the row is
 * locked or a constraint refuses it.  The batch's requests then move to the
 * batcher HTP_ALONE, which runs them one by one and waits only briefly for
 * locks. A request that fails there is remembered as a *suspect*.  When it is
 * retried, it goes straight to HTP_ALONE, so that it cannot fail another batch.
 *
 * Thread: the actor that talks to PostgreSQL for the entity type (client.h). */
#ifndef ADDONS_POSTGRES_BATCHES_H
#define ADDONS_POSTGRES_BATCHES_H

#include <sys/queue.h>

#include "addons/postgres/client.h"
#include "addons/postgres/dial.h"
#include "addons/postgres/sql.h"

#define HTP_TYPE_MAX        64
#define HTP_QUEUE_BYTES_MAX (64u << 20)
#define HTP_SUSPECTS        4096

/* The batcher of a statement has that statement's number, but checks, lists
 * and marks share the batcher of HTP_DUE: none of them waits for a row, and all
 * are rare.  Deletions may wait, and share the batcher of HTP_REPLACE.  The
 * statements for rows share the batchers of those for records. */
enum { HTP_ALONE = HTP_CHECK, HTP_BATCHERS };

struct htp_request {
    STAILQ_ENTRY(htp_request) entry;
    ht_call call;
    enum htp_statement statement;
    uint64_t since_ms;
    size_t size;
    ht_bytes values[HTP_COLUMNS]; /* point into block */
    char block[];
};

struct htp_batcher {
    struct htp_client *client;
    struct htp_dial *dial;       /* NULL: there is no connection */
    struct htp_session *session; /* of the dial; NULL until that has ended */
    /* A copy of the dial's descriptor, and later of the session's.  libpq
     * closes its own after an error, which must not happen to one that is
     * watched. */
    int fd;
    bool writing; /* fd is watched for HT_WRITE too */
    /* The deadline of the batch or the dial, or the end of a pause. */
    ht_timer_id timer;
    STAILQ_HEAD(, htp_request) queue;
    size_t bytes;
    /* The number of requests at the head of the queue that form the running
     * batch. */
    size_t running;
    uint32_t said;    /* a hash of the cause that was logged last; 0: none */
    uint64_t said_ms; /* when that was */
};

struct htp_client {
    ht_actor *self;
    struct htp_batcher batchers[HTP_BATCHERS];
    char identity[HTP_IDENTITY_BYTES]; /* of the tables at the node's start */
    /* A table by hash.  Requests that share a slot with a suspect run alone
     * too, which only makes them slower. */
    struct htp_suspect {
        uint32_t hash;
        uint64_t until_ms;
    } suspects[HTP_SUSPECTS];
    uint64_t suspects_until_ms; /* the latest of those times */
    _Atomic uint64_t requests, batches, alone, failures, refused;
    bool json;                    /* the writes keep JSON copies */
    struct htp_deleting deleting; /* as of the last check */
    bool warned;                  /* that the role may not delete */
    struct htp_copier *copier;
    char type[HTP_TYPE_MAX + 1];
    char conninfo[];
};

void htp_batchers_init(struct htp_client *client);
/* Closes the connections without blocking, and fails all requests. */
void htp_batchers_fini(struct htp_client *client);
/* Queues a copy of a request, and answers its call now or later.  If the
 * request fails, the reason in the reply is the name of the ht_err that
 * ht_entity_done_fn must get. */
void htp_batchers_add(struct htp_client *client,
                      enum htp_statement statement,
                      ht_bytes block,
                      ht_call call);
/* The argument of each of the client's timers is a batcher. */
void htp_batcher_on_timer(struct htp_batcher *batcher);

/* Writes the line HT-POSTGRES-FAILED.  Any thread may call this. */
void htp_log_failure(ht_node *node,
                     const char *type,
                     ht_err err,
                     const char *why);

#endif /* ADDONS_POSTGRES_BATCHES_H */
