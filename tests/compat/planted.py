# SPDX-License-Identifier: Apache-2.0
"""Tests of the check itself: it finds the changes that are planted here, and no list can excuse them."""
import shutil
from pathlib import Path

import accepted
import headers
from harness import ROOT, Failed
from harness.process import must
from releases import Tree
from trial import Trial

# The struct grows at its end; the case of a oneof moves; the field fits into padding, so that nothing moves.
FIELDS = (("PutReply", "uint64 planted = 99;", "struct Hardtack__Kv__PutReply has another size"),
          ("ChangesRequest", "uint64 planted = 99;", "struct Hardtack__Kv__ChangesRequest: what_case has moved"),
          ("ReleaseReply", "bool planted = 99;", "struct Hardtack__Kv__ReleaseReply: planted was added"))


def _plant(tree: Tree, folder: Path) -> Tree:
    """Returns a copy of the tree's headers in which kv.proto has these fields."""
    copy = Tree(folder, folder / "build")
    shutil.copytree(tree.root / "include", copy.root / "include")
    shutil.copytree(tree.build / "hardtack", copy.build / "hardtack", ignore=shutil.ignore_patterns("*.[cdo]"))
    proto = copy.root / "include/hardtack/kv.proto"
    text = proto.read_text()
    for message, field, _ in FIELDS:
        end = text.index("\n}", text.index(f"message {message} {{"))
        text = f"{text[:end]}\n  {field}{text[end:]}"
    proto.write_text(text)
    must("protoc", "-Iinclude", f"--c_out={copy.build}", "hardtack/kv.proto", cwd=copy.root)
    must(ROOT / "scripts/public-proto", copy.build / "hardtack/kv.pb-c.h")
    return copy


def check(trial: Trial) -> None:
    """The trial's release is the baseline, which has no break against itself."""
    changed = Trial(trial.release, trial.old, _plant(trial.old, trial.folder("planted")), trial.folder("changed"))
    headers.check(changed)
    for _, _, text in FIELDS:
        trial.expect(text in changed.breaks, f"a planted change is not found: {text}", str(list(changed.breaks)))

    unchanged = Trial(trial.release, trial.old, trial.old, trial.folder("unchanged"))
    headers.check(unchanged)
    failures = accepted.judge(changed.breaks, ["struct *"], lambda: unchanged.breaks)
    trial.expect(len(failures) == len(changed.breaks) + 1, "a list can accept a new break", str(failures))
    trial.expect(not accepted.judge({"old": ""}, ["ol*"], lambda: ["old"]), "an old break is not accepted")
    trial.expect(accepted.judge({"old": ""}, [], lambda: ["old"]), "a break is accepted without being listed")
    trial.expect(accepted.added("# why\na: 1\nb: 2", "# why\na: 1\na: 2") == ["a: 2"], "a list can grow")
    try:
        accepted.patterns("headers: anything")
        trial.expect(False, "a break is accepted without a reason")
    except Failed:
        pass
