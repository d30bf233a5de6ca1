#!/usr/bin/python3
"""The v2 API where etcd is no reference: switches, limits, slow clients, restarts. e2e/v2 compares it with etcd 3.5."""

import contextlib
import http.client
import json
import pathlib
import resource
import socket
import subprocess
import tempfile
import urllib.parse

from pair import Server, etcd_binary, fairlead_binary, run_tests, server, tests_of, wait_for


class Client:
    def __init__(self, s):
        self.connection = http.client.HTTPConnection("127.0.0.1", s.client_port, timeout=60)

    def send(self, method, path, **form):
        self.connection.request(method, path, urllib.parse.urlencode(form),
                                {"Content-Type": "application/x-www-form-urlencoded"})
        return self.connection.getresponse()

    def keys(self, method, path, **form):
        response = self.send(method, "/v2/keys" + path, **form)
        return response.status, json.load(response)


def metric(s, name):
    lines = Client(s).send("GET", "/metrics").read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))


def etcdctl(s, *arguments):
    return subprocess.run([etcd_binary("etcdctl"), "--endpoints", s.url, *arguments], check=True, capture_output=True,
                          text=True).stdout


def raw_get(s, path, receive_bytes=None):
    c = socket.socket()
    if receive_bytes:
        c.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
    c.settimeout(60)
    c.connect(("127.0.0.1", s.client_port))
    c.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    return c


def response_on(c):
    response = http.client.HTTPResponse(c)
    response.begin()
    return response


def test_enable_v2():
    """What /v2/keys answers before and after v3 authentication is switched on."""
    for flags, wanted in (((), (200, 401)), (("--enable-v2",), (200, 200)), (("--enable-v2=false",), (404, 404))):
        with server(fairlead_binary(), ["--bcrypt-cost=4", *flags]) as s:
            before = Client(s).send("GET", "/v2/keys").status
            for command in ("user add root --no-password", "user grant-role root root", "auth enable"):
                etcdctl(s, *command.split())
            assert (before, Client(s).send("GET", "/v2/keys").status) == wanted, flags
            if not flags:
                for method, path in (("PUT", "/v2/auth/users/root"), ("DELETE", "/v2/members/1"), ("PUT", "/v2/keys/k")):
                    response = Client(s).send(method, path)
                    assert response.status == 401 and b"--enable-v2=true" in response.read(), path


def test_v3_does_not_see_it():
    with server(fairlead_binary()) as s:
        before = json.loads(etcdctl(s, "endpoint", "hashkv", "-w", "json"))
        assert Client(s).keys("PUT", "/message", value="Hello world") == (
            201, {"action": "set", "node": {"key": "/message", "value": "Hello world", "modifiedIndex": 2, "createdIndex": 2}})
        assert json.loads(etcdctl(s, "endpoint", "hashkv", "-w", "json")) == before
        assert etcdctl(s, "get", "--prefix", "") == ""


def test_quota():
    with server(fairlead_binary(), ["--fairlead-v2-quota-bytes=100KiB", "--max-request-bytes=200000"]) as s:
        c = Client(s)
        assert c.keys("PUT", "/a", value="x" * 60_000)[0] == 201
        status, error = c.keys("PUT", "/b", value="x" * 60_000)
        assert (status, error["errorCode"]) == (500, 300) and "--fairlead-v2-quota-bytes" in error["cause"], error
        assert c.keys("PUT", "/d" * 1000)[0] == 500, "its directories count"
        assert c.keys("PUT", "/b", value="x" * 200_000)[1]["cause"] == "etcdserver: request is too large"
        assert metric(s, "fairlead_v2_writes_refused_total") == 3
        assert c.keys("DELETE", "/a")[0] == 200
        assert c.keys("PUT", "/b", value="x" * 60_000)[0] == 201


def test_history_and_expiry_survive_a_kill():
    with tempfile.TemporaryDirectory() as work:
        with contextlib.closing(Running(work)) as s:
            c = Client(s)
            c.keys("PUT", "/d/gone", value="1", ttl=2)
            c.keys("PUT", "/d/stays", value="2")
            s.process.kill()
        with contextlib.closing(Running(work)) as s:
            c = Client(s)
            events = [c.keys("GET", f"/d?wait=true&recursive=true&waitIndex={i}")[1] for i in (2, 3, 4)]
            assert [(e["action"], e["node"]["key"]) for e in events] == [
                ("set", "/d/gone"), ("set", "/d/stays"), ("expire", "/d/gone")]


class Running(Server):
    def __init__(self, work):
        super().__init__(fairlead_binary(), work)
        self.ready()

    def close(self):
        self.stop()


def test_a_slow_stream_catches_up_or_ends():
    """More than socket and queue hold, but not more than the history; then more than the history."""
    with server(fairlead_binary()) as s:
        c = Client(s)
        with raw_get(s, "/v2/keys/d?wait=true&stream=true&recursive=true", 4096) as slow:
            stream = response_on(slow)
            for i in range(100):
                c.keys("PUT", f"/d/{i}", value="x" * 100_000)
                c.keys("PUT", "/d/_hidden")
            assert [json.loads(stream.readline())["node"]["key"] for _ in range(100)] == [f"/d/{i}" for i in range(100)]
            for i in range(300):
                c.keys("PUT", f"/d/{i % 100}", value="x" * 100_000)
            wait_for(lambda: metric(s, "fairlead_v2_watchers_dropped_total") == 1, what="the end of the stream")
            indexes = [json.loads(line)["node"]["modifiedIndex"] for line in stream]
        assert indexes == list(range(202, 202 + len(indexes))) and 0 < len(indexes) < 300, indexes
        assert c.keys("GET", f"/d?wait=true&recursive=true&waitIndex={indexes[-1] + 1}")[1]["errorCode"] == 401


def test_large_listings_wait_for_the_response_budget():
    with server(fairlead_binary(), ["--fairlead-memory-limit=64MiB"]) as s:
        c = Client(s)
        for i in range(24):
            c.keys("PUT", f"/d/{i}", value="x" * 1_000_000)
        with raw_get(s, "/v2/keys/d", 4096) as first:
            unread = response_on(first)
            with raw_get(s, "/v2/keys/d") as second:
                wait_for(lambda: metric(s, "fairlead_large_read_waits_total") >= 1, what="a listing that waits")
                assert c.keys("GET", "/nothing")[0] == 404, "small reads go on"
                unread.close()
                first.close()
                assert len(json.load(response_on(second))["node"]["nodes"]) == 24


def test_a_deep_tree():
    with server(fairlead_binary()) as s:
        c = Client(s)
        assert "too many directories" in c.keys("PUT", "/a" * 5700)[1]["cause"]
        assert c.keys("PUT", "/a" * 5000, value="deep")[0] == 201
        listing = c.send("GET", "/v2/keys/?recursive=true").read()
        assert listing.count(b'"nodes":[') == 5000 and b'"value":"deep"' in listing
        assert c.keys("DELETE", "/a?recursive=true")[0] == 200
        assert metric(s, "fairlead_v2_bytes") == 0


def test_a_long_poll_over_http2():
    with server(fairlead_binary(), ["--auto-tls"], split_tls=True) as s:
        curl = ["curl", "-skS", "--max-time", "60", "--http2", f"https://127.0.0.1:{s.tls_port}/v2/keys/k?wait=true"]
        with subprocess.Popen(curl, stdout=subprocess.PIPE) as leaves, subprocess.Popen(curl, stdout=subprocess.PIPE) as stays:
            wait_for(lambda: metric(s, "etcd_debugging_store_watchers") == 2, what="both watchers")
            leaves.kill()
            wait_for(lambda: metric(s, "etcd_debugging_store_watchers") == 1, what="one watcher to go")
            Client(s).keys("PUT", "/k", value="v")
            assert json.load(stays.stdout)["node"]["value"] == "v"


def process_status(s, name):
    lines = pathlib.Path(f"/proc/{s.process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name + ":"))


def test_memory_follows_the_quota():
    with server(fairlead_binary()) as s, contextlib.ExitStack() as stack:
        c = Client(s)
        for i in range(300):
            c.keys("PUT", f"/{i}?noValueOnSuccess=true", value="x" * 1_000_000)
            c.keys("PUT", f"/{i}?noValueOnSuccess=true")
        assert process_status(s, "RssAnon") < 250 << 10, "values that were overwritten by short ones"
        index = c.keys("PUT", "/large", value="\0" * 1_000_000)[1]["node"]["modifiedIndex"]
        for _ in range(100):
            response_on(stack.enter_context(raw_get(s, f"/v2/keys/large?wait=true&stream=true&waitIndex={index}", 4096)))
        assert process_status(s, "RssAnon") < 250 << 10, "one event of 6 MB for 100 slow clients"


def test_a_client_that_left_before_its_wait_began():
    with server(fairlead_binary()) as s:
        for _ in range(20):
            with raw_get(s, "/v2/keys/?quorum=true HTTP/1.1\r\nHost: x\r\n\r\nPUT /v2/keys/a HTTP/1.1\r\nHost: x\r\n\r\n"
                            "GET /v2/keys/k?wait=true") as c:
                c.shutdown(socket.SHUT_WR)
                while c.recv(4096):  # until the server has closed it
                    pass
        assert metric(s, "etcd_debugging_store_watchers") == 0


def test_idle_long_polls_are_cheap():
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    count = min(10_000, hard - 100)
    with server(fairlead_binary()) as s, contextlib.ExitStack() as stack:
        connections = []
        for _ in range(count):
            connections.append(stack.enter_context(raw_get(s, "/version")))
            response_on(connections[-1]).read()
        kib, threads = process_status(s, "RssAnon"), process_status(s, "Threads")
        for i, c in enumerate(connections):
            c.sendall(f"GET /v2/keys/d/{i}?wait=true HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        wait_for(lambda: metric(s, "etcd_debugging_store_watchers") == count, what="all watchers")
        each = (process_status(s, "RssAnon") - kib) * 1024 // count
        print(f"     {count} long polls: {each} bytes each on top of their connections")
        assert each <= 8000 and process_status(s, "Threads") == threads
        Client(s).keys("PUT", "/d/7", value="v")
        assert json.load(response_on(connections[7]))["node"]["key"] == "/d/7"
        stack.close()
        wait_for(lambda: metric(s, "etcd_debugging_store_watchers") == 0, what="the watchers to go")


if __name__ == "__main__":
    run_tests(tests_of(globals()))
