# SPDX-License-Identifier: Apache-2.0
"""Containers without an engine.  Each has its own address, host name and volumes, and runs as the Dockerfile's user."""
import contextlib
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
from http.client import HTTPConnection
from pathlib import Path

from discovery import answers_dns, name_server, namespace
from harness import LIMIT_S, ROOT, Failed, Node, equal, until
from harness.store import Bridge

IMAGE = dict(re.findall(r"^(USER|ENTRYPOINT|CMD) (.*)", (ROOT / "Dockerfile").read_text(), re.MULTILINE))
USER = int(IMAGE["USER"].split(":")[0])
START = json.loads(IMAGE["ENTRYPOINT"]) + json.loads(IMAGE["CMD"])
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "--no-new-privs"]
DOMAIN = "default.svc.cluster.local"

# Its arguments are the container's folder, its host name, pairs of a source and a target to mount, "--" and a command.
ENTER = """
root=$0; hostname "$1"; shift
while [ "$1" != -- ]; do mount -n --bind "$1" "$root$2"; shift 2; done; shift
for folder in /var/lib /usr/local/bin /run /etc; do mount -n --rbind "$root$folder" "$folder"; done
exec "$@"
"""


class Engine:
    """A network whose name server answers one name with the addresses of all containers."""

    def __init__(self, scene, service):
        self.scene, self.service, self.network = scene, service, Bridge(scene)
        self.numbers, self.running = itertools.count(1), {}
        self.is_cached = False  # If it is true, the name server keeps its answer.
        self.server = name_server(scene, self.network.address(254), "--addn-hosts=" + scene.write("answers", "", 0o644))
        # A SIGHUP would end the name server before it is ready.
        until("the name server answers", lambda: answers_dns(self.network.address(254)))

    def volume(self, name, owner=USER, mode=0o700):
        path = Path(self.scene.path("volume-" + name))
        path.mkdir(exist_ok=True)
        os.chown(path, owner, USER)
        path.chmod(mode)
        return path

    def start(self, host, mounts, env=None, command=START):
        container = self.running[host] = Container(self, host, mounts, env or {})
        container.process = self.scene.spawn(*container.prefix, *command, log=container.log_path, env=container.env, cwd="/")
        self.scene.nodes.append(container)
        self.publish()
        return container

    def stop(self, *hosts):
        for host in hosts:
            self.running[host].signal(signal.SIGTERM)
        for host in hosts:
            equal(self.running.pop(host).wait(), 0, host + "'s exit status")
        self.publish()

    def publish(self):
        """The name server may still be reading the file after the last signal."""
        if self.is_cached:
            return
        text = "".join(f"{each.ip} {self.service}.{DOMAIN}\n" for each in self.running.values())
        os.rename(self.scene.write("answers.new", text, 0o644), self.scene.path("answers"))
        self.server.send_signal(signal.SIGHUP)

    def await_mesh(self):
        for container in self.running.values():
            container.sees(*(other for other in self.running.values() if other is not container))


class Container(Node):
    def __init__(self, engine, host, mounts, env):
        """`mounts` maps paths in the container to files or folders outside."""
        number = next(engine.numbers)
        super().__init__(engine.scene, f"{host}.{number}")
        self.full, self.ip = "node@" + host, engine.network.address(number)
        self.env = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", **env}
        mounts = {"/usr/local/bin/hardtack": self.program, "/run/hardtack": engine.volume(f"run-{number}"), **mounts}
        self.socket = f"{mounts['/run/hardtack']}/hardtack.sock"
        root = Path(self.scene.path(self.name))
        for folder in "etc", "var/lib":
            (root / folder).mkdir(parents=True)
        shutil.copy("/etc/ld.so.cache", root / "etc")
        (root / "etc/passwd").write_text(f"hardtack:x:{USER}:{USER}::/var/lib/hardtack:/bin/sh\n")
        (root / "etc/resolv.conf").write_text(f"nameserver {engine.network.address(254)}\noptions ndots:5\nsearch {DOMAIN} cluster.local\n")
        self.prefix = [*engine.network.machine(number), *namespace("mu"), "sh", "-ec", ENTER, root, host]
        for target, source in mounts.items():
            point = root / target[1:]
            point.parent.mkdir(parents=True, exist_ok=True)
            (point.mkdir if os.path.isdir(source) else point.touch)()
            self.prefix += [source, target]
        self.prefix += ["--", *AS_USER]

    def output(self, *command):
        done = subprocess.run(command, env=self.env, capture_output=True, text=True, timeout=2 * LIMIT_S, check=False)
        equal(done.returncode, 0, done.stderr)
        return done.stdout

    def execute(self, *command):
        """Runs a command in the running container, and returns its output."""
        return self.output("nsenter", "-t", str(self.process.pid), "-m", "-n", "-u", *AS_USER, *command)

    def succeeds(self, *command):
        with contextlib.suppress(Failed):
            return os.path.exists(self.socket) and self.execute(*command) is not None
        return False

    def request(self, port, path, body=None, headers=None):
        """Returns the status and the body of an HTTP request.  The status is 0 if nothing answers."""
        if self.process.poll() is not None:
            raise Failed(f"{self.name} has ended")
        http = HTTPConnection(self.ip, port, timeout=LIMIT_S)
        try:
            http.request("POST" if body else "GET", path, body, headers or {})
            answer = http.getresponse()
            return answer.status, answer.read().decode()
        except OSError:
            return 0, ""
        finally:
            http.close()
