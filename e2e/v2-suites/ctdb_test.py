"""Runs Samba's ctdb_etcd_lock ($CTDB_LOCK) as CTDB's daemon would. At most one node may hold the cluster lock.

The helper prints 0 while it holds the lock, 1 if another does, and 3 for an error."""

import os
import re
import secrets
import subprocess
import sys

import pytest
from harness import TIMEOUT, Process, wait_for
from v2_client import get, kill_leader

SUITE = "ctdb"
HELD, TAKEN, ERROR = "0", "1", "3"
ONE_HOUR = 3600


class Nodes:
    """The CTDB nodes that compete for one lock."""

    def __init__(self, work, cluster, name):
        self.work, self.cluster, self.name = work, cluster, name
        self.directory = f"/v2/keys/_locks/_ctdb/{name}"

    def node(self, number, member=None, **settings):
        """Starts a node's lock helper. Two stub scripts provide the cluster name and the node number in place of Samba."""
        base = self.work / secrets.token_hex(4)
        base.mkdir()
        for program, answer in ("testparm", self.name), ("ctdb", number):
            (base / program).write_text(f"#!/bin/sh\necho {answer}\n")
            (base / program).chmod(0o755)
        port = (member or self.cluster[number % len(self.cluster)]).port
        settings = {"host": "127.0.0.1", "port": port, "lock_ttl": ONE_HOUR, "lock_refresh": ONE_HOUR} | settings
        (base / "etcd").write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))
        return (
            Process(
                base / "helper.log",
                sys.executable,
                os.environ["CTDB_LOCK"],
                "-vv",
                stdout=subprocess.PIPE,
                text=True,
                env={"CTDB_BASE": base, "PATH": f"{base}:{os.environ['PATH']}"},
            )
            .spawn()
            .popen
        )

    def holder(self, number, **settings):
        helper = self.node(number, **settings)
        assert helper.stdout.read(1) == HELD
        return helper

    def outcome(self, number, **settings):
        """Starts a helper that is not expected to get the lock, and returns its status."""
        helper = self.node(number, **settings)
        status = helper.stdout.read(1)
        if status != HELD:
            helper.wait(TIMEOUT)
        return status

    def claims(self):
        """The keys of the lock, oldest first."""
        return get(f"{self.cluster[0].url}{self.directory}?quorum=true&sorted=true")["node"].get("nodes", [])


@pytest.fixture
def nodes(request, work, cluster):
    return Nodes(work, cluster, request.function.__name__)


class TestLock:
    size = 3

    def test_one_of_five_gets_it(self, nodes):
        helpers = [nodes.node(number) for number in range(5)]
        status = [helper.stdout.read(1) for helper in helpers]
        assert sorted(status) == sorted([HELD] + 4 * [TAKEN])
        assert re.search(f"_{status.index(HELD)}$", nodes.claims()[0]["value"])

    def test_released_on_sigterm(self, nodes):
        holder = nodes.holder(0)
        holder.terminate()
        holder.wait(TIMEOUT)
        assert nodes.claims() == []
        nodes.holder(1)

    def test_expires_after_sigkill(self, nodes):
        nodes.holder(0, lock_ttl=9, lock_refresh=2).kill()  # the defaults
        wait_for("the expiry", lambda: not nodes.claims())
        nodes.holder(1)

    def test_refreshed_beyond_its_ttl(self, nodes):
        holder = nodes.holder(0, lock_ttl=9, lock_refresh=1)
        first = nodes.claims()[0]
        assert holder.stdout.read(11) == HELD * 11  # one for each refresh
        assert nodes.outcome(1) == TAKEN
        assert nodes.claims()[0]["key"] == first["key"]
        assert nodes.claims()[0]["expiration"] > first["expiration"]


class TestLossOfTheLeader:
    size = 3

    def test_stays_with_its_holder(self, cluster, nodes):
        lost = cluster.leader()
        one, other = (member for member in cluster if member is not lost)
        holder = nodes.holder(0, member=one)
        kill_leader(cluster, lost)
        assert nodes.outcome(1, member=other, lock_ttl=9) == TAKEN
        holder.terminate()
        holder.wait(TIMEOUT)
        wait_for("the loser's claim to expire", lambda: "nodes" not in get(f"{other.url}{nodes.directory}?quorum=true")["node"])
        nodes.holder(1, member=other)


class TestWithUsers:
    def test_needs_its_password(self, ctl, nodes):
        # The helper would parse an all-digit password as a number.
        root, password = f"root:{secrets.token_hex(8)}", "p" + secrets.token_hex(8)
        for command in (
            f"user add {root}",
            f"user add samba:{password}",
            "role add locks",
            "role grant --path /_locks/* --rw locks",
            "user grant --roles locks samba",
            "auth enable",
            f"-u {root} role remove guest",
        ):
            ctl(*command.split())
        assert nodes.outcome(0) == ERROR
        assert nodes.outcome(0, username="samba", password=password + "x") == ERROR
        nodes.holder(0, username="samba", password=password)
        assert nodes.outcome(1, username="samba", password=password) == TAKEN
