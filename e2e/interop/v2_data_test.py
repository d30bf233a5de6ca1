"""v2 data on the move: out of etcd's directories and .snap files, through snapshots, and through `etcdctl backup`.

v2_data_test.sh runs this. V2_ETCD34, V2_ETCD35 and V2_ETCD36 name those servers; etcdctl 3.5 lies beside the second.
"""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.parse

from pair import etcd_binary, fairlead_binary, free_port, run_tests, tests_of, wait_for

ETCD = {"3.4": os.environ["V2_ETCD34"], "3.5": os.environ["V2_ETCD35"]}
ETCD36 = os.environ["V2_ETCD36"]
ETCDCTL35 = str(pathlib.Path(ETCD["3.5"]).with_name("etcdctl"))
OURS = fairlead_binary()
CTL = os.path.join(os.environ["FAIRLEAD_BIN"], "fairleadctl")
ENV = {k: v for k, v in os.environ.items() if not k.startswith("ETCD")}
PASSWORD = secrets.token_hex(8)
NAMES = ("a", "b", "_hidden", "Path")  # the last is also a field of a node in a .snap file


def run(*command, check=True, **env):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, env={**ENV, **env}, timeout=120, check=False)
    assert not check or done.returncode == 0, f"{command}: {done.stderr}"
    return done


class Member:
    def __init__(self, work, name):
        self.name, self.dir, self.log = name, work / name, work / f"{name}.log"
        self.port, self.peer = free_port(), f"http://127.0.0.1:{free_port()}"
        self.url, self.cluster, self.process = f"http://127.0.0.1:{self.port}", f"{name}={self.peer}", None

    def spawn(self, binary, *flags):
        v2 = [] if binary == ETCD36 else ["--enable-v2=true"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [binary, "--name", self.name, "--data-dir", self.dir, "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                 "--listen-peer-urls", self.peer, "--initial-advertise-peer-urls", self.peer, "--initial-cluster", self.cluster,
                 "--heartbeat-interval=30", "--election-timeout=300", *v2, *flags], stdout=log, stderr=log, env=ENV)

    def ready(self):
        def serves():
            assert self.process.poll() is None, self.log.read_text()[-1500:]
            return self.ask("GET", "/v2/keys/?quorum=true")[0] == 200 and b"not_decided" not in self.raw("GET", "/version")[1]
        wait_for(serves, 60, self.name)
        return self

    def start(self, binary, *flags):
        self.spawn(binary, *flags)
        return self.ready()

    def refuses(self, *flags):
        self.spawn(OURS, *flags)
        assert self.process.wait(60) != 0
        return self.log.read_text().splitlines()[-1]

    def stop(self, kill=False):
        if self.process is not None:
            self.process.kill() if kill else self.process.terminate()
            self.process.wait(60)

    def raw(self, method, path, body=None, kind="application/x-www-form-urlencoded", user=None):
        headers = {"Content-Type": kind}
        if user:
            headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.read(), response.headers

    def ask(self, method, path, user=None, **form):
        status, body, _ = self.raw(method, path, urllib.parse.urlencode(form) or None, user=user)
        return status, json.loads(body, object_hook=lambda o: {k: v for k, v in o.items() if k != "ttl"})

    def write(self, method, path, **form):
        return self.ask(method, f"/v2/keys{path}?{urllib.parse.urlencode(form)}")

    def index(self):
        return int(self.raw("GET", "/v2/keys?quorum=true")[2]["X-Etcd-Index"])

    def v3(self, *arguments):
        return run(etcd_binary("etcdctl"), "--endpoints", self.url, "--command-timeout=60s", *arguments).stdout.strip()

    def restore(self, source, *flags, tool=CTL):
        return run(tool, "snapshot", "restore", source, "--data-dir", self.dir, "--name", self.name, "--initial-cluster", self.cluster,
                   "--initial-advertise-peer-urls", self.peer, *flags)

    def tree(self):
        """Every node with its indexes and expiration, also the hidden ones."""
        found, paths = {}, ["", "/long"]
        while paths:
            path = paths.pop()
            status, body = self.ask("GET", f"/v2/keys{path}?recursive=true&sorted=true&quorum=true")
            if status == 200 and path not in found:
                found[path] = body["node"]
                paths += [f"{path}/{name}" for name in NAMES if body["node"].get("dir")]
        return found

    def view(self):
        """What clients can see: nodes, index, users, roles, and the last events up to the mark that fill() leaves."""
        tree = self.tree()
        mark = self.ask("GET", "/v2/keys/mark")[1]["node"]["modifiedIndex"]
        events = [self.ask("GET", f"/v2/keys?wait=true&recursive=true&waitIndex={i}") for i in range(max(mark - 80, 1), mark + 1)]
        users, roles = (self.ask("GET", f"/v2/auth/{what}")[1][what] for what in ("users", "roles"))
        return {"tree": tree, "index": self.index(), "events": events, "users": users, "roles": roles}


@contextlib.contextmanager
def members(count):
    work = pathlib.Path(tempfile.mkdtemp(prefix="interop-v2-data-"))
    made = [Member(work, f"m{i}") for i in range(count)]
    try:
        yield made
    finally:
        for member in made:
            member.stop(kill=True)
        shutil.rmtree(work, ignore_errors=True)


def fill(member, seed, count=100):
    """Writes of every kind, of which many fail. A wrong index in a replay makes the conditions on indexes fail."""
    rng, indexes = random.Random(seed), {}
    for _ in range(count):
        path = "".join("/" + rng.choice(NAMES) for _ in range(rng.randint(1, 3)))
        if indexes and rng.random() < 0.5:
            path = rng.choice(sorted(indexes))
        value, index = rng.choice(("x", "y", "<ü>\n", b"\xff\x00")), indexes.get(path, 1)
        method, form = rng.choice((
            ("PUT", {"value": value}), ("PUT", {"value": value, "ttl": 3600}), ("PUT", {"dir": "true", "ttl": 3600}),
            ("POST", {"value": value}), ("PUT", {"value": value, "prevIndex": index}), ("PUT", {"value": value, "prevValue": "x"}),
            ("PUT", {"value": value, "prevExist": "false"}), ("PUT", {"dir": "true", "prevExist": "true", "ttl": 7200}),
            ("PUT", {"refresh": "true", "ttl": 7200}), ("DELETE", {"prevIndex": index}), ("DELETE", {"dir": "true"}),
            ("DELETE", {"recursive": "true"} if path.count("/") > 1 else {})))
        status, body = member.write(method, path, **form)
        if status < 300:
            indexes[path] = body["node"]["modifiedIndex"]
    member.write("PUT", "/directory", dir="true", ttl=3600)
    member.write("PUT", "/directory", dir="true", ttl=7200, prevExist="true")  # fails in 3.5 only
    member.write("PUT", "/_hidden/a/b", value="unlisted")
    assert member.write("PUT", "/mark", value=seed)[0] < 300


def add_users(member):
    role = {"role": "readers", "permissions": {"kv": {"read": ["/a/*"], "write": []}}}
    for path, body in (("roles/readers", role), ("users/root", {"user": "root", "password": PASSWORD})):
        assert member.raw("PUT", f"/v2/auth/{path}", json.dumps(body), "application/json")[0] == 201


def let_expire(member):
    member.write("PUT", "/brief", dir="true", ttl=0)
    wait_for(lambda: member.write("GET", "/brief")[0] == 404)


def same(got, wanted):
    for part in wanted:
        assert got[part] == wanted[part], f"{part}:\n{str(got[part])[:1500]}\nis not\n{str(wanted[part])[:1500]}"


def killed_is_taken_over(version, *flags):
    with members(1) as (m,):
        m.start(ETCD[version], *flags)
        fill(m, 1)
        m.v3("put", "v3", "kept")
        learner = m.v3("member", "add", "late", "--learner", "--peer-urls=http://127.0.0.1:1").split()[1]
        run(etcd_binary("etcdctl"), "--endpoints", m.url, "member", "add", "second", "--learner", "--peer-urls=http://127.0.0.1:2",
            check=False)  # etcd takes one learner
        m.v3("member", "update", learner, "--peer-urls=http://127.0.0.1:3")
        m.v3("member", "remove", learner)
        m.stop()
        m.start(ETCD[version], *flags)
        add_users(m)
        let_expire(m)
        fill(m, 2)
        wanted, listed = m.view(), m.v3("member", "list")
        m.stop(kill=True)
        assert bool(list(m.dir.glob("member/snap/*.snap"))) == bool(flags)
        m.start(OURS)
        same(m.view(), wanted)
        assert (m.v3("get", "v3", "--print-value-only"), m.v3("member", "list")) == ("kept", listed)
        assert m.write("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] == wanted["index"] + 1
        assert m.raw("PUT", "/v2/auth/enable")[0] == 200
        assert [m.raw("GET", "/v2/auth/users", user=user)[0] for user in (None, "root")] == [401, 200]
        m.stop(kill=True)
        m.start(OURS)
        assert m.ask("GET", "/v2/keys/next", user="root")[0] == 200


def test_takeover_of_3_5_from_the_log():
    killed_is_taken_over("3.5")


def test_takeover_of_3_5_from_a_snap_file():
    killed_is_taken_over("3.5", "--snapshot-count=37")


def test_takeover_of_3_4_from_the_log():
    killed_is_taken_over("3.4")


def test_takeover_of_3_4_from_a_snap_file():
    killed_is_taken_over("3.4", "--snapshot-count=37")


def test_takeover_of_three_members_at_different_places():
    for version in ETCD:
        with members(3) as three:
            for m, flags in zip(three, (["--snapshot-count=23"], [], []), strict=True):
                m.cluster = ",".join(f"{other.name}={other.peer}" for other in three)
                m.spawn(ETCD[version], "--election-timeout=1000", *flags)
            for m in three:
                m.ready()
            fill(three[0], 1, 40)
            three[2].index()
            three[2].stop()
            fill(three[0].ready(), 2, 40)
            wanted = three[1].view()
            for m in three:
                m.stop(kill=True)
            for m in three:
                m.spawn(OURS, "--election-timeout=1000")
            for m in three:
                same(m.ready().view(), wanted)
            assert three[2].write("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] == wanted["index"] + 1


def test_takeover_without_the_store():
    with members(1) as (m,):
        m.start(ETCD["3.4"])
        m.v3("put", "v3", "kept")
        m.write("PUT", "/k", value=1)
        m.stop()
        m.start(OURS, "--fairlead-drop-v2-keys")
        assert (m.write("GET", "/k")[0], m.index(), m.v3("get", "v3", "--print-value-only")) == (404, 1, "kept")
        m.stop()
        assert "keys of the v2 API are left behind" in m.log.read_text()
        assert m.start(ETCD["3.4"]).write("PUT", "/k", value=2)[0] == 200  # which its database does not notice
        m.stop()
        assert "etcd has run on" in m.refuses()


def test_the_store_of_3_6_is_left_behind():
    """It is in the files of some members only: those that have written no .snap file since 3.5."""
    with members(2) as (m, backup):
        m.start(ETCD["3.5"], "--snapshot-count=1")
        m.write("PUT", "/_hidden", value=1)
        m.write("DELETE", "/_hidden")
        snap_all(m)  # 3.6 cannot replay v2 requests
        m.spawn(ETCD36)

        def upgraded():
            assert m.process.poll() is None, m.log.read_text()[-1500:]
            return "updated cluster version" in m.log.read_text() and b'"etcdcluster":"3.6' in m.raw("GET", "/version")[1]
        wait_for(upgraded, 60, "3.6")
        m.v3("put", "v3", "kept")
        m.stop()
        assert "keeps no v2 store" in refused_backup(m, backup)
        back_up(CTL, m, backup, "--with-v3")
        assert backup.start(OURS, "--force-new-cluster").v3("get", "v3", "--print-value-only") == "kept"
        assert (m.start(OURS).index(), m.v3("get", "v3", "--print-value-only")) == (1, "kept")
        m.stop()
        assert "v2 store is left behind" in m.log.read_text()


def snap_all(m):
    """Stops etcd with all writes in a .snap file."""
    files = set(m.dir.glob("member/snap/*.snap"))
    wait_for(lambda: m.v3("put", "v3", "kept") and len(set(m.dir.glob("member/snap/*.snap")) - files) > 1)
    m.stop()


def test_paths_that_are_no_utf8():
    with members(1) as (m,):
        m.start(ETCD["3.5"])
        m.write("PUT", "/%FF/k", value=b"\xff")
        assert m.write("PUT", "/%FF/k", value="swapped", prevValue=b"\xff")[0] == 200
        m.stop()
        assert m.start(OURS).write("GET", "/%EF%BF%BD/k")[1].get("node", {}).get("value") == "swapped"


def unknown_write_is_refused(path, form, status, why):
    with members(1) as (m,):
        m.start(ETCD["3.5"])
        m.write("PUT", "/%FF", value=b"\xff")
        m.write("PUT", "/k", value=b"\xff")
        assert m.write("PUT", path, value="second", **form)[0] == status
        m.stop()
        assert why in m.refuses()
        snap_all(m.start(ETCD["3.5"], "--snapshot-count=1"))
        assert m.start(OURS).write("GET", "/k")[1]["node"]["value"] == "\ufffd"


def test_a_comparison_of_bytes_that_are_no_utf8():
    unknown_write_is_refused("/k", {"prevValue": b"\xfe"}, 412, "has a prevValue that may differ")


def test_two_paths_that_are_no_utf8():
    unknown_write_is_refused("/%FE", {}, 201, "one of several paths")


def test_a_path_of_the_log_that_meets_one_of_a_snap_file():
    with members(2) as (m, backup):
        m.start(ETCD["3.5"], "--snapshot-count=1").write("PUT", "/%FF/k", value="first")
        snap_all(m)
        assert m.start(ETCD["3.5"]).write("PUT", "/%FE/k", value="second")[0] == 201
        m.stop()
        assert "one of several paths" in refused_backup(m, backup)
        assert "one of several paths" in m.refuses()
        snap_all(m.start(ETCD["3.5"], "--snapshot-count=1"))
        assert m.start(OURS).write("GET", "/%EF%BF%BD/k")[0] == 200


def test_a_snap_file_with_a_path_twice_is_read_as_by_etcd():
    with members(2) as (m, restored):
        m.start(ETCD["3.5"], "--snapshot-count=1")
        for path in ("/dirs/%FE/both", "/dirs/%FE/first/k", "/dirs/%FF/both", "/dirs/%FF/second",
                     "/files/%FE", "/files/%FF", "/mixed/%FE/k", "/mixed/%FF"):
            assert m.write("PUT", path, value=path)[0] == 201
        snap_all(m)
        warnings = restored.restore(max(m.dir.glob("member/snap/*.snap"))).stderr
        assert all(f"/{name}/\ufffd" in warnings for name in ("dirs", "files", "mixed")), warnings
        wanted = m.start(ETCD["3.5"]).tree()
        m.stop()
        assert restored.start(OURS).tree() == wanted
        assert m.start(OURS).tree() == wanted
        m.stop()
        assert "the last one is kept" in m.log.read_text()


def purged_log_is_refused(version, why):
    with members(2) as (m, backup):
        m.start(ETCD[version])
        m.write("PUT", "/k", value=1)
        while len(list(m.dir.glob("member/wal/*.wal"))) < 2:
            assert m.ask("PUT", "/v2/keys/absent?prevExist=true", value="x" * 1_400_000)[0] == 404  # fills the log only
        m.v3("put", "v3", "kept")
        m.stop()
        min(m.dir.glob("member/wal/*.wal")).unlink()
        assert "neither in a .snap file nor in the log" in refused_backup(m, backup)
        assert why in m.refuses()
        if version == "3.5":
            refusal = back_up(CTL, m, backup, "--with-v3", check=False).stderr
            assert "cannot be backed up" in refusal and why not in refusal  # a flag of the server
            assert m.start(OURS, "--fairlead-drop-v2-keys").v3("get", "v3", "--print-value-only") == "kept"


def test_a_purged_log_of_3_5_without_a_snap_file():
    purged_log_is_refused("3.5", "--fairlead-drop-v2-keys")


def test_a_purged_log_of_3_4_without_a_snap_file():
    purged_log_is_refused("3.4", "Keys of the v2 API are not in such a snapshot")


def test_the_documented_retry_with_a_wal_dir():
    manual = (pathlib.Path(__file__).parents[2] / "docs/migrate.md").read_text()
    step = next(line for line in manual.splitlines() if "everything but `member/`" in line)
    with members(1) as (m,):
        wal = m.dir.with_name("wal")
        m.start(ETCD["3.5"], f"--wal-dir={wal}").write("PUT", "/k", value=1)
        m.stop()
        m.start(OURS, f"--wal-dir={wal}").stop()
        doomed = [path for path in m.dir.iterdir() if path.name != "member"]
        for path in doomed + [path for pattern in re.findall(r"`(\w+-\*)`", step) for path in wal.glob(pattern)]:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        m.start(ETCD["3.5"], f"--wal-dir={wal}", "--snapshot-count=1").stop()
        assert m.start(OURS, f"--wal-dir={wal}").write("GET", "/k")[0] == 200


def test_a_snap_file_is_restored():
    with members(2) as (old, new):
        old.start(ETCD["3.5"], "--snapshot-count=10")
        fill(old, 3)
        wanted, files = old.view(), set(old.dir.glob("member/snap/*.snap"))
        wait_for(lambda: old.index() and len(set(old.dir.glob("member/snap/*.snap")) - files) > 1)  # such reads are entries
        old.stop()
        new.restore(shutil.copy(max(old.dir.glob("member/snap/*.snap")), old.dir.with_name("renamed.bak")))
        same(new.start(OURS).view(), wanted)


def test_snapshots_carry_the_tree():
    with members(5) as (m, restored, survivor, by_etcd, bumped):
        m.start(OURS)
        add_users(m)
        m.write("PUT", "/long/" + "k" * 40_000, value="longer than a key of bbolt")
        fill(m, 4)
        m.v3("put", "v3", "kept")
        wanted, file = m.view(), m.dir.with_name("backup.snap")  # a name that people give to these too
        m.v3("snapshot", "save", file)
        for verb in (("snapshot", "status"), ("hashkv",)):
            assert run(etcd_binary("etcdutl"), *verb, shutil.copy(file, m.dir.with_name("copy"))).stdout == run(CTL, *verb, file).stdout
        m.stop(kill=True)
        restored.restore(file)
        survivor.restore(m.dir)
        by_etcd.restore(file, tool=etcd_binary("etcdutl"))
        for new in (restored, survivor, by_etcd):
            same(new.start(OURS).view(), wanted)
            assert new.v3("get", "v3", "--print-value-only") == "kept"
        bumped.restore(file, "--bump-revision=1000", "--mark-compacted", "--reset-auth")
        assert (bumped.start(OURS).tree(), bumped.index()) == (wanted["tree"], wanted["index"] + 1000)
        assert bumped.ask("GET", f"/v2/keys/mark?wait=true&waitIndex={wanted['index'] + 1}")[1]["errorCode"] == 401
        assert wanted["users"] and not bumped.ask("GET", "/v2/auth/users")[1]["users"]


def back_up(tool, source, target, *flags, check=True):
    return run(tool, "backup", "--data-dir", source.dir, f"--backup-dir={target.dir}", *flags, check=check, ETCDCTL_API="2")


def refused_backup(source, target):
    done = back_up(CTL, source, target, check=False)
    assert done.returncode != 0 and not list(target.dir.iterdir()), done.stderr
    return done.stderr


def test_backup_of_a_member_that_runs():
    with members(3) as (m, v2_only, both):
        m.start(OURS)
        fill(m, 5)
        m.v3("put", "v3", "kept")
        wanted, done, written = m.tree(), threading.Event(), []

        def keep_writing():
            while not done.is_set():
                written.append(m.write("PUT", "/_busy", value="x" * 1000)[1]["node"]["modifiedIndex"])
        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            wait_for(lambda: written)
            acknowledged = written[-1]
            back_up(CTL, m, v2_only)
            back_up(CTL, m, both, "--with-v3")
        finally:
            done.set()
            writer.join()
        assert "is not empty" in back_up(CTL, m, both, check=False).stderr
        for new, value in ((v2_only, ""), (both, "kept")):
            new.start(OURS, "--force-new-cluster")
            assert (new.tree(), new.v3("get", "v3", "--print-value-only")) == (wanted, value)
            assert new.index() >= acknowledged
            assert new.raw("GET", "/v2/keys")[2]["X-Etcd-Cluster-Id"] != m.raw("GET", "/v2/keys")[2]["X-Etcd-Cluster-Id"]


def test_mistyped_backups_are_refused():
    with members(2) as (m, backup):
        m.start(ETCD["3.5"])
        for flags, why in ((("--data-dir", m.dir, "--backup-dir", backup.dir, "--backup-wal-dir", "--with-v3"), "needs an argument"),
                           (("--data-dir", m.dir / "member", "--backup-dir", backup.dir), "the directory above it"),
                           (("--data-dir", m.dir, "--backup-dir", backup.dir, "--with-v3"), "Stop etcd")):
            done = run(CTL, "backup", *flags, check=False, ETCDCTL_API="2")
            assert done.returncode != 0 and why in done.stderr, done.stderr


def test_a_killed_backup_does_not_start():
    with members(2) as (m, backup):
        m.start(ETCD["3.5"]).stop()
        os.mkfifo(m.dir / "member/snap/0000000000000001-0000000000000001.snap")  # the backup waits for it
        process = subprocess.Popen([CTL, "backup", "--data-dir", m.dir, "--backup-dir", backup.dir], env={**ENV, "ETCDCTL_API": "2"})
        try:
            wait_for(lambda: list(backup.dir.glob("*")), 60, "a file in the backup")
        finally:
            process.kill()
            process.wait()
        assert "manifest is missing" in backup.refuses("--force-new-cluster")


def test_backups_of_etcd():
    """By our tool, and by etcd's own."""
    with members(5) as (m, *backups):
        m.start(ETCD["3.5"], "--snapshot-count=37")
        m.v3("put", "v3", "kept")
        fill(m, 6)
        wanted = m.view()
        back_up(CTL, m, backups[0])
        back_up(ETCDCTL35, m, backups[1])
        m.stop()
        back_up(CTL, m, backups[2], "--with-v3")
        back_up(ETCDCTL35, m, backups[3], "--with-v3")
        for new, value in zip(backups, ("", "", "kept", "kept"), strict=True):
            new.start(OURS, "--force-new-cluster")
            assert (new.tree(), new.v3("get", "v3", "--print-value-only")) == (wanted["tree"], value), new.name
            assert new.write("PUT", "/next", value=1)[1]["node"]["modifiedIndex"] > wanted["index"]


if __name__ == "__main__":
    with concurrent.futures.ThreadPoolExecutor(3) as pool:  # they mostly wait
        started = {name: pool.submit(test) for name, test in reversed(tests_of(globals()).items()) if "".join(sys.argv[1:]) in name}
        run_tests({name: started[name].result if name in started else None for name in tests_of(globals())})
