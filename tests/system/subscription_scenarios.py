# SPDX-License-Identifier: Apache-2.0
"""Which of an upgrade's two processes gets the publications, and the calls to groups.  reader_plugin.c explains the words."""
from pathlib import Path

from harness import LIMIT_S, equal, named_scenario, scenario, until
from harness.subprocesses import call, configure, in_background, outcome, running, shop


class Shop:
    """A node whose subprocess has readers, and an office that publishes to them.  The default `drain` outlasts any scenario."""

    def __init__(self, scene, words, drain="5m"):
        self.scene = scene
        self.notes = Path(scene.write("notes", ""))
        self.front = "front" if "child" in words else "global:front"
        store = ("--kv-directory", "store", "--kv-bootstrap") if "singleton" in words or "registered" in words else ()
        self.office = scene.node("office", "--load", f"{scene.plugin('reader')}:office {words}", *store)
        config = configure(scene, "a", f"plugin = {scene.plugin('reader')}\nargs = {words}\nprobation = off")
        self.node = scene.node("a", "--connect", self.office.address(), "--drain", drain, config=config)
        self.old = shop(self.node)["pid"]
        if store or "child" in words:
            self.await_answer(self.front, self.old)
        self.await_readers(2 if "pair" in words else 1)

    def ask(self, actor, method="Ping"):
        """Returns the id of the process that has answered."""
        return int(call(self.office, method, actor))

    def await_answer(self, actor, process):
        until(f"{actor} runs in {process}",
              lambda: self.office.run("call", "--raw", "00", actor, "Ping", code=None).ok and self.ask(actor) == process)

    def await_readers(self, count):
        until(f"there are {count} readers", lambda: len(self.office.members("readers")) == count)

    def noted(self, text):
        """Returns the ids of the processes that have noted this publication, or "gap"."""
        return [int(pid) for what, pid in map(str.split, self.notes.read_text().splitlines()) if what == text]

    def publish(self, text, publisher="office@test:desk"):
        self.office.run("call", "--raw", text.encode().hex(), publisher, "Publish")
        until(f"a reader has {text!r}", lambda: self.noted(text))

    def hold(self, actor="a@test:desk"):
        self.ask(actor, "Hold")

    def switch(self):
        """Starts an upgrade, and returns the id of the new process once that has taken over."""
        self.upgrade = in_background(self.node, "upgrade", "shop")
        self.node.logged("HT-SUBPROCESS-UPGRADED")
        return shop(self.node)["pid"]

    def finish(self, status=0):
        """Ends the jobs, and waits for the end of the old process, after which its readers can note nothing more."""
        self.scene.write("gate", "")
        said, actual = outcome(self.upgrade)
        equal(actual, status, "the status of the upgrade after " + said)
        running(self.node)


@named_scenario("a_singleton_keeps_its_subscription", "singleton itself")
@named_scenario("a_remote_child_keeps_its_subscription", "child itself")
@named_scenario("the_helper_of_a_singleton_keeps_its_subscription", "singleton helper")
@named_scenario("the_helper_of_a_remote_child_keeps_its_subscription", "child helper")
@named_scenario("the_helper_of_a_global_name_keeps_its_subscription", "registered helper")
def a_reader_serves_until_the_front_moves(scene, words):
    s = Shop(scene, words)
    s.publish("before")
    s.hold()
    new = s.switch()
    equal(s.ask("group:readers"), s.old, "the process of the group's member")
    s.publish("outside")
    s.publish("inside", "a@test:desk")
    s.finish()
    s.await_answer("group:readers", new)
    s.publish("after")
    equal([s.noted(text) for text in ("outside", "inside", "after", "gap")], [[s.old], [s.old], [new], []])


@named_scenario("a_singleton_joins_a_group_after_the_switch", "singleton itself")
@named_scenario("a_remote_child_joins_a_group_after_the_switch", "child itself")
def the_front_joins_a_group(scene, words):
    s = Shop(scene, words)
    s.publish("before")
    s.hold()
    s.switch()
    equal(s.ask(s.front, "Join"), s.old, "the process of the front")
    equal(s.office.members("latecomers"), ["a@test"], "the nodes of the members")
    equal(s.ask("group:latecomers"), s.old, "the process of the member")
    s.finish()


@scenario
def a_singleton_that_reopens_is_told_of_its_gap(scene):
    """The singleton has received a cast, so it is withdrawn for the second half of `drain`."""
    s = Shop(scene, "singleton itself", "3s")
    s.publish("before")
    s.hold()
    s.switch()
    until("the singleton is told", lambda: s.noted("gap"))
    s.await_readers(1)
    s.publish("reopened")
    s.upgrade.wait(LIMIT_S)
    s.finish(status=1)
    equal((s.noted("gap"), s.noted("reopened")), ([s.old], [s.old]))


@scenario
def remote_children_keep_their_subscriptions_in_a_rollover(scene):
    s = Shop(scene, "child pair itself")
    s.publish("before")
    s.hold("front")
    s.hold("back")
    s.switch()
    s.await_readers(1)
    s.publish("during")
    s.finish()
    equal(s.noted("during"), [s.old, s.old])


@scenario
def the_helper_of_a_carried_child_loses_its_subscription(scene):
    s = Shop(scene, "child carried helper")
    s.hold()
    new = s.switch()
    s.await_answer("group:readers", new)
    s.await_readers(1)
    s.publish("during")
    s.finish()
    equal(s.noted("during"), [new])


@scenario
def a_plain_reader_loses_its_subscription_and_is_told_repeatedly(scene):
    """The old singleton might answer from what the reader knows."""
    s = Shop(scene, "singleton plain")
    s.hold()
    new = s.switch()
    s.publish("outside")
    s.publish("inside", s.front)
    until("the old reader is told twice", lambda: s.noted("gap").count(s.old) >= 2)
    s.finish()
    equal((s.noted("outside"), s.noted("inside"), new in s.noted("gap")), ([new], [new], False))


@scenario
def a_plain_reader_is_told_of_no_gap_if_nothing_has_to_move(scene):
    s = Shop(scene, "plain", "3s")
    s.hold()
    s.switch()
    s.upgrade.wait(LIMIT_S)
    s.finish(status=1)
    equal(s.noted("gap"), [])
