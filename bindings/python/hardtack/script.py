# SPDX-License-Identifier: Apache-2.0
"""Runs the node's copy of a script, which is a zip application or one source file, as Python would run the file.

The file itself may already belong to a later release, so nothing here reads it.
"""

import importlib.machinery
import importlib.util
import json
import linecache
import os
import pathlib
import sys
import traceback
import types
import zipfile
import zipimport
from typing import Any

from .schema import SCRIPT_MAIN

COPY_VARIABLE = "HARDTACK_SCRIPT"  # tells the processes of multiprocessing the paths of the copy and of the file


def _execute_source(copy: str, path: str, names: dict[str, Any]) -> None:
    """The services of a script are named after its __file__, so that is the file and not the copy."""
    source = pathlib.Path(copy).read_bytes()
    code = compile(source, path, "exec", dont_inherit=True)
    lines = [line + "\n" for line in importlib.util.decode_source(source).split("\n")]
    linecache.cache[path] = (len(source), None, lines, path)  # An entry without a time is never read again.
    names.update(__file__=path, __package__=None, __loader__=None, __doc__=None)
    exec(code, names)  # noqa: S102


def run_in_worker(names: dict[str, Any]) -> None:
    copy, path = json.loads(os.environ[COPY_VARIABLE])
    _execute_source(copy, path, names)


def _run_source(copy: str, path: str) -> None:
    if path.endswith(".pyz"):
        sys.exit(f"hardtack: {path} is no zip file, or is truncated")
    main = sys.modules["__main__"] = types.ModuleType("__main__")
    # A worker of multiprocessing imports the module of this name.  Without a name it would read the file.
    main.__spec__ = importlib.machinery.ModuleSpec(SCRIPT_MAIN, None)
    os.environ[COPY_VARIABLE] = json.dumps([copy, path])
    sys.path.insert(0, os.path.dirname(os.path.realpath(path)))
    _execute_source(copy, path, vars(main))


def _run_zip(copy: str, path: str) -> None:
    importer = zipimport.zipimporter(copy)
    spec = importer.find_spec("__main__")
    if spec is None:
        sys.exit(f"hardtack: {path} has no __main__.py")
    main = sys.modules["__main__"] = importlib.util.module_from_spec(spec)
    sys.path.insert(0, copy)
    exec(importer.get_code("__main__"), vars(main))  # noqa: S102


def run(descriptor: str, path: str, *arguments: str) -> None:
    """`descriptor` is the number of the open copy, or "-" if the node has none."""
    # Other processes of the program must find the copy too, so its path does not say "self".
    copy = path if descriptor == "-" else f"/proc/{os.readlink('/proc/self')}/fd/{os.dup(int(descriptor))}"
    sys.argv[:] = [path, *arguments]
    if sys.excepthook is sys.__excepthook__:  # The built-in hook takes its source lines from the file.
        sys.excepthook = traceback.print_exception
    (_run_zip if zipfile.is_zipfile(copy) else _run_source)(copy, path)
