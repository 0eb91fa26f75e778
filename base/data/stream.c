/* SPDX-License-Identifier: Apache-2.0 */
/* stream.c - keeps the outgoing bytes of a connection in a list of chunks
 * (stream.h). */
#include "base/data/stream.h"

#include <assert.h>
#include <string.h>

#include "base/data/mem.h"

/* The limits on the size of a chunk.  Together with the 16-byte header of
 * hti_alloc(), each exactly fills a size class. */
#define PIECE_BYTES_MIN (512 - 16)
#define PIECE_BYTES_MAX (64 * 1024 - 16)

/* A chunk of the stream.  `data` points either to `copied` or to borrowed
 * memory. */
struct hti_stream_chunk {
    struct hti_stream_chunk *next;
    uint64_t from; /* the stream offset of the first byte */
    const uint8_t *data;
    size_t len;
    size_t room; /* free space in `copied`, after the first `len` bytes */
    void (*release)(void *arg);
    void *arg;
    uint8_t copied[];
};

/* ---- appending ---------------------------------------------------------- */

static struct hti_stream_chunk *add(struct hti_stream *stream, size_t room)
{
    struct hti_stream_chunk *piece = hti_alloc(sizeof(*piece) + room);

    if (piece == NULL) {
        return NULL;
    }
    *piece = (struct hti_stream_chunk){
        .from = stream->end, .data = piece->copied, .room = room};
    if (stream->last == NULL) {
        stream->first = stream->next = piece;
    } else {
        stream->last->next = piece;
    }
    stream->last = piece;
    return piece;
}

static size_t clamp_chunk_size(size_t size)
{
    return size < PIECE_BYTES_MIN   ? PIECE_BYTES_MIN
           : size > PIECE_BYTES_MAX ? PIECE_BYTES_MAX
                                    : size;
}

/* Chooses the size of the next chunk, once we have finished copying into the
 * last one.  The size doubles if the last chunk was full, and halves if it was
 * mostly unused. */
static void end_copying(struct hti_stream *stream, bool full)
{
    const struct hti_stream_chunk *piece = stream->last;
    size_t size;

    if (piece != NULL && piece->data == piece->copied) {
        size = sizeof(*piece) + piece->len + piece->room;
        stream->piece_bytes =
            clamp_chunk_size(full                    ? 2 * size + 16
                             : piece->len < size / 4 ? size / 2
                                                     : size);
    }
}

static struct hti_stream_chunk *add_copy_chunk(struct hti_stream *stream,
                                               size_t len)
{
    size_t room;

    end_copying(stream, true);
    room =
        clamp_chunk_size(stream->piece_bytes) - sizeof(struct hti_stream_chunk);
    return add(stream, room > len ? room : len);
}

ht_err
hti_stream_append(struct hti_stream *stream, const void *data, size_t len)
{
    struct hti_stream_chunk *piece = stream->last;

    if (len == 0) {
        return HT_OK;
    }
    if (piece == NULL || piece->room < len) {
        piece = add_copy_chunk(stream, len);
        if (piece == NULL) {
            return HT_ENOMEM;
        }
    }
    memcpy(piece->copied + piece->len, data, len);
    piece->len += len;
    piece->room -= len;
    stream->end += len;
    return HT_OK;
}

ht_err hti_stream_append_ref(struct hti_stream *stream,
                             const void *data,
                             size_t len,
                             void (*release)(void *arg),
                             void *arg)
{
    struct hti_stream_chunk *piece;

    end_copying(stream, false);
    piece = add(stream, 0);
    if (piece == NULL) {
        return HT_ENOMEM;
    }
    piece->data = data;
    piece->len = len;
    piece->release = release;
    piece->arg = arg;
    stream->end += len;
    return HT_OK;
}

/* ---- writing ------------------------------------------------------------ */

unsigned hti_stream_peek(const struct hti_stream *stream,
                         struct iovec *iov,
                         unsigned max)
{
    const struct hti_stream_chunk *piece = stream->next;
    uint64_t at = stream->at;
    unsigned n = 0;

    for (; at < stream->end && n < max; piece = piece->next) {
        size_t skip = (size_t)(at - piece->from);

        if (skip < piece->len) {
            iov[n].iov_base = (void *)(uintptr_t)(piece->data + skip);
            iov[n].iov_len = piece->len - skip;
            at += iov[n].iov_len;
            n++;
        }
    }
    return n;
}

static void set_position(struct hti_stream *stream, uint64_t at)
{
    assert(at >= stream->begin && at <= stream->end);
    stream->at = at;
    while (stream->next != NULL && stream->next->next != NULL &&
           at >= stream->next->next->from) {
        stream->next = stream->next->next;
    }
}

void hti_stream_written(struct hti_stream *stream, size_t len)
{
    set_position(stream, stream->at + len);
}

void hti_stream_seek(struct hti_stream *stream, uint64_t at)
{
    stream->next = stream->first;
    set_position(stream, at);
}

/* ---- releasing ----------------------------------------------------------- */

static void drop_first(struct hti_stream *stream)
{
    struct hti_stream_chunk *piece = stream->first;

    stream->first = piece->next;
    if (stream->next == piece) {
        stream->next = piece->next;
    }
    if (piece->next == NULL) {
        end_copying(stream, false);
        stream->last = NULL;
    }
    if (piece->release != NULL) {
        piece->release(piece->arg);
    }
    hti_free(piece);
}

void hti_stream_forget(struct hti_stream *stream, uint64_t end)
{
    if (end > stream->at) {
        end = stream->at;
    }
    if (end > stream->begin) {
        stream->begin = end;
    }
    while (stream->first != NULL &&
           stream->first->from + stream->first->len <= stream->begin) {
        drop_first(stream);
    }
}

void hti_stream_fini(struct hti_stream *stream)
{
    while (stream->first != NULL) {
        drop_first(stream);
    }
    *stream = (struct hti_stream){};
}
