# SPDX-License-Identifier: Apache-2.0
"""The chat on real nodes: users on several of them, logins, nodes that die."""
import concurrent.futures
import json
import os
import re
import signal
import subprocess

from harness import LIMIT_S, ROOT, Failed, contains, equal, named_scenario, scenario, until
from harness.web import Closed, WebSocket, call

CONFIG = """[security]
cookie_file = %(cookie)s
[limits]
redial_max = 200ms
heartbeat = 500ms
silence = 3s
[gateway]
port = any
token_key_file = %(key)s
public = send chat-login
pages = %(pages)s
origins = *
[plugin chat]
path = %(folder)s/chat_plugin.so
[plugin login]
path = %(folder)s/login_plugin.so
args = %(key)s
[clients players]
claim = *
targets = send chat
"""


class Chat:
    """Nodes of a chat, in a scene; each is a member of the store."""

    def __init__(self, scene, names="abc"):
        self.scene = scene
        self.key = scene.path("token.key")
        scene.run("token", "key", "-o", self.key)
        self.config = scene.write("chat.conf", CONFIG % {
            "cookie": scene.make_cookie(), "key": self.key,
            "folder": os.path.join(scene.build, "examples", "chat"),
            "pages": os.path.join(ROOT, "examples", "chat",
                                  "page")})
        self.nodes = {}
        for name in names:
            node = self.start(name)
            if name != names[0]:
                self.nodes[names[0]].run("raft", "add", node.full, limit=90)

    def start(self, name):
        """Also again, with what the node has on its disk."""
        args = ["--kv-directory", self.scene.path(name + ".kv")]
        for other in self.nodes.values():
            args += ["--connect", other.address()]
        if not self.nodes:
            args.append("--kv-bootstrap")
        node = self.scene.node(name, *args, config=self.config)
        node.sees(*self.nodes.values())
        self.nodes[name] = node
        node.run("call", "chat-operator", "Gateway", json.dumps(
            {"address": "localhost:%d" % node.gateway}))
        return node

    def kill(self, name):
        self.nodes.pop(name).kill()

    def token(self, user):
        return self.scene.run("token", "issue", "--key", self.key, "--user",
                              user).out.strip()

    def user(self, name, at="a", last="0"):
        return User(self.nodes[at].gateway, name, self.token(name), last)


class User:
    """A client that is attached, and keeps what it hears."""

    def __init__(self, port, name, token, last="0"):
        self.name, self.token, self.last = name, token, last
        self.messages = []
        self.gap, self.kicked, self.missed = False, None, 0
        self.people, self.gateways, self.count = {}, [], 0
        self.replies = {}
        self.asked = 0
        self.ws = WebSocket(port)
        self.ws.send(type="login", token=token)
        equal(self.ask("Attach", last=last)["user"], name)
        self.hear_until("what was missed", lambda: self.missed)

    def hear(self, limit=LIMIT_S):
        m = self.ws.get(limit)
        if m["type"] in ("reply", "error") and "msg_id" in m:
            self.replies[m["msg_id"]] = m
            return
        if m["type"] != "message":
            raise Failed("%s heard %r" % (self.name, m))
        method, p = m["method"], m["payload"]
        if method == "Message":
            self.messages.append(p)
            self.last = p["id"]
        elif method == "Missed":
            self.messages += p["messages"]
            self.gap, self.last = p["gap"], p["last"]
            self.missed += 1
        elif method == "Online":
            self.people = {one["user"]: one["node"] for one in p["people"]}
            self.count, self.gateways = p["count"], p["gateways"]
        elif method == "Kicked":
            self.kicked = p["reason"]
        else:
            raise Failed("%s heard %r" % (self.name, m))

    def hear_until(self, what, fn):
        while not fn():
            try:
                self.hear()
            except (TimeoutError, OSError, Closed) as e:
                if fn():
                    return
                raise Failed("%s: never: %s; heard %r" % (self.name, what,
                                                         self.texts())) from e

    def raw(self, method, **fields):
        self.asked += 1
        key = "m%d" % self.asked
        self.ws.send(to="chat", method=method, payload=fields, msg_id=key)
        self.hear_until(method, lambda: key in self.replies)
        return self.replies.pop(key)

    def ask(self, method, **fields):
        def tried():
            reply = self.raw(method, **fields)
            if reply["type"] == "error":
                if not re.search("try again|no_leader", reply["reason"]):
                    raise Failed("%s: %s: %r" % (self.name, method, reply))
                return None
            return reply
        return until("%s: %s" % (self.name, method), tried)["payload"]

    def say(self, text, channel="normal", key=None):
        return self.ask("Say", channel=channel, text=text,
                        key=key or os.urandom(8).hex())["id"]

    def refused(self, method, **fields):
        reply = self.raw(method, **fields)
        equal(reply["type"], "error", "answer")
        return reply["code"], reply["reason"]

    def texts(self):
        return [m["text"] for m in self.messages]

    def ids(self):
        return {m["text"]: m["id"] for m in self.messages}

    def hears(self, *texts):
        """Those and no others, in that order."""
        self.hear_until("%r" % (texts,), lambda: len(self.messages) >= len(texts))
        equal(self.texts(), list(texts), self.name + " heard")

    def silent(self):
        """What was on its way has come: an answer came behind it."""
        self.raw("Say")


# ---- talking


@scenario
def talk(scene):
    chat = Chat(scene)
    alice, bob = chat.user("alice", "a"), chat.user("bob", "b")
    carol = chat.user("carol", "c")
    first = alice.say("hello")
    bob.hears("hello")
    second = bob.say("hi")
    third = carol.say("to everybody", "world")
    for who in (alice, bob, carol):
        who.hears("hello", "hi", "to everybody")
        equal(who.ids(), {"hello": first, "hi": second,
                          "to everybody": third}, who.name)
    equal([m["channel"] for m in bob.messages], ["normal", "normal", "world"])
    equal(bob.messages[0]["from"], "alice")
    bob.hear_until("who is online", lambda: bob.people == {
        "alice": chat.nodes["a"].full, "bob": chat.nodes["b"].full,
        "carol": chat.nodes["c"].full})
    equal((bob.count, len(bob.gateways)), (3, 3))


@scenario
def guilds(scene):
    chat = Chat(scene, "ab")
    alice, bob = chat.user("alice", "a"), chat.user("bob", "b")
    equal(alice.ask("JoinGuild", guild="red")["guild"], "red")
    equal(bob.refused("Say", channel="guild:red", text="x", key="k")[0],
          "HT_EARGS")
    alice.say("only red", "guild:red")
    alice.hears("only red")
    bob.silent()
    equal(bob.texts(), [])
    # Who joins gets what was said there lately.
    bob.ask("JoinGuild", guild="red")
    bob.hears("only red")
    bob.say("me too", "guild:red")
    for who in (alice, bob):
        who.hears("only red", "me too")
    bob.ask("JoinGuild", guild="")
    alice.say("again", "guild:red")
    alice.hears("only red", "me too", "again")
    bob.silent()
    equal(bob.texts(), ["only red", "me too"])


@scenario
def private(scene):
    chat = Chat(scene, "ab")
    alice, bob = chat.user("alice", "a"), chat.user("bob", "b")
    carol = chat.user("carol", "b")
    alice.say("psst", "@bob")
    bob.hears("psst")
    equal((bob.messages[0]["from"], bob.messages[0]["channel"]),
          ("alice", "@bob"))
    bob.say("yes?", "@alice")
    alice.hears("psst", "yes?")
    # The same again is the same.
    one = alice.say("once", "@bob", key="once")
    equal(alice.say("once", "@bob", key="once"), one)
    bob.hears("psst", "yes?", "once")
    # Bob is away, and comes back for what he missed.
    bob.ws.drop()
    alice.say("later", "@bob")
    bob = chat.user("bob", "a", bob.last)
    bob.hears("later")
    carol.silent()
    equal(carol.texts(), [])


# ---- logins


@named_scenario("second-login")
def second_login(scene):
    chat = Chat(scene)
    alice, bob = chat.user("alice", "a"), chat.user("bob", "b")
    alice.say("one")
    bob.say("secret", "@alice")
    alice.hears("one", "secret")
    for where in ("a", "b", "c"):
        other = chat.user("alice", where)
        other.hears("one", "secret")
        alice.hear_until("the kick", lambda: alice.kicked is not None)
        try:
            while True:
                alice.hear()
        except Closed as e:
            equal(e.code, 1000)
        alice = other
    bob.hear_until("two are online", lambda: bob.people == {
        "alice": chat.nodes["c"].full, "bob": chat.nodes["b"].full})
    alice.say("still here")
    bob.hears("one", "secret", "still here")


@scenario
def passwords(scene):
    chat = Chat(scene, "ab")

    def ask(user, password, at="a"):
        def tried():
            status, _, body = call(chat.nodes[at].gateway, "chat-login/Login",
                                   {"user": user, "password": password})
            return status != 504 and (status, body)  # the store elects
        return until("an answer", tried)

    # A new name is an account from then on, on every node.
    equal(ask("alice", "correct horse")[0], 200)
    status, body = ask("alice", "wrong horse", "b")
    equal((status, body["error"]["code"]), (403, "HT_EDENIED"))
    status, body = ask("alice", "correct horse", "b")
    User(chat.nodes["a"].gateway, "alice", body["token"]).say("hello")
    equal(ask("c a", "a new password")[0], 400)
    equal(ask("carol", "short")[0], 400)
    # Guessing is slowed down.  All at once: one more is allowed every 3 s, and a
    # busy machine takes longer for each.
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        answers = pool.map(lambda i: ask("alice", "guess number %d" % i), range(12))
    contains(str(list(answers)), "too many tries")


@scenario
def strangers(scene):
    chat = Chat(scene, "ab")
    alice = chat.user("alice", "a")
    ws = WebSocket(chat.nodes["a"].gateway)
    equal(ws.ask(to="chat", method="Attach", payload={})["code"], "HT_EAUTH")
    ws.send(type="login", token=chat.token("mallory"))
    for to, method, payload in (
            ("chat", "Say", {"channel": "normal", "text": "x", "key": "k"}),
            ("chat-operator", "Kick", {"user": "alice"}),
            ("hardtack.kv", "Get", {"key": "chat/password/alice"})):
        equal(ws.ask(to=to, method=method, payload=payload)["code"],
              "HT_EDENIED", method)
    alice.silent()
    equal(alice.kicked, None)
    for channel, text, key in (
            ("normal", "", "k"), ("normal", "x" * 501, "k"),
            ("normal", "a\x1b[2Jb", "k"), ("normal", "x", ""),
            ("normal", "x", "a/b"), ("moon", "x", "k"),
            ("guild:", "x", "k")):
        equal(alice.refused("Say", channel=channel, text=text, key=key)[0],
              "HT_EARGS", repr((channel, text, key)))


@scenario
def rates(scene):
    alice = Chat(scene, "a").user("alice", "a")
    alice.say("1", "world")
    alice.say("2", "world")
    code, reason = alice.refused("Say", channel="world", text="3", key="k")
    equal(code, "HT_EOVERLOAD")
    contains(reason, "too fast: again in")
    # Another channel has its own.
    for i in range(10):
        alice.say("n%d" % i)
    replies = [alice.raw("Say", channel="normal", text="x", key="x%d" % i)
               for i in range(30)]
    contains([reply.get("code") for reply in replies], "HT_EOVERLOAD")


@scenario
def operator(scene):
    chat = Chat(scene, "ab")
    bob = chat.user("bob", "b")
    a = chat.nodes["a"]
    a.run("call", "chat-operator", "Announce", json.dumps({"text": "closing"}))
    bob.hears("closing")
    equal((bob.messages[0]["from"], bob.messages[0]["channel"]),
          ("", "world"))
    a.run("call", "chat-operator", "Kick",
          json.dumps({"user": "bob", "reason": "spam"}))
    bob.hear_until("the kick", lambda: bob.kicked == "spam")
    a.run("call", "chat-operator", "Kick", '{"user": "eve"}', code=1)


# ---- nodes that come and go


@named_scenario("node-dies")
def node_dies(scene):
    chat = Chat(scene)
    users = {n: chat.user(n, at) for n, at in
             (("alice", "a"), ("bob", "b"), ("carol", "c"))}
    said = []

    def say(who, text):
        users[who].say(text, key=text.replace(" ", "-"))
        said.append(text)

    for i in range(5):
        for who in users:
            say(who, "%s-%d" % (who, i))
    users["alice"].hears(*said)
    chat.kill("a")
    say("bob", "alice is away")
    say("carol", "still")
    users["alice"] = chat.user("alice", "b", users["alice"].last)
    equal(users["alice"].gap, False)
    users["alice"].hears("alice is away", "still")
    say("alice", "i am back")
    # What she does not know whether it was said she says again.
    again = users["alice"].say("i am back", key="i-am-back")
    users["alice"].hears("alice is away", "still", "i am back")
    equal(again, users["alice"].ids()["i am back"])
    for who in ("bob", "carol"):
        users[who].hears(*said)
    # A node that comes back knows what was said.
    chat.start("a")
    dave = chat.user("dave", "a")
    dave.hears(*said)
    equal(dave.ids(), users["bob"].ids())


@named_scenario("talk-while-a-node-dies")
def talk_while_a_node_dies(scene):
    """Everybody talks, without waiting; a node is killed; what was not
    answered is said again elsewhere.  Nothing is missing or doubled."""
    chat = Chat(scene)
    users = {n: chat.user(n, at) for n, at in
             (("alice", "a"), ("bob", "b"), ("carol", "c"))}
    alice, bob, carol = users.values()
    everything = ["%s-%d" % (name, i) for i in range(8) for name in users]
    for text in everything:
        user = users[text.split("-")[0]]
        user.ws.send(to="chat", method="Say", msg_id=text, payload={
            "channel": "normal", "text": text, "key": text})
    chat.kill("a")
    # Alice heard some of it, perhaps; the rest is behind her last id.
    try:
        while True:
            alice.hear(0.5)
    except (Closed, OSError):
        pass
    back = chat.user("alice", "b", alice.last)
    for i in range(8):
        back.say("alice-%d" % i, key="alice-%d" % i)
    for user in (bob, carol):
        user.hear_until("everything",
                        lambda u=user: len(u.messages) >= len(everything))
        equal(sorted(user.texts()), sorted(everything), user.name)
    equal(bob.texts(), carol.texts(), "the same order")
    equal(bob.ids(), carol.ids(), "the same ids")
    back.hear_until("everything", lambda: len(alice.messages) +
                    len(back.messages) >= len(everything))
    equal(alice.texts() + back.texts(), bob.texts(), "alice")


@named_scenario("a-client-is-ahead-of-its-node")
def a_client_is_ahead_of_its_node(scene):
    """A client comes from a node that had more messages than its new one."""
    chat = Chat(scene, "a")
    bob = chat.user("bob")
    ahead = str(int(bob.say("first")) + 1)
    alice = chat.user("alice", last=ahead)
    equal(alice.last, ahead)
    equal(bob.say("she has this already"), ahead)
    bob.say("new")
    alice.hears("new")


@named_scenario("history-is-bounded")
def history_is_bounded(scene):
    chat = Chat(scene, "ab")
    alice = chat.user("alice", "a")
    alice.say("first")
    alice.hears("first")
    for i in range(0, 510, 10):
        speaker = chat.user("user-%d" % i, "a")
        for k in range(i, i + 10):
            speaker.say("b%d" % k)
        speaker.ws.drop()
        # A client that does not read answers no pings, and is closed as idle.
        alice.hear_until("the last", lambda last="b%d" % (i + 9): alice.texts()[-1] == last)
    late = chat.user("bob", "a", last=alice.ids()["first"])
    equal(late.gap, True)
    equal(late.texts(), ["b%d" % i for i in range(10, 510)])
    fresh = chat.user("carol", "a")
    equal(fresh.gap, False)
    equal(len(fresh.texts()), 50)


@named_scenario("as-shown")
def as_shown(scene):
    """What `make chat` starts."""
    run = subprocess.Popen(
        [os.path.join(ROOT, "examples", "chat", "run"), "--build",
         scene.build], stdout=subprocess.PIPE, text=True)
    scene.cleanups.append(lambda: (run.terminate(), run.wait(),
                                   run.stdout.close()))
    shown = ""
    for line in run.stdout:
        shown += line
        if "Ctrl-C" in line:
            break
    ports = [int(p) for p in re.findall(r"localhost:(\d+)/", shown)]
    if len(ports) != 3:
        raise Failed(shown)

    def user(name, port, last="0"):
        # On a busy machine, hashing the password can outlast the call.
        token = until("a login", lambda: call(
            port, "chat-login/Login",
            {"user": name, "password": "hardtack"})[2].get("token"), pause=1)
        return User(port, name, token, last)

    alice, bob = user("alice", ports[0]), user("bob", ports[1])
    alice.say("hello")
    bob.hears("hello")
    os.kill(int(re.search(r"kill -9 (\d+)", shown)[1]), signal.SIGKILL)
    bob.say("alpha is gone")
    user("alice", ports[2], bob.ids()["hello"]).hears("alpha is gone")
