"""Grows each kind of state in members that run in real control groups. The kernel must never kill a member.

Each test runs with 256 and 512 MiB. --short uses 128 MiB and omits the slowest test.
"""

import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import re
import resource
import socket
import struct
import urllib.request

import pytest
from control_group import ControlGroup
from grpc_raw import SETTINGS, Connection, field, frame
from harness import Cluster, Member, b64, call, programs, wait_for

NO_SPACE = "etcdserver: mvcc: database space exceeded"
EVERYTHING = field(1, "k") + field(2, "l")
MEGABYTE = b"v" * 1_000_000
# Large transactions let Python fill a member in seconds.
FLAGS = ("--max-txn-ops=5000", "--fairlead-auto-disarm-delay=1s", "--election-timeout=5000")


class LimitedMember(Member):
    peak = 0

    def kill(self):
        if self.running():
            status = pathlib.Path(f"/proc/{self.pid}/status").read_text()
            self.peak = max([self.peak, *(int(kb) >> 10 for kb in re.findall(r"VmHWM:\s+(\d+)", status))])
        return super().kill()

    def revision(self):
        assert self.running(), f"{self.name} exited with {self.wait()}"
        return int(call(self.url, "kv/range", {"key": b64("a")})["header"]["revision"])

    def crash_and_restart(self):
        before = wait_for("a read", self.revision)
        self.kill()
        self.spawn()
        assert wait_for("a read", self.revision) == before

    def refusals(self, kind):
        return wait_for(f"a refused {kind}", lambda: self.metrics()[f'fairlead_memory_refusals_total{{kind="{kind}"}}'])

    def send(self, method, message):
        """Returns the error's text, which is empty on success."""
        return self.send_all(method, [message])

    def send_all(self, method, messages, window=4):
        """Stops at the first error, and returns its text."""
        with Connection(self.port) as connection:
            waiting = collections.deque()
            for message in itertools.chain(messages, [None]):
                if message is not None:
                    waiting.append(connection.open(method if method.startswith("/") else "/etcdserverpb." + method))
                    connection.send_message(waiting[-1], message, end=True)
                while len(waiting) > (0 if message is None else window - 1):
                    connection.wait(lambda: waiting[0].over)
                    if error := connection.calls.pop(waiting.popleft().stream).status()[1]:
                        return error
        return ""

    def recovers_after_deleting_everything(self):
        # On a busy machine the delete may outlast its client.
        assert self.send("KV/DeleteRange", EVERYTHING) in ("", "etcdserver: request timed out")
        call(self.url, "kv/compaction", {"revision": wait_for("a read", self.revision)})
        wait_for("the alarm to clear", lambda: self.revision() and not self.send("KV/Put", field(1, "a")))


def pytest_generate_tests(metafunc):
    metafunc.parametrize("size", [128] if metafunc.config.getoption("short") else [256, 512])


@pytest.fixture
def start_cluster(work, record_property):
    """Starts one member for each limit in MiB. All members must still serve reads after the test."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    # The members are constructed here so that they outlive the test function.
    cluster = Cluster(work, member_class=LimitedMember, flags=FLAGS)

    def start(*sizes):
        del cluster.members[len(sizes) :]
        for member, size in zip(cluster, sizes, strict=True):
            member.initial_cluster = cluster.initial_cluster
            member.cgroup = stack.enter_context(contextlib.closing(ControlGroup(size)))
            member.program = member.cgroup.wrap(str(programs.FAIRLEAD), work / f"{member.name}.sh")
        return cluster.start()

    with contextlib.ExitStack() as stack, cluster:
        yield start
        for member in cluster:
            wait_for("a read", member.revision)
    record_property("peak resident MiB", [member.peak for member in cluster])


@pytest.fixture
def member(start_cluster, size):
    return start_cluster(size)[0]


def put_op(key, value=b""):
    return field(2, field(2, field(1, key) + field(2, value)))


def new_keys(key_bytes=48, value=b"v", batch=2000):
    template = b"".join(put_op((b"k########%04d" % i).ljust(key_bytes, b"."), value) for i in range(batch))
    return (template.replace(b"########", b"%08d" % n) for n in itertools.count())


def store_large_values(member, count):
    assert member.send_all("KV/Txn", itertools.islice(new_keys(value=MEGABYTE, batch=1), count)) == ""


def watch(connection, request):
    stream = connection.open("/etcdserverpb.Watch/Watch")
    connection.send_message(stream, field(1, request))
    assert connection.wait(stream.messages)
    return stream


def test_keys(member, size, record_property):
    assert member.send_all("KV/Txn", new_keys()) == NO_SPACE
    assert "memory limit: raising alarm NOSPACE" in member.log()
    keys = member.metrics()["etcd_debugging_mvcc_keys_total"]
    record_property("keys of 48 B", int(keys))
    assert keys > size * 3000
    assert "read fewer keys" in member.send("KV/Range", EVERYTHING)
    assert member.send("KV/Range", EVERYTHING + field(3, 5000)) == ""

    member.kill()
    member.cgroup.set_limit(size // 2)
    member.spawn()
    assert member.wait() == 1
    assert int(re.search(r"this member needs (\d+) MiB", member.log())[1]) >= size
    member.cgroup.set_limit(size)
    member.spawn()
    wait_for("a read", member.revision)
    member.recovers_after_deleting_everything()


def test_the_smallest_voter_limits_long_keys(start_cluster, size):
    members = start_cluster(4 * size, 4 * size, size)
    assert members[0].send_all("KV/Txn", new_keys(key_bytes=5000, batch=100)) == NO_SPACE
    members[0].recovers_after_deleting_everything()


def test_long_keys_on_a_lease(member, size):
    assert member.send("Lease/LeaseGrant", field(1, 36000) + field(2, 7)) == ""
    batches = (b"".join(field(2, field(2, field(1, f"k{n}/{i}".ljust(1000)) + field(3, 7))) for i in range(500)) for n in itertools.count())
    assert member.send_all("KV/Txn", batches) == NO_SPACE
    assert "does not fit" in member.send("Lease/LeaseTimeToLive", field(1, 7) + field(2, 1))
    member.kill()
    member.cgroup.set_limit(size // 2)
    member.spawn()
    assert member.wait() == 1
    member.cgroup.set_limit(size)
    member.spawn()


def test_a_v2_listing(member):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", member.port)) as client:
        for n in itertools.count():
            client.request("PUT", f"/v2/keys/{n}", b"value=" + MEGABYTE[:100_000], {"Content-Type": "application/x-www-form-urlencoded"})
            if b"errorCode" in client.getresponse().read():
                break
        client.request("GET", "/v2/keys/?recursive=true")
        assert b"does not fit" in client.getresponse().read()


def test_json_watchers_that_each_need_a_copy(member, size):
    with contextlib.ExitStack() as stack:
        for n in range(size):
            request = json.dumps({"create_request": {"key": b64("k"), "watch_id": n + 1}}).encode()
            assert b"created" in stack.enter_context(urllib.request.urlopen(member.url + "/v3/watch", request, 60)).readline()
        assert member.send("KV/Txn", put_op("k", MEGABYTE)) == ""
        wait_for("canceled watches", lambda: 0 < member.metrics()["etcd_debugging_mvcc_watcher_total"] < size)


def test_revisions(member):
    batches = list(itertools.islice(new_keys(key_bytes=13), 10))
    assert member.send_all("KV/Txn", itertools.cycle(batches)) == NO_SPACE
    member.crash_and_restart()
    member.recovers_after_deleting_everything()


@pytest.mark.long
def test_leases(member):
    assert member.send_all("Lease/LeaseGrant", itertools.repeat(field(1, 36000)), window=500) == NO_SPACE
    assert member.send("Lease/LeaseLeases", b"") == ""
    member.crash_and_restart()


def test_roles(member):
    assert member.send_all("Auth/RoleAdd", (field(1, f"{n:02000}") for n in itertools.count()), window=100) == NO_SPACE
    member.crash_and_restart()
    assert member.send("Auth/RoleDelete", field(1, "0" * 2000)) == ""


def test_v2_tree(member):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", member.port)) as client:

        def request(method, path):
            client.request(method, "/v2/keys/top" + path)
            reply = client.getresponse()
            return reply.status, reply.read().decode()

        responses = (request("PUT", f"/{n}{'/d' * 60}?value=v") for n in itertools.count())
        assert NO_SPACE in next(text for status, text in responses if status != 201)
        assert request("DELETE", "?recursive=true")[0] == 200
        wait_for("the alarm to clear", lambda: request("PUT", "?value=v")[0] == 201)


def test_a_transaction_with_many_listings(start_cluster, size):
    members = start_cluster(size, size, size)
    assert members[0].send_all("KV/Txn", itertools.islice(new_keys(), 50)) == ""
    listings = field(2, field(1, EVERYTHING)) * 127
    assert "read fewer keys" in members[0].send("KV/Txn", listings)
    revision = members[0].revision() + 1
    assert f"was applied at revision {revision} (succeeded: true)" in members[0].send("KV/Txn", put_op("a") + listings)
    for member in members:
        assert member.revision() == revision
    members[0].crash_and_restart()


def test_values_larger_than_the_memory(member, size):
    store_large_values(member, size * 5 // 4)
    member.crash_and_restart()
    assert "read fewer keys" in member.send("KV/Range", EVERYTHING)
    assert member.send("KV/Range", EVERYTHING + field(3, 10)) == ""
    no_value_is_x = field(1, field(1, 3) + field(2, 3) + field(3, "k") + field(7, "x") + field(64, "l"))
    before = member.revision()
    assert member.send("KV/Txn", no_value_is_x + put_op("a")) in ("", "etcdserver: request timed out")
    assert wait_for("a read", member.revision) == before + 1
    with Connection(member.port) as connection:
        stream = watch(connection, EVERYTHING + field(6, 1))
        assert "was applied" in member.send("KV/DeleteRange", EVERYTHING + field(3, 1))
        assert connection.wait(lambda: b"do not fit into the member's memory" in stream.data)
    assert member.refusals("watch") == 1


def test_a_watcher_of_the_history_of_a_large_value(member, size):
    with Connection(member.port) as connection:
        assert member.send_all("KV/Txn", [put_op("k", MEGABYTE)] * size) == ""
        streams = [watch(connection, field(1, "k") + field(3, 1)) for _ in range(4)]
        assert connection.wait(lambda: all(len(stream.data) > 2_000_000 for stream in streams))


def test_watches(member, size):
    with Connection(member.port) as connection:
        creates = [field(1, field(1, f"k####{i:044}") + field(2, f"k####{i:044}.")) for i in range(5000)]
        batch = b"".join(struct.pack(">BI", 0, len(create)) + create for create in creates)
        for n in itertools.count():
            stream = connection.open("/etcdserverpb.Watch/Watch")
            connection.send_data(stream, batch.replace(b"####", b"%04d" % n))
            assert connection.wait(lambda stream=stream: stream.data)
            if b"too many watchers" in stream.data:
                break
        assert member.metrics()["etcd_debugging_mvcc_watcher_total"] > size * 300
        assert member.send_all("KV/Txn", new_keys()) == NO_SPACE


def test_connections(member):
    assert member.send_all("KV/Txn", new_keys(key_bytes=5000, batch=100)) == NO_SPACE
    with contextlib.ExitStack() as stack, contextlib.suppress(ConnectionError):
        while not stack.enter_context(Connection(member.port)).closed:
            pass
    member.refusals("new_connection")


def test_unfinished_requests(member, size):
    with contextlib.ExitStack() as stack:
        for _ in range(size // 2):
            with contextlib.suppress(ConnectionError):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", member.port)))
                client.sendall(b"POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 3000001\r\n\r\n" + 3 * MEGABYTE)
        member.refusals("connection")


def test_unread_responses(member, size):
    with contextlib.ExitStack() as stack:
        assert member.send("KV/Txn", put_op("k", MEGABYTE)) == ""
        for _ in range(size // 8):
            connection = stack.enter_context(Connection(member.port))
            connection.send(frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)))  # closes the flow-control window
            for _ in range(100):
                connection.send_message(connection.open("/etcdserverpb.KV/Range"), field(1, "k"), end=True)
        member.refusals("response")


def test_an_event_that_many_watchers_share_counts_once(member, size):
    with contextlib.ExitStack() as stack:
        for _ in range(2 * size):
            connection = stack.enter_context(Connection(member.port))
            watch(connection, EVERYTHING)
            connection.send(frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 1000)))
        store_large_values(member, 2)
        assert member.metrics()['fairlead_memory_usage_bytes{kind="buffers"}'] > size << 20
        assert member.metrics()["etcd_debugging_mvcc_watcher_total"] == 2 * size
