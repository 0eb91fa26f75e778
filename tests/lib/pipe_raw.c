/* SPDX-License-Identifier: Apache-2.0 */
/* pipe_raw.c - raw streams, in which the test plays the peer of a node. */
#include "tests/lib/pipe_internal.h"

#include "base/data/bytes.h"

static struct pipe_end *raw_open(struct pipe_node *to, bool erlang)
{
    struct pipe_conn *conn = pipe_conn_new(to->world);

    conn->erlang = erlang;
    conn->end[1].node = to;
    pipe_end_open(&conn->end[1], 0, to->opts.any_peer);
    return &conn->end[0];
}

struct pipe_end *pipe_raw(struct pipe_node *to)
{
    return raw_open(to, false);
}

struct pipe_end *pipe_raw_erlang(struct pipe_node *to)
{
    return raw_open(to, true);
}

struct pipe_end *pipe_raw_accept(struct pipe_world *w)
{
    struct pipe_conn *conn;

    TAILQ_FOREACH (conn, &w->conns, entry) {
        if (conn->unaccepted) {
            conn->unaccepted = false;
            return &conn->end[1];
        }
    }
    return NULL;
}

void pipe_raw_stall(struct pipe_end *end, bool on)
{
    other(end)->stalled = on;
}

void pipe_raw_send(struct pipe_end *end, const void *data, size_t len)
{
    pipe_deliver_to(other(end), data, len);
}

void pipe_raw_send_frame(struct pipe_end *end, struct hti_frame *frame)
{
    assert(frame != NULL);
    pipe_raw_send(end, frame->bytes, frame->len);
    hti_frame_free(frame);
}

long pipe_raw_read(struct pipe_end *end, void *buf, size_t len)
{
    struct pipe_chunk *chunk = STAILQ_FIRST(&end->in);

    if (chunk == NULL || chunk->len == 0) {
        return chunk == NULL ? 0 : -1;
    }
    len = len < chunk->len ? len : chunk->len;
    memcpy(buf, chunk->data, len);
    chunk->len -= len;
    if (chunk->len > 0) {
        memmove(chunk->data, chunk->data + len, chunk->len);
    } else {
        STAILQ_REMOVE_HEAD(&end->in, entry);
        free(chunk);
    }
    return (long)len;
}

/* A chunk holds only whole frames, because the node does not split frames for a
 * raw peer. */
long pipe_raw_receive(struct pipe_end *end, void *buf, size_t buf_len)
{
    struct pipe_chunk *chunk = STAILQ_FIRST(&end->in);
    size_t len;

    if (chunk == NULL) {
        return 0;
    }
    if (chunk->len == 0) {
        return -1;
    }
    assert(chunk->len > HTI_FRAME_HEAD);
    len = (size_t)hti_get_be(chunk->data, HTI_FRAME_HEAD);
    assert(len <= buf_len && len <= chunk->len - HTI_FRAME_HEAD);
    (void)pipe_raw_read(end, (uint8_t[HTI_FRAME_HEAD]){}, HTI_FRAME_HEAD);
    return pipe_raw_read(end, buf, len);
}

void pipe_raw_close(struct pipe_end *end)
{
    end->closed = true;
    pipe_deliver_to(other(end), NULL, 0);
}
