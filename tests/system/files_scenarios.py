# SPDX-License-Identifier: Apache-2.0
"""Files as people save them, and hosts that are not a whole machine."""
import codecs
import os
import shutil
import subprocess

from harness import LIMIT_S, Skipped, contains, equal, scenario

USER = 4697
AS_USER = ["setpriv", "--reuid", str(USER), "--regid", str(USER), "--clear-groups"]

SAVED_AS = {
    "mark": lambda text: codecs.BOM_UTF8 + text.encode(),
    "notepad": lambda text: text.replace("\n", "\r\n").rstrip().encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "cr": lambda text: text.replace("\n", "\r").encode(),
    "copied": lambda text: "".join(f"\u00a0 {line}\u200b\n" for line in text.splitlines()).encode(),
}


def save(scene, name, data, mode=0o600):
    with open(scene.path(name), "wb") as out:
        out.write(data)
    os.chmod(scene.path(name), mode)
    return scene.path(name)


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


@scenario
def files_as_editors_save_them(scene):
    """A node whose files are all saved in one of these ways joins a node with clean files."""
    scene.run("cert", "ca", "tls")
    for name in ("hub", *SAVED_AS):
        scene.run("cert", "node", "tls", name + "@test")
    scene.run("token", "key", "-o", "key")
    hub = scene.node("hub", "--encryption", "tls", "--tls-cert", "tls/hub@test.pem",
                     "--tls-key", "tls/hub@test.key", "--tls-ca", "tls/ca.pem")
    others = []
    for name, encode in SAVED_AS.items():
        sources = {"cookie": "cookie", "pem": f"tls/{name}@test.pem", "key": f"tls/{name}@test.key",
                   "ca": "tls/ca.pem", "token": "key"}
        for kind, source in sources.items():
            save(scene, f"{name}.{kind}", encode(read(scene.path(source))))
        peers = save(scene, name + ".peers", encode(f"# the cluster\n{hub.address()} # the hub\n"))
        config = save(scene, name + ".conf", encode(
            f"# a node\n[security]\ncookie_file = \"{name}.cookie\" # secret\nencryption = tls\n"
            f"tls_cert_file = ~/{name}.pem\ntls_key_file = {name}.key\ntls_ca_file = {name}.ca\n"
            f"[peer all]\naddress = file:{peers}\n"))
        others.append(scene.node(name, config=config, port=None))
        token = scene.run("token", "issue", "--user", "ann", "--key-file", name + ".token").out
        contains(scene.run("token", "inspect", "--key-file", "key", stdin=encode(token)).out, "ann")
    hub.sees(*others)


@scenario
def files_that_are_refused_name_the_cause(scene):
    cookie = read(scene.make_cookie())
    for data, words in ((cookie.encode("utf-32"), "bad:1: a NUL byte"),
                        (f'"{cookie.strip()}"\n'.encode(), "contains quotes"),
                        (b"{\\rtf1\\ansi " + cookie.encode(), "rich text"),
                        (cookie.encode() + cookie.encode("utf-16"), "bad:2: a NUL byte")):
        contains(scene.run("cookie", "check", save(scene, "bad", data), code=1).err, words)
    scene.run("cert", "ca", "tls")
    scene.run("cert", "node", "tls", "a@test")
    for data, words in ((b"\x30\x82\x01\x00", "not DER"), (b"nothing\n", "BEGIN CERTIFICATE")):
        contains(scene.run("start", "--no-config", "--name", "a", "--hostname", "test", "--tls-cert", "tls/a@test.pem",
                           "--tls-key", "tls/a@test.key", "--tls-ca", save(scene, "ca", data), code=1).err, words)


def in_utf16(text):
    """Returns the text in both byte orders, with and without a byte order mark."""
    return [(mark + text).encode(encoding) for mark in ("", "\ufeff") for encoding in ("utf-16-le", "utf-16-be")]


@scenario
def files_in_utf16_are_refused(scene):
    advice = ":1: a NUL byte; the file is binary, or a part of it is in UTF-16; save it as plain text in UTF-8"
    cookie = read(scene.make_cookie())

    def check(config):
        return scene.run("start", "--check", "--config", save(scene, "a.conf", config), code=None).err

    start = "[node]\nname = a\nhostname = test\n[security]\n"
    ours, ractors = start + "cookie_file = bad\n", start + f"cookie_file = {scene.cookie}\nractor_cookie_file = bad\n"
    for data in in_utf16(ours):
        contains(check(data), "a.conf" + advice)
    for data in in_utf16(cookie) + in_utf16(cookie.strip()):
        contains(scene.run("cookie", "check", save(scene, "bad", data), code=1).err, "bad" + advice)
        for config in ours, ractors:
            contains(check(config.encode()), "bad" + advice)
    for data in in_utf16("\u043f\u0430\u0440\u043e\u043b\u044c" * 8)[2:]:  # no byte of these is NUL
        save(scene, "bad", data)
        contains(check(ractors.encode()), "bad is in UTF-16; save it as plain text in UTF-8")
    for number, data in enumerate(in_utf16("127.0.0.1:1\r\n")):
        scene.node(f"n{number}", "--connect", "file:" + save(scene, f"peers{number}", data)).logged(f"peers{number}" + advice)


@scenario
def a_weak_cookie_in_utf16_is_reported(scene):
    """Its bytes stay the cookie, because the other nodes of its cluster use the same bytes."""
    for number, data in enumerate(in_utf16("secret\r\n") + in_utf16("\u043f\u0430\u0440\u043e\u043b\u044c")[2:]):
        node = scene.node(f"n{number}", "--weak-cookie", "--cookie-file", save(scene, f"cookie{number}", data))
        node.logged("UTF-16 or invisible characters are part of the cookie")
        node.stop()


@scenario
def a_weak_cookie_of_random_bytes_is_not_reported(scene):
    """Such a cookie may contain a NUL, as UTF-16 does."""
    cookie = save(scene, "cookie", bytes.fromhex("93e100ab5f7c80d4"))
    equal(scene.run("start", "--check", "--strict", "--no-config", "--name", "a", "--weak-cookie", "--cookie-file", cookie).err, "")


@scenario
def a_store_under_a_literal_name_is_kept(scene):
    def start(directory):
        config = scene.write("a.conf", f"[kv]\ndirectory = {directory}\nbootstrap = yes\n")
        return scene.node("a", "--cookie-file", scene.make_cookie(), config=config)

    node = start("kv")
    node.run("kv", "put", "motd", "Ahoy")
    node.stop()
    node = start("kv # on the fast disk")
    equal(node.run("kv", "get", "motd").out.strip(), "Ahoy")
    node.stop()
    equal("HT-CONFIG-LITERAL" in node.log(), False, "a warning")
    os.rename(scene.path("kv"), scene.path("kv # on the fast disk"))
    node = start("kv # on the fast disk")
    equal(node.run("kv", "get", "motd").out.strip(), "Ahoy")
    node.logged("HT-CONFIG-LITERAL")
    contains(node.log(), "a.conf:2")


@scenario
def a_weak_cookie_keeps_its_bytes(scene):
    """The other nodes of its cluster have the mark as a part of their cookie."""
    marked = save(scene, "marked", codecs.BOM_UTF8 + b"secret\n")
    scene.env["COOKIE"] = "\ufeffsecret"
    a = scene.node("a", "--weak-cookie", config=scene.write("a.conf", "[security]\ncookie_env = COOKIE\n"))
    b = scene.node("b", "--weak-cookie", "--cookie-file", marked, "--connect", a.address())
    a.sees(b)
    b.logged("byte order mark")


def program_for_user(scene):
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        raise Skipped("needs root and setpriv, to run as another user")
    os.chmod(scene.dir, 0o755)
    return shutil.copy(scene.program, scene.path("hardtack"))


def attempt(scene, *command):
    done = subprocess.run(command, env=scene.env, capture_output=True, text=True, timeout=LIMIT_S, check=False)
    return done.stdout + done.stderr


@scenario
def secrets_that_belong_to_root(scene):
    check = [*AS_USER, program_for_user(scene), "cookie", "check", scene.make_cookie()]
    for owner, mode, words in ((0, 0o440, "good"), (0, 0o444, "give it a group"), (0, 0o460, "by others"),
                               (USER, 0o440, "chmod 600")):
        os.chown(scene.cookie, owner, USER)
        os.chmod(scene.cookie, mode)
        contains(attempt(scene, *check), words)


@scenario
def secrets_in_a_secret_volume(scene):
    """The kubelet links each name into a hidden directory, and mounts the volume read-only."""
    check = [*AS_USER, program_for_user(scene), "cookie", "check"]
    volume = scene.path("volume")
    os.makedirs(volume + "/..2026_01_02_03_04_05.6")
    os.symlink("..2026_01_02_03_04_05.6", volume + "/..data")
    os.symlink("..data/cookie", volume + "/cookie")
    for path in (volume, volume + "/..data"):
        os.chmod(path, 0o755)
    for name in ("volume/..data/cookie", "volume/other"):
        scene.write(name, read(scene.make_cookie()), 0o644)
    mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"', volume]
    if not shutil.which("unshare") or attempt(scene, *mounted, "echo", "yes") != "yes\n":
        raise Skipped("needs a mount namespace")
    contains(attempt(scene, *mounted, *check, volume + "/cookie"), "good")
    contains(attempt(scene, *mounted, *check, volume + "/other"), "by others")
    contains(attempt(scene, *check, volume + "/cookie"), "by others")


@scenario
def commands_find_a_node_without_a_runtime_directory(scene):
    if os.access("/run/hardtack", os.F_OK) or os.access(f"/run/user/{os.geteuid()}/hardtack.sock", os.F_OK):
        raise Skipped("this machine has a node of its own")
    del scene.env["XDG_RUNTIME_DIR"]
    scene.env["TMPDIR"] = scene.dir
    directory = scene.path(f"hardtack-{os.geteuid()}")
    start = [scene.program, "start", "--no-config", "--name", "a", "--hostname", "test"]

    def log_of_start(then):
        with subprocess.Popen(start, env=scene.env, stderr=subprocess.PIPE, text=True) as node:
            try:
                log = ""
                for line in node.stderr:
                    log += line
                    if "HT-NODE-READY" in line:
                        then()
                        break
                return log
            finally:
                node.kill()

    def found_while_private():
        equal(scene.run("status", "--json").json()["name"], "a@test")
        os.chmod(directory, 0o777)
        contains(scene.run("status", code=None).err, "cannot connect")

    contains(log_of_start(found_while_private), "HT-NODE-READY")
    contains(log_of_start(lambda: None), "not this user's alone")


@scenario
def threads_follow_the_affinity_mask(scene):
    if len(os.sched_getaffinity(0)) < 2 or not shutil.which("taskset"):
        raise Skipped("needs two processors and taskset")
    config = scene.write("a.conf", "[gateway]\naddress = 127.0.0.1\nport = any\n")
    node = scene.node("a", prefix=["taskset", "-c", str(min(os.sched_getaffinity(0)))], config=config, port=None)
    node.logged("HT-GATEWAY-READY")
    contains(node.log(), " loops=1\n")  # the gateway has one for each scheduler
