"""Tests `grpc-proxy start --experimental-leasing-prefix`, alone and together with etcd's proxy, and merged lease keep-alives."""

import json
import os
import random
import shutil
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from grpc_raw import Connection, field
from harness import wait_for
from pairs import start_member, start_with_tls_port
from proxies import Proxy, addresses, ctl

LEASING = "--experimental-leasing-prefix=own/"
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"


def fields(message):
    """Decodes a protobuf message into a map from field number to the field's last value."""

    def number():
        nonlocal at
        value = shift = 0
        while True:
            value, shift, at = value | (message[at] & 127) << shift, shift + 7, at + 1
            if message[at - 1] < 128:
                return value

    out, at = {}, 0
    while at < len(message):
        tag, value = number(), number()
        if tag & 7 == 2:
            value, at = message[at : at + value], at + value
        out[tag >> 3] = value
    return out


class Client(Connection):
    def __init__(self, server, token=None):
        super().__init__(server.port)
        self.metadata = [("token", token)] if token else []

    def get(self, key):
        """Returns the value, None for a missing key, or the error message."""
        code, text, reply = self.unary("/etcdserverpb.KV/Range", field(1, key), self.metadata)
        if code != 0:
            return text
        kv = fields(reply).get(2)
        return kv and fields(kv).get(5, b"").decode()

    def put(self, key, value):
        code, text, _ = self.unary("/etcdserverpb.KV/Put", field(1, key) + field(2, value), self.metadata)
        assert code == 0, text


def get(server, key, token=None):
    with Client(server, token) as client:
        return client.get(key)


def put(server, key, value):
    with Client(server) as client:
        client.put(key, value)


def leasing_metric(proxy, name):
    return proxy.metric("fairlead_proxy_leasing_" + name)


def warm_cache(proxy, key, token=None):
    """Reads the key until the Fairlead proxy serves it from its cache."""
    hits = leasing_metric(proxy, "hits_total")
    wait_for(f"{key} from memory", lambda: [get(proxy, key, token), leasing_metric(proxy, "hits_total") > hits][1])


def acquire(proxy, member, key, prefix="own/"):
    """Reads the key until the proxy owns it. Works for etcd's proxy too."""
    wait_for(f"the owner key of {key}", lambda: [get(proxy, key), get(member, prefix + key) == ""][1])


def test_reads_from_the_cache(work, backend):
    def calls():
        line = 'grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
        return sum(m.metrics()[name] for m in backend for name in (line, line.replace("Txn", "Range")))

    proxy = Proxy(work, addresses(backend), LEASING)
    with Client(proxy) as client:
        ctl(proxy.address, "put", "hot", "1")
        warm_cache(proxy, "hot")
        owner = json.loads(ctl(backend.endpoints, "get", "own/hot", "-w=json").stdout)["kvs"][0]
        assert owner["lease"] and "value" not in owner, owner
        before = calls()
        assert all(client.get("hot") == "1" for _ in range(500))
        assert calls() - before < 100, "the reads were not served from the cache"
        assert ctl(proxy.address, "put", "hot", "2", "--prev-kv").stdout.split() == ["OK", "hot", "1"]
        assert ctl(proxy.address, "get", "hot").stdout.split() == ["hot", "2"]
        assert ctl(proxy.address, "del", "hot").stdout.split() == ["1"]
        assert client.get("hot") is None
        assert "requested lease not found" in ctl(proxy.address, "put", "hot", "3", "--lease=1", code=None).stderr


@pytest.mark.parametrize("kind, namespace", [("fairlead", "ns/"), ("etcd", "")])
def test_interoperates_with_etcds_proxy(work, kind, namespace):
    flags = (LEASING, "--namespace=" + namespace)
    member = start_member(work, kind=kind)
    fairlead, etcd = Proxy(work, member.address, *flags), Proxy(work, member.address, *flags, kind="etcd")
    for name, owner, writer in (("a", fairlead, etcd), ("b", etcd, fairlead)):
        keys = [name + how for how in ("put", "del", "range", "txn")]
        for key in keys:
            put(owner, key, "old")
            acquire(owner, member, key, namespace + "own/")
        ctl(writer.address, "put", keys[0], "new")
        ctl(writer.address, "del", keys[1])
        ctl(writer.address, "del", name + "r", "--prefix")
        ctl(writer.address, "txn", input=f'value("{keys[3]}") = "old"\n\nput {keys[3]} new\n\n\n')
        assert [get(owner, key) for key in keys] == ["new", None, None, "new"], (kind, name)
    assert leasing_metric(fairlead, "revocations_total") >= 4 and leasing_metric(fairlead, "revoked_total") >= 4


def test_no_stale_read_among_three_proxies(work, backend):
    """Counters are written through random proxies. No read may return less than the last acknowledged value."""
    acknowledged, done = dict.fromkeys(("c0", "c1", "c2"), 0), threading.Event()

    def read(proxy):
        with Client(proxy) as client:
            while not done.wait(0.005):
                for key, floor in list(acknowledged.items()):
                    value = client.get(key)
                    assert int(value or 0) >= floor, f"{key} is {value} after {floor}"

    with ExitStack() as stack:
        proxies = [stack.enter_context(Proxy(work, addresses(backend), LEASING, kind=kind)) for kind in ("fairlead", "fairlead", "etcd")]
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(done.set)
        readers = [pool.submit(read, proxy) for proxy in proxies[:2]]
        choice = random.Random(1)
        for value in range(1, 91 if os.environ.get("FAIRLEAD_NIGHTLY") else 13):
            key = f"c{value % 3}"
            wait_for("an owner", lambda key=key: get(backend[0], "own/" + key) == "")
            put(choice.choice(proxies), key, str(value))
            acknowledged[key] = value
        done.set()
        for reader in readers:
            reader.result()
        assert sum(leasing_metric(proxy, "hits_total") for proxy in proxies[:2]) > 0


def test_owner_killed_or_frozen(work, backend):
    killed = Proxy(work, addresses(backend), LEASING)
    frozen = Proxy(work, addresses(backend), LEASING)
    writer = Proxy(work, addresses(backend), LEASING)
    with Client(frozen) as client:
        for proxy, key in ((killed, "killed"), (frozen, "frozen")):
            put(proxy, key, "old")
            warm_cache(proxy, key)
        killed.kill()
        frozen.send_signal(signal.SIGSTOP)
        for key in ("killed", "frozen"):
            put(writer, key, "new")
            assert get(backend[0], "own/" + key) is None, "written while it had an owner"
        call = client.open("/etcdserverpb.KV/Range")  # This call is already waiting when the proxy resumes.
        client.send_message(call, field(1, "frozen"), end=True)
        frozen.send_signal(signal.SIGCONT)
        client.wait(lambda: call.over)
        assert fields(fields(call.messages()[0])[2])[5] == b"new"
        warm_cache(frozen, "killed")


def test_sigterm_releases_the_keys(work, backend):
    with Proxy(work, addresses(backend), LEASING) as proxy:
        warm_cache(proxy, "stopped")
        assert proxy.stop() == 0
    assert get(backend[0], "own/stopped") is None


def test_cluster_revision_decreases(work, member):
    proxy = Proxy(work, member.address, LEASING)
    for value in range(20):
        put(proxy, "k", str(value))
    warm_cache(proxy, "k")
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    wait_for("the empty cluster", lambda: get(proxy, "k") is None)
    warm_cache(proxy, "k")
    response = json.loads(ctl(proxy.address, "get", "k", "-w=json").stdout)
    assert "kvs" not in response and response["header"]["revision"] < 20, response


def log_in(member, name):
    return member.call("auth/authenticate", {"name": name, "password": "pw"})["token"]


def test_users(work, kind):
    member = start_member(work, "--bcrypt-cost=4", kind=kind)
    proxy = Proxy(work, member.address, LEASING)
    for line in (
        "user add root:pw",
        "user add ann:pw",
        "user add bob:pw",
        "role add ann",
        "user grant-role ann ann",
        "role grant-permission ann readwrite k",
        "role grant-permission ann readwrite own/ --prefix",
        "put k secret",
    ):
        ctl(proxy.address, *line.split())
    warm_cache(proxy, "k")
    ctl(proxy.address, "auth", "enable")
    ann, bob = log_in(member, "ann"), log_in(member, "bob")
    warm_cache(proxy, "k", ann)
    assert get(proxy, "k") == "etcdserver: user name is empty"
    assert get(proxy, "k", bob) == "etcdserver: permission denied"
    ctl(proxy.address, "--user=ann:pw", "put", "k", "new")
    assert get(proxy, "k", ann) == "new"
    ctl(member.address, "--user=root:pw", "role", "revoke-permission", "ann", "k")
    wait_for("the refusal", lambda: get(proxy, "k", ann) == "etcdserver: permission denied")


def test_members_with_tls(work, certs):
    _, secure = start_with_tls_port(work, *certs.server.server_flags())
    one, other = (Proxy(work, secure, LEASING, "--cacert", certs.ca) for _ in range(2))
    put(one, "k", "old")
    warm_cache(one, "k")
    put(other, "k", "new")
    assert get(one, "k") == "new"


def test_keep_alives_are_merged_and_survive_member_failures(work, cluster):
    def counter(name):
        return proxy.metric("fairlead_proxy_keepalive_" + name)

    def renew():
        counts = [len(call.messages()) + 1 for call in calls]
        for call in calls:
            client.send_message(call, field(1, lease))
        assert client.wait(lambda: all(len(call.messages()) == count for call, count in zip(calls, counts, strict=True)))
        return {fields(call.messages()[-1]).get(3, 0) for call in calls}

    proxy = Proxy(work, addresses(cluster))
    with Client(proxy) as client:
        lease = int(ctl(proxy.address, "lease", "grant", "300").stdout.split()[1], 16)
        calls = [client.open(KEEP_ALIVE) for _ in range(100)]
        assert renew() == {300}
        assert counter("requests_total") == 100 and counter("renewals_total") < 25 and counter("streams") == 1
        for member in cluster:
            member.kill()
            assert renew() == {300}
            member.start()
        assert counter("streams_reopened_total") > 0
        ctl(proxy.address, "lease", "revoke", f"{lease:x}")
        assert renew() == {0}
