#!/usr/bin/env python3
"""observed_test.py: what operators see of one member, beside the reference etcd: the settings in its log, flags that are
about to go, the Status of an empty store, calls that their clients gave up, endpoints of a proxy.

Needs ETCD_BIN (folder with etcd and etcdctl) and FAIRLEAD_BIN. The last line is "N passed, N failed".
"""
import json
import pathlib
import re
import subprocess
import urllib.request

from pair import Server, etcd_binary, fairlead_binary, free_port, pair, run_tests, wait_for

# Fields of etcd's line that have no value here, with the reason.
NOT_HERE = {
    "git-sha", "go-version", "go-os", "go-arch",  # of etcd's build
    "snapshot-count", "max-wals", "max-snapshots", "v2-deprecation",  # flags without effect here; each has its own warning
    "initial-election-tick-advance",  # likewise
    "local-address",  # of outgoing connections: not chosen here
}
SETTINGS = "starting an etcd server"


def lines(server: Server) -> list[dict[str, object]]:
    text = server.start_log()
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


def settings(server: Server) -> dict[str, str]:
    found = [line for line in lines(server) if line["msg"] == SETTINGS]
    assert len(found) == 1, found
    return {name: ",".join(value) if isinstance(value, list) else str(value) for name, value in found[0].items()}


def test_settings_are_in_the_log() -> None:
    flags = ["--auto-compaction-retention", "2", "--heartbeat-interval", "200", "--election-timeout", "2400",
             "--feature-gates", "InitialCorruptCheck=true", "--quota-backend-bytes", "1000000000", "--cors", "http://a:1,http://b:2"]
    with pair(flags, ["--discovery-user", "name:secret"]) as (etcd, fairlead):
        theirs, ours = settings(etcd), settings(fairlead)
        assert ours["discovery-user"] == "name"
        assert "secret" not in pathlib.Path(fairlead.log.name).read_text(encoding="utf-8")
        missing = set(theirs) - set(ours) - NOT_HERE
        assert not missing, missing
        same = ["etcd-version", "name", "heartbeat-interval", "election-timeout", "cors", "initial-cluster-state",
                "initial-cluster-token", "quota-backend-bytes", "max-request-bytes", "max-concurrent-streams", "pre-vote",
                "compact-check-time-interval", "auto-compaction-mode", "auto-compaction-retention",
                "member-initialized", "max-learners", "discovery-dial-timeout", "downgrade-check-interval", "force-new-cluster"]
        different = {name: (theirs[name], ours[name]) for name in same if theirs[name] != ours[name]}
        assert not different, different
        assert ours["listen-client-urls"] == fairlead.url
        assert "InitialCorruptCheck=true" in ours["feature-gates"]


def test_flags_that_go_are_named() -> None:
    with pair(["--max-snapshots", "5", "--v2-deprecation", "write-only"]) as (etcd, fairlead):
        def warnings(server: Server) -> set[object]:
            return {line["msg"] for line in lines(server) if line["level"] == "warn" and "deprecated" in str(line["msg"])}
        assert warnings(etcd), "the reference says so"
        assert warnings(etcd) <= warnings(fairlead), (warnings(etcd), warnings(fairlead))


def test_an_empty_store_has_a_size_in_use() -> None:
    with pair() as servers:
        for server in servers:
            said = subprocess.run([etcd_binary("etcdctl"), "--endpoints", server.url, "endpoint", "status", "-w", "json"],
                                  capture_output=True, text=True, check=True).stdout
            status = json.loads(said)[0]["Status"]
            assert 0 < status["dbSizeInUse"] <= status["dbSize"], status


def test_a_watch_that_its_client_ends_is_cancelled() -> None:
    with pair() as servers:
        for server in servers:
            def count(code: str, at: str = server.url) -> int:
                with urllib.request.urlopen(at + "/metrics", timeout=10) as page:
                    text = page.read().decode()
                found = re.search(rf'^grpc_server_handled_total{{grpc_code="{code}",grpc_method="Watch",.*}} (\d+)$', text, re.M)
                return int(found.group(1)) if found else 0
            watch = subprocess.Popen([etcd_binary("etcdctl"), "--endpoints", server.url, "watch", "a"], stdout=subprocess.DEVNULL)
            wait_for(lambda at=server.url: re.search(r"^etcd_debugging_mvcc_watcher_total 1$", urllib.request.urlopen(
                at + "/metrics", timeout=10).read().decode(), re.M), what="the watcher")
            watch.kill()
            watch.wait()
            wait_for(lambda counted=count: counted("Canceled") == 1, what=f"the count of {server.process.args[0]}")
            assert count("Unavailable") == count("OK") == 0


def test_a_proxy_names_its_endpoints() -> None:
    with pair() as (_, fairlead):
        endpoint = fairlead.url.removeprefix("http://")
        process = subprocess.Popen([fairlead_binary(), "grpc-proxy", "start", "--endpoints", endpoint, "--listen-addr",
                                    f"127.0.0.1:{free_port()}"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        try:
            said = next(line for line in process.stdout or [] if "started gRPC proxy" in line)
            assert json.loads(said)["endpoints"] == endpoint, said
        finally:
            process.terminate()
            process.wait()


if __name__ == "__main__":
    run_tests({name: test for name, test in sorted(globals().items()) if name.startswith("test_")})
