# SPDX-License-Identifier: Apache-2.0
"""Certificates for the web servers that tests start."""
import os
import shutil
import subprocess

from harness import Skipped


def certificate(scene, name, valid_for="IP:127.0.0.1"):
    """Returns the paths of a self-signed certificate and of its key."""
    if shutil.which("openssl") is None:
        raise Skipped("no openssl")
    paths = scene.path(name + ".pem"), scene.path(name + ".key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=" + name, "-addext", "subjectAltName=" + valid_for, "-days", "2",
                    "-out", paths[0], "-keyout", paths[1]], check=True, capture_output=True)
    os.chmod(paths[0], 0o644)
    return paths
