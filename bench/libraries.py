# SPDX-License-Identifier: Apache-2.0
"""The message libraries ZeroMQ and Zenoh as contestants: how the programs of messaging/ are built, and the settings that they try."""
import json
import os
import subprocess
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from rounds import LIMIT_S

# isort: split
from harness import ROOT, Scene
from harness.certificates import certificate

ZENOH = ROOT / "build/conda-zenoh"


class Library(NamedTuple):
    needs: str
    package: str  # its name for pkg-config
    encrypted: str  # its name in the rows when it encrypts


class Setting(NamedTuple):
    variables: Mapping[str, str] = {}  # The opening comment of the library's C file explains them.
    transport: Mapping[str, Any] = {}  # This is that section of Zenoh's configuration.


LIBRARIES = {"zeromq": Library("libzmq3-dev", "libzmq", "zeromq-curve"),
             "zenoh": Library(f"libzenohc of conda-forge in {ZENOH.relative_to(ROOT)}", "zenohc", "zenoh-tls")}

# All messages have one priority, so Zenoh needs only one queue.  That queue has 2 batches by default, and at most 16.
ONE_QUEUE = {"unicast": {"qos": {"enabled": False}}}
LONG_QUEUE = {**ONE_QUEUE, "link": {"tx": {"queue": {"size": {"data": 16}}}, "rx": {"buffer_size": 1 << 20}}}
# Both processes share the machine, so one thread for Zenoh's reading and writing can be faster than one for each.
ONE_THREAD = {"ZENOH_RUNTIME": "(rx: (handover: app), tx: (handover: app))"}
SETTINGS = {
    "zeromq:default": Setting(),
    "zeromq:polling": Setting({"BENCH_POLLING": "1"}),
    "zeromq:long-queue": Setting({"BENCH_QUEUE": "20000"}),
    "zeromq:short-queue": Setting({"BENCH_QUEUE": "100"}),
    "zenoh:one-queue": Setting({}, ONE_QUEUE),
    "zenoh:long-queue": Setting({}, LONG_QUEUE),
    "zenoh:one-thread": Setting(ONE_THREAD, LONG_QUEUE),
    "zenoh:express": Setting({"BENCH_EXPRESS": "1"}, ONE_QUEUE),
    # This transport has no batches, and cannot carry a message of 64 KiB.
    "zenoh:low-latency": Setting({}, {"unicast": {"qos": {"enabled": False}, "lowlatency": True}}),
}
# These are the settings that are tried for each kind of work.
FOR_CALLS = ("zeromq:default", "zeromq:polling", "zenoh:express", "zenoh:low-latency", "zenoh:one-thread")
FOR_MANY_CALLS = ("zeromq:default", "zeromq:polling", "zenoh:one-queue", "zenoh:low-latency", "zenoh:one-thread")
FOR_CASTS = ("zeromq:default", "zeromq:long-queue", "zenoh:one-queue", "zenoh:long-queue", "zenoh:one-thread")
FOR_LARGE_CASTS = ("zeromq:default", "zeromq:short-queue", "zenoh:one-queue", "zenoh:long-queue", "zenoh:one-thread")


def ask_pkg_config(library: Library, *options: str) -> list[str]:
    """Returns no words if the library is not installed."""
    path = os.pathsep.join(filter(None, [str(ZENOH / "lib/pkgconfig"), os.environ.get("PKG_CONFIG_PATH")]))
    return subprocess.run(["pkg-config", *options, library.package], env={**os.environ, "PKG_CONFIG_PATH": path},
                          capture_output=True, text=True, timeout=LIMIT_S, check=False).stdout.split()


def compile_into(folder: Path, name: str) -> None:
    """The program gets its own copy of the generated code, so that it needs nothing of Hardtack's build."""
    protos = ["bench/traffic", "hardtack/hardtack"]
    subprocess.run(["protoc", "-Iinclude", "-I.", f"--c_out={folder}", *(proto + ".proto" for proto in protos)],
                   cwd=ROOT, timeout=LIMIT_S, check=True)
    flags = ask_pkg_config(LIBRARIES[name], "--cflags", "--libs")
    subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-pthread", "-I.", f"-I{folder}", "-o", str(folder / name), "bench/messaging/work.c",
                    f"bench/messaging/{name}.c", *(f"{folder}/{proto}.pb-c.c" for proto in protos), "-lprotobuf-c",
                    *flags, *(f"-Wl,-rpath,{flag[2:]}" for flag in flags if flag.startswith("-L"))],
                   cwd=ROOT, timeout=LIMIT_S, check=True)


class Programs:
    """Builds the programs of the installed libraries in the scene's folder, and prints their versions."""

    def __init__(self, scene: Scene) -> None:
        self.paths: dict[str, str] = {}
        for name, library in LIBRARIES.items():
            if version := ask_pkg_config(library, "--modversion"):
                print("#", name, *version, flush=True)
                compile_into(Path(scene.dir), name)
                self.paths[name] = scene.path(name)
            else:
                print(f"# no figures of {name}: it needs {library.needs}", flush=True)
        authority = certificate(scene, "zenoh-ca")
        own = certificate(scene, "zenoh", by=authority, extension="basicConstraints=CA:FALSE")
        self.tls = {"root_ca_certificate": authority[0], "listen_certificate": own[0], "listen_private_key": own[1]}

    def variants(self, settings: Iterable[str]) -> Iterator[tuple[str, str, dict[str, str]]]:
        """Yields the name, the program and the environment of each contestant: each setting without and with encryption."""
        for contestant in settings:
            name, _, setting = contestant.partition(":")
            if name not in self.paths:
                continue
            variables, transport = SETTINGS[contestant]
            config = {"transport": {**transport, "link": {**transport.get("link", {}), "tls": self.tls}}}
            env = {**os.environ, **variables, "BENCH_CONFIG": json.dumps(config)}
            yield contestant, self.paths[name], env
            yield f"{LIBRARIES[name].encrypted}:{setting}", self.paths[name], {**env, "BENCH_ENCRYPTED": "1"}
