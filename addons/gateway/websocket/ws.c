/* SPDX-License-Identifier: Apache-2.0 */
/* ws.c - parses WebSocket frames, reassembles messages, and performs the
 * closing handshake.  See ws.h. */
#include "addons/gateway/websocket/ws.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "addons/gateway/client/client.h"
#include "addons/gateway/codec/frame.h"
#include "addons/gateway/net/loop.h"
#include "addons/gateway/net/state.h"
#include "addons/gateway/websocket/deflate.h"
#include "base/text/utf8.h"

/* Bits in the first byte of a frame.  The low four bits are the opcode. */
#define FIN        0x80
#define RSV        0x70
#define RSV1       0x40 /* the message is compressed */
#define IS_CONTROL 0x08 /* set in the opcodes of control frames */
/* The second byte of a frame holds the MASKED bit, and either the payload
 * length or one of the markers LEN_16_BIT and LEN_64_BIT. */
#define MASKED     0x80
#define LEN_16_BIT 126 /* a 2-byte length follows */
#define LEN_64_BIT 127 /* an 8-byte length follows */

/* ---- lifecycle ----------------------------------------------------------- */

struct gw_ws *gw_ws_new(bool deflate)
{
    struct gw_ws *ws = calloc(1, sizeof(*ws));

    if (ws != NULL) {
        ws->deflate = deflate;
    }
    return ws;
}

void gw_ws_free(struct gw_ws *ws)
{
    if (ws != NULL) {
        gw_frame_unref(ws->last);
        hti_bytes_fini(&ws->message);
        free(ws);
    }
}

static void free_ws_state(struct gw_conn *c)
{
    gw_ws_free(c->ws);
}

/* Discards the fragments of an incomplete message. */
static void forget(struct gw_conn *c)
{
    struct gw_ws *ws = c->ws;

    hti_bytes_fini(&ws->message);
    ws->opcode = 0;
    ws->compressed = false;
}

/* ---- closing ------------------------------------------------------------ */

static struct gw_frame *close_frame(enum gw_close code, const char *why)
{
    char body[GW_CONTROL_BYTES_MAX + 1]; /* the NUL is not sent */
    size_t len = 0;

    if (code != GW_CLOSE_NO_CODE) {
        hti_put_be((uint8_t *)body, code, 2);
        len = 2 + hti_utf8_copy(body + 2, sizeof(body) - 2, why, SIZE_MAX);
    }
    return gw_frame_ws(GW_OP_CLOSE, false, body, len);
}

/* Sends a close frame, after which nothing more is sent.  `why` is truncated to
 * fit in the frame. */
static void send_close(struct gw_conn *c, enum gw_close code, const char *why)
{
    if (c->ws->close_sent || c->lost) {
        return;
    }
    c->ws->close_sent = true;
    gw_conn_put(c, close_frame(code, why));
    gw_conn_finish(c);
}

static void close_later(struct gw_conn *c, enum gw_close code, const char *why)
{
    if (!c->ws->close_sent && c->ws->last == NULL) {
        c->ws->last = close_frame(code, why);
    }
}

static void close_now(struct gw_conn *c)
{
    struct gw_frame *last = c->ws->last;

    c->ws->last = NULL;
    if (!c->ws->close_sent) {
        c->ws->close_sent = true;
        gw_conn_put(c, last);
    } else {
        gw_frame_unref(last);
    }
}

/* Returns whether to wait for the peer's close frame to end the connection, and
 * ends it now if that frame has already arrived.  After malformed input we do
 * not wait, since we could no longer recognize the frame. */
static bool await_close(struct gw_conn *c)
{
    if (c->ws->close_received) {
        c->lost = true;
    }
    return c->ws->close_received || !c->ws->broken;
}

static void fail(struct gw_conn *c, enum gw_close code, const char *why)
{
    gw_count(c->loop,
             code == GW_CLOSE_TOO_BIG ? GW_CLOSED_TOOBIG : GW_CLOSED_PROTOCOL,
             1);
    send_close(c, code, why);
}

static bool code_is_valid(unsigned code)
{
    return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
           (code >= 3000 && code <= 4999);
}

/* Handles a close frame from the peer, and replies with our own unless we have
 * already sent one. */
static void on_close(struct gw_conn *c, const uint8_t *data, size_t len)
{
    struct gw_ws *ws = c->ws;
    unsigned code =
        len >= 2 ? (unsigned)data[0] << 8 | data[1] : GW_CLOSE_NO_CODE;

    ws->close_received = true;
    if (ws->close_sent) {
        if (c->shut) {
            c->lost = true;
        }
        return;
    }
    if (len == 1 || (len >= 2 && !code_is_valid(code))) {
        fail(c, GW_CLOSE_PROTOCOL, "bad close frame");
    } else if (len > 2 && !hti_utf8_valid(data + 2, len - 2)) {
        fail(c, GW_CLOSE_NOT_UTF8, "close reason is not UTF-8");
    } else {
        send_close(c, (enum gw_close)code, "");
    }
    gw_client_peer_closed(c->client, (uint16_t)code);
}

/* ---- messages ----------------------------------------------------------- */

/* Decompresses and validates a complete message, and passes it to the client's
 * actor. */
static void deliver(struct gw_conn *c,
                    uint8_t opcode,
                    bool compressed,
                    const uint8_t *data,
                    size_t len)
{
    size_t max = c->gateway->config->message_bytes_max;
    uint8_t *inflated = NULL;

    if (compressed) {
        ht_err err = gw_inflate(c->loop, data, len, max, &inflated, &len);

        if (err != HT_OK) {
            fail(c, err == HT_ETOOBIG ? GW_CLOSE_TOO_BIG : GW_CLOSE_NOT_UTF8,
                 err == HT_ETOOBIG ? "message is too large"
                                   : "bad compressed data");
            return;
        }
        data = inflated;
    }
    if (opcode == GW_OP_TEXT && !hti_utf8_valid(data, len)) {
        fail(c, GW_CLOSE_NOT_UTF8, "text is not UTF-8");
    } else if ((opcode == GW_OP_TEXT) != (c->client->encoding == GW_JSON)) {
        fail(c, GW_CLOSE_UNSUPPORTED,
             opcode == GW_OP_TEXT ? "this subprotocol is binary"
                                  : "this subprotocol is text");
    } else {
        gw_client_message(c->client, data, len);
    }
    free(inflated);
}

/* Appends data to the message that is being reassembled.  Fails with HT_ENOMEM,
 * or with HT_ETOOBIG if the message exceeds the size limit. */
static ht_err append(struct gw_conn *c, const uint8_t *data, size_t len)
{
    struct hti_bytes *message = &c->ws->message;

    if (len > c->gateway->config->message_bytes_max - message->len) {
        return HT_ETOOBIG;
    }
    hti_bytes_put(message, data, len);
    return message->failed ? HT_ENOMEM : HT_OK;
}

static void end_message(struct gw_conn *c)
{
    struct hti_bytes message = c->ws->message;
    uint8_t opcode = c->ws->opcode;
    bool compressed = c->ws->compressed;

    /* Detach the buffer first, because the client's actor may close the
     * connection while it handles the message. */
    c->ws->message = (struct hti_bytes){};
    forget(c);
    deliver(c, opcode, compressed, message.data, message.len);
    hti_bytes_fini(&message);
}

/* ---- frames ------------------------------------------------------------- */

static uint8_t opcode_of(const struct gw_ws *ws)
{
    return ws->head[0] & 0x0f;
}

static bool begins_message(const struct gw_ws *ws)
{
    return opcode_of(ws) == GW_OP_TEXT || opcode_of(ws) == GW_OP_BINARY;
}

static bool is_masked(const struct gw_ws *ws)
{
    return (ws->head[1] & MASKED) != 0;
}

static unsigned short_length(const struct gw_ws *ws)
{
    return ws->head[1] & 0x7fu;
}

/* Returns the length of the frame header, as far as can be determined from the
 * bytes received so far. */
static size_t head_size(const struct gw_ws *ws)
{
    unsigned len = short_length(ws);
    size_t more = len == LEN_16_BIT ? 2 : len == LEN_64_BIT ? 8 : 0;

    return ws->head_len < 2 ? 2
                            : 2 + more + (is_masked(ws) ? GW_WS_MASK_BYTES : 0);
}

/* Decodes the payload length from a complete frame header.  Returns false if
 * the header is malformed, in which case we cannot tell where the next frame
 * starts. */
static bool read_head(struct gw_ws *ws)
{
    unsigned len = short_length(ws);

    ws->size = len == LEN_16_BIT   ? hti_get_be(ws->head + 2, 2)
               : len == LEN_64_BIT ? hti_get_be(ws->head + 2, 8)
                                   : len;
    ws->at = 0;
    return (len != LEN_16_BIT || ws->size >= LEN_16_BIT) &&
           (len != LEN_64_BIT ||
            (ws->size > UINT16_MAX && ws->size < INT64_MAX)) &&
           (!(opcode_of(ws) & IS_CONTROL) ||
            (len <= GW_CONTROL_BYTES_MAX && (ws->head[0] & FIN)));
}

/* Returns the reason why the current frame is invalid, or NULL if it is
 * valid. */
static const char *frame_error(const struct gw_ws *ws)
{
    uint8_t opcode = opcode_of(ws), rsv = ws->head[0] & RSV;
    bool first = begins_message(ws);

    if (!is_masked(ws)) {
        return "frame is not masked";
    }
    if (rsv != 0 && !(rsv == RSV1 && first && ws->deflate)) {
        return "reserved bits";
    }
    if (first) {
        return ws->opcode != 0 ? "a message inside another" : NULL;
    }
    if (opcode == GW_OP_CONTINUE) {
        return ws->opcode == 0 ? "continuation of nothing" : NULL;
    }
    return opcode < GW_OP_CLOSE || opcode > GW_OP_PONG ? "unknown opcode"
                                                       : NULL;
}

static void begin_frame(struct gw_conn *c)
{
    struct gw_ws *ws = c->ws;
    const char *wrong;

    ws->inside = true;
    if (!read_head(ws)) {
        ws->broken = true;
        fail(c, GW_CLOSE_PROTOCOL, "bad frame");
        return;
    }
    wrong = ws->close_sent ? NULL : frame_error(ws);
    if (wrong != NULL) {
        fail(c, GW_CLOSE_PROTOCOL, wrong);
    } else if (!ws->close_sent &&
               ws->size > c->gateway->config->message_bytes_max) {
        fail(c, GW_CLOSE_TOO_BIG, "message is too large");
    } else if (begins_message(ws)) {
        ws->opcode = opcode_of(ws);
        ws->compressed = (ws->head[0] & RSV1) != 0;
    }
}

static void on_control(struct gw_conn *c)
{
    const struct gw_ws *ws = c->ws;

    if (opcode_of(ws) == GW_OP_CLOSE) {
        on_close(c, ws->control, (size_t)ws->size);
    } else if (opcode_of(ws) == GW_OP_PING) {
        /* Do not let a client exhaust our memory by sending pings without
         * reading the pongs. */
        if (hti_stream_unwritten(&c->out) >
            c->gateway->config->queued_bytes_max) {
            gw_client_too_slow(c->client);
            return;
        }
        gw_conn_put(
            c, gw_frame_ws(GW_OP_PONG, false, ws->control, (size_t)ws->size));
    }
}

/* Handles the next bytes of a text or binary message.  `whole` is set if they
 * are the entire message. */
static void
on_data(struct gw_conn *c, const uint8_t *data, size_t len, bool whole)
{
    struct gw_ws *ws = c->ws;
    uint8_t opcode = ws->opcode;
    ht_err err;

    if (whole) { /* fast path: deliver without copying */
        ws->opcode = 0;
        deliver(c, opcode, ws->compressed, data, len);
        return;
    }
    err = append(c, data, len);
    if (err != HT_OK) {
        fail(c, err == HT_ETOOBIG ? GW_CLOSE_TOO_BIG : GW_CLOSE_INTERNAL,
             err == HT_ETOOBIG ? "message is too large" : "out of memory");
    } else if (!ws->inside && (ws->head[0] & FIN)) {
        end_message(c);
    }
}

/* Unmasks payload bytes in place.  `data` starts at offset ws->at in the
 * payload.  The 4-byte masking key is repeated to fill a word, so that we can
 * process eight bytes at a time. */
static void unmask(const struct gw_ws *ws, uint8_t *data, size_t len)
{
    uint8_t mask[sizeof(uint64_t)];
    const uint8_t *key;
    uint64_t word;
    size_t at = 0;

    if (!is_masked(ws)) {
        return;
    }
    /* The masking key is at the end of the frame header. */
    key = ws->head + ws->head_len - GW_WS_MASK_BYTES;
    for (size_t i = 0; i < sizeof(mask); i++) {
        mask[i] = key[(ws->at + i) % GW_WS_MASK_BYTES];
    }
    word = hti_get_le(mask, sizeof(mask));
    for (; len - at >= sizeof(word); at += sizeof(word)) {
        hti_put_le(data + at, hti_get_le(data + at, sizeof(word)) ^ word,
                   sizeof(word));
    }
    for (; at < len; at++) {
        data[at] ^= mask[at % sizeof(mask)];
    }
}

/* Handles the next bytes of the current frame's payload. */
static void on_payload(struct gw_conn *c, uint8_t *data, size_t len)
{
    struct gw_ws *ws = c->ws;
    bool control = (opcode_of(ws) & IS_CONTROL) != 0;
    bool whole = len == ws->size && (ws->head[0] & FIN) && begins_message(ws);

    unmask(ws, data, len);
    if (control && len > 0) {
        memcpy(ws->control + ws->at, data, len);
    }
    ws->at += len;
    ws->inside = ws->at < ws->size;
    ws->head_len = ws->inside ? ws->head_len : 0;
    if (ws->close_sent && opcode_of(ws) != GW_OP_CLOSE) {
        return;
    }
    if (!control) {
        on_data(c, data, len, whole);
    } else if (!ws->inside) {
        on_control(c);
    }
}

/* Parses received bytes as WebSocket frames, and returns the number of bytes
 * consumed. */
static size_t feed(struct gw_conn *c, uint8_t *data, size_t len)
{
    struct gw_ws *ws = c->ws;
    size_t used = 0;

    while (!ws->broken && !c->lost && !c->paused) {
        size_t n = len - used;

        if (ws->inside && ws->size - ws->at < n) {
            n = (size_t)(ws->size - ws->at);
        }
        if (n == 0 && !(ws->inside && ws->at == ws->size)) {
            break;
        }
        if (ws->inside) {
            on_payload(c, data + used, n);
            used += n;
            continue;
        }
        ws->head[ws->head_len++] = data[used++];
        if (ws->head_len == head_size(ws)) {
            begin_frame(c);
        }
    }
    return ws->broken ? len : used;
}

/* ---- protocol callbacks -------------------------------------------------- */

static void take(struct gw_conn *c)
{
    gw_conn_take_messages(c, c->ws->deflate ? gw_deflated : NULL);
}

/* Pings a client that has been silent for half of idle_ms, and closes the
 * connection once it has been silent for all of idle_ms. */
static void late(struct gw_conn *c, uint64_t now_ms)
{
    uint32_t idle_ms = c->gateway->config->idle_ms;

    if (now_ms - c->heard_ms >= idle_ms) {
        gw_count(c->loop, GW_CLOSED_IDLE, 1);
        send_close(c, GW_CLOSE_GOING_AWAY, "idle");
        return;
    }
    if (now_ms - c->heard_ms >= idle_ms / 2) {
        gw_conn_put(c, gw_frame_ws(GW_OP_PING, false, NULL, 0));
        gw_conn_set_deadline(c, c->heard_ms + idle_ms);
    } else {
        gw_conn_set_deadline(c, c->heard_ms + idle_ms / 2);
    }
}

/* Moves the client off a draining gateway.  The first call tells it to connect
 * elsewhere.  Once it has had some time to do so, later calls close the
 * connection, but only if the client has no calls or casts in progress. */
static void drain(struct gw_conn *c, uint64_t now_ms)
{
    if (!c->told) {
        gw_conn_tell_drain(c, now_ms);
    } else if (c->client->ops_count == 0) {
        send_close(c, GW_CLOSE_GOING_AWAY, "connect to another node");
    }
}

const struct gw_protocol gw_ws_protocol = {
    .feed = feed,
    .take = take,
    .late = late,
    .drain = drain,
    .forget = forget,
    .close = send_close,
    .close_later = close_later,
    .close_now = close_now,
    .await_close = await_close,
    .free = free_ws_state,
};

/* ---- the upgrade -------------------------------------------------------- */

bool gw_ws_accept(const char *key, char ret_accept[GW_WS_ACCEPT_BYTES])
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    uint8_t text[24 + sizeof(guid)], hash[EVP_MAX_MD_SIZE];
    unsigned hash_len = 0;

    /* The key must be 16 bytes in base64. */
    if (strlen(key) != 24 ||
        EVP_DecodeBlock(text, (const uint8_t *)key, 24) < 0 ||
        strcmp(key + 22, "==") != 0) {
        return false;
    }
    memcpy(text, key, 24);
    memcpy(text + 24, guid, sizeof(guid) - 1);
    if (EVP_Digest(text, 24 + sizeof(guid) - 1, hash, &hash_len, EVP_sha1(),
                   NULL) != 1) {
        return false;
    }
    (void)EVP_EncodeBlock((uint8_t *)ret_accept, hash, 20);
    return true;
}
