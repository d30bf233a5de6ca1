"""Groups 1 to 3: service discovery, configuration, load balancing."""
import collections
import concurrent.futures
import itertools
import json
import re
import socket
import subprocess

from members import PATIENCE, b64
from ports import free_ports
from stage import LONG, example

WEB = "/skydns/internal/example/web/"
INSTANCE, CLIENT, DNS = "discovery/instance.py", "discovery/client.go", "discovery/dns.sh"
PUBLISH, SUBSCRIBE, PROXY = "config/publish.sh", "config/subscribe.cc", "balancing/proxy.py"


def key(port, host="127.0.0.1"):
    return f"{WEB}{host.replace('.', '-')}-{port}"


def instances(stage, ports, **variables):
    programs = [stage.start(INSTANCE, "web", f"127.0.0.1:{port}", **variables) for port in ports]
    for program in programs:
        program.says("registered")
    return programs


def ports_in(line):
    return sorted(map(int, re.findall(r"""(?:"port": |', )(\d+)""", line)))


def lists(stage, program, ports):
    stage.until(f"the list {ports}", lambda: (line := program.last("instances:")) and ports_in(line) == sorted(ports))


def while_writing(stage, write, start, pattern):
    """Calls write(0), write(1), ... until a new program has printed the pattern ten times. Returns the program and the last number."""
    write(0)
    program = start()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        seen = pool.submit(program.says, pattern, 10)
        for number in itertools.count(1):
            write(number)
            if seen.done():
                break
        seen.result()
    return program, number


@example(1, INSTANCE, CLIENT, DNS)
def a_killed_instance_leaves_the_list_and_dns(stage):
    *ports, dns_port = free_ports(4)
    hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    stage.start(DNS, dns_port)
    client = stage.start(CLIENT, "web")
    programs = [stage.start(INSTANCE, "web", f"{host}:{port}") for host, port in zip(hosts, ports, strict=True)]

    def dig(kind):
        answer = subprocess.run(["dig", "@127.0.0.1", "-p", str(dns_port), "+noall", "+answer", "+tries=1", "web.example.internal", kind],
                                capture_output=True, text=True)
        records = [line.split() for line in answer.stdout.splitlines() if line and not line.startswith(";")]
        assert all(int(record[1]) <= 5 for record in records), records
        return sorted(record[4] if kind == "A" else int(record[6]) for record in records)

    def known(count):
        lists(stage, client, ports[:count])
        stage.until("the A records", lambda: dig("A") == hosts[:count])
        stage.until("the SRV records", lambda: dig("SRV") == sorted(ports[:count]))
        stage.until("a turn for each", lambda: ports_in(" ".join(client.lines()[-2 * count:])) == sorted(ports[:count] * 2))

    known(3)
    stage.renewed(key(ports[0]))
    programs[2].kill()
    known(2)


@example(1, INSTANCE)
def an_instance_registers_again_and_leaves_at_once(stage):
    ports = free_ports(2)
    [short], [long] = instances(stage, ports[:1]), instances(stage, ports[1:], TTL=LONG)
    assert long.stop() == 0 and not stage.records(key(ports[1]))
    with short.paused():
        stage.until("the lease to expire", lambda: not stage.records(WEB))
    record = stage.until("the key again", lambda: stage.values(key(ports[0])))[""]
    assert json.loads(record) == {"host": "127.0.0.1", "port": ports[0], "ttl": 5}
    stage.restart()
    stage.renewed(key(ports[0]))


@example(1, CLIENT)
def the_list_misses_no_change_and_survives_compaction(stage):
    def write(number):
        stage.put(f"{WEB}{number}", json.dumps({"port": number}))

    client, last = while_writing(stage, write, lambda: stage.start(CLIENT, "web"), "instances:")
    lists(stage, client, range(last + 1))
    with stage.missed_by(client):
        stage.call("kv/deleterange", {"key": b64(WEB), "range_end": b64(WEB + "z")})
        stage.put(WEB + "b", '{"port": 7}')
    lists(stage, client, [7])
    client.says("compacted")


@example(2, PUBLISH, SUBSCRIBE)
def subscribers_get_whole_changes(stage):
    stage.run(PUBLISH, "shop", "host=a", "port=1")
    stage.run(PUBLISH, "shop2", "host=other")
    subscribers = [stage.start(SUBSCRIBE, "shop") for _ in range(2)]
    stage.watchers(2)
    stage.run(PUBLISH, "shop", "host=b", "port=2", 'motto=-x "é" = \\ it\'s', "empty=")
    stage.run(PUBLISH, "shop", "motto", "empty", "port=3")
    for subscriber in subscribers:
        subscriber.says("port=3")
        assert [line.replace("/config/shop/", "") for line in subscriber.lines()] == [
            "settings: host=a port=1", 'settings: empty= host=b motto=-x "é" = \\ it\'s port=2', "settings: host=b port=3"]
    before = stage.values("/config/")
    assert stage.start(PUBLISH, "shop", "host=c", "port=4", "port=5").code() != 0 and stage.values("/config/") == before
    with stage.missed_by(subscribers[0]):
        stage.run(PUBLISH, "shop", "host", "port=6")
    stage.restart(kill=False)
    stage.run(PUBLISH, "shop", "port=7")
    for subscriber in subscribers:
        subscriber.says("^settings: /config/shop/port=7$")


@example(2, SUBSCRIBE)
def a_subscriber_that_starts_amid_changes_misses_none(stage):
    def write(number):  # A key that is written once: no later event makes up for its loss.
        puts = [{"request_put": {"key": b64(f"/config/shop/{name}"), "value": b64(str(number))}} for name in ("last", f"n{number}")]
        stage.call("kv/txn", {"success": puts})

    subscriber, last = while_writing(stage, write, lambda: stage.start(SUBSCRIBE, "shop"), "/last=")
    subscriber.says(f"/last={last} ")
    for line in subscriber.lines("/last="):
        assert line.count("/n") == int(re.search(r"/last=(\d+)", line)[1]) + 1, line


@example(3, PROXY, INSTANCE)
def connections_go_to_the_live_instance_with_the_fewest(stage):
    *ports, port = free_ports(4)
    proxy = stage.start(PROXY, "web", port)
    programs = instances(stage, ports, TTL=LONG)
    lists(stage, proxy, ports)

    def request():
        """Returns the port of the instance that responds. The connection stays open, so the proxy keeps counting it."""
        connection = socket.create_connection(("127.0.0.1", port), PATIENCE)
        held.append(connection)
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        with connection.makefile() as reply:
            return int(re.search(r"hello from 127.0.0.1:(\d+)", reply.read())[1])

    def shares(count):
        return collections.Counter(request() for _ in range(count))

    held = []
    assert shares(9) == dict.fromkeys(ports, 3)
    [new] = free_ports(1)
    instances(stage, [new], TTL=LONG)
    lists(stage, proxy, [*ports, new])
    assert shares(3) == {new: 3}
    programs[0].kill()  # Its key stays.
    assert shares(6) == dict.fromkeys([*ports[1:], new], 2) and proxy.lines("skipped")
    stage.server.end(kill=True)
    assert shares(3) == dict.fromkeys([*ports[1:], new], 1)
    stage.start_server()
    stage.revoke(key(ports[0]))
    lists(stage, proxy, [*ports[1:], new])
    for connection in held:
        connection.close()
