#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""usage: libraries.py BUILD

Each library exports what its headers declare, and nothing else; the program
exports those of all of them, for its plugins.  Programs that are not
written in C can load the libraries while they run.  No add-on has its own copy
of the private functions that libhardtack shares.
"""
import glob
import os
import re
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# Headers that are not of libhardtack itself.
LIBRARIES = {"gateway": "hardtack-gateway", "token": "hardtack-gateway", "raft": "hardtack-raft", "kv": "hardtack-raft",
             "entity.h": "hardtack-entity", "jobs.h": "hardtack-entity", "postgres": "hardtack-postgres", "test": "hardtack-test"}


def offered(build):
    """library -> the functions and objects that its headers declare."""
    names = {}
    for path in glob.glob(ROOT + "/include/hardtack/*.h") + glob.glob(build + "/hardtack/*.pb-c.h"):
        with open(path, encoding="utf-8") as f:
            text = re.sub(r"/\*.*?\*/", "", f.read(), flags=re.S)
        name = os.path.basename(path)
        library = LIBRARIES.get(name) or LIBRARIES.get(name.split(".")[0], "hardtack")
        found = re.findall(r"^#define \w+ (ht_pb_\w+)$", text, re.M) if path.endswith(".pb-c.h") else \
            re.findall(r"\bHT_API\b[^;(]*?\b(ht_\w+)\s*[(;]", text)
        names.setdefault(library, set()).update(found)
    return names


def exported(path, table="-D"):
    out = subprocess.run(["nm", table, "--defined-only", path], check=True, capture_output=True, text=True).stdout
    # The libraries call each other by the second name ht__NAME of a function ht_NAME (mk/libraries.mk).
    return {line.split()[-1].split("@")[0] for line in out.splitlines() if line and " A " not in line and " ht__" not in line}


def copies(build):
    """Describes each shared private function that an add-on defines again, or that the program does not export to add-ons."""
    def symbols(*args):
        return subprocess.run(["nm", "--defined-only", *args], check=True, capture_output=True, text=True).stdout

    def shared(path):
        return {"hti_" + name for name in re.findall(r" T ht___(\w+)", symbols("-D", path))}

    ours = shared(build + "/libhardtack.so") | {"hti_alloc"}
    return ["hardtack does not share " + name for name in sorted(ours - shared(build + "/bin/hardtack"))] + \
        ["%s has a copy of %s" % (os.path.basename(path), name) for path in sorted(glob.glob(build + "/libhardtack-*.so"))
         for name in sorted(ours.intersection(symbols(path).split()))]


def load(path):
    """As an interpreter does it, with many libraries loaded before."""
    code = "import ctypes, sys, ssl, sqlite3; ctypes.CDLL(sys.argv[1]).ht_version"
    p = subprocess.run([sys.executable, "-c", code, path], capture_output=True, text=True,
                       env={**os.environ, "LD_LIBRARY_PATH": os.path.dirname(path)})
    return p.stderr.strip().splitlines()[-1:] if p.returncode else []


def difference(what, has, should):
    return ["%s does not export %s" % (what, name) for name in sorted(should - has)] + \
        ["%s exports %s, which is in no header of it" % (what, name) for name in sorted(has - should)]


def main():
    build = os.path.abspath(sys.argv[1])
    names = offered(build)
    # That one is static, and has the others in it.
    wrong = ["libhardtack-test.a lacks " + name for name in
             sorted(names.pop("hardtack-test") - exported(build + "/libhardtack-test.a", "-g"))]
    for library, should in sorted(names.items()):
        path = "%s/lib%s.so" % (build, library)
        wrong += difference(os.path.basename(path), exported(path), should)
        if "asan" not in build and "tsan" not in build:  # a sanitizer must be loaded first
            wrong += load(path)
    program = {name for name in exported(build + "/bin/hardtack") if name.startswith(("ht_", "hti_"))}
    wrong += difference("hardtack", program, set().union(*names.values()))
    wrong += copies(build)
    print("\n".join(wrong) or "%d functions of %d libraries" % (len(program), len(names)))
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
