# SPDX-License-Identifier: Apache-2.0
"""Each field, enum value and method of the .proto files keeps its number and its type."""
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness.process import must
from releases import Tree
from trial import Trial


class Entry(NamedTuple):
    name: str
    type: str
    is_public: bool  # users see its name, in C or in JSON


class Block:
    """A message in protobuf's text format: its plain fields, and the messages inside it."""

    def __init__(self, lines: Iterator[str]) -> None:
        self.values: dict[str, str] = {}
        self._blocks: list[tuple[str, Block]] = []
        for line in lines:
            if line == "}":
                break
            if line.endswith(" {"):
                self._blocks.append((line[:-2], Block(lines)))
            else:
                key, value = line.split(": ", 1)
                self.values[key] = value.strip('"')

    def each(self, key: str) -> list[Block]:
        return [block for name, block in self._blocks if name == key]

    def text(self, *keys: str) -> str:
        return " ".join(self.values.get(key, "") for key in keys)


def _describe(tree: Tree, work: Path) -> list[Block]:
    """Returns the FileDescriptorProto of each .proto file of the product."""
    folders = [path for path in tree.root.iterdir()
               if path.name not in ("build", "examples", "tests", "bench", "debian", ".git")]
    files = [str(path.relative_to(tree.root)).removeprefix("include/")
             for folder in folders for path in folder.glob("**/*.proto")]
    must("protoc", "-Iinclude", "-I.", "-o", work / "set", *files, cwd=tree.root)
    text = must("protoc", "--decode=google.protobuf.FileDescriptorSet", "google/protobuf/descriptor.proto",
                stdin=(work / "set").read_bytes()).out
    return Block(map(str.strip, text.splitlines())).each("file")


def _entries(block: Block, scope: str, is_public: bool) -> Iterator[tuple[str, Entry]]:
    for field in block.each("field"):
        kind = field.text("type", "type_name") + " repeated" * (field.text("label") == "LABEL_REPEATED")
        yield f"{scope} field {field.text('number')}", Entry(field.text("name"), kind, is_public)
    for value in block.each("value"):
        yield f"{scope} value {value.text('number')}", Entry(value.text("name"), "", is_public)
    for method in block.each("method"):
        name = method.text("name")
        yield f"{scope} method {name}", Entry(name, method.text("input_type", "output_type"), is_public)
    for key in "message_type", "nested_type", "enum_type", "service":
        for inner in block.each(key):
            yield from _entries(inner, f"{scope}.{inner.text('name')}", is_public)


def _read(tree: Tree, work: Path) -> dict[str, Entry]:
    found: dict[str, Entry] = {}
    for file in _describe(tree, work):
        is_public = re.search("^hardtack/|admin|gateway|dashboard", file.text("name")) is not None
        found.update(_entries(file, file.text("package"), is_public))
    return found


def check(trial: Trial) -> None:
    new = _read(trial.new, trial.work)
    for key, old in _read(trial.old, trial.work).items():
        now = new.get(key)
        trial.expect(now and now.type == old.type and (now.name == old.name or not old.is_public),
                     f"{key} ({old.name}) is gone or has changed", f"it is {now.name} {now.type}" if now else "")
