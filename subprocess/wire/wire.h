/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h - one end of an ordered stream of records between two processes.
 *
 * A wire queues the bytes of the records that are sent, and splits received
 * bytes into records.  It does no I/O: its *carrier*, which is a socket in
 * node/subprocess/transport/pipe.c or a test, moves the bytes.  The carrier is
 * woken once for all records that are sent until it has written them.
 *
 * Thread: any may send.  The carrier uses one thread at a time to write, and
 * one at a time to receive. */
#ifndef HTI_SUBPROCESS_WIRE_WIRE_H
#define HTI_SUBPROCESS_WIRE_WIRE_H

#include <pthread.h>

#include "subprocess/wire/record.h"

/* A wire breaks if a record is sent while so many bytes wait. */
#define HTI_WIRE_BYTES_MAX ((size_t)512 << 20)
/* Above this, a subprocess refuses its actors' messages with HT_EBUSY. */
#define HTI_WIRE_BYTES_BUSY ((size_t)4 << 20)

/* The functions of a wire's owner. */
struct hti_wire_ops {
    /* Handles a record, with the lock `receiving` held.  Returns NULL, or what
     * is wrong with the record, which breaks the wire. */
    const char *(*handle)(void *arg, const struct hti_record *record);
    /* The wire has broken: see its members err and why.  Any locks may be
     * held. */
    void (*broken)(void *arg);
    /* Follows hti_wire_await() when the queue is short.  It may be NULL. */
    void (*writable)(void *arg);
};

struct hti_wire_buffer {
    uint8_t *data;
    size_t len, cap;
};

struct hti_wire {
    const struct hti_wire_ops *ops;
    void *arg;

    /* This lock guards partial, and is held while records are handled. */
    pthread_mutex_t receiving;
    struct hti_wire_buffer partial; /* the beginning of the next record */

    /* The carrier's bytes, of which it has written so many. */
    struct hti_wire_buffer writing;
    size_t written;

    /* It guards the members below, and no other lock is taken under it. */
    pthread_mutex_t lock;
    struct hti_wire_buffer queued;
    void (*wake)(void *carrier);
    void *carrier;
    bool awake;             /* the carrier will call hti_wire_peek() */
    char why[128];          /* does not change once err is set */
    _Atomic(ht_err) err;    /* not HT_OK: the wire is broken */
    _Atomic size_t waiting; /* the bytes that are not written */
    _Atomic bool awaited;
};

void hti_wire_init(struct hti_wire *wire,
                   const struct hti_wire_ops *ops,
                   void *arg);
void hti_wire_fini(struct hti_wire *wire);

/* Queues a record.  Fails with HT_ETOOBIG, and with HT_ECLOSED if the wire is
 * broken.  A lack of memory breaks it, so no record is missing in the middle.
 */
ht_err hti_wire_send(struct hti_wire *wire, const struct hti_record *record);
/* Works like hti_wire_send(), and adds the pieces to the record's data. */
ht_err hti_wire_send_pieces(struct hti_wire *wire,
                            const struct hti_record *record,
                            const ht_bytes *pieces,
                            size_t count);
/* Asks for one call of ops->writable(), which may come at once. */
void hti_wire_await(struct hti_wire *wire);
/* Breaks the wire, unless it is broken.  It then neither sends nor handles
 * records. */
void hti_wire_break(struct hti_wire *wire, ht_err err, const char *why);

/* ---- for the carrier ---------------------------------------------------- */

/* Sets the function that announces bytes to write, or removes it if wake is
 * NULL.  It runs with the wire's lock held, so it may only schedule the
 * writing. */
void hti_wire_carry(struct hti_wire *wire,
                    void (*wake)(void *carrier),
                    void *carrier);
/* Returns the next bytes to write.  If there are none, the carrier will be
 * woken for the next record. */
ht_bytes hti_wire_peek(struct hti_wire *wire);
/* Reports that the first len of those bytes were written. */
void hti_wire_written(struct hti_wire *wire, size_t len);
/* Handles received bytes.  They are decoded in place, so the other process must
 * not be able to change them.  Returns false if the wire is broken. */
bool hti_wire_receive(struct hti_wire *wire, ht_bytes bytes);

#endif /* HTI_SUBPROCESS_WIRE_WIRE_H */
