# SPDX-License-Identifier: Apache-2.0
"""Every configuration in the manual, the examples and config/ passes `hardtack start --check --strict`.

A configuration may leave out the node's name and its cookie.  The files that it names are created in the scene.
"""
import re
import shutil
import textwrap
from pathlib import Path

from harness import ROOT, equal, named_scenario

BLOCK = re.compile(r"^ *```(?:ini\n|\n(?=\[\w+[ \w]*\]\n\w+ = ))(.*?)^ *```", re.MULTILINE | re.DOTALL)
EMBEDDED = re.compile(r"^( +)\[node\]\n(?:\1.*\n|\n)*", re.MULTILINE)
PATH_SETTING = re.compile(r"^(\w+_file|pages|directory|program|script|plugin) = (\S+)", re.MULTILINE)
NAME, HOST = "a", "node1.example"
# This is a P-256 public key, whose private key nobody has kept.
PUBLIC_KEY = """-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEYklSmFygiHN2qJnIMdjyLjINTE8r
eEj2wtjUEeImEylFPuxPwlQsIAO0PWlT/G8FLBkNIpsE32ZA0+VIDnIUcg==
-----END PUBLIC KEY-----
"""


def in_the_manual():
    for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md")), *sorted(ROOT.glob("examples/**/README.md"))]:
        for block in BLOCK.findall(page.read_text(encoding="utf-8")):
            yield page, textwrap.dedent(block)


def in_files():
    for path in sorted([*ROOT.glob("examples/**/*.conf"), *ROOT.glob("config/*.conf")]):
        yield path, path.read_text(encoding="utf-8")
    for path in sorted(ROOT.glob("config/*.yaml")):
        for match in EMBEDDED.finditer(path.read_text(encoding="utf-8")):
            yield path, textwrap.dedent(match[0])


def make_files(scene):
    """Returns a valid file for each setting that names one."""
    scene.run("cert", "ca", "ca")
    scene.run("cert", "node", "ca", f"{NAME}@{HOST}")
    scene.run("token", "key", "-o", "token.key")
    Path(scene.path("pages")).mkdir()
    scene.write("pages/index.html", "<p>Ahoy</p>")
    return {
        "tls_ca_file": "ca/ca.pem",
        "tls_cert_file": f"ca/{NAME}@{HOST}.pem",
        "tls_key_file": f"ca/{NAME}@{HOST}.key",
        "token_key_file": "token.key",
        "keys_file": scene.write("login.pub", PUBLIC_KEY),
        "password_file": scene.write("password", "swordfish\n"),
        "headers_file": scene.write("headers", "Authorization: Bearer swordfish\n"),
        "pages": "pages",
        "directory": "kv",
        "program": shutil.which("true"),
        "script": scene.write("script.py", "pass\n"),
        "plugin": scene.plugin("calculator"),
    }


@named_scenario("configurations_of_the_manual", in_the_manual, 30)
@named_scenario("configurations_of_the_examples_and_samples", in_files, 11)
def each_passes_a_strict_check(scene, configurations, at_least):
    files, checked, failures = make_files(scene), 0, []

    def local_file(match):
        setting, path = match.groups()
        if setting.endswith("cookie_file"):
            path = Path(path).name
            if not Path(scene.path(path)).exists():
                scene.run("cookie", "-o", path)
        return f"{setting} = {files.get(setting, path)}"

    cookie = Path(scene.make_cookie()).read_text(encoding="utf-8").strip()
    for source, text in configurations():
        options = [] if re.search(r"^cookie_env|^\[security\]\n(?:[^[].*\n|\n)*?cookie_file", text, re.MULTILINE) else ["--cookie-file", scene.cookie]
        environment = dict.fromkeys(re.findall(r"^\w+_env = (\w+)", text, re.MULTILINE), cookie)
        config = scene.write("checked.conf", PATH_SETTING.sub(local_file, text))
        result = scene.run("start", "--check", "--strict", "--config", config, "--name", NAME, "--hostname", HOST, *options, code=None, env=environment)
        checked += 1
        if not result.ok:
            failures.append(f"{source.relative_to(ROOT)}:\n{text}{result.err}")
    equal("\n".join(failures), "", "the configurations that fail")
    equal(checked >= at_least, True, f"whether {checked} configurations are all that there are")
