# SPDX-License-Identifier: Apache-2.0
"""A hook for MkDocs that shows the Makefile's version in the heading of every page."""
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig


def on_config(config: MkDocsConfig) -> None:
    makefile = (Path(__file__).resolve().parent.parent / "Makefile").read_text()
    [version] = re.findall(r"^VERSION\s*:?=\s*(\S+)", makefile, re.MULTILINE)
    config.site_name += f" {version}"
