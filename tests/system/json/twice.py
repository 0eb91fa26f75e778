# SPDX-License-Identifier: Apache-2.0
"""Compares the decoders of C, of JSON and of Python with protobuf's own library, on messages whose fields occur several times.

usage: twice.py PORT SEED COUNT

message_scenarios.py runs this with a Python that has protobuf, in a folder with the generated modules.
"""
import base64
import random
import sys

from anys import Gateway
from google.protobuf.internal.encoder import _VarintBytes as varint
from hardtack import _native, described
from holder_pb2 import Tree
from judge import CANONICAL, any_message, check_canonical, same
from sample_pb2 import Sample

NATIVE = described.protobuf_type(Tree.DESCRIPTOR).native


def field(number, content):
    return varint(number << 3 | 2) + varint(len(content)) + content


def any_tree(rng, depth):
    """Returns the bytes of a Tree whose fields come in any order, and any number of times.

    Like every encoder, it writes no zero outside of a oneof.  The canonical form would keep that.
    """
    parts = []
    for number in rng.choices(range(1, 9), k=rng.randrange(8)):
        if number in (1, 8):
            parts.append(varint(number << 3) + varint(rng.choice([0 if number == 8 else 1, 7, 300])))
        elif number == 2:
            parts.append(field(2, rng.choice([b"a", b"b", b"long" * 40])))
        elif depth > 0 and number == 5:
            values = [field(2, any_tree(rng, depth - 1)) for _ in range(rng.randrange(1, 3))]
            parts.append(field(5, b"\x08" + varint(rng.randrange(3)) + b"".join(values)))
        elif depth > 0:
            parts.append(field(number, any_tree(rng, depth - 1)))
    return b"".join(parts)


def any_samples(rng):
    return b"".join(field(9, any_message(rng, Sample).SerializeToString()) for _ in range(rng.randrange(2, 4)))


def signs_agree(duration):
    return duration.seconds * duration.nanos >= 0


def compare(gateway, data):
    wanted = Tree.FromString(data)
    once = wanted.SerializeToString()
    request = {"data": base64.b64encode(data).decode()}
    same(Tree.FromString(base64.b64decode(gateway.call("Decode", request)["data"])), wanted, f"C, for {data.hex()}")
    same(_native.decode(NATIVE, data), _native.decode(NATIVE, once), f"Python, for {data.hex()}")
    # The default form lists each entry of a map that it has met, so it is turned into bytes again.
    if not wanted.HasField("sample"):
        back = gateway.call("Echo", {"details": [{"@type": "x/holder.Tree", **gateway.call("Relay", request)}]})
        same(Tree.FromString(base64.b64decode(back["details"][0]["value"])), wanted, f"the default form, for {data.hex()}")
    if signs_agree(wanted.sample.a_duration):
        check_canonical(gateway.call("Relay", request, CANONICAL), wanted, f"the canonical form, for {data.hex()}")


def main(port, seed, count):
    gateway, rng = Gateway(int(port)), random.Random(int(seed))
    # The first occurrence alone has no canonical form.
    halves = Sample(a_duration={"seconds": 1, "nanos": -1}), Sample(a_duration={"nanos": 5})
    compare(gateway, b"".join(field(9, half.SerializeToString()) for half in halves))
    for i in range(int(count)):
        compare(gateway, any_tree(rng, 3) if i % 4 else any_samples(rng))


if __name__ == "__main__":
    main(*sys.argv[1:])
