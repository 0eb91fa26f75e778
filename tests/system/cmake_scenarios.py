# SPDX-License-Identifier: Apache-2.0
"""Builds the programs of docs/cpp.md outside the checkout, in both ways that CMake offers, and runs them."""
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from harness import ROOT, Failed, Skipped, contains, equal, named_scenario
from manual_scenarios import follow

SOURCES = ROOT / "tests/system/cmake"
BUILD_LIMIT_S = 1500


def run(scene, *command, cwd=None, fails=False):
    """Returns the command's output, or its error message if it is to fail."""
    done = subprocess.run(list(map(str, command)), cwd=cwd or scene.dir, env=scene.env, capture_output=True,
                          text=True, timeout=BUILD_LIMIT_S, check=False)
    if (done.returncode != 0) != fails:
        raise Failed(f"{shlex.join(done.args)}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stderr if fails else done.stdout


def needs(*programs):
    for program in programs:
        if not shutil.which(program):
            raise Skipped("needs " + program)


@named_scenario("cmake_the_manual")
def the_manual(scene):
    needs("cmake", "c++")
    follow(scene, "docs/cpp.md")


@named_scenario("cmake_every_installed_target")
def every_installed_target(scene):
    """The tree is installed as the Debian packages have it, and then moved."""
    needs("cmake", "c++")
    run(scene, "make", "-s", "-o", "installed", "install", "BUILD=" + scene.build, "DESTDIR=" + scene.path("staged"),
        "PREFIX=/usr", "LIBDIR=/usr/lib/" + run(scene, "cc", "-print-multiarch").strip(), cwd=ROOT)
    os.rename(scene.path("staged/usr"), scene.path("moved here"))
    configure = ["cmake", "-S", SOURCES, "-DCMAKE_PREFIX_PATH=" + scene.path("moved here"), "-B", "build"]
    run(scene, *configure)
    run(scene, "cmake", "--build", "build", "-j2")
    contains(run(scene, "ctest", "--output-on-failure", cwd=scene.path("build")), "100% tests passed out of 3")

    os.chmod(scene.path("build/libplugin.so"), 0o700)
    equal("libhardtack" in run(scene, "readelf", "-d", "build/libplugin.so"), False, "the plugin links the library")
    node = scene.node("a", "--load", scene.path("build/libplugin.so"))
    equal(node.run("call", "notes", "Put", '{"text": "hello"}').json(), {"text": "hello"})
    contains(node.run("call", "notes", "Put", code=1).err, "the note is empty")
    node.stop()
    contains(run(scene, *configure, "-DWANTED=99", fails=True), 'compatible with requested version "99"')
    contains(run(scene, *configure, "-DWANTED=0.3;COMPONENTS;pigeon", fails=True), 'no component "pigeon"')


@named_scenario("cmake_fetch_content")
def fetch_content(scene):
    """The repository has the files of the work tree, so that changes are tested before they are committed."""
    needs("cmake", "c++", "git")
    if not (ROOT / ".git").exists():
        raise Skipped("needs a git checkout")
    for name in run(scene, "git", "-c", "safe.directory=*", "ls-files", "-co", "--exclude-standard", cwd=ROOT).splitlines():
        if (ROOT / name).is_file():
            Path(scene.dir, "repository", name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, scene.path("repository/" + name))
    for command in (["init"], ["add", "."], ["commit", "-m", "test"]):
        run(scene, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", *command,
            cwd=scene.path("repository"))

    project = Path(shutil.copytree(ROOT / "examples/calculator", scene.path("project")))
    lines = re.search(r"^include\(FetchContent\).*?(?=^```)", (ROOT / "docs/cpp.md").read_text(encoding="utf-8"),
                      re.MULTILINE | re.DOTALL)[0]
    commit = run(scene, "git", "rev-parse", "--short=8", "HEAD", cwd=scene.path("repository")).strip()
    lists = (project / "CMakeLists.txt").read_text(encoding="utf-8")
    scene.write(project / "CMakeLists.txt", re.sub(r"find_package.*\n", lines, lists) + f'add_subdirectory("{SOURCES}/deep" deep)\n')
    run(scene, "cmake", "-S", project, "-B", "build", "-DHARDTACK_URL=file://" + scene.path("repository"), "-DHARDTACK_COMMIT=" + commit,
        *(["-GNinja"] if shutil.which("ninja") else []))
    run(scene, "cmake", "--build", "build", "--target", "divide", "deep")

    node = scene.node("a", "--load", scene.plugin("calculator"))
    equal(run(scene, "build/divide", node.address(), 9, 2), "4.5\n")
    node.stop()
    # The project has no build type, so the library is not optimised, and its frames are at their largest.
    equal(run(scene, "build/deep/deep"), "100\n", "the deepest message that an actor with `waits` answers")
    built = {path.name.split(".")[0] for path in Path(scene.path("build/_deps/hardtack-build")).rglob("lib*")
             if path.parent.name != "http"}  # node/http/libcurl.c is a source of the core
    equal(built, {"libhardtack"}, "what was built")
    equal(run(scene, "git", "status", "--porcelain", "--ignored", cwd=scene.path("build/_deps/hardtack-src")), "",
          "what was written into the sources")
