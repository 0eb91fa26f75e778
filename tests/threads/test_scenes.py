# SPDX-License-Identifier: Apache-2.0
"""Plays each scene of this folder with many seeds; see README.md."""
import fcntl
import os
import random
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from harness import ROOT

PROGRAMS = Path("build/tsan/tests/threads")
SCENES = [name for source in sorted(Path(__file__).parent.glob("*_scenes.c"))
          for name in re.findall(r"^SCENE\((\w+)", source.read_text(), re.MULTILINE)]
# Each program plays so many seeds of each scene.
FIXED_SEEDS = {"quick": 150, "sanitized": 15}
FRESH_SEEDS = {"quick": 5000, "sanitized": 200}


@pytest.fixture(scope="session", autouse=True)
def programs(pytestconfig):
    """The scenes need the thread sanitizer's objects, whichever build the other tests use."""
    if not pytestconfig.option.no_build:
        with (ROOT / "build/scenes.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            subprocess.run(["make", "-s", "scenes"], cwd=ROOT, check=True)


def play(program, scene, *seeds):
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run([PROGRAMS / program, scene, *map(str, seeds)], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False,
                              env={**os.environ, "TMPDIR": folder, "TSAN_OPTIONS": "halt_on_error=1"})
    assert done.returncode == 0, f"To debug a seed: gdb --args {PROGRAMS / program} {scene} SEED"
    return done.stdout


def play_range(program, scene, first, count):
    assert play(program, scene, first, first + count - 1) == f"{count} of {count} seeds passed\n"


@pytest.mark.parametrize("program", FIXED_SEEDS)
@pytest.mark.parametrize("scene", SCENES)
def test_scene(scene, program, pytestconfig):
    if pytestconfig.option.seed is None:
        play_range(program, scene, 1, FIXED_SEEDS[program])
    else:
        play(program, scene, pytestconfig.option.seed)


@pytest.mark.parametrize("program", FRESH_SEEDS)
@pytest.mark.parametrize("scene", SCENES)
def test_fresh_seeds(scene, program):
    play_range(program, scene, random.randrange(1 << 40), FRESH_SEEDS[program])


def test_a_seed_repeats_its_run():
    first, second = ([play("quick", "actor_drains", seed) for seed in range(5)] for _ in range(2))
    assert first == second
    assert len(set(first)) > 1
