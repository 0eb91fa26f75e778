/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h - a buffer for the outgoing bytes of a connection, which can be sent
 * again after a reconnect.
 *
 *   begin            at              end
 *     |--- written ---|--- to write ---|
 *
 * The positions begin, at and end count bytes from the start of the stream.
 * Bytes that were written to the connection are kept until hti_stream_forget()
 * is called, because a later connection may have to write them again.
 *
 * Small data is copied into chunks, which get larger as more data is kept.
 * Large data is referenced where it is.  An empty stream takes no memory.
 *
 * Thread: one at a time. */
#ifndef BASE_DATA_STREAM_H
#define BASE_DATA_STREAM_H

#include <sys/uio.h>

#include <hardtack/base.h>

/* Above this size, copying data costs more than referring to it. */
#define HTI_STREAM_COPY_MAX 4096

struct hti_piece;

/* A zeroed struct is an empty stream. */
struct hti_stream {
    uint64_t begin, at, end;
    /* private */
    struct hti_piece *first, *last;
    struct hti_piece *next; /* where byte number at is, or will be */
    size_t piece_bytes;     /* the size of the next piece; 0: the smallest */
};

static inline size_t hti_stream_unwritten(const struct hti_stream *stream)
{
    return (size_t)(stream->end - stream->at);
}

/* Forgets everything, whether written or not. */
void hti_stream_fini(struct hti_stream *stream);

/* Appends a copy of data.  Fails with HT_ENOMEM, and has then added nothing. */
HT_MUSTUSE ht_err hti_stream_append(struct hti_stream *stream,
                                    const void *data,
                                    size_t len);
/* Appends data without copying it.  The stream borrows it until it calls
 * release(arg), when these bytes and all before them are forgotten.  release
 * may be NULL.  Fails with HT_ENOMEM, and has then added nothing. */
HT_MUSTUSE ht_err hti_stream_append_ref(struct hti_stream *stream,
                                        const void *data,
                                        size_t len,
                                        void (*release)(void *arg),
                                        void *arg);

/* Returns the number of entries filled in with the next bytes to write.  They
 * are valid until the stream is changed, other than by appending. */
unsigned hti_stream_peek(const struct hti_stream *stream,
                         struct iovec *iov,
                         unsigned max);
/* Records that the next len bytes were written. */
void hti_stream_written(struct hti_stream *stream, size_t len);
/* Continues to write at any byte that is kept. */
void hti_stream_seek(struct hti_stream *stream, uint64_t at);
/* Forgets the bytes before end, as far as they are written. */
void hti_stream_forget(struct hti_stream *stream, uint64_t end);

#endif /* BASE_DATA_STREAM_H */
