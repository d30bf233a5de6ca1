"""Live migration from etcd."""

import json
import os
import secrets
import signal
import time

import pytest
from harness import Cluster, Process, b64, free_port, programs, run, wait_for
from sites import Link, Pair, enable_auth, hashes, read, role, wait_for_more, writing

VERSIONS = "3.4", "3.5", "3.6", "3.7"


def start_pair(work, version="3.7", flags=()):
    source = Cluster(work, 1, name="etcd", program=programs.etcd(version=version), flags=flags).start()
    source[0].put("key", "first")
    return Pair(source, Cluster(work, 1).start())


@pytest.fixture
def pair(work):
    return start_pair(work)


def fence(pair):
    switchover = pair.spawn("switchover", "--yes")
    switchover.wait_for_log("Stop all etcd members")
    return switchover


@pytest.mark.parametrize("version", VERSIONS)
def test_migration_under_load_with_tls_and_auth(work, pki, version):
    old, new = pki.issue("old", ca="old-ca"), pki.issue("new", ca="new-ca")
    etcd = Cluster(work, name="etcd", program=programs.etcd(version=version), tls=old, flags=["--bcrypt-cost=4"]).start()
    fairlead = Cluster(work, tls=new, flags=new.client_auth_flags()).start()
    password = secrets.token_hex(8)
    enable_auth(etcd, password)
    root = f"--user=root:{password}"
    for command in "put old 1", "put old 2", "put gone 1", "del gone", "compaction 5", "put old 3", "user add app:initial":
        etcd.ctl(root, *command.split())
    (work / "both.crt").write_text(old.ca.read_text() + new.ca.read_text())
    balancer = Link([member.port for member in etcd])
    client = [
        programs.FAIRLEADCTL,
        root,
        f"--cacert={work / 'both.crt'}",
        *new.client_flags()[1:],
        f"--endpoints=https://{balancer.address}",
    ]
    pair = Pair(
        etcd, fairlead, f"--from-cacert={old.ca}", f"--from-user=root:{password}", *("--to" + flag[1:] for flag in new.client_flags())
    )

    def put(number):
        cluster = etcd if etcd.running() else fairlead
        return json.loads(cluster.ctl(root, "put", f"w/{number}", "v", "-w=json").stdout)["header"]["revision"]

    with writing(put) as acknowledged:
        replicator = pair.replicate()
        watch = Process(work / "watch.log", *client, "watch", "--prefix", "w/", "--rev=6").spawn()
        holder = Process(work / "holder.log", *client, "lock", "--ttl=120", "job").spawn()
        lease = holder.wait_for_log("^job/")[4:]
        etcd.ctl(root, "user", "passwd", "app", "--interactive=false", input=password + "\n")
        etcd[0].restart()
        replicator.wait_for_log("hashes of the source and the target match")
        wait_for_more(acknowledged)
        switchover = fence(pair)
        wait_for("equal hashes", lambda: len(hashes(etcd, root) | hashes(fairlead, root)) == 1, 30)
        assert role(fairlead) == "standby"
        etcd.kill()
        assert (switchover.wait(), replicator.wait()) == (0, 0)
        balancer.ports = [member.port for member in fairlead]
        waiter = Process(work / "waiter.log", *client, "lock", "job").spawn()
        wait_for_more(acknowledged)
    stored = {kv["key"]: kv["mod_revision"] for kv in read(fairlead, root, "--consistency=l")["kvs"]}
    assert {n: stored.get(b64(f"w/{n}")) for n in acknowledged} == acknowledged
    watch.wait_for_log(f"^w/{max(acknowledged)}$")
    assert [n for n in (int(line[2:]) for line in watch.lines("^w/")) if n in acknowledged] == list(acknowledged)
    assert fairlead.ctl(root, "get", "old", "--rev=5").stdout == "old\n2\n"
    assert "granted with TTL(120s)" in fairlead.ctl(f"--user=app:{password}", "lease", "timetolive", lease).stdout
    assert holder.running() and not waiter.lines("^job/")
    holder.stop()
    waiter.wait_for_log("^job/")


@pytest.mark.parametrize("version", ["3.4", "3.7"])
def test_compactions(work, version):
    pair = start_pair(work, version)
    replicator = pair.replicate()
    pair.source[0].put("kept", "v")
    pair.source.ctl("compaction", 3)
    wait_for("the compaction", lambda: pair.target.ctl("get", "key", "--rev=2", "--consistency=s", code=1))
    replicator.kill()
    pair.source.ctl("del", "key")
    pair.source.ctl("compaction", 4, "--physical")
    assert pair.replicate().lines("seeding the target again")
    assert read(pair.target)["kvs"] == read(pair.source)["kvs"]
    pair.run("switchover", "--yes", "--source-isolated")


def test_a_disarmed_alarm_stops_the_switchover(pair):
    pair.replicate()
    switchover = fence(pair)
    pair.source.ctl("alarm", "disarm")
    assert switchover.wait() == 1 and switchover.lines("alarm was disarmed")
    pair.source[0].put("key", "second")
    pair.run("switchover", "--yes", "--source-isolated")
    assert pair.target[0].get("key") == "second"


def test_a_change_of_users_stops_the_switchover(pair):
    pair.replicate()
    switchover = fence(pair)
    pair.source.ctl("role", "add", "late")
    assert switchover.wait() == 1 and switchover.lines("users or roles changed")


def test_an_interrupted_switchover_is_rolled_back_aborted_or_finished(pair):
    pair.replicate()
    assert fence(pair).stop(signal.SIGINT) == 5
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as under nohup
        assert fence(pair).stop(signal.SIGHUP) == 5
    pair.source[0].put("key", "second")
    fence(pair).kill()
    pair.source.ctl("put", "key", "fenced", code=1)
    pair.run("switchover", "--abort")
    pair.source[0].put("key", "third")
    fence(pair).kill()
    pair.source.kill()
    assert "add --source-isolated" in pair.error("switchover", "--yes", "--command-timeout=2s")
    pair.run("switchover", "--yes", "--source-isolated")
    assert pair.target[0].get("key") == "third"
    assert "--source-isolated" in pair.error("switchover", "--yes", "--command-timeout=2s")
    assert "is already the primary" in pair.run("switchover", "--yes", "--source-isolated").stdout


def test_only_one_of_two_standbys_can_be_promoted(pair, work):
    other = Pair(pair.source, Cluster(work, 1, name="other").start())
    pair.replicate()
    other.replicate()
    fence(pair)
    assert "another cluster" in other.error("switchover", "--yes", "--source-isolated")
    assert "another cluster" in other.error("switchover", "--abort", "--force")


def test_a_restored_etcd_needs_a_new_standby(pair, work):
    member = pair.source[0]
    member.ctl("snapshot", "save", work / "old.db")
    member.put("key", "second")
    replicator = pair.replicate()
    member.kill()
    member.data = work / "restored"
    run(
        programs.etcd("etcdutl"),
        "snapshot",
        "restore",
        work / "old.db",
        f"--data-dir={member.data}",
        f"--name={member.name}",
        f"--initial-cluster={member.initial_cluster}",
        f"--initial-advertise-peer-urls={member.peer_url}",
        "--bump-revision=1000",
        "--mark-compacted",
    )
    member.start()
    assert replicator.wait() == 1 and replicator.lines("restored or replaced")
    assert read(pair.target)["kvs"][0]["value"] == b64("second")
    fresh = Pair(pair.source, Cluster(work, 1, name="fresh").start())
    fresh.replicate()
    member.put("key", "third")
    fresh.run("switchover", "--yes", "--source-isolated")
    assert fresh.target[0].get("key") == "third"


def test_v2_keys_are_not_dropped_silently(work):
    pair = start_pair(work, "3.5", ["--enable-v2"])
    pair.source[0].request("PUT", "/v2/keys/a", form={"value": "b"}).check()
    assert "--drop-v2" in pair.error("replicate")
    pair.replicate("--drop-v2")
    assert "--drop-v2" in pair.error("switchover", "--yes")


def test_servers_without_replication_are_rejected(pair, work):
    old = Cluster(work, 1, name="old", program=programs.release("2119c7e")).start()  # The last release without replication.
    for source, target in (pair.target, pair.source), (pair.source, old), (old, pair.target):
        assert "feature level 7" in Pair(source, target).error("replicate")


def test_replication_does_not_crash_etcd_during_its_upgrade_from_3_4(work):
    etcd = Cluster(work, name="etcd", program=programs.etcd(version="3.4"), flags=["--bcrypt-cost=4"]).start()

    def upgrade(member):
        member.program = programs.etcd(version="3.5")
        member.restart()

    upgrade(etcd[0])
    target = Cluster(work, 1).start()
    replicate = programs.FAIRLEADCTL, "replicate", f"--from={etcd[0].url}", f"--to={target.endpoints}"
    replicator = Process(work / "replicate.log", *replicate).spawn()
    replicator.wait_until("the first copy", lambda: replicator.lines("in sync") or len(etcd.running()) < 3)
    for member in etcd:
        member.put("key", "mixed")  # A member responds only after it has applied all earlier entries.

    upgrade(etcd[1])
    upgrade(etcd[2])
    wait_for("version 3.5", lambda: etcd[0].request("GET", "/version").json()["etcdcluster"] == "3.5.0")
    etcd.ctl("user", "add", "root:first")
    etcd.ctl("user", "grant-role", "root", "root")
    wait_for("the user", lambda: "root" in target.ctl("user", "get", "root").stdout)
    # Only AuthStatus reveals a new password, so this shows that the replicator uses it after the upgrade.
    password = secrets.token_hex(8)
    etcd.ctl("user", "passwd", "root", "--interactive=false", input=password + "\n")
    expected = json.loads(etcd.ctl("auth", "status", "-w=json").stdout)["authRevision"]
    wait_for("the password", lambda: json.loads(target.ctl("auth", "status", "-w=json").stdout)["authRevision"] == expected)
    assert replicator.running()


def test_only_a_typed_word_confirms_the_isolation(work, pair):
    pair.replicate()
    keyboard, terminal = os.openpty()
    with open(keyboard, "w", buffering=1) as keys, open(terminal) as stdin:
        command = programs.FAIRLEADCTL, "switchover", "--yes", *pair.flags
        switchover = Process(work / "switchover.log", *command, stdin=stdin).spawn()
        switchover.wait_for_log("Stop all etcd members")
        for count, line in enumerate(("\n", "y\n"), 1):
            keys.write(line)
            switchover.wait_for_log("Still waiting for etcd to stop", count)
        assert role(pair.target) == "standby"
        keys.write("isolated\n")
        assert switchover.wait() == 0
    assert role(pair.target) == "primary"


def test_status_does_not_take_the_fence_for_corruption(pair):
    pair.replicate()
    fence(pair).kill()
    output = pair.source.ctl("status", code=None).stdout
    assert "switchover --abort" in output and "delete its data" not in output


def test_a_member_that_never_started_is_not_awaited(pair):
    pair.source.ctl("member", "add", "spare", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
    pair.replicate()
    assert 'have stopped: "etcd0".' in pair.run("switchover", "--dry-run").stdout
    switchover = fence(pair)
    switchover.wait_for_log('still running: member "etcd0"')
    pair.source.kill()
    assert switchover.wait() == 0


def test_the_dry_run_finds_a_member_whose_stop_cannot_be_seen(work):
    pair = start_pair(work, flags=[f"--advertise-client-urls=http://127.0.0.1:{free_port()}"])
    pair.replicate()
    assert "cannot tell when etcd has stopped" in pair.error("switchover", "--dry-run")
    pair.run("switchover", "--dry-run", "--source-isolated")


def test_a_service_that_refuses_new_connections_is_not_a_stopped_etcd(work):
    port = free_port()
    service = Link([port])
    source = Cluster(work, 1, name="etcd", program=programs.etcd(), port=port, flags=[f"--advertise-client-urls=http://{service.address}"])
    pair = Pair(source.start(), Cluster(work, 1).start())
    pair.flags[0] = f"--from={service.address}"
    pair.replicate()
    switchover = fence(pair)
    service.refuse_new_connections()  # The fence has failed the readiness probe.
    time.sleep(2)
    assert switchover.running() and role(pair.target) == "standby"
    source.kill()
    assert switchover.wait() == 0


@pytest.mark.long
def test_a_new_password_on_etcd_3_4_reaches_the_standby(work):
    pair, password = start_pair(work, "3.4", ["--bcrypt-cost=4"]), secrets.token_hex(8)
    enable_auth(pair.source, password)
    root = f"--user=root:{password}"
    for command in "user add app:first", "user grant-role app root":
        pair.source.ctl(root, *command.split())
    pair.flags.append(root)
    pair.replicate().wait_for_log("does not report changes of passwords")
    pair.source.ctl(root, "user", "passwd", "app", "--interactive=false", input=password + "\n")
    wait_for("the new password", lambda: read(pair.target, f"--user=app:{password}"), 120)


def test_a_port_that_serves_only_grpc_is_explained(work):
    http_port = free_port()
    source = Cluster(work, 1, name="etcd", program=programs.etcd(version="3.5"))
    source[0].spawn(f"--listen-client-http-urls=http://127.0.0.1:{http_port}").wait_until("etcd", lambda: source.ctl("put", "key", "value"))
    pair = Pair(source, Cluster(work, 1).start())
    assert "--drop-v2" in pair.error("replicate")
    pair.spawn("replicate", "--drop-v2")
    wait_for("the first copy", lambda: read(pair.target).get("count"))
