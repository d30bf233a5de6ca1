"""Runs the tests of the crate etcd-client against $CLIENT_SERVER. $CRATE_TESTS lists the programs that cargo built, one per line.

They expect a server on localhost:2379, a root user with a fixed password, and tokens that expire after 2 s.
"""
import concurrent.futures
import os
import pathlib
import re

import pytest
from harness import Cluster, Member, etcdctl, run, wait_for

PROGRAMS = [pathlib.Path(line) for line in os.environ.get("CRATE_TESTS", "").splitlines()]
FLAGS = ["--auth-token-ttl", "2"]


@pytest.fixture
def options(private_network, work):
    """Options for members. Their own /etc/hosts resolves `node4`, which the crate's cluster test uses."""
    (work / "hosts").write_text("127.0.0.1 localhost node4\n")
    return {"program": os.environ["CLIENT_SERVER"], "flags": FLAGS,
            "prefix": ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', work / "hosts"]}


@pytest.fixture
def client_tests():
    (program,) = (program for program in PROGRAMS if program.name.startswith("client-"))
    return program


def run_tests(program, *arguments):
    """Asserts that no test failed, and returns the number of tests that passed."""
    output = run(program, *arguments, timeout=600).stdout
    results = re.findall(r"^test \S+ \.\.\. (ok|FAILED)$", output, re.MULTILINE)
    assert set(results) == {"ok"} or "running 0 tests" in output, output
    return len(results)


def start_with_root(work, options, *flags):
    member = Member(work, port=2379, **options).start(*flags)
    etcdctl(*member.client_flags(), "user", "add", "root:rootpwd")
    etcdctl(*member.client_flags(), "user", "grant-role", "root", "root")


@pytest.mark.parametrize("program", PROGRAMS, ids=lambda program: program.name.rpartition("-")[0])
def test_on_one_member(options, work, program, record_property):
    start_with_root(work, options)
    record_property("tests", run_tests(program))


def test_range_stream(options, work, client_tests):
    start_with_root(work, options, "--max-request-bytes", "10240")
    assert run_tests(client_tests, "--ignored", "test_get_stream")


def test_membership(options, work, client_tests):
    """The crate's test adds a learner at http://node4:2380 and promotes it. That member starts once it is in the member list."""
    cluster = Cluster(work, 2, **options)
    endpoint = cluster.new_member(port=2379)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
    cluster.start()
    learner = cluster.new_member("node4", flags=[*FLAGS, "--listen-peer-urls=http://127.0.0.1:2380"])
    learner.peer_url = "http://node4:2380"
    learner.initial_cluster = cluster.initial_cluster

    # Membership changes are rejected until the members have been connected for a few seconds.
    probe = {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True}
    added = wait_for("a membership change", lambda: endpoint.call("cluster/member/add", probe))
    endpoint.call("cluster/member/remove", {"ID": added["member"]["ID"]})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        tests = pool.submit(run_tests, client_tests, "--ignored", "--exact", "test_cluster")
        wait_for("node4 in the member list", lambda: tests.done() or learner.peer_url in str(endpoint.call("cluster/member/list")))
        learner.spawn("--initial-cluster-state=existing")
        assert tests.result()
