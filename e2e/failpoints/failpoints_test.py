"""Enables each failpoint over HTTP on three members under load, as etcd's robustness tests do.

The member panics or sleeps at the failpoint, and no acknowledged write may be lost. A release binary must contain no failpoints.
"""
import base64
import http.client
import os
import pathlib
import re
import shutil
import threading
import time

import pytest
from grpc_raw import Connection, field
from harness import ROOT, CallError, Cluster, Member, b64, free_port, programs, request, wait_for

PANIC_EXIT = 2
BINARY = os.environ.get("FAIRLEAD_FAILPOINTS_BIN", ROOT / "build/failpoints/bin/fairlead")
# The log is short, so that a member needs a snapshot after a brief outage.
FLAGS = ("--heartbeat-interval=100", "--election-timeout=1000", "--snapshot-catchup-entries=1", "--fairlead-checkpoint-tail=1MiB",
         "--fairlead-log-segment=1MiB")


class FailpointMember(Member):
    def __init__(self, work, name):
        super().__init__(work, name, program=BINARY, flags=FLAGS, env={"GOFAIL_HTTP": f"127.0.0.1:{free_port()}"})

    def gofail(self, method, path, body=None):
        response = request(method, f"http://{self.env['GOFAIL_HTTP']}{path}", body)
        return response.status, response.text

    def arm(self, name, terms):
        status, text = self.gofail("PUT", "/" + name, terms)
        assert status == 204, (name, terms, status, text)

    def disarm(self, name):
        return self.gofail("DELETE", "/" + name)[0]

    def count(self, name):
        status, text = self.gofail("GET", f"/{name}/count")
        return int(text) if status == 200 else 0


class LoadedCluster(Cluster):
    """Three members under a light load whose acknowledged writes are recorded."""

    def __init__(self, work):
        super().__init__(work, member_class=FailpointMember)
        self.lock, self.writers = threading.Lock(), []

    def begin(self):
        self.start()
        self.acknowledged, self.over = {}, False
        self.writers = [threading.Thread(target=self.write, args=(n,), daemon=True) for n in range(3)]
        for writer in self.writers:
            writer.start()
        wait_for("the first write", lambda: self.acknowledged)

    def end(self):
        self.over = True
        self.kill()
        while self.writers:
            self.writers.pop().join()
        for member in self:
            shutil.rmtree(member.data, ignore_errors=True)

    def write(self, n):
        """Puts through member n, each key once, a new one after every answer."""
        i = 0
        while not self.over:
            key = f"w{n}-{i:06}"
            i += 1
            try:
                self.members[n].call("kv/put", {"key": b64(key), "value": b64(key * 5)}, timeout=10)
                with self.lock:
                    self.acknowledged[key] = key * 5
            except (OSError, CallError, http.client.HTTPException, ValueError):
                time.sleep(0.05)
            time.sleep(0.005)

    def all_healthy(self):
        for m in self.members:
            m.ready()

    def follower(self):
        return self.followers()[0]

    def check(self, label):
        """All that was acknowledged by now is there, on each member, and they are equal."""
        self.all_healthy()
        with self.lock:
            expected = dict(self.acknowledged)
        for m in self.members:
            reply = wait_for(m.name, lambda: m.call("kv/range", {"key": b64("w"), "range_end": b64("x")}))
            found = {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv["value"]).decode() for kv in reply["kvs"]}
            lost = [k for k, v in expected.items() if found.get(k) != v]
            assert not lost, f"{label}: {m.name} lost {len(lost)} of {len(expected)} acknowledged writes: {lost[:5]}"
        revision = int(self.members[0].call("kv/range", {"key": b64("none")})["header"]["revision"])

        def hashes():
            return {m.call("maintenance/hashkv", {"revision": str(revision)})["hash"] for m in self.members}
        found = wait_for("hashes", hashes)
        assert len(found) == 1, f"{label}: members differ at revision {revision}: {found}"

    def rewrite(self, keys=6, size=300_000):
        """Bytes enough for checkpoints, and dead records for the cleaner."""
        for n in range(keys):
            wait_for("a put", lambda: self.leader().call("kv/put", {"key": b64(f"big{n % 3}"), "value": b64(os.urandom(size))}))


@pytest.fixture(scope="module")
def shared_cluster(module_work):
    cluster = LoadedCluster(module_work)
    yield cluster
    cluster.end()


@pytest.fixture
def cluster(shared_cluster, request):
    """The tests share one cluster, which is recreated after a failure."""
    if not shared_cluster.writers:
        shared_cluster.begin()
    failures = request.session.testsfailed
    yield shared_cluster
    if request.session.testsfailed > failures:
        shared_cluster.end()


# --- Operations that make a member reach a failpoint.


def puts(cluster, member):
    del cluster, member  # the writers do


def checkpoint(cluster, member):
    cluster.rewrite()
    member.call("maintenance/defragment", {})


def compact(cluster, member):
    del member
    leader = cluster.leader()
    revision = leader.call("kv/range", {"key": b64("none")})["header"]["revision"]
    leader.call("kv/compaction", {"revision": revision})


def clean(cluster, member):
    cluster.rewrite(9)
    compact(cluster, member)
    member.call("maintenance/defragment", {})


def change_members(cluster, member):
    leader = cluster.leader()
    url = f"http://127.0.0.1:{free_port()}"
    added = leader.call("cluster/member/add", {"peerURLs": [url], "isLearner": True})["member"]["ID"]
    leader.call("cluster/member/remove", {"ID": added})


def remove_learners(cluster):
    """What a death in the middle of change_members() leaves behind."""
    def gone():
        leader = cluster.leader()
        learners = [m["ID"] for m in leader.call("cluster/member/list", {})["members"] if m.get("isLearner")]
        for one in learners:
            leader.call("cluster/member/remove", {"ID": one})
        return not learners
    wait_for("the learner to be removed", gone)


def renew_lease(cluster, member):
    lease = member.call("lease/grant", {"TTL": "60"})["ID"]
    for m in cluster.members:
        if m.running():
            m.request("POST", "/v3/lease/keepalive", {"ID": lease}, timeout=5)


def look_at_lease(cluster, member):
    lease = member.call("lease/grant", {"TTL": "60"})["ID"]
    for m in cluster.members:
        if m.running():
            m.request("POST", "/v3/lease/timetolive", {"ID": lease}, timeout=5)


def watch(cluster, member):
    del cluster
    with Connection(member.port) as c:
        call = c.open("/etcdserverpb.Watch/Watch")
        c.send_message(call, field(1, field(1, b"w") + field(2, b"x")))
        c.wait(lambda: len(call.messages()) > 1, 5)


def stream_range(cluster, member):
    del cluster
    with Connection(member.port) as c:
        call = c.open("/etcdserverpb.KV/RangeStream")
        c.send_message(call, field(1, b"w") + field(2, b"x"), end=True)
        c.wait(lambda: call.over, 5)


LEADER, FOLLOWER = Cluster.leader, LoadedCluster.follower
# name: on which member, and what brings it there
LIVE = {
    "afterCommit": (FOLLOWER, checkpoint),
    "afterIsMemberExist": (FOLLOWER, puts),
    "beforeApplyOneConfChange": (FOLLOWER, change_members),
    "beforeApplyOneEntryNormal": (FOLLOWER, puts),
    "beforeCheckpointInLeaseRenew": (LEADER, renew_lease),
    "beforeCommit": (LEADER, checkpoint),
    "beforeLookupWhenForwardLeaseTimeToLive": (LEADER, look_at_lease),
    "beforeLookupWhenLeaseTimeToLive": (LEADER, look_at_lease),
    "beforeRangeStreamChunk": (FOLLOWER, stream_range),
    "beforeSendWatchResponse": (FOLLOWER, watch),
    "beforeServeHTTPLeaseRenew": (LEADER, renew_lease),
    "commitAfterPreCommitHook": (FOLLOWER, checkpoint),
    "commitBeforePreCommitHook": (LEADER, checkpoint),
    "compactAfterCommitBatch": (FOLLOWER, compact),
    "compactAfterCommitScheduledCompact": (FOLLOWER, compact),
    "compactAfterSetFinishedCompact": (LEADER, compact),
    "compactBeforeCommitBatch": (LEADER, compact),
    "compactBeforeCommitScheduledCompact": (LEADER, compact),
    "compactBeforeSetFinishedCompact": (FOLLOWER, compact),
    "defragBeforeCopy": (FOLLOWER, clean),
    "defragBeforeRename": (FOLLOWER, clean),
    "raftAfterSave": (LEADER, puts),
    "raftBeforeAdvance": (FOLLOWER, puts),
    "raftBeforeFollowerSend": (FOLLOWER, puts),
    "raftBeforeLeaderSend": (LEADER, puts),
    "raftBeforeSave": (LEADER, puts),
    "walAfterSync": (FOLLOWER, puts),
    "walBeforeSync": (LEADER, puts),
}
# Passed by a member that is sent a snapshot.
INSTALL = ["raftBeforeSaveSnap", "raftAfterSaveSnap", "applyBeforeOpenSnapshot", "applyAfterOpenSnapshot",
           "raftBeforeApplySnap", "raftAfterApplySnap", "raftBeforeWALSaveSnaphot", "raftAfterWALRelease"]
START = ["beforePublishing"]
RETURN = ["raftDropHeartbeat", "defragdbFail", "defragOpenFileError"]


def bring(cluster, member, name, trigger):
    """Until the failpoint has done something: a member may lose its turn to lead meanwhile."""
    def came_by():
        try:
            trigger(cluster, member)
        except (OSError, CallError, http.client.HTTPException, ValueError, AssertionError):
            pass  # the member died under it
        return not member.running() or member.count(name) > 0
    wait_for(f"{name} to be passed on {member.name}", came_by)


def died_of(member, name):
    code = member.wait()
    log = member.log()[-3000:]
    assert code == PANIC_EXIT and "panic: failpoint panic: {}" in log, (name, code, log)


@pytest.mark.parametrize("name", LIVE)
def test_dies_and_recovers(cluster, name):
    pick, trigger = LIVE[name]
    member = pick(cluster)
    member.arm(name, "panic")
    bring(cluster, member, name, trigger)
    died_of(member, name)
    member.start()
    if trigger is change_members:
        cluster.all_healthy()
        remove_learners(cluster)
    cluster.check(name)


@pytest.mark.parametrize("name", LIVE)
def test_sleeps_and_continues(cluster, name):
    pick, trigger = LIVE[name]
    member = pick(cluster)
    member.arm(name, "2*sleep(150)")
    bring(cluster, member, name, trigger)
    assert member.disarm(name) == 204
    assert member.running(), (name, member.log()[-1500:])


@pytest.mark.parametrize("name", INSTALL)
def test_dies_during_a_snapshot_install(cluster, name):
    """A member falls so far behind that it needs a snapshot; it dies while it takes it."""
    member = cluster.follower()
    assert member.stop() == 0
    time.sleep(3)  # then the leader does not keep its log for it
    cluster.rewrite(14)
    member.spawn(env={"GOFAIL_FAILPOINTS": f"{name}=panic"})
    died_of(member, name)
    member.start()
    cluster.check(name)


@pytest.mark.parametrize("name", START)
def test_dies_at_startup(cluster, name):
    member = cluster.follower()
    assert member.stop() == 0
    member.spawn(env={"GOFAIL_FAILPOINTS": f"{name}=panic"})
    died_of(member, name)
    member.start()
    cluster.check(name)


@pytest.mark.parametrize("name", RETURN)
def test_returns_early(cluster, name):
    member = cluster.follower()
    if name == "raftDropHeartbeat":
        other = cluster.leader()
        member.arm(name, "return()")
        wait_for("messages to be dropped", lambda: member.count(name) > 10)
        wait_for("the isolated member to lose its leader", lambda: member.request("GET", "/health", timeout=5).status == 503)
        wait_for("the other members to stay healthy", other.healthy)
        assert member.disarm(name) == 204
    else:
        why = f"no space for {name}"
        member.arm(name, f'return("{why}")')
        wait_for("the cleaner to fail", lambda: clean(cluster, member) or why in member.log())
        assert member.disarm(name) == 204
    cluster.check(name)


def test_http_interface(work):
    member = FailpointMember(work, "m").start()
    status, text = member.gofail("GET", "/")
    names = [line.partition("=")[0] for line in text.splitlines()]
    placed = sorted([*LIVE, *INSTALL, *START, *RETURN])
    assert status == 200 and names == placed, (status, set(names) ^ set(placed))
    name = "/walBeforeSync"
    for method, path, body, expected in (
            ("GET", name, None, (404, "failed to GET: failpoint: failpoint is disabled\n\n")),
            ("GET", name + "/count", None, (500, "failed to GET: failpoint: failpoint is disabled\n")),
            ("GET", "/none/count", None, (404, "failed to GET: failpoint: failpoint does not exist\n")),
            ("PUT", "/none", "off", (400, "fail to set failpoint: failpoint: failpoint does not exist\n")),
            ("PUT", name, "nonsense", (400, "fail to set failpoint: failpoint: could not parse terms\n")),
            ("PUT", name, "0*panic", (204, "")),
            ("GET", name, None, (200, "0*panic\n")),
            ("GET", name + "/count", None, (200, "0")),
            ("PUT", "/failpoints", "walAfterSync=0*panic;raftBeforeSave=0*sleep(1)", (204, "")),
            ("GET", "/raftBeforeSave", None, (200, "0*sleep(1)\n")),
            ("PUT", "/failpoints", "x", (400, 'fail to parse failpoint: bad failpoint "x"\n')),
            ("DELETE", name, None, (204, "")),
            ("DELETE", name, None, (400, "failed to delete failpoint failpoint: failpoint is disabled\n")),
            ("POST", name, None, (405, "Method not allowed\n"))):
        got = member.gofail(method, path, body)
        assert got == expected, (method, path, got)
        member.put("key", "value")  # reaches the armed failpoints
    for name in ("walAfterSync", "raftBeforeSave"):
        assert member.disarm(name) == 204


def test_a_release_has_no_failpoints():
    release = programs.FAIRLEAD.read_bytes()
    test_build = pathlib.Path(BINARY).read_bytes()
    for name in [*LIVE, *INSTALL, *START, *RETURN, "GOFAIL_HTTP"]:
        assert name.encode() in test_build, f"{name} is not even in the test build"
        assert not re.search(rb"(?<![A-Za-z])" + name.encode() + rb"(?![A-Za-z])", release), f"a release contains {name}"
