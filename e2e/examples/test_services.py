"""Groups 1 to 3: service discovery, configuration, load balancing."""

import collections
import concurrent.futures
import itertools
import json
import re
import socket
import subprocess

import pytest
from harness import TIMEOUT, b64, free_ports, wait_for
from sandbox import LONG

WEB = "/skydns/internal/example/web/"
INSTANCE, CLIENT, DNS = "discovery/instance.py", "discovery/client.go", "discovery/dns.sh"
PUBLISH, SUBSCRIBE, PROXY = "config/publish.sh", "config/subscribe.cc", "balancing/proxy.py"


def key(port, host="127.0.0.1"):
    return f"{WEB}{host.replace('.', '-')}-{port}"


def instances(sandbox, ports, **variables):
    programs = [sandbox.start(INSTANCE, "web", f"127.0.0.1:{port}", **variables) for port in ports]
    for program in programs:
        program.wait_for_log("registered")
    return programs


def ports_in(line):
    return sorted(map(int, re.findall(r"""(?:"port": |', )(\d+)""", line)))


def lists(sandbox, program, ports):
    wait_for(f"the list {ports}", lambda: (line := program.last("instances:")) and ports_in(line) == sorted(ports))


def while_writing(sandbox, write, start, pattern):
    """Calls write(0), write(1), ... until a new program has printed the pattern ten times. Returns the program and the last number."""
    write(0)
    program = start()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        seen = pool.submit(program.wait_for_log, pattern, 10)
        for number in itertools.count(1):
            write(number)
            if seen.done():
                break
        seen.result()
    return program, number


@pytest.mark.example(1, INSTANCE, CLIENT, DNS)
def test_a_killed_instance_leaves_the_list_and_dns(sandbox):
    *ports, dns_port = free_ports(4)
    hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    sandbox.start(DNS, dns_port)
    client = sandbox.start(CLIENT, "web")
    programs = [sandbox.start(INSTANCE, "web", f"{host}:{port}") for host, port in zip(hosts, ports, strict=True)]

    def dig(kind):
        answer = subprocess.run(
            ["dig", "@127.0.0.1", "-p", str(dns_port), "+noall", "+answer", "+tries=1", "web.example.internal", kind],
            capture_output=True,
            text=True,
        )
        records = [line.split() for line in answer.stdout.splitlines() if line and not line.startswith(";")]
        assert all(int(record[1]) <= 5 for record in records), records
        return sorted(record[4] if kind == "A" else int(record[6]) for record in records)

    def known(count):
        lists(sandbox, client, ports[:count])
        wait_for("the A records", lambda: dig("A") == hosts[:count])
        wait_for("the SRV records", lambda: dig("SRV") == sorted(ports[:count]))
        wait_for("a turn for each", lambda: ports_in(" ".join(client.lines()[-2 * count :])) == sorted(ports[:count] * 2))

    known(3)
    sandbox.wait_for_renewal(key(ports[0]))
    programs[2].kill()
    known(2)


@pytest.mark.example(1, INSTANCE)
def test_an_instance_registers_again_and_leaves_at_once(sandbox):
    ports = free_ports(2)
    [short], [long] = instances(sandbox, ports[:1]), instances(sandbox, ports[1:], TTL=LONG)
    assert long.terminate() == 0 and not sandbox.records(key(ports[1]))
    with short.paused():
        wait_for("the lease to expire", lambda: not sandbox.records(WEB))
    record = wait_for("the key again", lambda: sandbox.values(key(ports[0])))[""]
    assert json.loads(record) == {"host": "127.0.0.1", "port": ports[0], "ttl": 5}
    sandbox.crash_server()
    sandbox.wait_for_renewal(key(ports[0]))


@pytest.mark.example(1, CLIENT)
def test_the_list_misses_no_change_and_survives_compaction(sandbox):
    def write(number):
        sandbox.put(f"{WEB}{number}", json.dumps({"port": number}))

    client, last = while_writing(sandbox, write, lambda: sandbox.start(CLIENT, "web"), "instances:")
    lists(sandbox, client, range(last + 1))
    with sandbox.missed_by(client):
        sandbox.call("kv/deleterange", {"key": b64(WEB), "range_end": b64(WEB + "z")})
        sandbox.put(WEB + "b", '{"port": 7}')
    lists(sandbox, client, [7])
    client.wait_for_log("compacted")


@pytest.mark.example(2, PUBLISH, SUBSCRIBE)
def test_subscribers_get_atomic_changes(sandbox):
    sandbox.run(PUBLISH, "shop", "host=a", "port=1")
    sandbox.run(PUBLISH, "shop2", "host=other")
    subscribers = [sandbox.start(SUBSCRIBE, "shop") for _ in range(2)]
    sandbox.wait_for_watchers(2)
    sandbox.run(PUBLISH, "shop", "host=b", "port=2", 'motto=-x "é" = \\ it\'s', "empty=")
    sandbox.run(PUBLISH, "shop", "motto", "empty", "port=3")
    for subscriber in subscribers:
        subscriber.wait_for_log("port=3")
        assert [line.replace("/config/shop/", "") for line in subscriber.lines()] == [
            "settings: host=a port=1",
            'settings: empty= host=b motto=-x "é" = \\ it\'s port=2',
            "settings: host=b port=3",
        ]
    before = sandbox.values("/config/")
    assert sandbox.start(PUBLISH, "shop", "host=c", "port=4", "port=5").wait() != 0 and sandbox.values("/config/") == before
    with sandbox.missed_by(subscribers[0]):
        sandbox.run(PUBLISH, "shop", "host", "port=6")
    sandbox.server.restart()
    sandbox.run(PUBLISH, "shop", "port=7")
    for subscriber in subscribers:
        subscriber.wait_for_log("^settings: /config/shop/port=7$")


@pytest.mark.example(2, SUBSCRIBE)
def test_a_subscriber_that_starts_amid_changes_misses_none(sandbox):
    def write(number):  # A key that is written once: no later event makes up for its loss.
        puts = [{"request_put": {"key": b64(f"/config/shop/{name}"), "value": b64(str(number))}} for name in ("last", f"n{number}")]
        sandbox.call("kv/txn", {"success": puts})

    subscriber, last = while_writing(sandbox, write, lambda: sandbox.start(SUBSCRIBE, "shop"), "/last=")
    subscriber.wait_for_log(f"/last={last} ")
    for line in subscriber.lines("/last="):
        assert line.count("/n") == int(re.search(r"/last=(\d+)", line)[1]) + 1, line


@pytest.mark.example(3, PROXY, INSTANCE)
def test_connections_go_to_the_live_instance_with_the_fewest(sandbox):
    *ports, port = free_ports(4)
    proxy = sandbox.start(PROXY, "web", port)
    programs = instances(sandbox, ports, TTL=LONG)
    lists(sandbox, proxy, ports)

    def request():
        """Returns the port of the instance that responds. The connection stays open, so the proxy keeps counting it."""
        connection = socket.create_connection(("127.0.0.1", port), TIMEOUT)
        held.append(connection)
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        with connection.makefile() as reply:
            return int(re.search(r"hello from 127.0.0.1:(\d+)", reply.read())[1])

    def shares(count):
        return collections.Counter(request() for _ in range(count))

    held = []
    assert shares(9) == dict.fromkeys(ports, 3)
    [new] = free_ports(1)
    instances(sandbox, [new], TTL=LONG)
    lists(sandbox, proxy, [*ports, new])
    assert shares(3) == {new: 3}
    programs[0].kill()  # Its key stays.
    assert shares(6) == dict.fromkeys([*ports[1:], new], 2) and proxy.lines("skipped")
    sandbox.server.kill()
    assert shares(3) == dict.fromkeys([*ports[1:], new], 1)
    sandbox.server.start()
    sandbox.revoke(key(ports[0]))
    lists(sandbox, proxy, [*ports[1:], new])
    for connection in held:
        connection.close()
