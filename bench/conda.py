# SPDX-License-Identifier: Apache-2.0
"""Fetches the contestants that come from conda-forge, because Debian lacks them or has an old release."""
import shutil
import subprocess
from pathlib import Path


def fetch_newest(package: str, folder: Path) -> None:
    """Installs or updates the package in that folder, if that is possible."""
    if not shutil.which("micromamba"):
        print(f"# micromamba is not installed, so the newest {package} is not fetched", flush=True)
        return
    action = "update" if any(folder.glob(f"conda-meta/{package}-*.json")) else "create"
    command = ["micromamba", action, "--quiet", "--yes", "--prefix", str(folder), "--override-channels", "--channel", "conda-forge"]
    try:
        subprocess.run([*command, package], check=True, timeout=600)
    except subprocess.SubprocessError as error:
        print(f"# the newest {package} could not be fetched: {error}", flush=True)
