# SPDX-License-Identifier: Apache-2.0
"""What only single frames of HTTP/2 can show: framing, flow control, GOAWAY, and the limits on floods."""
import gzip
import signal
import struct

from grpc_harness import (
    ACK,
    CONTINUATION,
    DATA,
    END_HEADERS,
    END_STREAM,
    GOAWAY,
    HEADERS,
    PING,
    PREFACE,
    PRIORITY,
    RST_STREAM,
    SETTINGS_FRAME,
    WINDOW_UPDATE,
    Client,
    Raw,
    counted,
    frame,
    message,
    start,
)
from harness import Failed, contains, equal, scenario, until

OK, INVALID, DEADLINE, DENIED, EXHAUSTED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE = 0, 3, 4, 7, 8, 12, 13, 14
NO_ERROR, PROTOCOL_ERROR, CANCEL, ENHANCE_YOUR_CALM = 0, 1, 8, 11


def number(n):
    return struct.pack(">I", n)


@scenario
def requests_are_checked(scene):
    node = start(scene)
    raw = Raw(node)
    packed = gzip.compress(b"\x20\x01")
    for headers, body, status in (
            ({"content-type": "application/grpc+proto"}, None, OK),
            *(({"grpc-timeout": value}, None, OK) for value in ("99999999H", "9M", "99S", "99999m", "99999999u")),
            *(({"grpc-timeout": value}, None, INTERNAL) for value in ("", "5", "S", "-5S", "5s", "1234567890S")),
            ({"grpc-timeout": "0n"}, None, DEADLINE),
            ({"grpc-encoding": "gzip"}, message(packed, 1), OK),
            ({"grpc-encoding": "gzip"}, None, OK),
            ({"grpc-encoding": "gzip"}, message(packed[:-1], 1), INTERNAL),
            ({"grpc-encoding": "gzip"}, message(gzip.compress(bytes(5 << 20)), 1), EXHAUSTED),
            ({"grpc-encoding": "snappy"}, message(packed, 1), UNIMPLEMENTED),
            ({}, message(packed, 1), INTERNAL),
            ({}, message(b"abc")[:-1], INTERNAL),
            ({}, b"\0\xff\xff\xff\xff", EXHAUSTED),
            ({"hardtack-target": ["probe", "probe"]}, None, INVALID),
            ({"x-trace-bin": "no base64!"}, None, OK),
            ({":authority": "elsewhere.example"}, None, DENIED),
            ({"origin": "https://elsewhere.example"}, None, DENIED),
            ({"x": ["y"] * 100}, None, EXHAUSTED),
            ({"x": ["y" * 3000] * 6}, None, OK),
            ({"x": ["y" * 3000] * 17}, None, EXHAUSTED),
            *(({"hardtack-age-ms": value}, None, INVALID) for value in ("", "-1", "1s", "9" * 30)),
            ({}, None, OK)):
        equal(raw.status("Look", headers, body), status, str(headers)[:80])
    equal(raw.status("Hold", {"grpc-timeout": "1n"}), DEADLINE)
    for headers, status in (({"content-type": "application/json"}, "415"), ({":method": "GET"}, "405"),
                            ({"content-type": "application/grpc-web"}, "415")):
        raw.send(raw.request("Look", headers))
        equal(raw.expect(HEADERS)[":status"], status)
        contains(raw.expect(DATA, END_STREAM).decode(), "HTTP/1.1")
    # An early status is followed by a reset, so that the stream does not stay open.
    raw.send(raw.head("/x"))
    contains(raw.expect(HEADERS, END_STREAM)["grpc-accept-encoding"], "gzip")
    equal(raw.expect(RST_STREAM), number(NO_ERROR))
    raw.close()
    node.stop()


@scenario
def bytes_may_arrive_one_by_one(scene):
    node = start(scene)
    raw = Raw(node, preface=False)
    data = PREFACE + frame(SETTINGS_FRAME) + raw.head("Look")
    data += b"".join(frame(DATA, 0, 1, bytes([b])) for b in message(b"\x20\x01")) + frame(DATA, END_STREAM, 1)
    http = Raw(node, preface=False)
    for connection, text in ((raw, data), (http, b"PROPFIND /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")):
        for at in range(3):
            before = counted(node, "received_bytes_total", "")
            connection.send(text[at:at + 1])
            until("the byte was read", lambda n=before: counted(node, "received_bytes_total", "") > n)
        connection.send(text[3:])
    equal(raw.expect(HEADERS, END_STREAM)["grpc-status"], "0")
    contains(http.file.readline().decode(), "HTTP/1.1 405")


@scenario
def a_closed_window_stops_only_its_stream(scene):
    node = start(scene)
    client, raw = Client(node), Raw(node, window=0)
    raw.send(raw.request("Count", body=message(b"\x20\xe8\x07")))  # items of 1000 bytes, without end
    raw.expect(HEADERS)
    # A status needs no window, even after a message that has used all of it.
    raw.send(raw.request("Note") + frame(WINDOW_UPDATE, 0, raw.last, number(5)))
    equal(raw.expect(HEADERS, END_STREAM)["grpc-status"], "0")
    for _ in range(50):
        if client.look().items > 50:
            raise Failed("the actor was not stopped")
    raw.send(frame(WINDOW_UPDATE, 0, 1, number(60000)))
    until("the actor goes on", lambda: client.look().items > 60)
    # At the deadline, the status cannot pass the messages that wait.
    raw.send(raw.request("Look", {"grpc-timeout": "200m"}))
    while (got := raw.read())[2] != raw.last or not (got[0] == RST_STREAM or got[1] & END_STREAM):
        pass
    equal(got[3] if got[0] == RST_STREAM else got[3]["grpc-status"], number(CANCEL) if got[0] == RST_STREAM else "4")
    raw.close()
    until("nothing is kept", lambda: client.look().open == 0 and counted(node, "queued_bytes", "") == 0)
    node.stop()


@scenario
def large_requests_need_no_round_trip(scene):
    raw = Raw(start(scene, message_bytes="4MiB"))
    of_stream = dict(struct.iter_unpack(">HI", raw.expect(SETTINGS_FRAME)))[4]
    of_connection = 65535 + int.from_bytes(raw.expect(WINDOW_UPDATE), "big")
    body = message(b"\x12\x80\x80\xc0\x01" + bytes(3 << 20))
    equal(min(of_stream, of_connection, len(body)), len(body), "the bytes that the windows allow")
    raw.send(raw.head("Note"))
    raw.send(b"".join(frame(DATA, 0, 1, body[at:at + 16384]) for at in range(0, len(body), 16384)) + frame(DATA, END_STREAM, 1))
    equal(raw.expect(HEADERS, END_STREAM)["grpc-status"], "0")


@scenario
def unread_answers_are_limited(scene):
    node = start(scene, queued_bytes="128KiB")
    raw = Raw(node, window=0)
    raw.send(b"".join(raw.request("Look", body=message(b"\x20\x80\x80\x40")) for _ in range(3)))  # 1 MiB each
    contains(raw.expect(HEADERS, END_STREAM)["grpc-message"], "queued_bytes")


@scenario
def floods_end_the_connection(scene):
    node = start(scene, messages_per_second=1, messages_burst=1)
    large = {"x": ["y" * 3000] * 90}  # each repetition takes one byte
    floods = (
        ("too_many_pings", lambda raw: frame(PING, 0, 0, bytes(8)) * 500),
        ("too_many_settings", lambda raw: frame(SETTINGS_FRAME) * 500),
        ("too_many_frames", lambda raw: frame(PRIORITY, 0, 1, bytes(5)) * 40000),
        ("too_many_frames", lambda raw: raw.head("/grpc.health.v1.Health/Check") + frame(DATA, 0, 1) * 40000),
        ("too_many_headers", lambda raw: raw.head("Look", large)),
        ("too_many_continuations", lambda raw: raw.head("Look", flags=0) + frame(CONTINUATION, 0, 1) * 100),
        ("too_many_resets", lambda raw: b"".join(
            raw.head("Hold") + frame(RST_STREAM, 0, raw.last, number(CANCEL)) for _ in range(3000))),
    )
    for text, make in floods:
        raw = Raw(node)
        raw.send(make(raw))
        equal(raw.goaway()[1:], (ENHANCE_YOUR_CALM, text))
        raw.close()
    equal(counted(node, "connections_closed_total", "flood"), len(floods))
    node.logged("too_many_pings")
    Client(node).look()
    node.stop()


@scenario
def malformed_headers_end_the_connection(scene):
    """The gateway itself resets these streams, until they are a flood.  nghttp2 1.67 and 1.68 end the connection at the first."""
    node = start(scene)
    raw = Raw(node)
    raw.send(b"".join(raw.head("Hold", {"te": "wrong"}) for _ in range(3000)))
    last, code, text = raw.goaway()
    if code == PROTOCOL_ERROR:
        equal(last <= 1, True, "it ends at the first stream")
    else:
        equal((code, text), (ENHANCE_YOUR_CALM, "too_many_resets"))
    raw.close()
    Client(node).look()
    node.stop()


@scenario
def honest_cancels_and_pings_are_no_flood(scene):
    node = start(scene)
    raw = Raw(node)
    for _ in range(150):
        raw.send(b"".join(raw.request("Hold") + frame(RST_STREAM, 0, raw.last, number(CANCEL)) for _ in range(10)))
        raw.send(frame(PING, 0, 0, bytes(8)))
        equal(raw.status("Look"), OK)
    for _ in range(1500):  # some clients reset each stream after its answer
        equal(raw.status("/grpc.health.v1.Health/Check"), OK)
        raw.send(frame(RST_STREAM, 0, raw.last, number(NO_ERROR)))
    raw.close()
    node.stop()


@scenario
def refused_calls_are_no_flood(scene):
    """Go's client writes a message apart from its headers, so the message may arrive after the refusal."""
    raw = Raw(start(scene))
    for _ in range(40):
        first = raw.last + 2
        raw.send(b"".join(raw.head("Look", {"authorization": "Bearer wrong"}) for _ in range(50)))
        for _ in range(50):
            raw.expect(HEADERS, END_STREAM)
        raw.send(b"".join(frame(DATA, END_STREAM, stream, message()) for stream in range(first, raw.last + 1, 2)))
    equal(raw.status("Look"), OK)


@scenario
def calls_before_the_settings_wait_for_a_place(scene):
    node = start(scene, calls=4)
    client, raw = Client(node), Raw(node)
    raw.send(b"".join(raw.request("Hold" if n < 4 else "Look") for n in range(100)))
    contains(raw.expect(SETTINGS_FRAME).hex(), struct.pack(">HI", 3, 4).hex())
    until("four calls are open", lambda: client.look().open == 4)
    raw.send(frame(RST_STREAM, 0, 1, number(CANCEL)))
    equal([raw.expect(HEADERS, END_STREAM)["grpc-status"] for _ in range(96)], ["0"] * 96)
    # The wait has the limits of the call.
    raw.send(raw.request("Hold"))
    equal(raw.status("Look", {"grpc-timeout": "50m"}), DEADLINE)
    raw.close()
    node.stop()


@scenario
def silent_clients_are_closed(scene):
    node = start(scene, idle="1s", handshake_timeout="1s")
    idle, waiting, stuck = Raw(node), Raw(node), Raw(node)
    waiting.send(waiting.request("Hold"))
    stuck.send(stuck.head("Look", flags=0))
    equal(idle.goaway(), (0, NO_ERROR, "idle"))
    equal(waiting.goaway(), (1, NO_ERROR, "idle"))
    equal(stuck.goaway()[2], "timeout")


@scenario
def a_drain_has_two_goaways(scene):
    node = start(scene)
    raw = Raw(node)
    raw.send(raw.request("Hold"))
    equal(raw.status("Look"), OK)
    node.signal(signal.SIGTERM)
    equal(raw.goaway(), (2**31 - 1, NO_ERROR, ""))
    raw.send(frame(PING, ACK, 0, raw.expect(PING)))
    equal(raw.goaway(), (3, NO_ERROR, ""))
    raw.send(frame(RST_STREAM, 0, 1, number(CANCEL)))
    while got := raw.read():
        equal(got[0] in (GOAWAY, HEADERS), False, "a frame after the last call")
    raw.close()
    equal(node.wait(), 0)


@scenario
def a_call_that_outlasts_the_drain_gets_a_status(scene):
    node = start(scene, more="[limits]\ndrain = 300ms\n")
    raw = Raw(node)
    raw.send(raw.request("Hold"))
    equal(raw.status("Look"), OK)
    node.signal(signal.SIGTERM)
    equal(int(raw.expect(HEADERS, END_STREAM | END_HEADERS)["grpc-status"]), UNAVAILABLE)
