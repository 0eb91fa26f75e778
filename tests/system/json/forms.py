# SPDX-License-Identifier: Apache-2.0
"""Compares merging and each form of JSON with protobuf's own library, on random messages.

usage: forms.py PORT SEED COUNT HARDTACK SOCKET

forms_scenarios.py runs this with a Python that has protobuf, in a folder with the generated
modules.  It leaves requests and their answers in calls.json, for openapi.py.
"""
import base64
import http.client
import json
import random
import subprocess
import sys
from pathlib import Path

from forms_pb2 import Old
from google.protobuf import json_format
from judge import CANONICAL, any_message, check_canonical, encoded, same
from sample_pb2 import Sample

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from harness.web import WebSocket

UNKNOWN_FIELD = b"\xa2\x7f\x01u"
CALLS = []
SINGLE_VALUES = {f"google/protobuf/{name}.proto" for name in ("any", "duration", "timestamp", "wrappers")}


def packed(message):
    return {"data": encoded(message)}


class Gateway:
    def __init__(self, port):
        self.port = port
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)

    def text(self, method, request, query="", status=200):
        self.connection.request("POST", f"/call/forms/{method}{query}", json.dumps(request))
        response = self.connection.getresponse()
        text = response.read().decode()
        same(response.status, status, f"{method} of {request}: {text}")
        CALLS.append({"path": f"/call/forms/{method}", "canonical": bool(query), "request": request,
                      "status": status, "answer": json.loads(text)})
        return text

    def call(self, *args, **kwargs):
        return json.loads(self.text(*args, **kwargs))

    def subscriber(self, query, protocol="hardtack.json.v1"):
        socket = WebSocket(self.port, "/ws" + query, protocol)
        same(socket.ask(type="subscribe", to="group:news", msg_id="s")["type"], "ok", "subscribing")
        return socket


def clear_replaced(into, other):
    """Clears the fields of `into` that Hardtack replaces as a whole, and that protobuf would merge."""
    for field, value in other.ListFields():
        if field.message_type is None or field.is_repeated or not into.HasField(field.name):
            continue
        if field.message_type.file.name in SINGLE_VALUES:
            into.ClearField(field.name)
        else:
            clear_replaced(getattr(into, field.name), value)


def merging(gateway, rng, count):
    for i in range(2 * count):
        kind = Old if i % 2 else Sample
        into, other = any_message(rng, kind), any_message(rng, kind)
        if i % 8 < 2:
            into.MergeFromString(UNKNOWN_FIELD)
            other.MergeFromString(UNKNOWN_FIELD)
        answer = gateway.call("Merge", {"into": encoded(into), "from": encoded(other), "old": kind is Old})
        got = kind.FromString(base64.b64decode(answer["data"]))
        clear_replaced(into, other)
        into.MergeFrom(other)
        same(got, into, "merged")
        same(got.SerializeToString(deterministic=True), into.SerializeToString(deterministic=True), "its bytes")
        if kind is Old:  # protobuf's parser would hide an entry that is there twice.
            entries = gateway.call("UnpackOld", answer)["by_number"]
            same(len(entries), len(into.by_number), "entries")


def answers(gateway, rng, count):
    for _ in range(count):
        sample, old = any_message(rng, Sample), any_message(rng, Old)
        check_canonical(gateway.call("Unpack", packed(sample), CANONICAL), sample, "an answer")
        check_canonical(gateway.call("UnpackOld", packed(old), CANONICAL), old, "an answer of proto2")
        back = gateway.call("Pack", json_format.MessageToDict(sample), CANONICAL)
        same(Sample.FromString(base64.b64decode(back["data"])), sample, "a request")


def special_values(gateway):
    sample = Sample(a_float=0.1, a_double=0.1, a_size=9, many_doubles=[float("nan"), 5, -0.0])
    same(gateway.text("Unpack", packed(sample), CANONICAL),
         '{"aFloat":0.1,"aDouble":0.1,"aSize":9,"manyDoubles":["NaN",5,-0.0]}', "numbers")
    same(gateway.call("Unpack", packed(sample))["an_int64"], "0", "the default form on the same connection")
    same(gateway.call("Time", {"seconds": "1"}, CANONICAL), "1970-01-01T00:00:01Z", "a Timestamp as the answer")
    ambiguous = {"aStruct": {"fields": []}}
    back = Sample.FromString(base64.b64decode(gateway.call("Pack", ambiguous, CANONICAL)["data"]))
    same(json_format.MessageToDict(back), ambiguous, "a Struct with the key fields")
    for fields, words in [({"a_time": {"seconds": 2**40}}, "a_time: a Timestamp"),
                          ({"a_time": {"nanos": -1}}, "a_time: a Timestamp"),
                          ({"a_duration": {"seconds": 1, "nanos": -1}}, "a_duration: a Duration"),
                          ({"a_duration": {"seconds": -2**63}}, "a_duration: a Duration"),
                          ({"a_mask": {"paths": ["aB"]}}, "a_mask: a FieldMask"),
                          ({"a_mask": {"paths": ["a_1"]}}, "a_mask: a FieldMask"),
                          ({"a_value": {"number_value": float("inf")}}, "a_value: a Value")]:
        reason = gateway.call("Unpack", packed(Sample(**fields)), CANONICAL, 500)["error"]["reason"]
        same(reason[:len(words)], words, "a value without a canonical form")


def streams_and_events(gateway, rng, count):
    plain, canonical = gateway.subscriber(""), gateway.subscriber(CANONICAL)
    binary = gateway.subscriber("", "hardtack.pb.v1")
    events = http.client.HTTPConnection("127.0.0.1", gateway.port, timeout=60)
    events.request("GET", "/events?group=news&json=canonical")
    lines = (line for line in events.getresponse() if line.startswith(b"data:"))
    for i in range(count):
        sample = any_message(rng, Sample)
        text = base64.b64decode(gateway.call("Publish", packed(sample))["data"]).decode()
        same(text, gateway.text("Unpack", packed(sample)), "ht_message_json()")
        event = plain.get()
        same((event["method"], event["payload"]), ("Changed", json.loads(text)), "an event")
        same(Sample.FromString(binary.get()["message"]), sample, "an event in protobuf")
        check_canonical(canonical.get()["payload"], sample, "a canonical event")
        check_canonical(json.loads(next(lines)[5:])["payload"], sample, "a server-sent event")

        call = {"to": "forms", "payload": packed(sample)}
        check_canonical(canonical.ask(method="Unpack", msg_id=f"c{i}", **call)["payload"], sample, "a reply")
        canonical.send(method="Twice", msg_id=f"s{i}", demand=5, **call)
        for _ in range(2):
            check_canonical(canonical.get()["payload"], sample, "an item")
        same(canonical.get()["type"], "ok", "the end of a stream")


def command_line(rng, program, socket):
    def call(method, request, *options):
        return subprocess.run([program, "call", "--node", "unix:" + socket, "-t", "60s", "--canonical", *options,
                               "forms", method, json.dumps(request)], check=True, stdout=subprocess.PIPE).stdout

    sample = any_message(rng, Sample)
    check_canonical(json.loads(call("Unpack", packed(sample))), sample, "hardtack call")
    check_canonical(json.loads(call("Unpack", packed(sample), "--json"))["reply"], sample, "--json")
    first, second = call("Twice", packed(sample), "--stream").splitlines()
    same(first, second, "the items")
    check_canonical(json.loads(first), sample, "--stream")
    same(call("Time", {"nanos": 1000}), b'"1970-01-01T00:00:00.000001Z"\n', "a Timestamp")


def main(port, seed, count, program, socket):
    gateway, rng = Gateway(int(port)), random.Random(int(seed))
    merging(gateway, rng, int(count))
    answers(gateway, rng, int(count))
    special_values(gateway)
    streams_and_events(gateway, rng, int(count) // 5)
    command_line(rng, program, socket)
    Path("calls.json").write_text(json.dumps(CALLS), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
