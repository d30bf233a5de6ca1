"""Samba's ctdb_etcd_lock (the path in CTDB_LOCK) in the place of CTDB's daemon: of all nodes, one at most may hold the cluster lock.

The helper prints 0 while it holds the lock, 1 if another does, and 3 for an error."""
import os
import secrets
import subprocess
import sys

from members import PATIENCE, wait_for
from v2_cluster import ClusterCase, get, stop

HELD, TAKEN, ERROR = "0", "1", "3"
FOR_EVER = 3600


class Nodes(ClusterCase):
    def setUp(self):
        self.name = self.id().rpartition(".")[2]
        self.directory = f"/v2/keys/_locks/_ctdb/{self.name}"

    def node(self, number, member=None, **settings):
        """Starts the helper of a node. Two scripts answer its questions to Samba: the cluster's name and the node's number."""
        base = self.work / secrets.token_hex(4)
        base.mkdir()
        for program, answer in ("testparm", self.name), ("ctdb", number):
            (base / program).write_text(f"#!/bin/sh\necho {answer}\n")
            (base / program).chmod(0o755)
        port = (member or self.members[number % self.size]).url.rpartition(":")[2]
        settings = {"host": "127.0.0.1", "port": port, "lock_ttl": FOR_EVER, "lock_refresh": FOR_EVER} | settings
        (base / "etcd").write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))
        helper = subprocess.Popen([sys.executable, os.environ["CTDB_LOCK"], "-vv"], stdout=subprocess.PIPE, text=True,
                                  env={**os.environ, "CTDB_BASE": str(base), "PATH": f"{base}:{os.environ['PATH']}"})
        self.addCleanup(stop, helper)
        return helper

    def holder(self, number, **settings):
        helper = self.node(number, **settings)
        self.assertEqual(helper.stdout.read(1), HELD)
        return helper

    def outcome(self, number, **settings):
        """Of a helper that does not get the lock, and ends."""
        helper = self.node(number, **settings)
        told = helper.stdout.read(1)
        if told != HELD:
            helper.wait(PATIENCE)
        return told

    def claims(self):
        """The keys of the lock, oldest first."""
        return get(f"{self.members[0].url}{self.directory}?quorum=true&sorted=true")["node"].get("nodes", [])


class Lock(Nodes):
    size = 3

    def test_one_of_five_gets_it(self):
        helpers = [self.node(number) for number in range(5)]
        told = [helper.stdout.read(1) for helper in helpers]
        self.assertCountEqual(told, [HELD] + 4 * [TAKEN])
        self.assertRegex(self.claims()[0]["value"], f"_{told.index(HELD)}$")

    def test_released_on_sigterm(self):
        holder = self.holder(0)
        holder.terminate()
        holder.wait(PATIENCE)
        self.assertEqual(self.claims(), [])
        self.holder(1)

    def test_expires_after_sigkill(self):
        self.holder(0, lock_ttl=9, lock_refresh=2).kill()  # the defaults
        wait_for("the expiry", lambda: not self.claims())
        self.holder(1)

    def test_refreshed_beyond_its_ttl(self):
        holder = self.holder(0, lock_ttl=9, lock_refresh=1)
        first = self.claims()[0]
        self.assertEqual(holder.stdout.read(11), HELD * 11)  # one for each refresh
        self.assertEqual(self.outcome(1), TAKEN)
        self.assertEqual(self.claims()[0]["key"], first["key"])
        self.assertGreater(self.claims()[0]["expiration"], first["expiration"])


class LossOfTheLeader(Nodes):
    size = 3

    def test_stays_with_its_holder(self):
        lost = self.leader()
        one, other = (member for member in self.members if member is not lost)
        holder = self.holder(0, member=one)
        lost.end(kill=True)
        for member in one, other:
            wait_for("a new leader", lambda member=member: get(member.url + "/v2/members/leader")["name"] != lost.name)
            member.ready()
        self.assertEqual(self.outcome(1, member=other, lock_ttl=9), TAKEN)
        holder.terminate()
        holder.wait(PATIENCE)
        wait_for("the loser's claim to expire", lambda: "nodes" not in get(f"{other.url}{self.directory}?quorum=true")["node"])
        self.holder(1, member=other)


class WithUsers(Nodes):
    def test_needs_its_password(self):
        # The helper makes a number of a password of digits.
        root, password = f"root:{secrets.token_hex(8)}", "p" + secrets.token_hex(8)
        for command in (f"user add {root}", f"user add samba:{password}", "role add locks", "role grant --path /_locks/* --rw locks",
                        "user grant --roles locks samba", "auth enable", f"-u {root} role remove guest"):
            self.ctl(*command.split())
        self.assertEqual(self.outcome(0), ERROR)
        self.assertEqual(self.outcome(0, username="samba", password=password + "x"), ERROR)
        self.holder(0, username="samba", password=password)
        self.assertEqual(self.outcome(1, username="samba", password=password), TAKEN)
