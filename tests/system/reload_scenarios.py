# SPDX-License-Identifier: Apache-2.0
"""Edits of a [peer] section, the links that they keep or end, and edits that would make the next start fail."""
import shutil
import signal

from harness import contains, equal, scenario, until


def configure(scene, peers, more=""):
    sections = "".join(f"[peer p{number}]\n{lines}\n" for number, lines in enumerate(peers))
    return scene.write("a.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n{sections}{more}")


def reload(node, *peers):
    configure(node.scene, peers)
    before = node.log().count("HT-NODE-RELOADED")
    node.signal(signal.SIGHUP)
    until("the node reloads", lambda: node.log().count("HT-NODE-RELOADED") > before)


def links_made(node, peer):
    return node.log().count(f'HT-NODE-UP name="{peer.full}"')


@scenario
def other_times_and_a_file_keep_the_link(scene):
    b, removed = scene.node("b"), scene.node("removed")
    a = scene.node("a", config=configure(scene, [f"address = {b.address()}", f"address = {removed.address()}"]))
    a.sees(b, removed)
    reload(a, f"address = {b.address()}\nsilence = 90s", f"address = {removed.address()}")
    reload(a, "address = file:" + scene.write("peers", b.address() + "\n"))
    a.sees(b)  # The node decides about both links at the same time.
    equal(links_made(a, b), 1, "the number of links to b")


@scenario
def another_name_ends_the_link(scene):
    b = scene.node("b")
    a = scene.node("a", config=configure(scene, [f"address = {b.address()}"]))
    a.sees(b)
    reload(a, f"address = {b.address()}\nname = other@test")
    a.sees()
    reload(a, f"address = {b.address()}\nname = {b.full}")
    a.sees(b)
    equal(links_made(a, b), 2, "the number of links to b")


@scenario
def one_of_two_sections_for_an_address_is_removed(scene):
    b = scene.node("b")
    plain, timed = f"address = {b.address()}", f"address = {b.address()}\nsilence = 90s"
    a = scene.node("a", config=configure(scene, [plain, timed]))
    a.sees(b)
    made = links_made(a, b)
    reload(a, plain)
    a.sees(b)
    equal(links_made(a, b), made, "the number of links to b")


@scenario
def a_client_uses_the_cookie_on_a_unix_socket_that_a_reload_adds(scene):
    address, hidden = "address = unix:" + scene.path("b.peers"), "[node]\nhidden = yes\n"
    b = scene.node("b", config=scene.write("b.conf", f"[security]\ncookie_file = {scene.make_cookie()}\n[listen local]\n{address}\n"))
    a = scene.node("a", config=configure(scene, [], hidden))
    configure(scene, [address], hidden)
    a.signal(signal.SIGHUP)
    until("the client connects", lambda: links_made(a, b) == 1)


@scenario
def an_invalid_peer_changes_nothing(scene):
    b, c = scene.node("b"), scene.node("c")
    right = f"address = {b.address()}"
    a = scene.node("a", config=configure(scene, [right]))
    a.sees(b)
    for wrong, reason in [("address = b:port", "peer b:port"), (right + "\nencryption = tls", "tls_cert_file is not set"),
                          (right + "\nencryption = none\nserver_name = b", "server_name needs"),
                          (right + "\nserver_name = " + "b" * 256, "at most 255 bytes"),
                          ("address = erlang:e@127.0.0.1:1\nname = e", "NAME@HOST")]:
        configure(scene, [f"address = {c.address()}", wrong])
        a.signal(signal.SIGHUP)
        a.logged(reason)
    equal((a.log().count("HT-NODE-RELOAD-FAILED"), a.log().count("HT-NODE-RELOAD-PEER")), (5, 0), "the failed reloads and the changed peers")
    a.sees(b)
    equal(links_made(a, b), 1, "the number of links to b")


def errors_of_reload(node, text):
    """Reloads a configuration file with this text, and returns the errors that the node logs."""
    node.scene.write("a.conf", text)
    before = len(node.log())
    node.signal(signal.SIGHUP)
    until("the reload ends", lambda: any(id in node.log()[before:] for id in ("HT-NODE-RELOADED", "HT-NODE-RELOAD-FAILED")))
    return "\n".join(line for line in node.log()[before:].splitlines() if "level=error" in line)


@scenario
def a_reload_says_if_the_next_start_would_fail(scene):
    base = f"[security]\ncookie_file = {scene.make_cookie()}\n"
    a = scene.node("a", config=scene.write("a.conf", base))
    for wrong, reason in [("[limits]\nheartbeat = 10s", "heartbeat"),
                          ("[trace]\ncollector = nonsense", "collector must be"),
                          ("[plugin p]\npath = " + scene.path("missing.so"), "missing.so"),
                          ("[plugin p]\npath = " + scene.write("text.so", "not a library"), "text.so"),
                          ("[postgres p]\nurl = host=" + scene.dir, "nothing is stored there")]:
        errors = errors_of_reload(a, f"{base}{wrong}\n")
        contains(errors, "the next start would fail")
        contains(errors, reason)
    plugin = shutil.copy(scene.plugin("calculator"), scene.dir)
    equal(errors_of_reload(a, f"{base}[limits]\nheartbeat = 500ms\n[plugin p]\npath = {plugin}\n"), "", "the errors of a valid change")


@scenario
def a_reload_applies_what_it_can_although_the_next_start_would_fail(scene):
    b = scene.node("b")
    a = scene.node("a", config=configure(scene, []))
    configure(scene, [f"address = {b.address()}"], "[limits]\nheartbeat = 10s\n")
    a.signal(signal.SIGHUP)
    a.logged("the next start would fail")
    a.sees(b)


@scenario
def a_reload_reports_peers_that_a_start_would_refuse(scene):
    a = scene.node("a", config=scene.write("a.conf", ""), port=None)
    peer = "[peer p{}]\naddress = unix:" + scene.path("nobody") + "\n"
    contains(errors_of_reload(a, peer.format(0)), "the next start would fail: no cookie")
    contains(errors_of_reload(a, "".join(map(peer.format, range(4097)))), "HT-NODE-RELOAD-FAILED")


@scenario
def a_reload_does_not_miss_the_wiped_cookie_variable(scene):
    with open(scene.make_cookie(), encoding="utf-8") as file:
        scene.env["COOKIE"] = file.read().strip()
    text = "[security]\ncookie_env = COOKIE\n"
    equal(errors_of_reload(scene.node("a", config=scene.write("a.conf", text)), text), "", "the errors of the reload")
