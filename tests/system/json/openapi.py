# SPDX-License-Identifier: Apache-2.0
"""Validates OpenAPI documents, and real requests and answers against their schemas.

usage: openapi.py CALLS DEFAULT CANONICAL [DOCUMENT...]

forms_scenarios.py runs this with the Python of scripts/python-tools.
"""
import json
import sys
from pathlib import Path

from jsonschema import Draft202012Validator
from openapi_spec_validator import validate

CALLS_OF_A_KIND = 25
# The schemas must also refuse what the gateway never writes in that form.
WRONG = {False: [{"anInt32": 1}, {"an_int64": 1}, {"by_string": {}}, {"a_time": "1970-01-01T00:00:00Z"}],
         True: [{"an_int32": 1}, {"aSize": "HUGE"}, {"byBool": {"yes": ""}}, {"aTime": {}},
                {"firstChoice": 1, "thirdChoice": {}}]}


def validator(document, part):
    return Draft202012Validator({**part["content"]["application/json"]["schema"],
                                 "components": document["components"]})


def main(*paths):
    calls, *documents = (json.loads(Path(path).read_text(encoding="utf-8")) for path in paths)
    for document in documents:
        validate(document)
    seen = {}
    for call in calls:
        kind = call["path"], call["canonical"], call["status"]
        seen[kind] = seen.get(kind, 0) + 1
        if seen[kind] > CALLS_OF_A_KIND:
            continue
        document = documents[call["canonical"]]
        operation = document["paths"][call["path"]]["post"]
        response = operation["responses"].get(str(call["status"]), document["components"]["responses"]["error"])
        validator(document, operation["requestBody"]).validate(call["request"])
        validator(document, response).validate(call["answer"])
    assert len(seen) >= 8, seen
    for canonical, values in WRONG.items():
        document = documents[canonical]
        answer = validator(document, document["paths"]["/call/forms/Unpack"]["post"]["responses"]["200"])
        for value in values:
            assert not answer.is_valid(value), value


if __name__ == "__main__":
    main(*sys.argv[1:])
