# SPDX-License-Identifier: Apache-2.0
"""The public headers declare what they did, and their structs keep their layout."""
import re

from declarations import Declarations, Struct, public_headers
from harness.process import run
from trial import Trial

# Only the library makes these, and it lends them one at a time.  So they may grow at their end.
LENT = {"ht_actor_info", "ht_peer_info", "ht_sample"}


def _spelt_as_before(kind: str) -> str:
    """Takes back the names that hardtack/compat.h gives to the types of the first release."""
    return kind.replace("ht_compat_", "ht_").replace("ht_protocol", "ht_peers")


def _check_layout(trial: Trial, name: str, old: Struct, new: Struct) -> None:
    """This matters to programs that are not compiled again."""
    trial.expect(new.size == old.size or (name in LENT and new.size > old.size),
                 f"struct {name} has another size", f"{new.size} bytes, was {old.size}")
    for member, was in old.members.items():
        if member in new.members:
            trial.expect(new.members[member].offset == was.offset, f"struct {name}: {member} has moved")
    if name.startswith("Hardtack__"):
        # A generated struct has no `reserved`.  A field that fits into its padding is not zeroed by old programs.
        for member in new.members:
            trial.expect(member in old.members, f"struct {name}: {member} was added",
                         "add a new message to the .proto file, not a field or a method")


def _check_structs(trial: Trial, old: Declarations, new: Declarations) -> None:
    spell = _spelt_as_before if trial.release.is_first else str
    for name, was in sorted(old.structs.items()):
        now = new.structs.get(new.macros.get(name, name))
        if not trial.expect(now, f"struct {name} is gone") or now is None:
            continue
        for member, (_, kind) in was.members.items():
            if trial.expect(member in now.members, f"struct {name}: {member} is gone"):
                trial.expect(spell(now.members[member].type) == kind, f"struct {name}: {member} has another type",
                             f"{now.members[member].type}, was {kind}")
        if not trial.release.is_first:
            _check_layout(trial, name, was, now)


def _check_names(trial: Trial, old: Declarations, new: Declarations) -> None:
    for name, kind in sorted(old.typedefs.items()):
        if trial.expect(name in new.typedefs, f"the type {name} is gone") and "(" in kind:
            trial.expect(new.typedefs[name] == kind, f"the type {name} has changed", f"{new.typedefs[name]}, was {kind}")
    for name, number in sorted(old.enums.items()):
        if trial.expect(name in new.enums or name in new.macros, f"{name} is gone") and not trial.release.is_first:
            trial.expect(new.enums.get(name) == number, f"{name} has another value")
    for name, value in sorted(old.macros.items()):
        is_constant = re.fullmatch(r'\(?-?\d+u?\)?|".*"', value) and not re.search("VERSION|_MAX$", name)
        if trial.expect(name in {*new.macros, *new.enums, *new.prototypes}, f"{name} is gone") and is_constant:
            trial.expect(new.macros.get(name, value) == value, f"{name} has another value")


def _check_functions(trial: Trial, old: Declarations, new: Declarations) -> None:
    """The compiler judges whether each old declaration agrees with the new one."""
    kept = [name for name in sorted(old.prototypes)
            if trial.expect(name in new.prototypes or name in new.macros, f"{name}() is gone")]
    source = trial.work / "again.c"
    source.write_text(new.includes + "#line 1\n" + "".join(
        old.prototypes[name].replace("__va_list_tag *", "va_list") + "\n" for name in kept))
    compiled = run("gcc", "-fsyntax-only", *trial.new.includes, source)
    wrong = {kept[int(line) - 1] for line in re.findall(r"again\.c:(\d+):\d+: (?:error|note: in expansion)", compiled.err)}
    trial.expect(compiled.ok or wrong, "the old declarations cannot be compiled", compiled.why)
    for name in kept:
        trial.expect(name not in wrong, f"{name}() has other arguments", f"it was {old.prototypes[name]}")


def check(trial: Trial) -> None:
    for name in public_headers(trial.old):
        trial.expect(name in public_headers(trial.new), f"<{name}> is gone")
    old = Declarations(trial.old, trial.folder("old"))
    new = Declarations(trial.new, trial.folder("new"), with_compat=trial.release.is_first)
    _check_structs(trial, old, new)
    _check_names(trial, old, new)
    _check_functions(trial, old, new)
