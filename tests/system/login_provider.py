# SPDX-License-Identifier: Apache-2.0
"""Controls the OpenID provider of tests/logins/provider.mjs."""
import base64
import fcntl
import filecmp
import http.client
import json
import os
import shutil
import ssl
import subprocess
import time

from harness import LIMIT_S, Skipped, equal
from harness.network import outside

SOURCES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../logins")
MODULES = os.path.abspath(os.path.join(SOURCES, "../../build/logins"))


def install():
    if shutil.which("node") is None or shutil.which("npm") is None:
        raise Skipped("no node or no npm")
    os.makedirs(MODULES, exist_ok=True)
    with open(os.path.join(MODULES, "lock"), "w", encoding="utf-8") as lock, outside():
        fcntl.flock(lock, fcntl.LOCK_EX)
        wanted, done = os.path.join(SOURCES, "package-lock.json"), os.path.join(MODULES, "installed.json")
        if os.path.exists(done) and filecmp.cmp(wanted, done, shallow=False):
            return
        for name in ("package.json", "package-lock.json", ".npmrc"):
            shutil.copy(os.path.join(SOURCES, name), MODULES)
        if subprocess.run(["npm", "ci", "--silent", "--no-audit", "--no-fund"], cwd=MODULES, check=False).returncode:
            raise Skipped("oidc-provider is not to be had from npm")
        shutil.copy(wanted, done)


class Provider:
    def __init__(self, scene, *keys, tls=()):
        install()
        self.tls = tls
        self.process = subprocess.Popen(["node", os.path.join(SOURCES, "provider.mjs"), MODULES, *tls], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        scene.cleanups.append(self.end)
        self.url = self.read()
        self.do("keys", *keys)

    def read(self):
        return json.loads(self.process.stdout.readline())

    def do(self, *command):
        print(json.dumps(command), file=self.process.stdin, flush=True)
        return self.read()

    def end(self):
        self.process.kill()
        self.process.wait()

    def issue(self, scope="read"):
        """An access token from the provider's own endpoint, for the client alice."""
        address = self.url.split("//")[1]
        connection = http.client.HTTPSConnection(
            address, timeout=LIMIT_S, context=ssl.create_default_context(cafile=self.tls[0])
        ) if self.tls else http.client.HTTPConnection(address, timeout=LIMIT_S)
        connection.request("POST", "/token", "grant_type=client_credentials&scope=" + scope, {
            "Authorization": "Basic " + base64.b64encode(b"alice:secret").decode(),
            "Content-Type": "application/x-www-form-urlencoded"})
        answer = connection.getresponse()
        body = json.load(answer)
        connection.close()
        equal(answer.status, 200, str(body))
        return body["access_token"]

    def forge(self, key="rsa-1", alg="RS256", header=None, raw="", **claims):
        """A token with these claims.  None leaves a member out, and raw is appended to the members."""
        def present(members):
            return {name: value for name, value in members.items() if value is not None}
        claims = present({"iss": self.url, "aud": "shop", "sub": "alice", "exp": int(time.time()) + 3600, **claims})
        return self.do("sign", key, present({"alg": alg, "kid": key, **(header or {})}),
                       json.dumps(claims)[:-1] + raw + "}")
