# SPDX-License-Identifier: Apache-2.0
"""The release's C++ programs build with the new CMake targets and the new hardtack.hpp, and work."""
import shutil
import signal
from pathlib import Path

from compiler import generate
from harness import Skipped, until
from harness.process import must, run
from nodes import Node, Plugin
from trial import Trial, write_private


def _build(trial: Trial, project: str, prefix: Path) -> Path | None:
    build = trial.work / Path(project).name
    result = run("cmake", "-S", trial.old.root / project, "-B", build, f"-DCMAKE_PREFIX_PATH={prefix}")
    if result.ok:
        result = run("cmake", "--build", build, limit_s=900)
    return build if trial.expect(result.ok, f"{project} does not build", result.why) else None


def _check_calculator(trial: Trial, build: Path) -> None:
    """The server and the client read calculator.conf and the cookie from their working directory."""
    port = trial.work / "port"
    write_private(trial.work / "calculator.conf", f"[node]\nname = calc\nadmin_socket = none\nport_file = {port}\n"
                                                  f"[security]\ncookie_file = {trial.cookie}\n[listen main]\naddress = 127.0.0.1\nport = any\n")
    server = trial.spawn([build / "calculator"], trial.folder("server") / "log", cwd=trial.work)
    until("calculator.cc listens", lambda: server.poll() is not None or (port.exists() and port.read_text()))
    address = f"127.0.0.1:{port.read_text().strip()}"
    until("divide.cc gets its answer", lambda: run(build / "divide", address, "9", "2", cwd=trial.work).out == "4.5\n")
    refused = run(build / "divide", address, "1", "0", cwd=trial.work)
    trial.expect("division by zero" in refused.err, "an ht::error does not reach divide.cc", refused.why)


def _check_classes(trial: Trial) -> None:
    """The program uses the templates for kinds and for carried classes, which no example does."""
    root, out = trial.old.root, trial.folder("classes")
    generate(trial.new, root, Path("tests/message/classes.proto"), out)
    compiled = run("c++", "-std=c++17", "-fsyntax-only", *trial.new.includes, f"-I{out}", root / "tests/message/carried_program.cc")
    trial.expect(compiled.ok, "carried_program.cc does not compile", compiled.why)


def check(trial: Trial) -> None:
    if not (shutil.which("cmake") and shutil.which("c++")):
        raise Skipped("it needs cmake and c++")
    _check_classes(trial)
    prefix = trial.work / "prefix"
    must("make", "-s", "-o", "installed", "install", f"BUILD={trial.new.build}", f"PREFIX={prefix}", cwd=trial.new.root)
    calculator, targets = _build(trial, "examples/calculator", prefix), _build(trial, "tests/system/cmake", prefix)
    if not calculator or not targets:
        return
    tested = run("ctest", "--output-on-failure", cwd=targets)
    trial.expect(tested.ok, "a program that links the add-ons' targets fails", tested.out[-600:])
    _check_calculator(trial, calculator)
    node = Node(trial, "a").start(trial.new, plugins=[Plugin(targets / "libplugin.so")])
    put = node.cli("call", "notes", "Put", '{"text": "hello"}')
    trial.expect(put.ok and "hello" in put.out, "plugin.cc fails", put.why)
    node.stop(signal.SIGKILL)
