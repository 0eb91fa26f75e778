# SPDX-License-Identifier: Apache-2.0
"""The tables of a type in C, and their views in SQL.

Users build indexes on the expressions of a view.  An index stores the results of the functions in config/row_functions.sql,
so it would silently go wrong if a result changed, and would go unused if an expression did.
"""
import json
import random

from compiler import gauge
from data import start_postgres
from harness import Failed
from harness.process import must
from nodes import Node
from releases import Tree
from trial import Trial

SAMPLES: list[dict[str, object]] = [
    {},
    {"an_int32": -2**31, "an_int64": str(-2**63), "a_uint32": 1, "a_sint32": -2**31, "a_sint64": str(-2**63), "an_sfixed32": -2**31,
     "an_sfixed64": str(-2**63), "a_float": -0.1, "a_double": 5e-324, "a_string": "a\u00e4\U0001f600", "place": {}},
    {"an_int32": 2**31 - 1, "an_int64": str(2**63 - 1), "a_uint32": 2**32 - 1, "a_uint64": str(2**64 - 1), "a_sint32": 2**31 - 1,
     "a_sint64": str(2**63 - 1), "a_fixed32": 2**32 - 1, "a_fixed64": str(2**64 - 1), "a_float": 3e38, "a_double": 1.7e308,
     "a_bool": True, "a_string": "large " * 2000, "some_bytes": "AP8A", "level": "HIGH", "place": {"lat": 52.5}}]
VIEW = '"gauge/samples"'
# This returns the value of an expression as text, or "error".
ATTEMPT = """CREATE FUNCTION attempt(expression text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE result text;
BEGIN
  EXECUTE 'SELECT (' || expression || ')::text' INTO result;
  RETURN coalesce(result, 'null');
EXCEPTION WHEN OTHERS THEN
  RETURN 'error';
END $$;
"""


def _psql(database: str, script: str) -> str:
    return must("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", database, stdin=script.encode()).out.strip()


def _calls(rows: list[bytes]) -> list[str]:
    """Returns calls of each function, with extreme, random and malformed arguments."""
    chance = random.Random(1)
    numbers = [*(sign * 2**power - step for power in range(63) for sign in (1, -1) for step in (0, 1)), -2**63, 2**63 - 1,
               0x7f800000, 0x7fc00000, 0xff800000, 0x7ff << 52, 0x7ff8 << 48, -1 << 52, *(chance.getrandbits(64) - 2**63 for _ in range(50))]
    short = [b"", b"\0", b"a\0\0b", b"\x10\x01", "\u00e4".encode(), b"\xff" * 9 + b"\x01", *(chance.randbytes(n % 9) for n in range(50))]
    messages = [*rows, *(row[:-1] for row in rows), b"\x08\x01\x08\x02", *short[:20]]
    return [
        *(f"hardtack_{call.format(f'({number})::bigint')}" for number in numbers
          for call in ("zigzag({})", "unsigned({})", "real({}, 52, 2047)", "real({} & 4294967295, 23, 255)")),
        *(f"hardtack_{call.format(_literal(data))}" for data in short for call in ("number({}, 7)", "number({}, 8)", "text({})")),
        *(f"hardtack_field({_literal(data)}, {field}, {is_zero})" for data in messages for is_zero in ("true", "false")
          for field in ("1, 0", "1, 2", "7, 5", "12, 1", "14, 2", "17, 2"))]


def _literal(data: bytes) -> str:
    return f"decode('{data.hex()}', 'hex')"


def _results(database: str, calls: list[str]) -> list[str]:
    found: list[str] = json.loads(_psql(database, "SELECT json_agg(attempt(expression) ORDER BY n) FROM "
                                        f"json_array_elements_text($${json.dumps(calls)}$$) WITH ORDINALITY calls(expression, n);"))
    return found


def check(trial: Trial) -> None:
    """Checks that the rows and the recorded type of a table can be read in full.

    The table's view must keep its expressions and values, and each SQL function must keep its results.
    """
    database, node, wrong = start_postgres(trial), Node(trial, "a"), trial.work / "wrong"

    def start(tree: Tree) -> None:
        node.start(tree, kv="bootstrap = yes", more="[entities]\nlease = 20s\nchanges = strict\n"
                   f"[subprocess app]\nplugin = {gauge(trial, tree)}\nargs = {wrong}\nprobation = off\n"
                   f"[postgres shop]\nurl = {database}\ntypes = gauge\n")

    def call(method: str, request: object) -> object:
        return json.loads(node.must("call", "-t", "60s", "gauge/one", method, json.dumps(request)))

    def observe() -> dict[str, object]:
        listed = call("List", {})
        _psql(database, node.must("entities", "sql", "gauge"))
        return {"the type reads other rows": listed,
                "the view has other expressions": _psql(database, f"SELECT pg_get_viewdef('{VIEW}');"),
                "the view shows other values": _psql(database, f"SELECT * FROM {VIEW} ORDER BY raw_key;")}

    start(trial.old)
    for sample in SAMPLES:
        call("Put", sample)
    node.must("entities", "rewrite", "gauge", "-t", "60s")  # This waits for the backlog.
    before = observe()
    rows = [bytes.fromhex(line[2:]) for line in _psql(database, "SELECT data FROM hardtack_row ORDER BY key;").split()]
    if len(rows) != len(SAMPLES):
        raise Failed(f"the old program has stored {len(rows)} rows")
    _psql(database, ATTEMPT + "CREATE INDEX ON hardtack_row ((hardtack_number(hardtack_field(data, 3, 0, true), 7))) WHERE type = 'gauge';")
    calls = _calls(rows)
    results = _results(database, calls)
    if failing := {each.partition("(")[0] for each in calls} - {each.partition("(")[0] for each, result in zip(calls, results, strict=True)
                                                                 if result != "error"}:
        raise Failed(f"every call of {sorted(failing)} fails")
    node.stop()

    start(trial.new)
    for text, value in observe().items():
        trial.expect(value == before[text], text, f"{value!r:.600} instead of {before[text]!r:.600}")
    for each, was, now in zip(calls, results, _results(database, calls), strict=True):
        trial.expect(now == was, f"{each.partition('(')[0]}() has other results", f"{each:.200} is {now:.100} instead of {was:.100}")

    _psql(database, f"DROP VIEW {VIEW};")  # The view alone would cause a refusal.
    wrong.touch()
    refused = node.cli("upgrade", "app", "-t", "60s")
    trial.expect(not refused.ok and "an_int32" in refused.err, "the type of the release's table is forgotten", refused.why)
    node.stop()
