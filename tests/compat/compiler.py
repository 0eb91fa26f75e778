# SPDX-License-Identifier: Apache-2.0
"""Compiles programs and plugins as a user of a tree would."""
from pathlib import Path

from harness import ROOT
from harness.process import must
from nodes import Plugin
from releases import HERE, Tree
from trial import Trial


def packages(*names: str) -> list[str]:
    return must("pkg-config", "--libs", *names).out.split()


def generate(tree: Tree, root: Path, proto: Path, out: Path) -> Path:
    """Returns the C source for a .proto file, whose path is relative to root."""
    must("protoc", "-I.", f"-I{tree.root}/include", f"--c_out={out}", proto, cwd=root)
    return out / proto.with_suffix(".pb-c.c")


def _plugin(trial: Trial, tree: Tree, source: Path, with_ledger: bool = False) -> Path:
    out = trial.work / f"{source.stem}-{'old' if tree == trial.old else 'new'}"
    if not out.exists():
        out.mkdir()
        more: list[str | Path] = []
        if with_ledger:
            more = [generate(tree, HERE, Path("ledger.proto"), out), tree.build / "libhardtack-postgres.a",
                    *packages("libpq")]
        must("gcc", "-shared", "-fPIC", "-D_GNU_SOURCE", *tree.includes, f"-I{out}", "-o", out / "plugin.so", source, *more)
    return out / "plugin.so"


def ledger(trial: Trial, tree: Tree, args: str) -> Plugin:
    """The entities of ledger_plugin.c, compiled for that tree."""
    return Plugin(_plugin(trial, tree, HERE / "ledger_plugin.c", with_ledger=True), args)


def system_plugin(trial: Trial, name: str, args: str = "") -> Plugin:
    """A plugin of tests/system, compiled for the release.  So later nodes load an old binary."""
    return Plugin(_plugin(trial, trial.old, ROOT / f"tests/system/plugins/{name}_plugin.c"), args)


def old_plugin(trial: Trial, name: str, args: str = "") -> Plugin:
    """A plugin of this folder, compiled for the release."""
    return Plugin(_plugin(trial, trial.old, HERE / f"{name}_plugin.c"), args)


def old_program(trial: Trial, name: str, libraries: Tree) -> list[str | Path]:
    """Returns the command that runs a C program of this folder, compiled for the release, on the libraries of that tree."""
    program = trial.work / name
    if not program.exists():
        must("gcc", *trial.old.includes, "-o", program, HERE / f"{name}.c", f"-L{trial.old.build}", "-lhardtack")
    return ["env", f"LD_LIBRARY_PATH={libraries.build}", program]
