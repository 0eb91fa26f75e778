# SPDX-License-Identifier: Apache-2.0
"""The commands escape the control characters and direction marks in users' text, even in JSON that goes to a pipe."""
from harness import contains, equal, scenario
from jobs_scenarios import add, done, host, listed, show

UNPRINTABLE = "\x1b\x7f\x85\x9b\u061c\u200f\u2028\u202e\u2066"
TEXT = f"é😀\\{UNPRINTABLE}z"


def check(output):
    equal([character for character in UNPRINTABLE if character in output], [], ascii(output))
    contains(output, "é😀")


@scenario
def text_is_escaped_and_json_keeps_its_value(scene):
    hub = host(scene, args="host work")
    add(hub, TEXT, TEXT)
    done(hub, TEXT)
    equal((show(hub, TEXT)["result"]["to"], listed(hub, "--done")[0]["key"]), (TEXT, TEXT))
    for words in [
        ("jobs", "show", "mail", TEXT),
        ("jobs", "ls", "mail", "--done"),
        ("jobs", "ls", "mail", "--done", "--json"),
        ("call", "hardtack.jobs/mail", "List", '{"table": "done"}'),
        ("entities", "export", "hardtack.jobs"),
    ]:
        check(hub.run(*words).out)
    check(hub.run("jobs", "show", "mail", TEXT + "?", code=1).err)
