"""Tests v2 API behavior that etcd cannot be a reference for: flags, limits, slow clients and restarts. See also e2e/v2."""

import contextlib
import http.client
import json
import resource
import socket
import subprocess
import urllib.parse
from pathlib import Path

import pytest
from harness import wait_for
from pairs import start_member, start_with_tls_port
from proxies import ctl


class Client:
    def __init__(self, member):
        self.connection = http.client.HTTPConnection("127.0.0.1", member.port, timeout=60)

    def send(self, method, path, **form):
        self.connection.request(method, path, urllib.parse.urlencode(form), {"Content-Type": "application/x-www-form-urlencoded"})
        return self.connection.getresponse()

    def keys(self, method, path, **form):
        response = self.send(method, "/v2/keys" + path, **form)
        return response.status, json.load(response)


def raw_get(member, path, receive_bytes=None):
    c = socket.socket()
    if receive_bytes:
        c.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
    c.settimeout(60)
    c.connect(("127.0.0.1", member.port))
    c.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    return c


def response_on(c):
    response = http.client.HTTPResponse(c)
    response.begin()
    return response


@pytest.mark.parametrize("flags, statuses", [((), (200, 401)), (("--enable-v2",), (200, 200)), (("--enable-v2=false",), (404, 404))])
def test_enable_v2(work, flags, statuses):
    """Checks the status of /v2/keys before and after v3 authentication is enabled."""
    member = start_member(work, "--bcrypt-cost=4", *flags)
    before = Client(member).send("GET", "/v2/keys").status
    for command in ("user add root --no-password", "user grant-role root root", "auth enable"):
        ctl(member.url, *command.split())
    assert (before, Client(member).send("GET", "/v2/keys").status) == statuses
    if not flags:
        for method, path in (("PUT", "/v2/auth/users/root"), ("DELETE", "/v2/members/1"), ("PUT", "/v2/keys/k")):
            response = Client(member).send(method, path)
            assert response.status == 401 and b"--enable-v2=true" in response.read(), path


def test_v2_keys_are_invisible_to_v3(member):
    before = json.loads(ctl(member.url, "endpoint", "hashkv", "-w", "json").stdout)
    assert Client(member).keys("PUT", "/message", value="Hello world") == (
        201,
        {"action": "set", "node": {"key": "/message", "value": "Hello world", "modifiedIndex": 2, "createdIndex": 2}},
    )
    assert json.loads(ctl(member.url, "endpoint", "hashkv", "-w", "json").stdout) == before
    assert ctl(member.url, "get", "--prefix", "").stdout == ""


def test_quota(work):
    member = start_member(work, "--fairlead-v2-quota-bytes=100KiB", "--max-request-bytes=200000")
    c = Client(member)
    assert c.keys("PUT", "/a", value="x" * 60_000)[0] == 201
    status, error = c.keys("PUT", "/b", value="x" * 60_000)
    assert (status, error["errorCode"]) == (500, 300) and "--fairlead-v2-quota-bytes" in error["cause"], error
    assert c.keys("PUT", "/d" * 1000)[0] == 500, "implicit directories count toward the quota"
    assert c.keys("PUT", "/b", value="x" * 200_000)[1]["cause"] == "etcdserver: request is too large"
    assert member.metrics()["fairlead_v2_writes_refused_total"] == 3
    assert c.keys("DELETE", "/a")[0] == 200
    assert c.keys("PUT", "/b", value="x" * 60_000)[0] == 201


def test_history_and_expiry_survive_a_kill(member):
    c = Client(member)
    c.keys("PUT", "/d/gone", value="1", ttl=2)
    c.keys("PUT", "/d/stays", value="2")
    member.kill()
    member.start()
    c = Client(member)
    events = [c.keys("GET", f"/d?wait=true&recursive=true&waitIndex={i}")[1] for i in (2, 3, 4)]
    assert [(e["action"], e["node"]["key"]) for e in events] == [("set", "/d/gone"), ("set", "/d/stays"), ("expire", "/d/gone")]


def test_a_slow_stream_catches_up_or_is_closed(member):
    """The first backlog exceeds the socket buffer and the queue but fits in the event history. The second exceeds the history."""
    c = Client(member)
    with raw_get(member, "/v2/keys/d?wait=true&stream=true&recursive=true", 4096) as slow:
        stream = response_on(slow)
        for i in range(100):
            c.keys("PUT", f"/d/{i}", value="x" * 100_000)
            c.keys("PUT", "/d/_hidden")
        assert [json.loads(stream.readline())["node"]["key"] for _ in range(100)] == [f"/d/{i}" for i in range(100)]
        for i in range(300):
            c.keys("PUT", f"/d/{i % 100}", value="x" * 100_000)
        wait_for("the end of the stream", lambda: member.metrics()["fairlead_v2_watchers_dropped_total"] == 1)
        indexes = [json.loads(line)["node"]["modifiedIndex"] for line in stream]
    assert indexes == list(range(202, 202 + len(indexes))) and 0 < len(indexes) < 300, indexes
    assert c.keys("GET", f"/d?wait=true&recursive=true&waitIndex={indexes[-1] + 1}")[1]["errorCode"] == 401


def test_large_listings_wait_for_the_response_budget(work):
    member = start_member(work, "--fairlead-memory-limit=64MiB")
    c = Client(member)
    for i in range(24):
        c.keys("PUT", f"/d/{i}", value="x" * 1_000_000)
    with raw_get(member, "/v2/keys/d", 4096) as first:
        unread = response_on(first)
        with raw_get(member, "/v2/keys/d") as second:
            wait_for("a listing that waits", lambda: member.metrics()["fairlead_large_read_waits_total"] >= 1)
            assert c.keys("GET", "/nothing")[0] == 404, "small reads must not wait"
            unread.close()
            first.close()
            assert len(json.load(response_on(second))["node"]["nodes"]) == 24


def test_a_deep_tree(member):
    c = Client(member)
    assert "too many directories" in c.keys("PUT", "/a" * 5700)[1]["cause"]
    assert c.keys("PUT", "/a" * 5000, value="deep")[0] == 201
    listing = c.send("GET", "/v2/keys/?recursive=true").read()
    assert listing.count(b'"nodes":[') == 5000 and b'"value":"deep"' in listing
    assert c.keys("DELETE", "/a?recursive=true")[0] == 200
    assert member.metrics()["fairlead_v2_bytes"] == 0


def test_a_long_poll_over_http2(work):
    member, tls_url = start_with_tls_port(work, "--auto-tls")
    curl = ["curl", "-skS", "--max-time", "60", "--http2", f"{tls_url}/v2/keys/k?wait=true"]
    with subprocess.Popen(curl, stdout=subprocess.PIPE) as leaves, subprocess.Popen(curl, stdout=subprocess.PIPE) as stays:
        wait_for("both watchers", lambda: member.metrics()["etcd_debugging_store_watchers"] == 2)
        leaves.kill()
        wait_for("one watcher to be removed", lambda: member.metrics()["etcd_debugging_store_watchers"] == 1)
        Client(member).keys("PUT", "/k", value="v")
        assert json.load(stays.stdout)["node"]["value"] == "v"


def process_status(member, name):
    lines = Path(f"/proc/{member.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name + ":"))


def test_memory_is_bounded_by_the_quota(member):
    with contextlib.ExitStack() as stack:
        c = Client(member)
        for i in range(300):
            c.keys("PUT", f"/{i}?noValueOnSuccess=true", value="x" * 1_000_000)
            c.keys("PUT", f"/{i}?noValueOnSuccess=true")
        assert process_status(member, "RssAnon") < 250 << 10, "values that were overwritten by short ones"
        index = c.keys("PUT", "/large", value="\0" * 1_000_000)[1]["node"]["modifiedIndex"]
        for _ in range(100):
            response_on(stack.enter_context(raw_get(member, f"/v2/keys/large?wait=true&stream=true&waitIndex={index}", 4096)))
        assert process_status(member, "RssAnon") < 250 << 10, "one event of 6 MB for 100 slow clients"


def test_a_client_that_disconnects_before_its_wait_starts_leaves_no_watcher(member):
    for _ in range(20):
        with raw_get(
            member, "/v2/keys/?quorum=true HTTP/1.1\r\nHost: x\r\n\r\nPUT /v2/keys/a HTTP/1.1\r\nHost: x\r\n\r\nGET /v2/keys/k?wait=true"
        ) as c:
            c.shutdown(socket.SHUT_WR)
            while c.recv(4096):  # until the server has closed it
                pass
    assert member.metrics()["etcd_debugging_store_watchers"] == 0


def test_idle_long_polls_are_cheap(record_property, member):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    count = min(10_000, hard - 100)
    with contextlib.ExitStack() as stack:
        connections = []
        for _ in range(count):
            connections.append(stack.enter_context(raw_get(member, "/version")))
            response_on(connections[-1]).read()
        kib, threads = process_status(member, "RssAnon"), process_status(member, "Threads")
        for i, c in enumerate(connections):
            c.sendall(f"GET /v2/keys/d/{i}?wait=true HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        wait_for("all watchers", lambda: member.metrics()["etcd_debugging_store_watchers"] == count)
        each = (process_status(member, "RssAnon") - kib) * 1024 // count
        record_property("long polls", count)
        record_property("bytes per long poll", each)
        assert each <= 8000 and process_status(member, "Threads") == threads
        Client(member).keys("PUT", "/d/7", value="v")
        assert json.load(response_on(connections[7]))["node"]["key"] == "/d/7"
        stack.close()
        wait_for("the watchers to be removed", lambda: member.metrics()["etcd_debugging_store_watchers"] == 0)
