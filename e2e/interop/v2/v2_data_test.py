"""Tests that v2 data survives a takeover of etcd's data directory, a restore of a .snap file or snapshot, and `etcdctl backup`."""

import json
import os
import random
import secrets
import shutil
import urllib.parse

import pytest
from ctl_support import CTL, ctl, repeating
from harness import Cluster, Member, Process, b64, programs, run, wait_for

ETCD = {version: programs.etcd(version=version) for version in ("3.4", "3.5", "3.6")}
ETCDCTL35 = programs.etcd("etcdctl", "3.5")
FAIRLEAD = programs.FAIRLEAD
V2 = {"ETCDCTL_API": "2"}
PASSWORD = secrets.token_hex(8)
NAMES = ("a", "b", "_hidden", "Path")  # "Path" is also the name of a node's field in a .snap file.


class V2Member(Member):
    """A member with a v2 client, for running etcd and Fairlead in turn on one data directory."""

    def use(self, program):
        self.program = program
        self.flags = ["--heartbeat-interval=30", "--election-timeout=300", *([] if program == ETCD["3.6"] else ["--enable-v2=true"])]
        return self

    def healthy(self):
        return self.request("GET", "/v2/keys/?quorum=true").status == 200 and "not_decided" not in self.request("GET", "/version").text

    def startup_error(self, *flags):
        assert self.use(FAIRLEAD).spawn(*flags).wait() != 0
        return self.lines()[-1]

    def v2(self, method, path, user=None, **form):
        """Returns the status and the JSON body, without the remaining TTLs."""
        headers = {"Authorization": "Basic " + b64(f"{user}:{PASSWORD}")} if user else {}
        response = self.request(method, path, form=form, headers=headers, timeout=60)
        return response.status, json.loads(response.body, object_hook=lambda o: {k: v for k, v in o.items() if k != "ttl"})

    def keys(self, method, path, **form):
        return self.v2(method, f"/v2/keys{path}?{urllib.parse.urlencode(form)}")

    def index(self):
        return int(self.request("GET", "/v2/keys?quorum=true").headers["X-Etcd-Index"])

    def v3(self, *args, **options):
        return ctl(self, *args, program=programs.etcd("etcdctl"), **options).stdout.strip()

    def restore(self, source, *flags, tool=CTL):
        return run(
            tool,
            "snapshot",
            "restore",
            source,
            "--data-dir",
            self.data,
            "--name",
            self.name,
            "--initial-cluster",
            self.initial_cluster,
            "--initial-advertise-peer-urls",
            self.peer_url,
            *flags,
        )

    def tree(self):
        """Returns all nodes, including hidden ones, with their indexes and expiration times."""
        found, paths = {}, ["", "/long"]
        while paths:
            path = paths.pop()
            status, body = self.v2("GET", f"/v2/keys{path}?recursive=true&sorted=true&quorum=true")
            if status == 200 and path not in found:
                found[path] = body["node"]
                paths += [f"{path}/{name}" for name in NAMES if body["node"].get("dir")]
        return found

    def view(self):
        """Returns the state that clients can observe, including the last events up to the /mark key that fill() writes."""
        tree = self.tree()
        mark = self.v2("GET", "/v2/keys/mark")[1]["node"]["modifiedIndex"]
        events = [self.v2("GET", f"/v2/keys?wait=true&recursive=true&waitIndex={i}") for i in range(max(mark - 80, 1), mark + 1)]
        users, roles = (self.v2("GET", f"/v2/auth/{what}")[1][what] for what in ("users", "roles"))
        return {"tree": tree, "index": self.index(), "events": events, "users": users, "roles": roles}


def members(work, count):
    """Returns independent single-member clusters, not yet started."""
    return [V2Member(work, f"m{i}") for i in range(count)]


def fill(member, seed, count=100):
    """Sends writes of every kind, many of which fail. If a replay assigns a wrong index, the prevIndex conditions expose it."""
    rng, indexes = random.Random(seed), {}
    for _ in range(count):
        path = "".join("/" + rng.choice(NAMES) for _ in range(rng.randint(1, 3)))
        if indexes and rng.random() < 0.5:
            path = rng.choice(sorted(indexes))
        value, index = rng.choice(("x", "y", "<ü>\n", b"\xff\x00")), indexes.get(path, 1)
        method, form = rng.choice(
            (
                ("PUT", {"value": value}),
                ("PUT", {"value": value, "ttl": 3600}),
                ("PUT", {"dir": "true", "ttl": 3600}),
                ("POST", {"value": value}),
                ("PUT", {"value": value, "prevIndex": index}),
                ("PUT", {"value": value, "prevValue": "x"}),
                ("PUT", {"value": value, "prevExist": "false"}),
                ("PUT", {"dir": "true", "prevExist": "true", "ttl": 7200}),
                ("PUT", {"refresh": "true", "ttl": 7200}),
                ("DELETE", {"prevIndex": index}),
                ("DELETE", {"dir": "true"}),
                ("DELETE", {"recursive": "true"} if path.count("/") > 1 else {}),
            )
        )
        status, body = member.keys(method, path, **form)
        if status < 300:
            indexes[path] = body["node"]["modifiedIndex"]
    member.keys("PUT", "/directory", dir="true", ttl=3600)
    member.keys("PUT", "/directory", dir="true", ttl=7200, prevExist="true")  # This fails only in 3.5.
    member.keys("PUT", "/_hidden/a/b", value="unlisted")
    assert member.keys("PUT", "/mark", value=seed)[0] < 300


def add_users(member):
    role = {"role": "readers", "permissions": {"kv": {"read": ["/a/*"], "write": []}}}
    for path, body in (("roles/readers", role), ("users/root", {"user": "root", "password": PASSWORD})):
        assert member.request("PUT", f"/v2/auth/{path}", body).status == 201


def let_expire(member):
    member.keys("PUT", "/brief", dir="true", ttl=0)
    wait_for("the key to expire", lambda: member.keys("GET", "/brief")[0] == 404)


@pytest.mark.parametrize("flags", [[], ["--snapshot-count=37"]], ids=["log", "snap_file"])
@pytest.mark.parametrize("version", ["3.4", "3.5"])
def test_takeover_after_a_kill(work, version, flags):
    m = V2Member(work)
    m.use(ETCD[version]).start(*flags)
    fill(m, 1)
    m.v3("put", "v3", "kept")
    learner = m.v3("member", "add", "late", "--learner", "--peer-urls=http://127.0.0.1:1").split()[1]
    m.v3("member", "add", "second", "--learner", "--peer-urls=http://127.0.0.1:2", code=None)  # etcd allows only one learner.
    m.v3("member", "update", learner, "--peer-urls=http://127.0.0.1:3")
    m.v3("member", "remove", learner)
    m.stop()
    m.use(ETCD[version]).start(*flags)
    add_users(m)
    let_expire(m)
    fill(m, 2)
    wanted, listed = m.view(), m.v3("member", "list")
    m.kill()
    assert bool(list(m.data.glob("member/snap/*.snap"))) == bool(flags)
    m.use(FAIRLEAD).start()
    assert m.view() == wanted
    assert (m.v3("get", "v3", "--print-value-only"), m.v3("member", "list")) == ("kept", listed)
    assert m.keys("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] == wanted["index"] + 1
    assert m.request("PUT", "/v2/auth/enable").status == 200
    assert [m.v2("GET", "/v2/auth/users", user=user)[0] for user in (None, "root")] == [401, 200]
    m.kill()
    m.use(FAIRLEAD).start()
    assert m.v2("GET", "/v2/keys/next", user="root")[0] == 200


@pytest.mark.parametrize("version", ["3.4", "3.5"])
def test_takeover_of_three_members_at_different_log_positions(work, version):
    cluster = Cluster(work, member_class=V2Member)
    for m, flags in zip(cluster, (["--snapshot-count=23"], [], []), strict=True):
        m.use(ETCD[version]).spawn("--election-timeout=1000", *flags)
    for m in cluster:
        m.ready()
    fill(cluster[0], 1, 40)
    cluster[2].index()
    cluster[2].stop()
    fill(cluster[0].ready(), 2, 40)
    wanted = cluster[1].view()
    cluster.kill()
    for m in cluster:
        m.use(FAIRLEAD).spawn("--election-timeout=1000")
    for m in cluster:
        assert m.ready().view() == wanted
    assert cluster[2].keys("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] == wanted["index"] + 1


def test_takeover_without_the_store(work):
    m = V2Member(work)
    m.use(ETCD["3.4"]).start()
    m.v3("put", "v3", "kept")
    m.keys("PUT", "/k", value=1)
    m.stop()
    m.use(FAIRLEAD).start("--fairlead-drop-v2-keys")
    assert (m.keys("GET", "/k")[0], m.index(), m.v3("get", "v3", "--print-value-only")) == (404, 1, "kept")
    m.stop()
    assert "skipped importing v2 keys" in m.log()


def test_v2_store_of_3_6_is_not_imported(work):
    """Only the members that have written no .snap file since 3.5 still have that store."""
    m, backup = members(work, 2)
    m.use(ETCD["3.5"]).start("--snapshot-count=1")
    m.keys("PUT", "/_hidden", value=1)
    m.keys("DELETE", "/_hidden")
    snapshot_and_stop(m)  # 3.6 cannot replay v2 requests
    m.use(ETCD["3.6"]).spawn()
    m.wait_for_log("updated cluster version")
    m.wait_until("cluster version 3.6", lambda: '"etcdcluster":"3.6' in m.request("GET", "/version").text)
    m.v3("put", "v3", "kept")
    m.stop()
    assert "have no v2 store" in backup_error(m, backup)
    back_up(CTL, m, backup, "--with-v3")
    assert backup.use(FAIRLEAD).start("--force-new-cluster").v3("get", "v3", "--print-value-only") == "kept"
    assert (m.use(FAIRLEAD).start().index(), m.v3("get", "v3", "--print-value-only")) == (1, "kept")
    m.stop()
    assert "skipped etcd's v2 store" in m.log()


def snapshot_and_stop(m):
    """Stops etcd with all writes in a .snap file."""
    files = set(m.data.glob("member/snap/*.snap"))
    wait_for("two more .snap files", lambda: m.v3("put", "v3", "kept") and len(set(m.data.glob("member/snap/*.snap")) - files) > 1)
    m.stop()


def test_path_with_invalid_utf8(work):
    m = V2Member(work)
    m.use(ETCD["3.5"]).start()
    m.keys("PUT", "/%FF/k", value=b"\xff")
    assert m.keys("PUT", "/%FF/k", value="swapped", prevValue=b"\xff")[0] == 200
    m.stop()
    assert m.use(FAIRLEAD).start().keys("GET", "/%EF%BF%BD/k")[1].get("node", {}).get("value") == "swapped"


@pytest.mark.parametrize(
    ("path", "form", "status", "message"),
    [("/k", {"prevValue": b"\xfe"}, 412, "has a prevValue that may differ"), ("/%FE", {}, 201, "one of several paths")],
    ids=["value", "path"],
)
def test_ambiguous_write_with_invalid_utf8_is_rejected(work, path, form, status, message):
    m = V2Member(work)
    m.use(ETCD["3.5"]).start()
    m.keys("PUT", "/%FF", value=b"\xff")
    m.keys("PUT", "/k", value=b"\xff")
    assert m.keys("PUT", path, value="second", **form)[0] == status
    m.stop()
    assert message in m.startup_error()
    snapshot_and_stop(m.use(ETCD["3.5"]).start("--snapshot-count=1"))
    assert m.use(FAIRLEAD).start().keys("GET", "/k")[1]["node"]["value"] == "\ufffd"


def test_path_in_the_log_collides_with_one_in_a_snap_file(work):
    m, backup = members(work, 2)
    m.use(ETCD["3.5"]).start("--snapshot-count=1").keys("PUT", "/%FF/k", value="first")
    snapshot_and_stop(m)
    assert m.use(ETCD["3.5"]).start().keys("PUT", "/%FE/k", value="second")[0] == 201
    m.stop()
    assert "one of several paths" in backup_error(m, backup)
    assert "one of several paths" in m.startup_error()
    snapshot_and_stop(m.use(ETCD["3.5"]).start("--snapshot-count=1"))
    assert m.use(FAIRLEAD).start().keys("GET", "/%EF%BF%BD/k")[0] == 200


def test_duplicate_path_in_a_snap_file_is_read_as_etcd_reads_it(work):
    m, restored = members(work, 2)
    m.use(ETCD["3.5"]).start("--snapshot-count=1")
    for path in (
        "/dirs/%FE/both",
        "/dirs/%FE/first/k",
        "/dirs/%FF/both",
        "/dirs/%FF/second",
        "/files/%FE",
        "/files/%FF",
        "/mixed/%FE/k",
        "/mixed/%FF",
    ):
        assert m.keys("PUT", path, value=path)[0] == 201
    snapshot_and_stop(m)
    warnings = restored.restore(max(m.data.glob("member/snap/*.snap"))).stderr
    assert all(f"/{name}/\ufffd" in warnings for name in ("dirs", "files", "mixed")), warnings
    wanted = m.use(ETCD["3.5"]).start().tree()
    m.stop()
    assert restored.use(FAIRLEAD).start().tree() == wanted
    assert m.use(FAIRLEAD).start().tree() == wanted
    m.stop()
    assert "keeping the last one" in m.log()


@pytest.mark.parametrize(
    ("version", "message"), [("3.5", "--fairlead-drop-v2-keys"), ("3.4", "Such a snapshot does not include v2 keys")], ids=["3.5", "3.4"]
)
def test_purged_log_without_a_snap_file_is_rejected(work, version, message):
    m, backup = members(work, 2)
    m.use(ETCD[version]).start()
    m.keys("PUT", "/k", value=1)
    while len(list(m.data.glob("member/wal/*.wal"))) < 2:
        assert m.v2("PUT", "/v2/keys/absent?prevExist=true", value="x" * 1_400_000)[0] == 404  # Only the log grows.
    m.v3("put", "v3", "kept")
    m.stop()
    min(m.data.glob("member/wal/*.wal")).unlink()
    assert "neither in a .snap file nor in the log" in backup_error(m, backup)
    assert message in m.startup_error()
    if version == "3.5":
        refusal = back_up(CTL, m, backup, "--with-v3", code=None).stderr
        assert "cannot be backed up" in refusal and message not in refusal  # Only the server has that flag.
        assert m.use(FAIRLEAD).start("--fairlead-drop-v2-keys").v3("get", "v3", "--print-value-only") == "kept"


def test_a_snap_file_is_restored(work):
    old, new = members(work, 2)
    old.use(ETCD["3.5"]).start("--snapshot-count=10")
    fill(old, 3)
    wanted, files = old.view(), set(old.data.glob("member/snap/*.snap"))
    # Each quorum read adds a log entry.
    wait_for("two more .snap files", lambda: old.index() and len(set(old.data.glob("member/snap/*.snap")) - files) > 1)
    old.stop()
    new.restore(shutil.copy(max(old.data.glob("member/snap/*.snap")), work / "renamed.bak"))
    assert new.use(FAIRLEAD).start().view() == wanted


def test_snapshots_carry_the_tree(work):
    m, restored, survivor, by_etcd, bumped = members(work, 5)
    m.use(FAIRLEAD).start()
    add_users(m)
    m.keys("PUT", "/long/" + "k" * 40_000, value="longer than a key of bbolt")
    fill(m, 4)
    m.v3("put", "v3", "kept")
    wanted, file = m.view(), work / "backup.snap"  # Users also name v3 snapshots *.snap.
    m.v3("snapshot", "save", file)
    for command in (("snapshot", "status"), ("hashkv",)):
        assert run(programs.etcd("etcdutl"), *command, shutil.copy(file, work / "copy")).stdout == run(CTL, *command, file).stdout
    m.kill()
    restored.restore(file)
    survivor.restore(m.data)
    by_etcd.restore(file, tool=programs.etcd("etcdutl"))
    for new in (restored, survivor, by_etcd):
        assert new.use(FAIRLEAD).start().view() == wanted
        assert new.v3("get", "v3", "--print-value-only") == "kept"
    bumped.restore(file, "--bump-revision=1000", "--mark-compacted", "--reset-auth")
    assert (bumped.use(FAIRLEAD).start().tree(), bumped.index()) == (wanted["tree"], wanted["index"] + 1000)
    assert bumped.v2("GET", f"/v2/keys/mark?wait=true&waitIndex={wanted['index'] + 1}")[1]["errorCode"] == 401
    assert wanted["users"] and not bumped.v2("GET", "/v2/auth/users")[1]["users"]


def back_up(tool, source, target, *flags, code=0):
    return run(tool, "backup", "--data-dir", source.data, f"--backup-dir={target.data}", *flags, code=code, env=V2)


def backup_error(source, target):
    done = back_up(CTL, source, target, code=None)
    assert done.returncode != 0 and not list(target.data.iterdir()), done.stderr
    return done.stderr


def test_backup_of_a_running_member(work):
    m, v2_only, both = members(work, 3)
    m.use(FAIRLEAD).start()
    fill(m, 5)
    m.v3("put", "v3", "kept")
    wanted, written = m.tree(), []
    with repeating(lambda: written.append(m.keys("PUT", "/_busy", value="x" * 1000)[1]["node"]["modifiedIndex"])):
        wait_for("a write", lambda: written)
        acknowledged = written[-1]
        back_up(CTL, m, v2_only)
        back_up(CTL, m, both, "--with-v3")
    assert "is not empty" in back_up(CTL, m, both, code=None).stderr
    for new, value in ((v2_only, ""), (both, "kept")):
        new.use(FAIRLEAD).start("--force-new-cluster")
        assert (new.tree(), new.v3("get", "v3", "--print-value-only")) == (wanted, value)
        assert new.index() >= acknowledged
        assert new.request("GET", "/v2/keys").headers["X-Etcd-Cluster-Id"] != m.request("GET", "/v2/keys").headers["X-Etcd-Cluster-Id"]


def test_mistyped_backups_are_refused(work):
    m, backup = members(work, 2)
    m.use(ETCD["3.5"]).start()
    for flags, message in (
        (("--data-dir", m.data, "--backup-dir", backup.data, "--backup-wal-dir", "--with-v3"), "needs an argument"),
        (("--data-dir", m.data / "member", "--backup-dir", backup.data), "pass its parent"),
        (("--data-dir", m.data, "--backup-dir", backup.data, "--with-v3"), "Stop etcd"),
    ):
        done = run(CTL, "backup", *flags, code=None, env=V2)
        assert done.returncode != 0 and message in done.stderr, done.stderr


def test_a_killed_backup_does_not_start(work):
    m, backup = members(work, 2)
    m.use(ETCD["3.5"]).start().stop()
    os.mkfifo(m.data / "member/snap/0000000000000001-0000000000000001.snap")  # Reading this blocks the backup.
    with Process(work / "backup.log", CTL, "backup", "--data-dir", m.data, "--backup-dir", backup.data, env=V2) as process:
        process.spawn().wait_until("a file in the backup", lambda: list(backup.data.glob("*")))
    assert "manifest is missing" in backup.startup_error("--force-new-cluster")


def test_backups_of_etcd(work):
    """Fairlead starts from the backups of both fairleadctl and etcdctl."""
    m, *backups = members(work, 5)
    m.use(ETCD["3.5"]).start("--snapshot-count=37")
    m.v3("put", "v3", "kept")
    fill(m, 6)
    wanted = m.view()
    back_up(CTL, m, backups[0])
    back_up(ETCDCTL35, m, backups[1])
    m.stop()
    back_up(CTL, m, backups[2], "--with-v3")
    back_up(ETCDCTL35, m, backups[3], "--with-v3")
    for new, value in zip(backups, ("", "", "kept", "kept"), strict=True):
        new.use(FAIRLEAD).start("--force-new-cluster")
        assert (new.tree(), new.v3("get", "v3", "--print-value-only")) == (wanted["tree"], value), new.name
        assert new.keys("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] > wanted["index"]
