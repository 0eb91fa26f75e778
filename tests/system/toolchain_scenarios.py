# SPDX-License-Identifier: Apache-2.0
"""The build refuses tools that are too old, and the public headers work with a new compiler's features."""
import os
from pathlib import Path

from harness import ROOT, Skipped, contains, equal, named_scenario, scenario
from harness.process import must, run


def mock(scene, name, script):
    path = Path(scene.write(name, "#!/bin/sh\n" + script))
    path.chmod(0o755)
    return path


def make(scene, *arguments):
    env = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
    return run("make", "-C", ROOT, f"BUILD={scene.dir}/build", *arguments, env=env)


@named_scenario("gcc_15_is_refused", "-U__clang_major__ -U__GNUC__ -D__GNUC__=15")
@named_scenario("clang_21_is_refused", "-U__clang_major__ -D__clang_major__=21 -U__GNUC__ -D__GNUC__=4")
def an_old_compiler_is_refused(scene, macros):
    compiler = mock(scene, "old-cc", f'[ "$1" != --version ] || exec echo "old-cc 1.2"\nexec cc -w {macros} "$@"\n')
    done = make(scene, f"CC={compiler}", "all")
    equal(done.ok, False)
    contains(done.err, f"Hardtack needs GCC 16 or clang 22, but {compiler} is old-cc 1.2.")
    contains(done.err, "install the package clang-22")
    equal(list(Path(scene.dir).rglob("*.o")), [])


@scenario
def an_old_python_is_refused(scene):
    done = make(scene, f"PYTHON={mock(scene, 'old-python', 'echo 3.14.2')}", "python")
    equal(done.ok, False)
    contains(done.err, "Hardtack needs Python 3.15 or later")
    equal(list(Path(scene.dir).rglob("*.o")), [])


@scenario
def a_module_that_uses_errno_can_be_imported(scene):
    """The module `std` is such a module, but it takes much longer to compile."""
    compile_only = ["g++", "-std=c++23", "-fmodules", "-c"]
    scene.write("errors.cc", "module;\n#include <errno.h>\nexport module errors;\nexport inline int last_error() { return errno; }\n")
    if not run(*compile_only, "errors.cc", cwd=scene.dir).ok:
        raise Skipped("this g++ cannot compile a module")
    scene.write("main.cc", "#include <hardtack.h>\nimport errors;\nint main() { return last_error() + errno; }\n")
    must(*compile_only, f"-I{ROOT}/include", f"-I{scene.build}", "main.cc", cwd=scene.dir)
