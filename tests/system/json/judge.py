# SPDX-License-Identifier: Apache-2.0
"""Makes random messages, and compares JSON with what protobuf's own library prints for them."""
import base64
import json
import sys

from google.protobuf import json_format
from printer import fill

CANONICAL = "?json=canonical"


def same(got, wanted, what):
    if got != wanted:
        sys.exit(f"{what}:\n{got}\nexpected:\n{wanted}")


def encoded(message):
    return base64.b64encode(message.SerializeToString()).decode()


def any_message(rng, kind):
    while True:
        message = kind()
        fill(rng, message)
        if len(str(message)) < 20000:
            return message


def rounded(value):
    """protobuf's printers differ in how many digits of the largest float they write."""
    if isinstance(value, dict):
        return {key: rounded(item) for key, item in value.items()}
    if isinstance(value, list):
        return [rounded(item) for item in value]
    if isinstance(value, float) and abs(value) == 3.4028234663852886e38:
        return 3.4028235e38 * (1 if value > 0 else -1)
    return value


def check_canonical(got, message, what):
    same(rounded(got), rounded(json.loads(json_format.MessageToJson(message))), what)
    same(json_format.ParseDict(got, type(message)()), message, what + ", parsed")
