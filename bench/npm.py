# SPDX-License-Identifier: Apache-2.0
"""Fetches and finds the contestants that come from npm."""
import shutil
import subprocess
from pathlib import Path

FOLDER = Path(__file__).resolve().parent.parent / "build/npm-bench"


def fetch_newest(*packages: str) -> None:
    """Installs or updates the packages, if that is possible."""
    command = ["npm", "install", "--loglevel=error", "--no-audit", "--no-fund", "--prefix", str(FOLDER)]
    try:
        subprocess.run([*command, *(f"{package}@latest" for package in packages)], check=True, timeout=600, stdout=subprocess.DEVNULL)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"# the newest {' and '.join(packages)} could not be fetched: {error}", flush=True)


def find(program: str) -> str | None:
    return shutil.which(program, path=FOLDER / "node_modules/.bin") or shutil.which(program)
