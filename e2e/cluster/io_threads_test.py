"""--fairlead-io-threads. `./dev test --sanitize tsan` sets FAIRLEAD_SERVER to run these tests under ThreadSanitizer."""

import json
import os
from pathlib import Path

import pytest
from harness import Cluster, Member, Process, b64, programs, run

SERVER = os.environ.get("FAIRLEAD_SERVER", programs.FAIRLEAD)
THREADS = {"ETCD_FAIRLEAD_IO_THREADS": "2"}
DEFAULT = {"ETCD_FAIRLEAD_IO_THREADS": None}


def io_threads(member):
    names = (path.read_text().strip() for path in Path(f"/proc/{member.pid}/task").glob("*/comm"))
    return sorted(name for name in names if name.startswith("fairlead-io-"))


def test_the_default_on_two_cpus_is_no_thread(work):
    cpus = ",".join(map(str, sorted(os.sched_getaffinity(0))[:2]))
    member = Member(work, program=SERVER, prefix=["taskset", "-c", cpus], env=DEFAULT).start()
    assert (io_threads(member), member.metrics()["fairlead_io_threads"]) == ([], 0)
    member.restart("--fairlead-io-threads=2")
    assert (io_threads(member), member.metrics()["fairlead_io_threads"]) == (["fairlead-io-0", "fairlead-io-1"], 2)


@pytest.mark.parametrize("count", [0, 2])
def test_members_inherit_the_count_from_the_test_run(work, monkeypatch, count):
    """`./dev test io-threads` depends on this, and the harness removes all other ETCD_ variables."""
    monkeypatch.setenv("ETCD_FAIRLEAD_IO_THREADS", str(count))
    for member in Cluster(work, program=SERVER).start():
        assert len(io_threads(member)) == member.metrics()["fairlead_io_threads"] == count


@pytest.mark.parametrize("value", ["-1", "65", "many"])
def test_an_invalid_count_is_rejected(work, value):
    member = Member(work, program=SERVER, env=DEFAULT).spawn(f"--fairlead-io-threads={value}")
    assert member.wait() == 2
    assert "expected auto or a number from 0 to 64" in member.log()


def test_a_client_certificate_identifies_the_user(work, pki):
    root = pki.issue("root")
    member = Member(work, program=SERVER, tls=root, flags=root.client_auth_flags(), env=THREADS).start()
    member.ctl("user", "add", "root", "--no-password")
    member.ctl("auth", "enable")
    member.ctl("put", "a", "1")
    member.client_tls = pki.issue("stranger")
    assert "permission denied" in member.ctl("put", "a", "2", code=1).stderr


def test_a_cluster_with_tls_loses_its_leader_and_shuts_down_under_load(work, pki):
    tls = pki.issue("member")
    cluster = Cluster(work, program=SERVER, tls=tls, peer_tls=tls, env=THREADS, flags=["--election-timeout=2000"]).start()
    leader, (follower, _) = cluster.leader(), cluster.followers()
    curl = ["curl", "-sSN", "--http2", "--cacert", tls.ca, "-d"]
    watches = {
        "blue": Process(work / "grpc.log", programs.FAIRLEADCTL, *follower.client_flags(), "watch", "color", "--rev=1").spawn(),
        b64("blue"): Process(
            work / "json.log", *curl, json.dumps({"create_request": {"key": b64("color"), "start_revision": 1}}), f"{follower.url}/v3/watch"
        ).spawn(),
    }

    def start_load():
        def puts():
            return follower.metrics()["etcd_mvcc_put_total"]

        enough = puts() + 2000
        load = Process(
            work / "load.log",
            programs.BIN / "fairlead-bench",
            "put",
            "--endpoints",
            ",".join(m.address for m in cluster),
            "--cacert",
            tls.ca,
            "--in-flight",
            32,
            "--seconds",
            120,
        ).spawn()
        load.wait_until("2,000 puts", lambda: puts() >= enough)
        return load

    with start_load():
        leader.kill()
    cluster.start()
    large = "v" * 1_000_000
    follower.ctl("put", "large", input=large)
    follower.ctl("put", "color", "blue")
    for text, watch in watches.items():
        watch.wait_for_log(text)
    for member in cluster:
        response = json.loads(run(*curl, json.dumps({"key": b64("large")}), f"{member.url}/v3/kv/range").stdout)
        assert response["kvs"][0]["value"] == b64(large)
    metrics = follower.metrics()
    assert metrics['fairlead_io_wakeups_total{to="event_loop"}'] > 0
    assert all(metrics[f'fairlead_thread_cpu_seconds_total{{thread="{name}"}}'] > 0 for name in ("event_loop", "io_0", "io_1"))
    with start_load():
        assert cluster.stop() == [0, 0, 0]
