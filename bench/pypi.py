# SPDX-License-Identifier: Apache-2.0
"""Installs the Python packages that Hardtack is compared with into virtual environments under build/."""

import subprocess
import sys
from pathlib import Path

TOOLS = Path(__file__).resolve().parent.parent / "build/python-bench"
PEERS = "grpcio==1.86.1", "msgspec==0.23.0", "pyzmq==27.3.0"


def install(folder: Path, python: str, *packages: str) -> None:
    """Creates a virtual environment with these packages, unless an earlier run has done so."""
    mark, stamp = folder / "installed", " ".join((python, *packages))
    if not mark.exists() or mark.read_text() != stamp:
        subprocess.run([python, "-m", "venv", "--clear", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *packages], check=True)
        mark.write_text(stamp)


def install_peers() -> None:
    install(TOOLS, sys.executable, *PEERS)
