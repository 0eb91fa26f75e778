# SPDX-License-Identifier: Apache-2.0
"""The JSON of typed services, against protobuf's own printer."""
import glob
import os
import subprocess
import sys

from harness import LIMIT_S, Failed, Skipped, scenario

SOURCES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "json")
INCLUDE = os.path.join(SOURCES, "../../../include")
KNOWN = [f"google/protobuf/{name}.proto"
         for name in ("any", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers")]


def run(scene, *command):
    done = subprocess.run(command, cwd=scene.dir, env={**scene.env, "PYTHONPATH": scene.dir},
                          capture_output=True, text=True, timeout=5 * LIMIT_S, check=False)
    if done.returncode != 0:
        raise Failed(f"{command[0]}: {done.stdout}{done.stderr}")


def python_with_protobuf():
    """Returns our interpreter, or skips the test if it lacks protobuf."""
    if subprocess.run([sys.executable, "-c", "import google.protobuf"], capture_output=True, check=False).returncode != 0:
        raise Skipped("needs protobuf, which scripts/pytest installs")
    return sys.executable


def build_mirror(scene):
    if not os.path.exists("/usr/include/" + KNOWN[0]):
        raise Skipped("needs libprotobuf-dev, for protobuf's own .proto files")
    protoc = ["protoc", "-I" + SOURCES, "-I/usr/include", "sample.proto"]
    run(scene, *protoc, "--python_out=.")
    run(scene, *protoc, *KNOWN, "--c_out=.")
    run(scene, "cc", "-shared", "-fPIC", "-I.", "-I" + INCLUDE, "-I" + scene.build, "-o", "mirror.so",
        SOURCES + "/mirror.c", *glob.glob(scene.dir + "/**/*.c", recursive=True), "-lprotobuf-c")
    os.chmod(scene.path("mirror.so"), 0o700)
    return scene.path("mirror.so")


@scenario
def json_of_protobufs_printer(scene):
    """Seeded messages arrive unchanged, and so does our own output when it is sent back."""
    python = python_with_protobuf()
    config = scene.write("a.conf", "[gateway]\naddress = 127.0.0.1\nport = any\npublic = mirror\n"
                                   "messages_per_second = 100000\nmessages_burst = 100000\n")
    node = scene.node("a", "--load", build_mirror(scene), "--cookie-file", scene.make_cookie(), config=config)
    run(scene, python, SOURCES + "/printer.py", str(node.gateway),
        os.environ.get("JSON_SEED", "1"), os.environ.get("JSON_COUNT", "150"))
    node.stop()
