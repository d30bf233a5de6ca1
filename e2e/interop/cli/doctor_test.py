"""fairleadctl's status, doctor and top against real clusters with real faults: each fault is found under its name, with
what to do, and a healthy cluster has no finding. Also `check`, beside etcdctl's.

Needs faketime. Root, for the slow disk.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pty
import re
import secrets
import signal
import subprocess
import time

import pytest
from ctl_support import CTL, add_member, ctl, repeating, send_many
from harness import Cluster, Member, Process, b64, free_port, free_ports, programs, run, unb64, wait_for

ETCDCTL = programs.etcd("etcdctl")
# What a busy machine may really have is not what these tests are about.
CALM = ["--disk-limit=60s", "--network-limit=60s", "--clock-limit=60s"]

@pytest.fixture
def member(work):
    return Member(work, "m0").start()


def report(target, verb, *words):
    """Returns the exit code, the warnings and failures as "level check member", and the complete JSON output."""
    done = ctl(target, verb, "-w", "json", "--command-timeout=30s", *(CALM if not set(CALM) & set(words) else []), *words, code=None)
    assert done.stdout, (done.returncode, done.stderr)
    out = json.loads(done.stdout)
    for f in out["findings"]:
        assert f["text"] and (f["level"] == "ok") == ("advice" not in f), f
    return done.returncode, sorted({" ".join([f["level"], f["check"], f.get("member", "")]).strip()
                                    for f in out["findings"] if f["level"] in ("warn", "fail")}), out


def status(target, *words):
    return report(target, "status", *words)


def doctor(target, *words):
    """A new member is healthy once it reaches the leader, which can be before the other followers connect to it."""
    def connected():
        result = report(target, "doctor", "--sample=0s", *words)
        return None if any(finding.startswith("fail peers") for finding in result[1]) else result

    return wait_for("all peers to connect", connected)


def expect(target, wanted, verbs=(status, doctor)):
    """Both verbs find these and no other, exit code included."""
    for verb in verbs:
        code, found, out = verb(target)
        assert found == sorted(wanted), f"{verb.__name__}: {json.dumps(out['findings'], indent=1)}"
        assert code == (1 if any(w.startswith("fail") for w in wanted) else 0), verb.__name__


def top_once(target, *words):
    return json.loads(ctl(target, "top", "--once", "-w", "json", *words).stdout)


# ---- status and doctor

def test_a_healthy_cluster_has_no_finding(cluster):
    for i in range(20):
        cluster[i % 3].put(f"k{i}", "v")
    code, found, out = status(cluster)
    assert (code, found, out["fine"]) == (0, [], True), out
    assert [m["answers"] for m in out["members"]] == [True] * 3 and out["leader"] in ("m0", "m1", "m2")
    assert sorted(m["role"] for m in out["members"]) == ["follower", "follower", "leader"]
    for m in out["members"]:
        assert m["version"] == "3.7.5" and m["dbSizeQuota"] > 0 and m["healthy"], m
        assert abs(m["clockAheadSeconds"]) < 60
    code, found, out = doctor(cluster, "--strict")
    assert (code, found) == (0, []), out
    looked_at = {f["check"] for f in out["findings"]}
    assert {"members", "quorum", "leader", "quota", "clock", "size", "version", "compaction", "network", "disk"} <= looked_at
    # One endpoint is enough to find all members.
    assert len(status(cluster[1])[2]["members"]) == 3
    screen = ctl(cluster, "status", *CALM)
    assert screen.stdout.startswith("The cluster is fine.\n")
    for word in ("MEMBER", "leader", "follower", "m0", "m1", "m2", "3.7.5"):
        assert word in screen.stdout, screen.stdout
    screen = ctl(cluster, "doctor", "--sample=0s", *CALM)
    counts = re.match(r"0 errors, 0 warnings, (\d+) OK(?:, ([1-9]\d*) unknown)?\n", screen.stdout)
    assert counts, screen.stdout
    for count, level in zip(counts.groups("0"), ("ok", "unknown")):
        assert len(re.findall(rf"^  {level} ", screen.stdout, re.M)) == int(count), screen.stdout
    ctl(cluster, "status", "-w", "fields", code=4)


def test_members_that_do_not_answer(cluster):
    cluster[2].kill()
    wait_for("a leader", lambda: status(cluster)[2]["leader"] in ("m0", "m1"))
    expect(cluster, ["fail members m2", "warn quorum"])
    done = ctl(cluster, "status", *CALM, code=1)
    assert done.stdout.startswith("The cluster is NOT fine.\n")
    assert "m2 is unreachable at " + cluster[2].url + ": connection refused" in done.stdout and "-> check its process" in done.stdout
    # Found without being named.
    code, found, _ = status(cluster[0])
    assert (code, found) == (1, ["fail members m2", "warn quorum"])
    cluster.start()
    expect(cluster, [])
    follower = cluster.followers()[0]
    with follower.paused():
        code, found, out = status(cluster)
    assert (code, found) == (1, [f"fail members {follower.name}", "warn quorum"]), out
    assert "is unreachable at " in json.dumps(out), out  # in time, or no more: a busy machine breaks the connection first


def test_a_lost_quorum(cluster):
    for i in (1, 2):
        cluster[i].kill()
    wait_for("m0 to miss its leader", lambda: "fail leader m0" in status(cluster, "--command-timeout=2s")[1])
    # What needs a quorum is not waited for: a member without a leader says so at once.
    assert doctor(cluster, "--command-timeout=1h")[0] == 1
    code, found, out = status(cluster, "--command-timeout=1h")
    assert code == 1 and {"fail members m1", "fail members m2", "fail quorum", "fail leader m0", "fail reads m0"} <= set(found), out
    assert not out["fine"] and len(out["members"]) == 3, "the list is known to the one that is left"
    cluster[0].kill()
    code, found, out = status(cluster, "--command-timeout=2s")
    assert code == 1 and f"fail members {cluster[0].url}" in found and "fail members" in found, out


def test_a_full_store(work):
    cluster = Cluster(work).start("--quota-backend-bytes=2000000", "--fairlead-auto-disarm-delay=0s")
    big = "x" * 100_000
    wait_for("the quota", lambda: "database space exceeded" in ctl(cluster[0], "put", "filler", big, code=None).stderr)
    code, found, out = status(cluster)
    assert code == 1 and any(f.startswith("fail alarms m") for f in found) and any(f.startswith("fail quota m") for f in found), out
    assert set(f.split()[1] for f in found) == {"alarms", "quota"}
    assert "NOSPACE" in ctl(cluster, "doctor", "--sample=0s", *CALM, code=1).stdout
    revision = json.loads(ctl(cluster, "get", "filler", "-w", "json").stdout)["header"]["revision"]
    ctl(cluster, "del", "filler")
    ctl(cluster, "compaction", revision + 1, "--physical")
    ctl(cluster, "defrag", code=None)
    wait_for("free space", lambda: ctl(cluster, "alarm", "disarm") and status(cluster)[1] == [])


def test_an_endpoint_of_another_cluster(work, member):
    other = Member(work / "other", "m0").start("--initial-cluster-token=other")
    code, found, out = status(f"{member.url},{other.url}")
    assert (code, found) == (1, [f"fail cluster-id {other.url}"]), out
    assert [m["name"] for m in out["members"]] == ["m0"]


def test_members_that_were_forgotten(cluster):
    started = cluster.endpoints
    add_member(cluster)
    (name,) = (f"{m['ID']:x}" for m in json.loads(ctl(started, "member", "list", "-w", "json").stdout)["members"] if not m.get("name"))
    expect(started, [f"warn members {name}", "warn quorum"], verbs=[status])
    expect(started, [f"warn members {name}", "warn quorum", "warn size"], verbs=[doctor])
    cluster.start()
    expect(cluster, [], verbs=[status])
    expect(cluster, ["warn size"], verbs=[doctor])
    ctl(cluster, "doctor", "--sample=0s", "--strict", *CALM, code=1)
    add_member(cluster, "--learner").spawn()
    wait_for("the learner", lambda: status(cluster)[1] == ["warn learners m4"])
    assert "member promote" in ctl(cluster, "status", *CALM).stdout


def test_one_member_alone(member):
    expect(member, [], verbs=[status])
    expect(member, ["warn size"], verbs=[doctor])


def test_clocks_that_differ(work):
    library = run("dpkg", "-L", "libfaketime").stdout
    preload = re.search(r"\S+/libfaketime\.so\.1", library)
    assert preload, "faketime is not installed"
    env = {"LD_PRELOAD": preload.group(0), "FAKETIME": "+120s", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_NO_CACHE": "1"}
    cluster = Cluster(work)
    cluster[1].env = env
    cluster.start()
    code, found, out = status(cluster, "--clock-limit=20s", *CALM[:2])
    assert (code, found) == (0, ["warn clock m1"]), out
    code, found, out = doctor(cluster, "--clock-limit=5s", *CALM[:2])
    assert (code, found) == (1, ["fail clock m1"]), out


def in_days(days):
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400))


def test_certificates(work, pki):
    ca = pki.ca(days=2)
    cluster = Cluster(work, tls=pki.issue("client"))
    for member, days in zip(cluster, (400, 400, 5)):
        member.tls = pki.issue(member.name, start=in_days(-10), end=in_days(days))
    cluster.start("--quota-backend-bytes=8000000")

    def check(limit="1h"):
        return doctor(cluster.endpoints, "--cacert", ca.cert, f"--expiry-limit={limit}")

    code, found, out = check()
    assert (code, found) == (0, []), out
    assert any(f["check"] == "certificates" and f["level"] == "ok" for f in out["findings"]), out
    assert check("240h")[1] == [f"warn certificates --cacert {ca.cert}", "warn certificates m2, clients"]
    # m1's is replaced by one that ended two days ago: taken without a restart, refused by whoever asks.
    pki.issue("m1", start=in_days(-9), end=in_days(-2))
    wait_for("the expired certificate", lambda: "fail certificates m1, clients" in check()[1])
    code, found, out = check()
    wanted = ["fail certificates m1, clients", "fail members m1", "warn quorum"]
    assert code == 1 and [f for f in found if f != "warn leader"] == wanted, out  # it may lead
    assert "expired 2 days ago" in json.dumps(out)
    pki.issue("m1", names="DNS:elsewhere.example")
    wait_for("the wrong name", lambda: "it is not valid for 127.0.0.1" in json.dumps(check()[2]))


def test_wrong_peer_names_are_found_without_a_quorum(work, pki):
    cluster = Cluster(work, 0, peer_tls=pki.issue("peer", names="DNS:elsewhere.example"))
    for _ in range(2):
        port, peer_port = next(pair for pair in itertools.pairwise(free_ports(10)) if pair[1] == pair[0] + 1)
        cluster.new_member(port=port, peer_port=peer_port)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
        member.spawn()
    wait_for("the finding", lambda: "has the wrong peer certificate" in json.dumps(report(cluster.endpoints, "doctor", "--sample=0s")[2]))


class SlowDisk:
    """A control group whose processes may write so many bytes a second."""

    def __init__(self, folder, bytes_a_second):
        device = os.stat(folder).st_dev
        numbers = f"{os.major(device)}:{os.minor(device)}"
        if os.path.exists(f"/sys/dev/block/{numbers}/partition"):
            with open(f"/sys/dev/block/{numbers}/../dev") as f:
                numbers = f.read().strip()
        if not os.path.isdir("/sys/fs/cgroup/blkio"):
            raise OSError("no blkio")
        self.path = f"/sys/fs/cgroup/blkio/fairlead-doctor-{os.getpid()}"
        os.mkdir(self.path)
        try:
            with open(f"{self.path}/blkio.throttle.write_bps_device", "w") as f:
                f.write(f"{numbers} {bytes_a_second}")
        except OSError:
            os.rmdir(self.path)
            raise

    def take(self, pid, path=None):
        with open(f"{path or self.path}/cgroup.procs", "w") as f:
            f.write(str(pid))

    def remove(self, pid):
        self.take(pid, os.path.dirname(self.path))

        def gone():
            os.rmdir(self.path)
            return True
        wait_for("the control group to empty", gone)


def test_a_slow_disk(work, member):
    # Whatever the disk is like, it is slower than this, and the writes of the start are enough to say so.
    for i in range(20):
        member.put("k", str(i))
    code, found, out = doctor(member, "--disk-limit=1us", *CALM[1:])
    assert code == 1 and "fail disk m0" in found, out
    assert any("dedicated local SSD" in f.get("advice", "") for f in out["findings"])
    code, found, out = doctor(member, f"--data-dir={work}")
    assert code == 0 and any(f["check"] == "local-disk" and "writes of 8 KiB" in f["text"] for f in out["findings"]), out
    assert not [name for name in os.listdir(work) if name.startswith("doctor-")], "nothing is left behind"
    code, found, out = doctor(member, "--disk-limit=1ns", *CALM[1:], f"--data-dir={work}")
    assert code == 1 and f"fail local-disk {work}" in found, out
    code, found, out = doctor(member, "--data-dir=/nowhere")
    assert code == 1 and "fail local-disk /nowhere" in found, out


def test_a_disk_made_slow(work, member):
    """A real one: the log's writes take a second and more, and doctor watches for three."""
    try:
        disk = SlowDisk(work, 60_000)
    except OSError as e:
        pytest.skip(f"no control group can throttle this disk: {e}")
    with repeating(*[lambda: ctl(member, "put", "k", "x" * 60_000, code=None)] * 2):
        try:
            disk.take(member.pid)
            wait_for("the slow disk to be found", lambda: "disk m0" in " ".join(doctor(member, "--sample=8s", *CALM[1:], "--disk-limit=200ms")[1]))
        finally:
            disk.remove(member.pid)


def test_history_without_compaction(member):
    send_many(member, "kv/put", [{"key": b64("k"), "value": b64("v")}] * 10_200)
    code, found, out = doctor(member)
    assert (code, found) == (0, ["warn compaction", "warn size"]), out
    assert "--auto-compaction-retention" in json.dumps(out)
    ctl(member, "compaction", "10190")
    assert doctor(member)[1] == ["warn size"]


def test_who_asks(member):
    root, guest = f"root:{secrets.token_hex(8)}", f"guest:{secrets.token_hex(8)}"
    for line in (f"user add {root}", "user grant-role root root", f"user add {guest}", "auth enable"):
        ctl(member, *line.split())
    code, found, out = status(member)
    assert code == 1 and "--user" in json.dumps(out), out
    code, found, out = status(member, f"--user={root}")
    assert (code, found) == (0, []), out
    assert doctor(member, f"--user={root}")[1] == ["warn size"]
    top = top_once(member, f"--user={guest}")
    assert "permission denied" in top["noKeys"] and top["hotKeys"] == [] and top["members"][0]["answers"], top
    assert "noKeys" not in top_once(member, f"--user={root}")


def test_top_logs_in_again(work, member):
    password = secrets.token_hex(8)
    root = f"--user=root:{password}"
    for line in f"user add root:{password}", "user grant-role root root", "auth enable":
        ctl(member, *line.split())
    top = Process(work / "top.log", CTL, "--endpoints", member.url, root, "top", "--interval=300ms", "-w", "json").spawn()
    top.wait_for_log(r"^\{")
    member.ctl(root, "user", "passwd", "root", "--interactive=false", input=password + "\n")  # revokes the token
    top.wait_for_log(r"^\{", len(top.lines()) + 3)
    view = top.records()[-1]
    assert [m["answers"] for m in view["members"]] == [True] and "noKeys" not in view, view


def test_a_token_that_only_its_issuer_accepts(work):
    """An etcd member rejects a token until it has applied the login. Different signing keys make that state last."""
    cluster = Cluster(work, program=programs.etcd(), flags=["--bcrypt-cost=4"])
    for member in cluster:
        key = work / f"{member.name}.key"
        key.write_text(secrets.token_hex(32))
        member.spawn(f"--auth-token=jwt,priv-key={key},sign-method=HS256")
    cluster.start()
    password = secrets.token_hex(8)
    root = f"--user=root:{password}"
    for line in f"user add root:{password}", "role add root", "user grant-role root root":
        ctl(cluster, *line.split())
    for member in cluster:
        ctl(member, root, "auth", "enable")
    for _ in range(10):
        ctl(cluster, root, "put", "key", "value")
        assert ctl(cluster, root, "get", "--stream", "key").stdout == "key\nvalue\n"
    Process(work / "watch.log", CTL, *cluster.client_flags(), root, "watch", "--rev=1", "key").spawn().wait_for_log("^value$")
    code, found, out = status(cluster, root)
    assert (code, found) == (0, []), out


def test_an_etcd(work):
    cluster = Cluster(work, program=programs.etcd()).start()
    for i in range(5):
        cluster[i % 3].put(f"k{i}", "v")
    expect(cluster, [])
    cluster[1].kill()
    wait_for("a leader", lambda: status(cluster)[2]["leader"] in ("m0", "m2"))
    expect(cluster, ["fail members m1", "warn quorum"])
    top = top_once(cluster)
    assert top["methods"] and "not supported by this server" in top["noKeys"], top


def test_metrics_elsewhere(work):
    ports = [free_port() for _ in range(2)]
    member = Member(work, "m0").start(f"--listen-metrics-urls=http://127.0.0.1:{ports[0]}")
    url = f"http://127.0.0.1:{ports[0]}"
    assert doctor(member, f"--metrics-urls={url}")[1] == ["warn size"]
    code, found, out = doctor(member, f"--metrics-urls=http://127.0.0.1:{ports[1]}")
    assert found == ["warn metrics m0", "warn size"], out


# ---- top

def test_top_shows_what_is_asked_for(cluster):
    reads = [{"key": b64(f"/registry/pods/default/p{i}")} for i in range(50)]
    writes = [{"key": b64("/leases/one"), "value": b64("v")}] * 50
    with repeating(lambda: send_many(cluster[0], "kv/range", reads), lambda: send_many(cluster[1], "kv/put", writes)):
        def shown():
            top = top_once(cluster, "--interval=1s")
            hot = {h["text"]: h for h in top["hotKeys"]}
            return "/registry/pods/default/" in hot and "/leases/one" in hot and top
        top = wait_for("the hot keys", shown)
        hot = {h["text"]: h for h in top["hotKeys"]}
        pods, lease = hot["/registry/pods/default/"], hot["/leases/one"]
        assert pods["readsPerSecond"] > 0 and pods["writesPerSecond"] == 0 and not pods["wholeKey"], top
        assert lease["writesPerSecond"] > 0 and lease["wholeKey"], top
        methods = {m["method"]: m["callsPerSecond"] for m in top["methods"]}
        assert methods.get("KV/Range", 0) > 0 and methods.get("KV/Put", 0) > 0, top
        assert {m["name"] for m in top["members"]} == {"m0", "m1", "m2"} and top["leader"], top
        assert sum(m["callsPerSecond"] for m in top["members"]) > 0 and top["members"][0]["residentBytes"] > 0
        text = ctl(cluster, "top", "--once", "--interval=1s").stdout
        for word in ("HOT KEYS", "/registry/pods/default/*", "/leases/one", "KV/Range", "SLOW WATCH", "CPU", "CONNECTIONS"):
            assert word in text, text


def test_top_goes_on_until_a_signal(work, member):
    top = Process(work / "top.log", CTL, "--endpoints", member.url, "top", "--interval=300ms", "-w", "json").spawn()
    top.wait_for_log(r"^\{", 3)
    assert all(json.loads(line)["members"][0]["answers"] for line in top.lines()[:3])
    assert top.stop(signal.SIGINT) == 0
    assert "connection refused" in ctl(f"http://127.0.0.1:{free_port()}", "top", "--once", "--interval=300ms", code=2).stderr


def test_a_slow_watch_is_named(work, member):
    # A watch of a whole prefix whose reader stands still, and one that reads.
    still, _ = [Process(work / f"{p}.log", ETCDCTL, "--endpoints", member.url, "watch", "--prefix", f"{p}/", stdout=subprocess.DEVNULL).spawn()
                for p in ("slow", "well")]
    wait_for("the watches", lambda: top_once(member, "--interval=200ms")["members"][0]["watchers"] == 2)
    still.send_signal(signal.SIGSTOP)

    def slow():
        send_many(member, "kv/put", ({"key": b64(key), "value": "A" * 100_000} for key in ["slow/k"] * 40 + ["well/k"]))
        top = top_once(member, "--interval=200ms")
        return top["slowWatches"] and top["slowWatches"][0]["revisionsBehind"] > 1 and top
    top = wait_for("the watch to fall behind", slow)
    watch = top["slowWatches"][0]
    assert watch["text"] == "slow/*" and watch["member"] == "m0" and watch["client"].startswith("127.0.0.1:"), top
    assert watch["queuedBytes"] > 0 and watch["watchersBehind"] == 1 and not watch["reads"], top
    assert top["members"][0]["slowWatchers"] >= 1
    assert not any(w["text"].startswith("well") for w in top["slowWatches"]), top
    still.send_signal(signal.SIGCONT)
    wait_for("the watch to catch up", lambda: top_once(member, "--interval=200ms")["slowWatches"] == [])


# ---- check

PERF_FORM = [r"(PASS: Throughput is|FAIL: Throughput too low:) \d+ writes/s", r"(PASS: Slowest request took|Slowest request took too long:) \d+\.\d{6}s",
             r"(PASS: Stddev is|Stddev too high:) \d+\.\d{6}s", r"PASS|FAIL"]


def at_a_terminal(tool, member, *words):
    """(exit code, standard output, what the terminal on standard error showed)"""
    parent, child = pty.openpty()
    process = Process(member.data.with_suffix(".out"), tool, "--endpoints", member.url, *words, stderr=child).spawn()
    os.close(child)
    shown = b""
    with contextlib.suppress(OSError):  # Reading fails when the other side is closed.
        while data := os.read(parent, 65536):
            shown += data
    os.close(parent)
    return process.wait(), process.log(), shown.decode()


def test_check_perf_beside_etcdctl(work):
    members = {name: Member(work, name).start() for name in ("etcdctl", "ours")}
    with concurrent.futures.ThreadPoolExecutor() as pool:  # Each run takes a minute.
        results = {name: pool.submit(at_a_terminal, tool, members[name], "check", "perf", "--auto-compact", "--auto-defrag")
                   for name, tool in zip(members, (ETCDCTL, CTL))}
    for name, member in members.items():
        code, out, shown = results[name].result()
        lines = [line for line in out.strip().split("\n")
                 if not re.fullmatch(r"(Compacting|Compacted) with revision \d+|Defragment(ing|ed) \"\S+\"", line)]
        assert len(lines) == len(out.strip().split("\n")) - 4, f"{name}: {out}"
        assert len(lines) == 4 and all(re.fullmatch(p, line) for p, line in zip(PERF_FORM, lines)), f"{name}: {out}"
        assert code == (0 if lines[-1] == "PASS" else 1), name
        assert (lines[-1] == "PASS") == all(line.startswith("PASS") for line in lines), out
        assert re.search(r"\d+ / 60 \[-*>?_*\] \d+\.\d+% \S* ?p/s", shown), f"{name}: {shown[-300:]!r}"
        assert name == "etcdctl" or ("60 / 60" in shown and "100.00%" in shown), shown[-300:]  # on a busy machine its own stops short
        assert ctl(member, "get", "--prefix", "/etcdctl-check-perf/", "--keys-only").stdout == "", f"{name} cleans up"
    ours = int(re.search(r"(\d+) writes/s", results["ours"].result()[1]).group(1))
    assert 1 <= ours <= 160, "no more than the load's 150 a second"


@pytest.mark.parametrize(("name", "tool"), [("etcdctl", ETCDCTL), ("fairleadctl", CTL)], ids=["etcdctl", "fairleadctl"])
def test_check_datascale_beside_etcdctl(member, name, tool):
    code, out, shown = at_a_terminal(tool, member, "check", "datascale", "--load", "small", "--prefix", "here/")
    assert code == 0, f"{name}: {out}"
    assert re.fullmatch(r"Start data scale check for work load \[10000 key-value pairs, 1024 bytes per key-value, 50 concurrent clients\]\.\n"
                        r"PASS: Approximate system memory used : -?\d+\.\d\d MB\.\n", out), f"{name}: {out}"
    assert name == "etcdctl" or "10000 / 10000" in shown, shown[-300:]
    assert ctl(member, "get", "--prefix", "here/", "--keys-only").stdout == "", f"{name} cleans up"
    assert member.metrics()["etcd_mvcc_put_total"] == 10_000


def test_check_refuses_as_etcdctl(member):
    for prefix in ("/etcdctl-check-perf/", "/etcdctl-check-datascale/"):
        member.put(prefix + "x", "v")
    for words in (["perf"], ["datascale"], ["perf", "--load=huge"], ["datascale", "--load", "XL"], ["perf", "--nosuch"], ["perf", "--prefix", "none", "--load="]):
        results = [ctl(member, "check", *words, program=tool, code=None) for tool in (ETCDCTL, CTL)]
        assert results[0].returncode == results[1].returncode != 0, (words, results)
        errors = [re.search(r"Error: .*", r.stderr).group(0) for r in results]
        assert errors[0] == errors[1], errors
    for words in ([], ["perf"], ["datascale"]):
        flags = [sorted(f for f in re.findall(r"--([a-z-]+) (?:string)? +(.*)", ctl(member, "check", *words, "--help", program=tool).stdout.split("Global")[0])
                        if f[0] != "help") for tool in (ETCDCTL, CTL)]
        assert flags[0] == flags[1], flags


def test_check_perf_cleans_up_when_interrupted(work, member):
    check = Process(work / "check.log", CTL, "--endpoints", member.url, "check", "perf", stderr=subprocess.DEVNULL).spawn()
    wait_for("its first key", lambda: "x" in ctl(member, "get", "--prefix", "/etcdctl-check-perf/", "--keys-only", "--hex", "--limit=1").stdout)
    check.send_signal(signal.SIGINT)
    check.wait(60)
    assert "Throughput" in check.log()
    assert ctl(member, "get", "--prefix", "/etcdctl-check-perf/", "--keys-only").stdout == ""


# ---- the client's retries, with members killed under load

def test_writes_happen_once_while_members_die(cluster):
    outcomes, numbers = {}, itertools.count()

    def write():
        key = f"once/{next(numbers)}"
        # Every endpoint is given, dead ones too: the tool finds its way.
        done = cluster.ctl("--command-timeout=30s", "put", key, "v", code=None)
        outcomes[key] = (done.returncode, done.stderr)
    with repeating(*[write] * 4):
        for victim in cluster:
            before = len(outcomes)
            victim.kill()
            wait_for("writes beside the dead", lambda: sum(code == 0 for code, _ in list(outcomes.values())[before:]) >= 10)
            victim.start()
    kept = json.loads(ctl(cluster, "get", "--prefix", "once/", "-w", "json").stdout)["kvs"]
    versions = {unb64(kv["key"]): kv["version"] for kv in kept}
    assert all(v == 1 for v in versions.values()), "a write was sent twice"
    lost = [k for k, (code, _) in outcomes.items() if code == 0 and k not in versions]
    assert not lost, f"acknowledged and lost: {lost}"
    failed = [e for code, e in outcomes.values() if code != 0]
    assert len(failed) <= 4 * 3 * 4, f"{len(failed)} of {len(outcomes)} failed: {failed[:5]}"  # those under way, and few more
    reads = [ctl(cluster, "get", k, "--print-value-only") for k in list(versions)[:10]]
    assert all(r.stdout == "v\n" for r in reads)
