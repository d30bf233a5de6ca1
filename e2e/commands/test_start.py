"""Section 1: one member, and a static cluster."""

import json
import re
import signal
import time

from clusters import PEER_URLS, as_member, assert_members, assert_replicates, leader, members, start_three, status, wait_ready
from harness import wait_for
from machines import must_match


def log_of(server):
    return [json.loads(line) for line in server.err.splitlines()]


def ids(machine, flags=""):
    return status(machine, flags)["header"]["cluster_id"], {member["ID"] for member in members(machine, flags).values()}


def test_start(lab, etcd, put, get):
    here = lab[0]
    server = wait_ready(here.start(etcd))
    assert here.listening() == {"127.0.0.1:2379", "127.0.0.1:2380"}
    assert here.out(put) == "OK\n"
    assert here.out(get) == "foo\nbar\n"
    assert here.out("ls") == "default.etcd\n"
    server.end_with(signal.SIGTERM)
    wait_ready(here.start(etcd))
    assert here.out(get) == "foo\nbar\n"


def test_version(lab, etcd, etcdctl, etcdutl):
    version = must_match(lab[0].out(etcd).splitlines()[0], r"etcd Version: ((\d+\.\d+)\.\d+)")
    assert lab[0].out(etcdctl) == f"etcdctl version: {version[1]}\nAPI version: {version[2]}\n"
    assert lab[0].out(etcdutl) == f"etcdutl version: {version[1]}\nAPI version: {version[2]}\n"


def test_static(lab, etcd):
    assert r"""couldn't find local name \"infra0\" in the initial cluster""" in lab[0].run(etcd.replace("infra0=", "other="), 1).err
    assert (
        "--initial-cluster has infra0=http://10.0.1.10:2381 but missing from --initial-advertise-peer-urls=http://10.0.1.10:2380"
        in lab[0].run(etcd.replace("infra0=http://10.0.1.10:2380", "infra0=http://10.0.1.10:2381"), 1).err
    )
    start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    assert_replicates(lab[0], lab[1], lab[2])


def test_environment(lab, etcd):
    start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    assert_replicates(lab[0], lab[1], lab[2])


def test_tokens(lab, etcd):
    first_line = etcd.replace("etcd-cluster-2", "etcd-cluster-1") + " -data-dir first.etcd"
    servers = start_three(lab, first_line)
    assert_members(lab[0], PEER_URLS)
    lab[0].run("etcdctl put cluster first")
    first = ids(lab[0])
    for server in servers:
        server.end_with(signal.SIGKILL)
    servers = start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    second = ids(lab[0])
    assert first[0] != second[0] and not first[1] & second[1], f"expected: no ID in common: {first}, {second}"

    servers[2].end_with(signal.SIGKILL)
    stranger = lab[2].start(as_member(first_line, 2)).prints("a peer rejected the connection from this member")
    servers[0].prints("a peer rejected the connection from this member")
    assert_replicates(lab[0], lab[1])
    assert lab[0].out("etcdctl get cluster") == ""
    assert not lab[2].succeeds("ETCDCTL_COMMAND_TIMEOUT=1s ETCDCTL_DIAL_TIMEOUT=1s etcdctl get replicated"), (
        "expected: no read at the stranger"
    )
    assert stranger.running(), "expected: the stranger waits for its own cluster"


def test_flag_forms(lab, dash, dashes, dash_equals, dashes_equals, variable):
    for number, line in enumerate((dash, dashes, dash_equals, dashes_equals, variable)):
        server = wait_ready(lab[number].start(line))
        assert list(members(lab[number])) == ["infra0"]
        assert lab[number].out("ls") == "infra0.etcd\n"
        server.end_with(signal.SIGKILL)

    # A variable that belongs to no flag is named in a warning.
    flags = defaults(lab[0].out("etcd --help"))
    assert len(flags) > 100, "expected: all flags in the help"
    lab.variables |= {"ETCD_" + name.upper().replace("-", "_"): "" for name in [*flags, "no-such-flag"]}
    server = wait_ready(lab[0].start("etcd")).prints("ready to serve")
    assert re.findall(r"unrecognized environment variable (\w+)", server.err) == ["ETCD_NO_SUCH_FLAG"]


def defaults(help_text):
    return dict(re.findall(r"^  --([a-z0-9-]+) '(.*)'$", help_text, re.M))


def test_flags(lab, etcd, etcd_help):
    here, client = lab[0], "--endpoints 10.0.1.10:4001"
    assert "cannot fetch cluster info from peer urls" in here.run(etcd.replace("state new", "state existing"), 1).err
    server = wait_ready(here.start(etcd), client)
    assert {address.replace("*", "0.0.0.0") for address in here.listening()} == {"0.0.0.0:4001", "10.0.1.10:7001"}
    member = members(lab[1], client)["infra0"]
    assert (member["peerURLs"], member["clientURLs"]) == (["http://10.0.1.10:7001"], ["http://10.0.1.10:4001"])
    assert here.out("ls") == "data\n"
    server.end_with(signal.SIGTERM)
    assert {entry["level"] for entry in log_of(server)} - {"error"} == {"warn"}
    assert "--snapshot-count has no effect in Fairlead" in server.err
    assert "--max-snapshots has no effect in Fairlead" in server.err

    expected = {
        "name": "default",
        "data-dir": "${name}.etcd",
        "snapshot-count": "10000",
        "max-snapshots": "5",
        "heartbeat-interval": "100",
        "election-timeout": "1000",
        "listen-peer-urls": "http://localhost:2380",
        "listen-client-urls": "http://localhost:2379",
        "initial-advertise-peer-urls": "http://localhost:2380",
        "advertise-client-urls": "http://localhost:2379",
        "initial-cluster": "default=http://localhost:2380",
        "initial-cluster-state": "new",
        "initial-cluster-token": "etcd-cluster",
        "log-level": "info",
    }
    assert {name: value for name, value in defaults(here.out(etcd_help)).items() if name in expected} == expected


def test_timeouts(lab, etcd):
    assert (
        "--election-timeout[2000ms] should be at least as 5 times as --heartbeat-interval[500ms]"
        in lab[0].run(etcd.replace("timeout 5000", "timeout 2000"), 1).err
    )
    servers = start_three(lab, etcd)
    assert_members(lab[0], PEER_URLS)
    settings = next(entry for entry in log_of(servers[0]) if entry["msg"] == "starting an etcd server")
    assert (settings["heartbeat-interval"], settings["election-timeout"]) == ("500ms", "5s")
    old = leader(lab)
    follower = lab[(old + 1) % 3]
    term = status(follower)["raftTerm"]
    began = time.monotonic()
    assert_replicates(lab[old], follower)  # ensures that the follower has received a heartbeat after `began`
    assert servers[old].running()
    servers[old].send_signal(signal.SIGSTOP)
    wait_for("an election", lambda: status(follower)["raftTerm"] > term)
    assert time.monotonic() - began > 4.5, "expected: no election before the timeout, less one tick"


def test_initial_flags(lab, etcd):
    here = lab[0]
    server = wait_ready(here.start("etcd --name infra0"))
    here.run("etcdctl put foo bar")
    before = ids(here), members(here)
    server.end_with(signal.SIGTERM)
    wait_ready(here.start(etcd))
    assert (ids(here), members(here)) == before
    assert here.out("etcdctl get foo") == "foo\nbar\n"
