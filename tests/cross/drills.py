# SPDX-License-Identifier: Apache-2.0
"""The manual's procedures for a bad day, followed to the letter on a cluster under load.

The commands come from the pages (ledger/manual.py).  A host, a client of one follower and a gateway call entities
all the time, and the gateway also writes keys.  At the end, nothing may be lost but what the manual names.
If promtool is installed, a drill also checks which alerts its fault raises, and that none is left at the end.
"""
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import table
from harness import Failed, contains, equal, until
from harness.alerts import await_alerts, scrape
from harness.entities import Postgres
from kv_scenarios import fill_up, small_disk
from ledger import manual
from ledger.callers import CALLER_ENDED
from ledger.checker import Loss, check
from ledger.deployment import Deployment, placements
from ledger.keys import Keys
from ledger.load import Load
from ledger.manual import Procedure
from table import Cells, Limit

RESTORING, STORE, SUBPROCESSES = "docs/restoring.md", "docs/store-operations.md", "docs/subprocesses.md"
NODE_IS_GONE = ("NodeDown", "PeerDown")


class Drill(Deployment):
    """A cluster under load."""

    def __init__(self, scene, placement, **more):
        super().__init__(scene, placement, **more)
        self.fronts = [self.client(), self.gateway()]
        self.load = Load(scene, [machine.caller for machine in [self.d, *self.fronts]], sorted({"store", placement.storage}))
        self.keys = Keys(self.fronts[-1])
        self.wait_for_owners(*self.hosts)

    def work(self):
        self.load.more()
        self.keys.more()

    def raises(self, *alerts, before=None):
        if shutil.which("promtool"):
            await_alerts(self.scene, [*self.members, *self.hosts, self.fronts[-1]], alerts, before)

    def finish(self, loss=None, may_fail=None):
        """Returns the number of answered writes that a restore has undone."""
        self.keep_c_a_follower()
        self.keys.check(self.a, loss or Loss())
        lost = check(self, self.load, loss, may_fail)
        for member in self.members:
            rows = member.run("raft", "status", "--json").json()["members"]
            equal(sorted(row["node"] for row in rows if row["voter"]), [m.full for m in self.members], f"the voters that {member.name} knows")
        self.raises()
        return lost

    def finish_restore(self, loss, may_fail=None):
        if self.finish(loss, may_fail) == 0:
            raise Failed("the restore has undone no write, so the drill has shown nothing")


def lose_volume(member):
    member.kill()
    shutil.rmtree(member.root + "/var/lib/hardtack/kv")


# ---- the procedures that several drills follow


def back_up_store(machine):
    with Procedure(RESTORING, "Backing up the store") as steps:
        steps.step(machine)


def back_up_tables(drill):
    with Procedure(RESTORING, "Backing up the tables") as steps:
        steps.step(drill.d)


def restore_store(drill, loss):
    with Procedure(RESTORING, "Restoring the store") as steps:
        steps.step(*drill.members)
        loss.end()
        steps.step(drill.a)
        steps.step(*drill.members)
    drill.end_outage()


def replace_volume_of_a(drill):
    with Procedure(STORE, "Bringing back a lost member") as steps:
        for machine in (drill.a, drill.b, drill.a, drill.b):
            steps.step(machine)


# ---- lost members


def lost_volume(scene, placement):
    """The leader loses its volume, and the store heals itself."""
    drill = Drill(scene, placement)
    leader = drill.leader()
    lose_volume(leader)
    drill.work()
    drill.raises(*NODE_IS_GONE, "StoreMemberMissing")
    with Procedure(STORE, "A lost volume") as steps:
        steps.step(leader)
    drill.finish()


def lost_volume_by_hand(scene, placement):
    """The member that has `bootstrap` loses its volume while it leads."""
    drill = Drill(scene, placement, by_hand=True)
    if drill.leader() is not drill.a:
        drill.a.run("raft", "transfer", drill.a.full)
    lose_volume(drill.a)
    drill.work()
    drill.raises(*NODE_IS_GONE, "StoreMemberMissing")
    replace_volume_of_a(drill)
    drill.finish()


def lost_volume_and_restart(scene, placement):
    """A service manager has started that member with its empty volume, before the operator comes."""
    drill = Drill(scene, placement, by_hand=True)
    lose_volume(drill.a)
    drill.a.start()
    drill.work()
    drill.raises("NodeNotReady", "StoreMemberMissing")
    drill.c.restart()
    drill.end_outage()
    drill.work()
    replace_volume_of_a(drill)
    drill.finish()


def lost_majority(scene, placement):
    drill = Drill(scene, placement)
    # Only the writes that the remaining member has not applied may be lost.
    loss = Loss.from_now(drill.load, "store")
    applied = max(drill.store.status(index)["applied_index"] for index in drill.store.nodes)
    until("c has applied the writes so far", lambda: drill.store.status(3)["applied_index"] >= applied)
    lose_volume(drill.a)
    lose_volume(drill.b)
    drill.raises(*NODE_IS_GONE, "NodeNotReady", "StoreWithoutLeader")
    with Procedure(STORE, "A lost majority") as steps:
        contains(steps.step(drill.c), "ends in term")
    restore_store(drill, loss)
    drill.finish(loss)


# ---- restores


def restore_of_the_store(scene, placement):
    drill = Drill(scene, placement)
    loss = Loss.from_now(drill.load, "store")
    back_up_store(drill.d)
    drill.work()
    restore_store(drill, loss)
    for host in drill.hosts:
        host.logged("HT-KV-RESTORED")
        host.logged("HT-ENTITY-RESTORED")
    drill.finish_restore(loss)


def restore_of_the_tables(scene, placement):
    drill = Drill(scene, placement)
    loss = Loss.from_now(drill.load, "postgres")
    back_up_tables(drill)
    drill.work()
    with Procedure(RESTORING, "Restoring the tables") as steps:
        steps.step(*drill.hosts)
        loss.end()
        steps.step(drill.d)
        steps.step(*drill.hosts)
    drill.end_outage()
    drill.finish_restore(loss, may_fail=CALLER_ENDED)


def restore_of_the_tables_under_hosts(scene, placement):
    """The operator forgets to stop the hosts.  The manual allows more harm then, until the hosts have noticed."""
    drill = Drill(scene, placement)
    loss = Loss.from_now(drill.load, "postgres")
    loss.hosts_ran = True
    back_up_tables(drill)
    drill.work()
    with Procedure(RESTORING, "Restoring the tables") as steps:
        steps.step()
        steps.step(drill.d)
        steps.step()
    for host in drill.hosts:
        host.logged("HT-ENTITY-RESTORED")
    loss.end()
    drill.finish_restore(loss)


def restore_both(drill, loss):
    with Procedure(RESTORING, "Restoring both"), Procedure(RESTORING, "Restoring the tables") as steps:
        steps.step(*drill.hosts)
        steps.step(drill.d)
        restore_store(drill, loss)
        steps.step(*drill.hosts)
    drill.end_outage()
    drill.finish_restore(loss, may_fail=CALLER_ENDED)


def restore_of_both(scene, placement):
    """The backup of the store is older than that of the tables."""
    drill = Drill(scene, placement)
    loss = Loss.from_now(drill.load, "store", "postgres")
    back_up_store(drill.c)
    drill.work()
    back_up_tables(drill)
    drill.work()
    restore_both(drill, loss)


def restore_of_a_pair_that_fits(scene, placement):
    """The hosts are stopped for the backups, so posts between the storages take effect once too."""
    drill = Drill(scene, placement)
    loss = Loss.from_now(drill.load, "store", "postgres")
    loss.same_moment = True
    for host in drill.hosts:
        host.stop()
    back_up_tables(drill)
    back_up_store(drill.leader())
    for host in drill.hosts:
        host.start()
    drill.work()
    restore_both(drill, loss)


# ---- moving a type


def move_type(drill, setting):
    """The host e is frozen before the import, and is killed when the import has begun."""
    def pause():
        return drill.b.run("kv", "get", "hardtack/entity/store/pause").out

    def kill_e(before):
        until("the import has begun", lambda: pause() != before)
        drill.e.kill()
    with Procedure("docs/data.md", "Moving a type to another storage", {"order": "store"}) as steps, ThreadPoolExecutor(1) as killer:
        steps.step(drill.a)
        steps.step(*drill.hosts)
        for host in drill.hosts:
            Path(host.config).write_text(Path(host.config).read_text().partition("[postgres moved]")[0] + setting)
        steps.step(drill.a)
        steps.step(*drill.hosts)
        drill.wait_for_owners(*drill.hosts)
        contains(drill.a.run("entities", "resume", "store", code=1).err, "changed its storage")
        drill.e.signal(signal.SIGSTOP)
        killed = killer.submit(kill_e, pause())
        steps.step(drill.a)
        killed.result()
    drill.e.start()
    drill.end_outage()
    drill.work()


def move_and_back(scene, placement):
    """The ledgers of the type "store" go to PostgreSQL and back, while their posts wait."""
    drill = Drill(scene, placement)
    server = drill.postgres or Postgres(scene)
    move_type(drill, f"[postgres moved]\nurl = {server.conninfo}\ntypes = store\n")
    if drill.a.run("kv", "get", "hardtack/entity/store/storage").out.strip() == "store":
        raise Failed("the type has not left the store")
    move_type(drill, "")
    # A host stops while its own calls wait for the pause.  Its caller may hear that before it ends.
    drill.finish(may_fail=CALLER_ENDED + "|the node stops|has paused store")


# ---- full disks

DISK_BYTES, VALUE_BYTES = 16 << 20, 1 << 19
STORAGE_IS_FULL = "HT_EOVERLOAD .*full"


def on_small_disks(scene, placement):
    def mount(member):
        os.rmdir(member.root + "/var/lib/hardtack")
        small_disk(scene, member.root + "/var/lib/hardtack", DISK_BYTES)
    return Drill(scene, placement, prepare_member=mount)


def put_large_value(drill):
    return drill.a.run("kv", "put", "large", "-", stdin=b"x" * VALUE_BYTES, code=None)


def full_disk(scene, placement):
    """Another program fills the disks of all members, and also takes the space that they free."""
    drill = on_small_disks(scene, placement)
    fillers = []

    def is_refused():
        fillers[:] = [fill_up(member.root + "/var/lib/hardtack") for member in drill.members]
        # If an earlier try is in doubt, the command says "unknown" and then this cause.  Waiting for a plain
        # disk_full would take the members' room again and again, until they could not even elect a leader.
        return "has no room" in put_large_value(drill).err
    until("a write fails with disk_full", is_refused)
    drill.raises("StoreDiskFull")
    drill.c.run("kv", "get", drill.keys.written[0][0])
    with Procedure(STORE, "A full disk") as steps:
        contains(steps.step(*drill.members), "filler")
    for remove in fillers:
        remove()
    drill.finish(may_fail=STORAGE_IS_FULL)


def full_disk_of_the_leader(scene, placement):
    """Another member takes over, so no call fails and no cast is dropped."""
    drill = on_small_disks(scene, placement)
    leader = drill.leader()

    def is_full():
        fill_up(leader.root + "/var/lib/hardtack")
        equal(put_large_value(drill).err, "")
        return "HT-RAFT-FULL" in leader.log()
    until("the leader's disk is full", is_full)
    drill.work()
    os.unlink(leader.root + "/var/lib/hardtack/filler")
    drill.finish()


def more_log_than_disk(scene, placement):
    """A small store is written until its log would have filled the disks.  That needs no operator."""
    drill = on_small_disks(scene, placement)
    for _ in range(3 * DISK_BYTES // 2 // VALUE_BYTES):
        until("a write works", lambda: put_large_value(drill).code == 0)
    drill.finish(may_fail=STORAGE_IS_FULL)


# ---- a new cookie


def new_cookie(scene, placement):
    """The old cookie has leaked, so the nodes are also restarted."""
    drill = Drill(scene, placement)
    machines = drill.members + drill.hosts + drill.fronts
    with Procedure("docs/security.md", "Changing the cookie") as steps:
        steps.step(drill.a)
        for machine in machines[1:]:
            shutil.copy(drill.a.root + "/etc/hardtack/cookie.new", machine.root + "/etc/hardtack")
        for _ in ("append", "move to the first line", "remove the old cookie"):
            steps.step(*machines)
            drill.work()
    for machine in machines:
        machine.restart()
        drill.work()
    for machine in drill.members + drill.hosts:
        for cookie, status in ((scene.cookie, 1), (drill.a.root + "/etc/hardtack/cookie", 0)):
            equal(min(1, scene.run("ping", "--node", machine.address(), "--cookie-file", cookie, "-t", "30s", code=None).code), status)
    drill.finish(may_fail=CALLER_ENDED)


# ---- a bad release


def ship(drill, release):
    """Keeps the good file, and installs that release on all hosts."""
    for host in drill.hosts:
        installed, = Path(host.root, "usr/lib/shop").iterdir()
        shutil.copy(installed, manual.backups(drill.scene))
        installed.write_bytes(drill.code(release))


def go_back(drill):
    is_isolated = drill.placement.process == "subprocess"
    with Procedure(SUBPROCESSES, "A bad release of your code", {"shop.so": "shop.py"} if drill.placement.language == "python" else None) as steps:
        steps.step(*drill.hosts)
        steps.step(*[drill.d] * is_isolated)
        steps.step(*drill.hosts * (not is_isolated))


def release_that_fails(scene, placement):
    """The new code refuses every write, and so passes its probation."""
    drill = Drill(scene, placement)
    ship(drill, "fails")
    if placement.process == "subprocess":
        drill.d.run("upgrade", "shop", "--all")
    else:
        for host in drill.hosts:
            host.restart()
    until("writes fail", lambda: any("this release is bad" in call.error for call in drill.load.calls))
    drill.raises()  # Errors of the application are not Hardtack's to report.
    go_back(drill)
    drill.finish(may_fail="this release is bad|" + CALLER_ENDED)


def release_that_crashes(scene, placement):
    """The new code crashes at its first write, and the node returns to the old code by itself."""
    drill = Drill(scene, placement, probation="10s")  # A write must reach the host within that time.
    ship(drill, "kills")
    before = scrape(drill.hosts)
    drill.e.run("upgrade", "shop", code=1)
    drill.e.logged("HT-SUBPROCESS-ROLLED-BACK")
    drill.work()
    drill.raises("SubprocessCrashes", "SubprocessRolledBack", before=before)
    go_back(drill)
    drill.finish(may_fail=CALLER_ENDED)


def release_that_misreads(scene, placement):
    """The new code has renumbered an enum.  The check and the upgrade refuse it, and no call fails."""
    drill = Drill(scene, placement)
    drill.work()
    ship(drill, "moved")
    refusal = "stores status as OPEN, which the new code would read as HELD"
    equal(drill.d.run("upgrade", "shop", "--check", "--all", code=1).err.count(refusal),
          len(drill.hosts) * len({"store", placement.storage}), "the number of refusals")
    contains(drill.d.run("upgrade", "shop", "--all", code=1).err, refusal)
    ship(drill, "works")
    drill.finish()


SCENARIOS = {drill.__name__: drill for drill in (
    lost_volume, lost_volume_by_hand, lost_volume_and_restart, lost_majority, restore_of_the_store, restore_of_the_tables,
    restore_of_the_tables_under_hosts, restore_of_both, restore_of_a_pair_that_fits, move_and_back,
    full_disk, full_disk_of_the_leader, more_log_than_disk, new_cookie,
    release_that_fails, release_that_crashes, release_that_misreads)}
# With "postgres", half of the ledgers are in the store, and posts go both ways between the two storages.
PLACEMENTS = placements(("store", "postgres"), ("c", "python"), ("node", "subprocess"))
LIMITS = [
    Limit(Cells("restore_of_the_tables*|restore_of_both|restore_of_a_pair_that_fits", "store-*"), RESTORING,
          "If entities live in [PostgreSQL](postgres.md), it also keeps data in the *tables* of that database."),
    Limit(Cells("release_that_crashes", "*-node"), "docs/subprocesses.md", "Without a subprocess, a crash [ends the node]"),
    Limit(Cells("release_that_misreads", "*-node"), "docs/data.md", "A node that starts with refused code takes no shards of the type"),
]
SLICES = {
    "test": [Cells("lost_volume", "store-c-node")],
    "ci": [Cells("lost_majority", "store-python-node"),
           Cells("restore_of_both", "postgres-c-subprocess"),
           Cells("full_disk", "store-c-node")],
}

table.add_cells(__name__, SCENARIOS, PLACEMENTS, LIMITS, SLICES)
