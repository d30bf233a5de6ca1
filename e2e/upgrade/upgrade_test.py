#!/usr/bin/env python3
"""Three members of an earlier release (RELEASE_BIN) become today's (FAIRLEAD_BIN), one by one, under load, and some of them
go back before the feature level rises; after it the earlier program is refused by name. With `--short` each step is done once.
"""
import os
import pathlib
import re
import shutil
import sys
import tempfile
import time
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / "lib"), str(HERE.parent / "interop")]
from history import check, longest_pause  # noqa: E402
from load import LEASE_SECONDS, Load  # noqa: E402
from members import Member, b64, call, isolate, wait_for  # noqa: E402
from pair import run_tests  # noqa: E402

OLD = pathlib.Path(os.environ["RELEASE_BIN"]) / "fairlead"
NEW = pathlib.Path(os.environ["FAIRLEAD_BIN"]) / "fairlead"
# A busy machine must not lose its leader. The log is short, so that who was away for long needs a snapshot.
FLAGS = ("--heartbeat-interval", "200", "--election-timeout", "2000", "--fairlead-checkpoint-tail", "1MiB",
         "--snapshot-catchup-entries", "200", "--fairlead-log-segment", "1MiB")


class Cluster:
    def __init__(self, work):
        self.work = pathlib.Path(work)
        self.members = [Member(self.work, f"m{i}", 2379 + 10 * i, 2380 + 10 * i) for i in (1, 2, 3)]
        self.initial = ",".join(f"{m.name}={m.peer_url}" for m in self.members)
        for member in self.members:
            self.start(member, OLD)
        for member in self.members:
            member.ready()

    def start(self, member, binary):
        member.start(binary, self.initial, FLAGS)

    def replace(self, i, binary, kill=False):
        """The member ends, in order or not, and comes back with another program. Serving, it has caught up."""
        member = self.members[i]
        print(f"     {member.name}: {'killed' if kill else 'ended'}, then {'today' if binary == NEW else 'the release'}", flush=True)
        code = member.end(kill)
        assert kill or code == 0, f"{member.name} ended with {code}:\n{member.log()[-2000:]}"
        self.start(member, binary)
        member.ready()

    def lead(self, i):
        """Leadership goes to this member."""
        def is_leader():
            status = call(self.members[i].url, "maintenance/status")
            if status["leader"] == status["header"]["member_id"]:
                return True
            leader = next(m for m in self.members if call(m.url, "maintenance/status")["header"]["member_id"] == status["leader"])
            call(leader.url, "maintenance/transfer-leadership", {"targetID": status["header"]["member_id"]})
            return False
        wait_for(f"{self.members[i].name} to lead", is_leader)

    def level(self, i):
        with urllib.request.urlopen(self.members[i].url + "/metrics", timeout=30) as reply:
            found = re.search(r"^fairlead_feature_level (\d+)$", reply.read().decode(), re.MULTILINE)
        return int(found[1]) if found else 0

    def close(self):
        for member in self.members:
            member.close()


def through(short):
    """The whole way, with one load over all of it."""
    work = tempfile.mkdtemp(prefix="fairlead-upgrade-")
    cluster = None
    try:
        cluster = Cluster(work)
        load = Load([member.url for member in cluster.members])
        load.goes_on()
        # One of today's among two of the release, as follower and as leader; then back.
        cluster.replace(0, NEW)
        load.goes_on()
        cluster.lead(0)
        load.goes_on(300)
        cluster.replace(0, OLD, kill=not short)
        load.goes_on()
        if not short:
            away_for_long(cluster, load)
        # Two of today's, led by the last of the release, and by one of today's.
        cluster.replace(0, NEW)
        cluster.replace(1, NEW, kill=True)
        cluster.lead(2)
        load.goes_on(300)
        cluster.lead(1)
        load.goes_on(300)
        if not short:
            for _ in range(2):
                cluster.replace(1, OLD)
                load.goes_on()
                cluster.replace(1, NEW, kill=True)
                load.goes_on()
        before = {cluster.level(0), cluster.level(1)}
        assert len(before) == 1, f"two members of one release know other levels: {before}"
        # The last one: now every member can read what is new.
        cluster.replace(2, NEW)
        wait_for("the feature level to rise", lambda: all(cluster.level(i) > max(before) for i in range(3)))
        load.goes_on(300)
        refused(cluster, load)
        history = load.end()
        print(f"     {load.record.acknowledged()} writes acknowledged, {len(load.record.reads)} reads, {len(history)} events; "
              f"the longest pause of writes: {longest_pause(load.record):.1f} s", flush=True)
        faults = check(load.record, history)
        assert not faults, "\n".join(faults[:20])
        if load.gap < LEASE_SECONDS:
            assert any(event.key == "/leased" for event in history) and not any(
                event.key == "/leased" and event.value is None for event in history), "a lease that was renewed ended"
        hashes = wait_for("equal members", lambda: equal_hashes(cluster))
        print(f"     all members have the hash {hashes}", flush=True)
    except BaseException:
        keep = os.environ.get("FAIRLEAD_KEEP_LOGS")
        if keep:
            shutil.copytree(work, keep, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.data"))
        raise
    finally:
        if cluster:
            cluster.close()
        shutil.rmtree(work, ignore_errors=True)


def equal_hashes(cluster):
    found = {call(member.url, "maintenance/hashkv", {"revision": 0})["hash"] for member in cluster.members}
    return found.pop() if len(found) == 1 else None


def away_for_long(cluster, load):
    """A member of the release gets a snapshot from one of today's, and the other way round."""
    cluster.replace(0, NEW)
    for away, leader, program in ((2, 0, OLD), (0, 2, NEW)):
        cluster.lead(leader)
        member = cluster.members[away]
        member.end()
        time.sleep(5)  # for up to two election timeouts the leader keeps its log for this member
        bulk = b64("x" * 15000)
        for i in range(400):
            call(cluster.members[leader].url, "kv/put", {"key": b64(f"/bulk/{i % 10}"), "value": bulk}, timeout=60)
        load.goes_on()
        cluster.start(member, program)
        member.ready()
        wait_for(f"{member.name} to catch up by a snapshot", lambda m=member: "installed a snapshot" in m.log())
        load.goes_on()


def refused(cluster, load):
    """The release does not start on what today's build has written at the new level, says why, and harms nothing."""
    member = cluster.members[0]
    member.end()
    cluster.start(member, OLD)
    code = wait_for("the earlier program to refuse", member.ended)
    said = member.log().splitlines()[-1]
    print(f"     the release says: {said}", flush=True)
    assert code != 0 and re.search(r"format|version|level|newer", said), f"exit code {code}: {said}"
    member.end()
    cluster.start(member, NEW)
    member.ready()
    load.goes_on()


if __name__ == "__main__":
    isolate()
    short = "--short" in sys.argv
    sys.argv[1:] = [word for word in sys.argv[1:] if word != "--short"]
    run_tests({f"{OLD.parent.name} to today's and back{', short' if short else ''}": lambda: through(short)})
