# SPDX-License-Identifier: Apache-2.0
"""Preloads hash_cache.c into the nodes under test, so that each cookie is hashed only once.

Argon2id would otherwise take half of a scenario's CPU time.  Sanitizer builds do not include the library.
"""
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from .build import build

LIBRARY = pytest.StashKey[Path]()
# These tests run without the library, exactly as users run the product.  They inspect its keys, memory, descriptors or
# libraries, or use a sanitizer.  The seeds of tests/threads must also be reproducible outside pytest.
WITHOUT = re.compile(r"\.cc?::|^scripts/|^tests/threads/|^tests/system/(test_|soak|host_|container_|manual_)|test_install|"
                     r"::.*(cookie|secret|memory|descriptor|sanitizer|while_starting|demo)")


def pytest_collection_finish(session: pytest.Session) -> None:
    if (built := build() / "tests/runner/hash_cache.so").exists():
        # The library is copied, because some nodes run as a user who cannot read the build.
        folder = tempfile.TemporaryDirectory(prefix="hth-", dir="/tmp")
        session.config.add_cleanup(folder.cleanup)
        session.config.stash[LIBRARY] = library = Path(shutil.copy(built, folder.name))
        for path in library, library.parent:
            path.chmod(0o755)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        if (library := item.config.stash.get(LIBRARY, None)) and not WITHOUT.search(item.nodeid) and "LD_PRELOAD" not in os.environ:
            patch.setenv("LD_PRELOAD", str(library))
            patch.setenv("HT_HASH_CACHE", str(library.parent))
        yield
