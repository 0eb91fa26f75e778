# SPDX-License-Identifier: Apache-2.0
"""Runs pytest on planted tests: a failure is never green, keeps its files, and can be repeated."""
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path
from xml.etree import ElementTree

import pytest
from harness import ROOT, network

SCENARIO_HEAD = """
import os, pathlib, signal, socket
from harness import Skipped, equal, named_scenario, scenario, until

def is_first_run(name):
    mark = pathlib.Path(__file__).with_name(name)
    return not mark.exists() and not mark.touch()
"""


class Planted:
    """A folder of tests below build/, and a build folder of its own."""

    def __init__(self, folder):
        self.folder, self.build = folder, folder / folder.name
        self.build.mkdir()
        (self.build / "flags").touch()

    def scenarios(self, text):
        (self.folder / "planted.py").write_text(SCENARIO_HEAD + textwrap.dedent(text))
        return self.folder / "planted.py"

    def program(self, text):
        source = self.folder / "test_planted.c"
        source.write_text('#include "tests/lib/check.h"\n' + textwrap.dedent(text) + "CHECK_MAIN(NULL, NULL)\n")
        program = self.build / source.relative_to(ROOT).with_suffix("")
        program.parent.mkdir(parents=True)
        subprocess.run(["cc", "-I.", "-Iinclude", source, "tests/lib/check.c", "-lcmocka", "-o", program], cwd=ROOT, check=True)
        return source

    def run(self, *arguments):
        """Returns the status, and the last line."""
        command = [sys.executable, "-m", "pytest", "--no-build", f"--build={self.build}", "-o", f"cache_dir={self.build}", *arguments]
        done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
        print(done.stdout)
        self.output = done.stdout
        return done.returncode, done.stdout.splitlines()[-1]

    def kept(self, name):
        (path,) = (ROOT / re.search(r"Its files are in (\S+)", self.output)[1]).rglob(name)
        return path.read_text()

    def xml(self, tag):
        return list(ElementTree.parse(self.build / "junit.xml").iter(tag))


@pytest.fixture
def planted():
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="planted", dir=ROOT / "build") as folder:
        yield Planted(Path(folder))
        shutil.rmtree(ROOT / "build/failed" / Path(folder).name, ignore_errors=True)


def test_a_failed_scenario_keeps_its_files_and_is_repeated(planted):
    file = planted.scenarios("""
        @scenario
        def right(scene):
            pass

        @named_scenario("wrong at first")
        def wrong(scene):
            scene.write("evidence", "a clue")
            equal(is_first_run("wrong"), False)
    """)
    assert planted.run(file, "--count", "2") == (1, "3 passed, 1 failed")
    assert planted.kept("evidence") == "a clue"
    assert "got True, expected False" in planted.kept("output.txt")
    repeated = shlex.split(re.search(r"To repeat it: (.*)", planted.output)[1])[-1]
    assert planted.run(file, "--last-failed") == (0, "1 passed, 0 failed")
    assert planted.run(repeated) == (0, "1 passed, 0 failed")


def test_each_test_in_c_has_its_own_result(planted):
    source = planted.program("""
        TEST(test_passes)
        {
        }
        TEST(test_passes_not)
        {
            CHECK(1 == 2);
        }
        TEST(test_aborts)
        {
            abort();
        }
        TEST(test_skips)
        {
            print_message("for a reason\\n");
            skip();
        }
    """)
    assert planted.run(source) == (1, "1 passed, 2 failed, 1 skipped")
    assert "SIGABRT" in planted.output
    assert "test_skips for a reason" in planted.output
    assert planted.run(f"{source}::test_passes") == (0, "1 passed, 0 failed")


def test_a_failure_names_what_a_sanitizer_has_found(planted):
    source = planted.program("""
        TEST(test_races)
        {
            fputs("SUMMARY: ThreadSanitizer: data race ring.c:7 in copy\\n", stderr);
            exit(66);
        }
    """)
    assert planted.run(source) == (1, "0 passed, 1 failed")
    (failure,) = planted.xml("failure")
    assert failure.get("message").splitlines()[0].endswith("status 66 (ThreadSanitizer: data race ring.c:7 in copy)")


def test_a_test_in_c_that_a_macro_hides_is_noticed(planted):
    source = planted.program("""
        #define HIDDEN(name) TEST(name)
        HIDDEN(test_hidden)
        {
        }
        TEST(test_seen)
        {
        }
    """)
    assert planted.run(source) == (1, "0 passed, 1 failed")
    assert "other tests than those" in planted.output


TIMES_OUT = """
    def times_out(scene, name):
        {before}
        if {when}:
            until("something", lambda: False, limit=0)

    @scenario
    def right(scene):
        pass

    for name in {names!r}:
        named_scenario(name, name)(times_out)
"""


def test_a_timeout_that_does_not_return_is_named_as_flaky(planted):
    file = planted.scenarios(TIMES_OUT.format(before="", when="is_first_run(name)", names="a"))
    assert planted.run(file) == (0, "2 passed, 0 failed")
    assert "FLAKY" in planted.output
    assert "something: this did not happen" in planted.kept("output.txt")
    assert (len(planted.xml("flakyFailure")), planted.xml("failure")) == (1, [])


@pytest.mark.parametrize(("before", "when", "names"), [
    pytest.param("", "is_first_run(name) or not is_first_run('second')", "a", id="it returns"),
    pytest.param("", "is_first_run(name)", "abc", id="too many"),
    pytest.param("scene.spawn('sh', '-c', 'ulimit -c 0; kill -SEGV $$').wait()", "is_first_run(name)", "a", id="after a crash"),
    pytest.param("scene.logs = lambda: 'AddressSanitizer: x' * is_first_run('log')", "is_first_run(name)", "a", id="after a report"),
])
def test_other_timeouts_fail(planted, before, when, names):
    assert planted.run(planted.scenarios(TIMES_OUT.format(before=before, when=when, names=names))) == (1, f"1 passed, {len(names)} failed")
    assert planted.xml("flakyFailure") == []


def test_a_skipped_part_is_reported(planted):
    file = planted.scenarios("""
        @scenario
        def partly(scene):
            scene.skipped.append("there is no judge")
    """)
    assert planted.run(file) == (0, "1 passed, 0 failed")
    assert [each.attrib for each in planted.xml("property")] == [{"name": "skip", "value": "there is no judge"}]


def test_tests_do_not_share_ports(planted):
    if network.MACHINE is None:
        pytest.skip("no network namespace can be made here")
    file = planted.scenarios("""
        held = []

        @named_scenario("first")
        @named_scenario("second")
        def listens(scene):
            held.append(socket.create_server(("127.0.0.1", 4697)))
            socket.create_connection(("127.0.0.1", 4697)).close()
    """)
    assert planted.run(file) == (0, "2 passed, 0 failed")
