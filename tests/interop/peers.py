# SPDX-License-Identifier: Apache-2.0
"""Processes under test: start them on port 0, command them, wait for what they report, end them."""

import json
import os
import pathlib
import subprocess
import sys
import threading
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent))
from harness import LIMIT_S, ROOT, Failed
from harness.certificates import certificate


def binaries():
    """Where each kind of peer is found; the environment may say otherwise."""
    target = pathlib.Path(os.environ.get("INTEROP_TARGET", ROOT / "build" / "interop-target"))
    return {
        "rust16": pathlib.Path(os.environ.get("PEER_RUST16", target / "release" / "peer16")),
        "rust15": pathlib.Path(os.environ.get("PEER_RUST15", target / "release" / "peer15")),
        "rust13": pathlib.Path(os.environ.get("PEER_RUST13", target / "release" / "peer13")),
        "c": pathlib.Path(os.environ.get("PEER_C", ROOT / os.environ.get("HT_BUILD", "build/debug") / "tests/interop/cpeer")),
    }


def build():
    return binaries()["c"].resolve().parents[2]


def example():
    """The programs of examples/rust-peer: the Rust one and the C one."""
    return binaries()["rust16"].resolve().parent / "rust-peer", build() / "examples" / "rust-peer" / "call_rust"


class Peer:
    """A peer process.  Its reports are kept until a wait takes them."""

    def __init__(self, scene, kind, name, *options, cookie="cookie", mode="isolated", port=0):
        self.kind, self.short = kind, name
        self.name = f"{name}@127.0.0.1"
        self.reports, self.ended, self.killed, self.ids = [], False, False, 0
        self.changed = threading.Condition()
        self.log = pathlib.Path(scene.path(name + ".log"))
        self.process = scene.spawn(
            binaries()[kind].resolve(), "--name", name, "--hostname", "127.0.0.1", "--listen", "127.0.0.1",
            "--port", port, "--cookie", cookie, "--mode", mode, *options,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=self.log, text=True)
        threading.Thread(target=self._read, daemon=True).start()
        self.port = self.wait(ev="listening")["port"]
        self.address = f"127.0.0.1:{self.port}"

    def _read(self):
        for line in self.process.stdout:
            if not line.endswith("\n"):
                break  # it was ended in the middle of a report
            report = json.loads(line)
            with self.changed:
                self.reports.append(report)
                self.changed.notify_all()
        with self.changed:
            self.ended = True
            self.changed.notify_all()

    def take(self, **want):
        """Take the oldest report that has all these fields, if there is one.  A function tests a field."""
        for i, report in enumerate(self.reports):
            if all(v(report.get(k)) if callable(v) else report.get(k) == v for k, v in want.items()):
                return self.reports.pop(i)
        return None

    def wait(self, timeout=LIMIT_S, **want):
        deadline = time.monotonic() + timeout
        with self.changed:
            while True:
                report = self.take(**want)
                if report is not None:
                    return report
                if self.ended:
                    raise Failed(f"{self.short} ended while {want} was awaited{self.stderr()}")
                if not self.changed.wait(deadline - time.monotonic()) and time.monotonic() >= deadline:
                    raise Failed(f"{self.short} did not report {want}; it has {self.reports[-6:]}")

    def stderr(self):
        return "\n" + self.log.read_text(errors="replace")[-2000:]

    def seen(self, **want):
        """Whether such a report has come, without waiting."""
        with self.changed:
            return self.take(**want) is not None

    def begin(self, *words):
        """Give a command; finish() takes its result."""
        self.ids += 1
        try:
            self.process.stdin.write(f"{self.ids} {' '.join(map(str, words))}\n")
            self.process.stdin.flush()
        except OSError as error:
            raise Failed(f"{self.short} is gone: {error}{self.stderr()}") from error
        return str(self.ids)

    def finish(self, command, timeout=LIMIT_S):
        result = self.wait(timeout, id=command)
        if not result["ok"]:
            raise Failed(f"{self.short}: {result['error']}")
        return result["value"]

    def error(self, command, timeout=LIMIT_S):
        """The error of a command that must fail."""
        result = self.wait(timeout, id=command)
        if result["ok"]:
            raise Failed(f"{self.short}: expected an error, got {result['value']}")
        return result["error"]

    def do(self, *words):
        return self.finish(self.begin(*words))

    def dial(self, peer):
        return self.do("dial", peer.address)

    def sessions(self):
        """{peer: accepted} of the authenticated sessions."""
        return {s["peer"]: s["accepted"] for s in self.do("sessions")}

    def kill(self):
        self.killed = True
        self.process.kill()
        self.process.wait()

    def end(self):
        """End by closing standard input; a peer that does not is killed.  None, or what was wrong with its end."""
        if self.process.poll() is not None:
            return None if self.killed else self.ending()
        try:
            self.process.stdin.close()
            self.process.wait(LIMIT_S)
        except (OSError, subprocess.TimeoutExpired):
            self.kill()
            return f"{self.short} did not end{self.stderr()}"
        return self.ending()

    def ending(self):
        """A sanitizer or a leak in a C peer shows in its status."""
        status = self.process.returncode
        return f"{self.short} ended with status {status}{self.stderr()}" if status and self.kind == "c" else None


class Certificates:
    """A CA, and a certificate of it for each name asked for."""

    def __init__(self, scene):
        self.scene, self.ca = scene, certificate(scene, "ca")

    def of(self, kind, short, **more):
        """The options of a peer with the certificate that its kind needs: Hardtack's nodes are named, ractor's hosts."""
        return self.options(f"{short}.example", f"{short}@127.0.0.1" if kind == "c" else "127.0.0.1", **more)

    def options(self, *names, mutual=False):
        """The options of a peer whose certificate has these names: of hosts, addresses, and Hardtack nodes."""
        valid_for = ",".join(f"URI:hardtack:{n}" if "@" in n else f"IP:{n}" if n[0].isdigit() else f"DNS:{n}" for n in names)
        pem, key = certificate(self.scene, names[0], valid_for, by=self.ca, extension="basicConstraints=CA:FALSE")
        return ["--tls-cert", pem, "--tls-key", key, "--tls-ca", self.ca[0], *(["--tls-mutual"] if mutual else [])]
