# SPDX-License-Identifier: Apache-2.0
"""Creates certificates for servers and peers with the openssl command."""
import os

from .node import Scene
from .process import find_program, must


def openssl(*args: str) -> str:
    return must(find_program("openssl"), *args).out


def certificate(scene: Scene, name: str, valid_for: str = "IP:127.0.0.1", *, by: tuple[str, str] | None = None,
                extension: str = "") -> tuple[str, str]:
    """Creates a certificate, and returns its path and the path of its key.

    The certificate is self-signed, unless `by` gives the certificate and key of an authority.
    """
    paths = scene.path(name + ".pem"), scene.path(name + ".key")
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
            "-subj", "/CN=" + name, "-addext", "subjectAltName=" + valid_for, "-out", paths[0], "-keyout", paths[1],
            *(["-CA", by[0], "-CAkey", by[1]] if by else []), *(["-addext", extension] if extension else []))
    os.chmod(paths[0], 0o644)
    return paths
