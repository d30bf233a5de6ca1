"""A member whose primary gate is closed serves no clients until the gate opens or its cluster becomes a standby."""

import time

from harness import Cluster, wait_for
from sites import Pair

REJECTION = "until its role is confirmed"


def rejects(cluster, *words):
    return REJECTION in cluster.ctl(*words, "--command-timeout=1s", code=None).stderr


def test_closed_gate_rejects_clients_and_keeps_leases(work):
    gate = work / "gate"
    gate.write_text("open\n")
    cluster = Cluster(work, 1, flags=[f"--fairlead-primary-gate-file={gate}"]).start()
    lease = cluster.ctl("lease", "grant", 8).stdout.split()[1]
    cluster.ctl("put", "leased", "value", f"--lease={lease}")
    cluster[0].stop()
    gate.unlink()
    cluster[0].start()
    for words in (("put", "key", "value"), ("get", "leased"), ("get", "leased", "--consistency=s"), ("lease", "revoke", lease)):
        assert rejects(cluster, *words), words
    for method, path in (("PUT", "/v2/keys/key"), ("GET", "/v2/keys/key")):
        assert cluster[0].request(method, path).status >= 500
    assert cluster[0].request("POST", "/v3/kv/put", {"key": "YQ=="}).status == 503
    assert cluster[0].request("GET", "/readyz").status == 200
    cluster.ctl("snapshot", "save", work / "snapshot.db")
    time.sleep(10)  # longer than the lease
    gate.write_text("open")
    wait_for("the gate to open", lambda: not rejects(cluster, "put", "key", "value"))
    assert "value" in cluster.ctl("get", "leased").stdout
    wait_for("the lease to expire", lambda: not cluster.ctl("get", "leased").stdout)


def test_a_gated_cluster_becomes_a_standby(work):
    source = Cluster(work, 1, name="a").start()
    source[0].put("key", "first")
    target = Cluster(work, 1, name="b", flags=[f"--fairlead-primary-gate-file={work / 'gate'}"]).start()
    assert rejects(target, "put", "key", "value")
    pair = Pair(source, target)
    pair.replicate()
    pair.assert_equal()
    assert "first" in target.ctl("get", "key", "--consistency=s").stdout


def test_an_empty_cluster_waits_to_become_a_standby(work):
    source = Cluster(work, 1, name="a").start()
    source[0].put("key", "first")
    target = Cluster(work, 1, name="b", flags=["--fairlead-start-as-standby"]).start()
    assert "waits to become a standby" in target.ctl("put", "key", "value", "--command-timeout=1s", code=1).stderr
    assert target[0].request("PUT", "/v2/keys/key").status >= 500
    assert target[0].request("GET", "/readyz/primary").status == 503
    assert "waits for its role" in target.ctl("status", code=None).stdout
    pair = Pair(source, target)
    pair.replicate()
    pair.run("switchover", "--yes")
    target[0].stop()
    target[0].start().put("key", "second")
    assert target[0].request("GET", "/readyz/primary").status == 200
