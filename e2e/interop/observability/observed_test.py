"""Compares what operators observe of etcd and Fairlead: logged settings, deprecation warnings, status and call metrics."""

import json

from harness import wait_for
from pairs import start_member, start_pair
from proxies import Proxy, ctl, spawn_ctl

# Fields of etcd's startup log record that Fairlead omits.
OMITTED = {
    "git-sha",
    "go-version",
    "go-os",
    "go-arch",  # These describe etcd's build.
    "snapshot-count",
    "max-wals",
    "max-snapshots",
    "v2-deprecation",  # These flags have no effect, and each logs a warning.
    "initial-election-tick-advance",
    "local-address",  # Fairlead does not choose the source address of outgoing connections.
}
SETTINGS = "starting an etcd server"


def startup_records(server):
    server.wait_for_log("ready to serve client requests")
    return server.records()


def settings(server):
    found = [line for line in startup_records(server) if line["msg"] == SETTINGS]
    assert len(found) == 1, found
    return {name: ",".join(value) if isinstance(value, list) else str(value) for name, value in found[0].items()}


def test_settings_are_in_the_log(work):
    flags = [
        "--auto-compaction-retention",
        "2",
        "--heartbeat-interval",
        "200",
        "--election-timeout",
        "2400",
        "--feature-gates",
        "InitialCorruptCheck=true",
        "--quota-backend-bytes",
        "1000000000",
        "--cors",
        "http://a:1,http://b:2",
    ]
    etcd, fairlead = start_member(work, *flags, kind="etcd"), start_member(work, *flags, "--discovery-user", "name:secret")
    expected, actual = settings(etcd), settings(fairlead)
    assert actual["discovery-user"] == "name"
    assert "secret" not in fairlead.log()
    missing = set(expected) - set(actual) - OMITTED
    assert not missing, missing
    same = [
        "etcd-version",
        "name",
        "heartbeat-interval",
        "election-timeout",
        "cors",
        "initial-cluster-state",
        "initial-cluster-token",
        "quota-backend-bytes",
        "max-request-bytes",
        "max-concurrent-streams",
        "pre-vote",
        "compact-check-time-interval",
        "auto-compaction-mode",
        "auto-compaction-retention",
        "member-initialized",
        "max-learners",
        "discovery-dial-timeout",
        "downgrade-check-interval",
        "force-new-cluster",
    ]
    different = {name: (expected[name], actual[name]) for name in same if expected[name] != actual[name]}
    assert not different, different
    assert actual["listen-client-urls"] == fairlead.url
    assert "InitialCorruptCheck=true" in actual["feature-gates"]


def test_deprecated_flags_log_warnings(work):
    etcd, fairlead = start_pair(work, "--max-snapshots", "5", "--v2-deprecation", "write-only")

    def warnings(server):
        return {line["msg"] for line in startup_records(server) if line["level"] == "warn" and "deprecated" in str(line["msg"])}

    assert warnings(etcd)
    assert warnings(etcd) <= warnings(fairlead)


def test_an_empty_store_has_a_size_in_use(work, kind):
    server = start_member(work, kind=kind)
    status = json.loads(ctl(server.url, "endpoint", "status", "-w", "json").stdout)[0]["Status"]
    assert 0 < status["dbSizeInUse"] <= status["dbSize"]


def test_a_watch_closed_by_its_client_counts_as_canceled(work, kind):
    def count(code):
        prefix = f'grpc_server_handled_total{{grpc_code="{code}",grpc_method="Watch",'
        return sum(value for name, value in server.metrics().items() if name.startswith(prefix))

    server = start_member(work, kind=kind)
    with spawn_ctl(work, server.url, "watch", "a"):
        wait_for("the watcher", lambda: server.metrics()["etcd_debugging_mvcc_watcher_total"] == 1)
    wait_for("the canceled call", lambda: count("Canceled") == 1)
    assert count("Unavailable") == count("OK") == 0


def test_a_proxy_logs_its_endpoints(work, member):
    record = json.loads(Proxy(work, member.address).wait_for_log("started gRPC proxy"))
    assert record["endpoints"] == member.address
