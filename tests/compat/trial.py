# SPDX-License-Identifier: Apache-2.0
"""One comparison of a release with a later tree: its files, its processes, and the breaks that it finds."""
import contextlib
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from harness import Scene
from harness.process import Command, end, must, start
from releases import LAST, Release, Tree


@dataclass
class Trial:
    release: Release
    old: Tree
    new: Tree
    work: Path  # a private directory
    held: int = 0
    # The key says what was promised, and the value has details.
    breaks: dict[str, str] = field(default_factory=dict)
    cleanup: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)

    @property
    def is_mixed(self) -> bool:
        """Whether processes of the two versions may talk to each other, or the old one may read what the new one has stored."""
        return self.release == LAST

    def expect(self, holds: object, text: str, details: str = "") -> bool:
        if holds:
            self.held += 1
        else:
            self.breaks.setdefault(text, details)
        return bool(holds)

    def folder(self, name: str) -> Path:
        (self.work / name).mkdir(mode=0o700, parents=True)
        return self.work / name

    def reserve_port(self) -> int:
        """Returns a port on which a server can listen, and which nobody else gets until the end of the trial."""
        return self.cleanup.enter_context(Scene(self.new.build)).reserve_port()

    def spawn(self, command: Command, log: Path, env: Mapping[str, str] | None = None,
              **options: Any) -> subprocess.Popen[bytes]:
        """Starts a server, which is killed at the end of the trial."""
        with log.open("wb") as file:
            process = start(command, env, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)
        self.cleanup.callback(end, process)
        self.cleanup.callback(process.kill)
        return process

    def _made(self, name: str, *command: str) -> Path:
        must(self.old.program, *command, self.work / name)
        return self.work / name

    # The old program makes all secrets.

    @cached_property
    def cookie(self) -> Path:
        return self._made("cookie", "cookie", "-o")

    @cached_property
    def token_key(self) -> Path:
        return self._made("token.key", "token", "key", "-o")

    @cached_property
    def token(self) -> str:
        return must(self.old.program, "token", "issue", "--key-file", self.token_key,
                    "--user", "anne", "--claim", "role=crew").out.strip()

    @cached_property
    def authority(self) -> Path:
        return self._made("tls", "cert", "ca")


def write_private(path: Path, text: str) -> Path:
    path.write_text(text)
    path.chmod(0o600)
    return path
