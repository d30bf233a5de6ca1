#!/usr/bin/python3
"""leasing_test.py: `grpc-proxy start --experimental-leasing-prefix`, alone and beside etcd's, and merged keep-alives.

ETCD_BIN has etcd and etcdctl, FAIRLEAD_BIN has fairlead. With a name as argument, only tests that have it in theirs. One line a case; the
last line is "N passed, N failed".
"""
import json
import os
import random
import shutil
import signal
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from grpc_raw import Connection, field
from pair import free_port, run_tests, tests_of, wait_for
from proxy_test import WAIT, WORK, Cluster, Proxy, ctl, make_pki, metric, pki, server_files

LEASING = "--experimental-leasing-prefix=own/"
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
MAIN = None  # the cluster that most tests share


def fields(message):
    """Of an encoded message: number -> the last value."""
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
            value, at = message[at:at + value], at + value
        out[tag >> 3] = value
    return out


class Client(Connection):
    def __init__(self, server, token=None):
        super().__init__(int(server.address.split(":")[1]))
        self.metadata = [("token", token)] if token else []

    def get(self, key):
        """The value, None, or the text of the error."""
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


def leasing(proxy, name):
    return metric(proxy.url, "fairlead_proxy_leasing_" + name)


def cache(proxy, key, token=None):
    """Reads until our proxy answers from memory."""
    hits = leasing(proxy, "hits_total")
    wait_for(lambda: [get(proxy, key, token), leasing(proxy, "hits_total") > hits][1], WAIT, f"{key} from memory")


def own(proxy, cluster, key, prefix="own/"):
    """Reads until a proxy of either kind owns the key."""
    wait_for(lambda: [get(proxy, key), get(cluster.members[0], prefix + key) == ""][1], WAIT, f"the owner key of {key}")


def test_reads_from_the_cache():
    def calls():
        line = 'grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
        return sum(metric(m.url, name, "/metrics") for m in MAIN.members for name in (line, line.replace("Txn", "Range")))
    with Proxy("fairlead", MAIN.endpoints, LEASING) as proxy, Client(proxy) as client:
        ctl(proxy.address, "put", "hot", "1")
        cache(proxy, "hot")
        owner = json.loads(ctl(MAIN.endpoints, "get", "own/hot", "-w=json").stdout)["kvs"][0]
        assert owner["lease"] and "value" not in owner, owner
        before = calls()
        assert all(client.get("hot") == "1" for _ in range(500))
        assert calls() - before < 100, "the members have answered the reads"
        assert ctl(proxy.address, "put", "hot", "2", "--prev-kv").stdout.split() == ["OK", "hot", "1"]
        assert ctl(proxy.address, "get", "hot").stdout.split() == ["hot", "2"]
        assert ctl(proxy.address, "del", "hot").stdout.split() == ["1"]
        assert client.get("hot") is None
        assert "requested lease not found" in ctl(proxy.address, "put", "hot", "3", "--lease=1", check=False).stderr


def test_beside_etcds_proxy():
    for kind, namespace in (("fairlead", "ns/"), ("etcd", "")):
        flags = (LEASING, "--namespace=" + namespace)
        with (Cluster("beside-" + kind, 1, kind=kind) as cluster, Proxy("fairlead", cluster.endpoints, *flags) as ours,
              Proxy("etcd", cluster.endpoints, *flags) as theirs):
            for name, owner, writer in (("a", ours, theirs), ("b", theirs, ours)):
                keys = [name + how for how in ("put", "del", "range", "txn")]
                for key in keys:
                    put(owner, key, "old")
                    own(owner, cluster, key, namespace + "own/")
                ctl(writer.address, "put", keys[0], "new")
                ctl(writer.address, "del", keys[1])
                ctl(writer.address, "del", name + "r", "--prefix")
                ctl(writer.address, "txn", stdin=f'value("{keys[3]}") = "old"\n\nput {keys[3]} new\n\n\n')
                assert [get(owner, key) for key in keys] == ["new", None, None, "new"], (kind, name)
            assert leasing(ours, "revocations_total") >= 4 and leasing(ours, "revoked_total") >= 4


def test_no_stale_read_among_three_proxies():
    """A counter is written through any proxy. No read through another may be below what was acknowledged before it."""
    acknowledged, done = dict.fromkeys(("c0", "c1", "c2"), 0), threading.Event()

    def read(proxy):
        with Client(proxy) as client:
            while not done.wait(0.005):
                for key, floor in list(acknowledged.items()):
                    value = client.get(key)
                    assert int(value or 0) >= floor, f"{key} is {value} after {floor}"
    with ExitStack() as stack:
        proxies = [stack.enter_context(Proxy(kind, MAIN.endpoints, LEASING)) for kind in ("fairlead", "fairlead", "etcd")]
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(done.set)
        readers = [pool.submit(read, proxy) for proxy in proxies[:2]]
        choice = random.Random(1)
        for value in range(1, 91 if os.environ.get("FAIRLEAD_NIGHTLY") else 13):
            key = f"c{value % 3}"
            wait_for(lambda key=key: get(MAIN.members[0], "own/" + key) == "", WAIT, "an owner")
            put(choice.choice(proxies), key, str(value))
            acknowledged[key] = value
        done.set()
        for reader in readers:
            reader.result()
        assert sum(leasing(proxy, "hits_total") for proxy in proxies[:2]) > 0


def test_owner_killed_or_frozen():
    with (Proxy("fairlead", MAIN.endpoints, LEASING) as killed, Proxy("fairlead", MAIN.endpoints, LEASING) as frozen,
          Proxy("fairlead", MAIN.endpoints, LEASING) as writer, Client(frozen) as client):
        for proxy, key in ((killed, "killed"), (frozen, "frozen")):
            put(proxy, key, "old")
            cache(proxy, key)
        killed.stop(signal.SIGKILL)
        frozen.process.send_signal(signal.SIGSTOP)
        for key in ("killed", "frozen"):
            put(writer, key, "new")
            assert get(MAIN.members[0], "own/" + key) is None, "written while it had an owner"
        call = client.open("/etcdserverpb.KV/Range")  # the first thing that the proxy finds
        client.send_message(call, field(1, "frozen"), end=True)
        frozen.process.send_signal(signal.SIGCONT)
        client.wait(lambda: call.over)
        assert fields(fields(call.messages()[0])[2])[5] == b"new"
        cache(frozen, "killed")


def test_sigterm_releases_the_keys():
    with Proxy("fairlead", MAIN.endpoints, LEASING) as proxy:
        cache(proxy, "stopped")
        assert proxy.stop() == 0
    assert get(MAIN.members[0], "own/stopped") is None


def test_cluster_goes_back_in_time():
    with Cluster("back", 1) as cluster, Proxy("fairlead", cluster.endpoints, LEASING) as proxy:
        for value in range(20):
            put(proxy, "k", str(value))
        cache(proxy, "k")
        cluster.members[0].stop(signal.SIGKILL)
        shutil.rmtree(f"{WORK}/back0.data")
        cluster.restart(0)
        wait_for(lambda: get(proxy, "k") is None, WAIT, "the empty cluster")
        cache(proxy, "k")
        answer = json.loads(ctl(proxy.address, "get", "k", "-w=json").stdout)
        assert "kvs" not in answer and answer["header"]["revision"] < 20, answer


def log_in(member, name):
    body = json.dumps({"name": name, "password": "pw"}).encode()
    with urllib.request.urlopen(member.url + "/v3/auth/authenticate", body, WAIT) as reply:
        return json.load(reply)["token"]


def test_users():
    for kind in ("fairlead", "etcd"):
        with Cluster("users-" + kind, 1, "--bcrypt-cost=4", kind=kind) as cluster, Proxy("fairlead", cluster.endpoints, LEASING) as proxy:
            for line in ("user add root:pw", "user add ann:pw", "user add bob:pw", "role add ann", "user grant-role ann ann",
                         "role grant-permission ann readwrite k", "role grant-permission ann readwrite own/ --prefix", "put k secret"):
                ctl(proxy.address, *line.split())
            cache(proxy, "k")
            ctl(proxy.address, "auth", "enable")
            ann, bob = log_in(cluster.members[0], "ann"), log_in(cluster.members[0], "bob")
            cache(proxy, "k", ann)
            assert get(proxy, "k") == "etcdserver: user name is empty"
            assert get(proxy, "k", bob) == "etcdserver: permission denied"
            ctl(proxy.address, "--user=ann:pw", "put", "k", "new")
            assert get(proxy, "k", ann) == "new"
            ctl(cluster.endpoints, "--user=root:pw", "role", "revoke-permission", "ann", "k")
            wait_for(lambda proxy=proxy, ann=ann: get(proxy, "k", ann) == "etcdserver: permission denied", WAIT, "the refusal")


def test_members_with_tls():
    make_pki()
    secure, authority = f"https://127.0.0.1:{free_port()}", ("--cacert", pki("ca.crt"))
    with Cluster("tls", 1, secure, *server_files()), \
            Proxy("fairlead", secure, LEASING, *authority) as one, Proxy("fairlead", secure, LEASING, *authority) as other:
        put(one, "k", "old")
        cache(one, "k")
        put(other, "k", "new")
        assert get(one, "k") == "new"


def test_keep_alives_are_merged_and_outlive_members():
    def counter(name):
        return metric(proxy.url, "fairlead_proxy_keepalive_" + name)

    def renew():
        counts = [len(call.messages()) + 1 for call in calls]
        for call in calls:
            client.send_message(call, field(1, lease))
        assert client.wait(lambda: all(len(call.messages()) == count for call, count in zip(calls, counts, strict=True)))
        return {fields(call.messages()[-1]).get(3, 0) for call in calls}
    with Cluster("alive", 3) as cluster, Proxy("fairlead", cluster.endpoints) as proxy, Client(proxy) as client:
        lease = int(ctl(proxy.address, "lease", "grant", "300").stdout.split()[1], 16)
        calls = [client.open(KEEP_ALIVE) for _ in range(100)]
        assert renew() == {300}
        assert counter("requests_total") == 100 and counter("renewals_total") < 25 and counter("streams") == 1
        for i, member in enumerate(list(cluster.members)):
            member.stop(signal.SIGKILL)
            assert renew() == {300}
            cluster.restart(i)
        assert counter("streams_reopened_total") > 0
        ctl(proxy.address, "lease", "revoke", f"{lease:x}")
        assert renew() == {0}


def main():
    global MAIN
    try:
        with Cluster("m", 3) as MAIN:
            run_tests(tests_of(globals()))
    finally:
        if not os.environ.get("FAIRLEAD_KEEP"):
            shutil.rmtree(WORK, ignore_errors=True)


if __name__ == "__main__":
    main()
