"""A write that has not left its member is dropped when its call ends, so that it cannot overwrite a newer one."""

import concurrent.futures
import contextlib

from harness import Cluster, b64, fairleadctl, wait_for


def test_a_write_is_not_sent_after_its_call_has_ended(work):
    cluster = Cluster(work, flags=["--enable-v2"]).start()
    lease = cluster[0].call("lease/grant", {"TTL": 600})["ID"]
    cluster[0].put("kept", "new")
    leader, (alone, other) = cluster.leader(), cluster.followers()

    def with_timeout_header(method, body):
        assert alone.request("POST", f"/v3/{method}", body, headers={"Grpc-Timeout": "300m"}).status == 504

    def hanging_up(method, path, body=None):
        with contextlib.suppress(TimeoutError):
            alone.request(method, path, body, timeout=0.3)

    def with_grpc(*args):
        alone.ctl("--command-timeout=500ms", *args, code=1)

    writes = [
        lambda: with_grpc("put", "kept", "old"),
        lambda: with_grpc("del", "kept"),
        lambda: with_grpc("role", "add", "late"),
        lambda: with_grpc("lease", "grant", "600"),
        lambda: with_timeout_header("kv/txn", {"success": [{"request_put": {"key": b64("txn")}}]}),
        lambda: with_timeout_header("lease/revoke", {"ID": lease}),
        lambda: with_timeout_header("lock/lock", {"name": b64("lock"), "lease": lease}),
        lambda: with_timeout_header("kv/compaction", {"revision": 2}),
        lambda: hanging_up("POST", "/v3/kv/put", {"key": b64("gateway")}),
        lambda: hanging_up("PUT", "/v2/keys/late?value=1"),
    ]
    with leader.paused(), other.paused():
        wait_for("the loss of the leader", lambda: alone.metrics()["etcd_server_has_leader"] == 0)
        with concurrent.futures.ThreadPoolExecutor(len(writes)) as pool:
            list(pool.map(lambda write: write(), writes))
        wait_for("the dropped proposals", lambda: alone.metrics()["etcd_server_proposals_pending"] == 0)
        assert alone.metrics()["fairlead_proposals_canceled_total"] >= 6

    wait_for("a write", lambda: alone.put("z", ""))
    assert fairleadctl(*cluster.client_flags(), "get", "", "--prefix").stdout.split() == ["kept", "new", "z"]
    assert alone.call("lease/leases")["leases"] == [{"ID": lease}]
    assert alone.ctl("role", "list").stdout == ""
    assert alone.call("kv/range", {"key": b64("kept"), "revision": 1})["header"]
    assert alone.request("GET", "/v2/keys/late?quorum=true").status == 404
