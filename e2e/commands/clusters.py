"""Starts and inspects the clusters that the tests of e2e/commands/plan.md use."""

import re
import secrets
from typing import Any

from harness import wait_for
from machines import Command, Lab, Machine, must_match

THREE = "infra0=http://10.0.1.10:2380,infra1=http://10.0.1.11:2380,infra2=http://10.0.1.12:2380"
CLIENT_URLS = [f"http://10.0.1.{n}:2379" for n in (10, 11, 12)]
PEER_URLS = [f"http://10.0.1.{n}:2380" for n in (10, 11, 12)]
TLS_SERVER = (
    "etcd --listen-client-urls https://127.0.0.1:3379 --advertise-client-urls https://127.0.0.1:3379 "
    "--cert-file server.crt --key-file server.key --trusted-ca-file ca.crt --client-cert-auth"
)
TLS_CLIENT = "--endpoints https://127.0.0.1:3379 --cert client.crt --key client.key --cacert ca.crt"


def as_member(line: str, number: int) -> str:
    """Adapts infra0's command line to another member. The list of all members stays unchanged."""
    return " ".join(
        word if "infra1=" in word else word.replace("infra0", f"infra{number}").replace("10.0.1.10", f"10.0.1.{10 + number}")
        for word in line.split(" ")
    )


def wait_ready(server: Command, flags: str = "") -> Command:
    """Waits until a linearizable read succeeds on the server's machine."""
    probe = f"ETCDCTL_COMMAND_TIMEOUT=3s ETCDCTL_DIAL_TIMEOUT=3s fairleadctl {flags} get probe"
    wait_for(f"a read from: {server.line}", lambda: not server.running() or server.machine.listening())
    wait_for(f"a read from: {server.line}", lambda: not server.running() or server.machine.succeeds(probe))
    assert server.running(), f"exited early: {server.line}"
    return server


def start_one(lab: Lab) -> Machine:
    """Starts `etcd` on 10.0.1.10."""
    return wait_ready(lab[0].start("etcd")).machine


def start_with_tls(lab: Lab) -> Machine:
    lab.certificates(0)
    return wait_ready(lab[0].start(TLS_SERVER), TLS_CLIENT).machine


def start_three(lab: Lab, line: str, flags: str = "") -> list[Command]:
    """Starts three members from infra0's command line. `flags` are the flags that a client needs to reach infra0."""
    servers = [lab[n].start(as_member(line, n)) for n in range(3)]
    return [wait_ready(server, as_member(flags, n)) for n, server in enumerate(servers)]


def member_line(flags: str = f"--initial-cluster {THREE}") -> str:
    return (
        "etcd --name infra0 --listen-peer-urls http://10.0.1.10:2380 --initial-advertise-peer-urls http://10.0.1.10:2380 "
        f"--listen-client-urls http://10.0.1.10:2379,http://127.0.0.1:2379 --advertise-client-urls http://10.0.1.10:2379 {flags}"
    )


def start_static(lab: Lab) -> list[Command]:
    """Starts infra0, infra1 and infra2, reachable from all machines."""
    servers = start_three(lab, member_line())
    assert_members(lab[0], PEER_URLS)
    return servers


def members(machine: Machine, flags: str = "") -> dict[str, Any]:
    """Returns the members by name. A member that has not started has the name ''."""
    return {member.get("name", ""): member for member in machine.run(f"fairleadctl {flags} member list -w json").json["members"]}


def member_id(machine: Machine, name: str) -> str:
    return f"{members(machine)[name]['ID']:x}"


def assert_members(machine: Machine, peer_urls: list[str], flags: str = "") -> None:
    """Asserts that the members are infra0, infra1 and so on, with these peer URLs."""
    wait_for("the names of all members", lambda: "" not in members(machine, flags))
    assert {name: member["peerURLs"] for name, member in members(machine, flags).items()} == {
        f"infra{n}": [url] for n, url in enumerate(peer_urls)
    }


def assert_replicates(writer: Machine, *readers: Machine, flags: str = "") -> None:
    value = f"value-{len(writer.lab.processes)}"
    assert writer.retry(f"fairleadctl {flags} put replicated {value}").out == "OK\n"
    for reader in readers:
        assert reader.retry(f"fairleadctl {flags} get replicated").out == f"replicated\n{value}\n"


def status(machine: Machine, flags: str = "") -> Any:
    return machine.run(f"fairleadctl {flags} endpoint status -w json").json[0]["Status"]


def leader(lab: Lab) -> int:
    """Returns the number of the leader's machine."""
    known = wait_for("a leader", lambda: status(lab[0]).get("leader"))
    return next(int(name[-1]) for name, member in members(lab[0]).items() if member["ID"] == known)


def metric(machine: Machine, name: str, url: str = "http://127.0.0.1:2379/metrics") -> float:
    """Returns the sum of all series whose names start with `name`."""
    return sum(float(value) for value in re.findall(rf"^{re.escape(name)}\S* (\S+)$", machine.out(f"curl {url}"), re.M))


def watching(machine: Machine, line: str) -> Command:
    """Starts a v3 watch, and waits until the member on this machine has it."""
    name = "etcd_debugging_mvcc_watcher_total"
    before = metric(machine, name)
    watch = machine.start(line)
    wait_for(f"the watcher of: {line}", lambda: metric(machine, name) > before)
    return watch


def change_members(machine: Machine, line: str) -> Command:
    """Members can be added or removed when the others have been connected for five seconds."""

    def attempt() -> Command | None:
        done = machine.run(line, None)
        return None if "unhealthy cluster" in done.err else done

    return wait_for(f"a healthy cluster for: {line}", attempt).exits(0)


def join(lab: Lab, number: int, printed: str, line: str) -> Command:
    """Starts a server with the variables that `member add` has printed."""
    lab.variables.update(variables := dict(re.findall(r'^(ETCD_\w+)="(.*)"$', printed, re.M)))
    server = lab[number].start(line)
    for name in variables:
        del lab.variables[name]
    return server


def registry(lab: Lab, url: str = "http://0.0.0.0:80", flags: str = "") -> Machine:
    """Starts the discovery cluster at myetcd.local and sets a new $TOKEN."""
    lab.variables["TOKEN"] = secrets.token_hex(16)
    return wait_ready(
        lab[10].start(f"etcd --listen-client-urls {url},http://0.0.0.0:2379 --advertise-client-urls http://myetcd.local:2379 " + flags)
    ).machine


def start_by_url(lab: Lab) -> None:
    """Bootstraps infra0, infra1 and infra2 from a discovery URL."""
    url = "http://myetcd.local/v2/keys/discovery/$TOKEN"
    registry(lab).run(f"curl --fail -X PUT {url}/_config/size -d value=3")
    start_three(lab, member_line(f"--discovery {url}"))
    assert_members(lab[0], PEER_URLS)


def registered(lab: Lab) -> list[str]:
    listing = lab[10].run("curl http://127.0.0.1:2379/v2/keys/discovery/$TOKEN").json
    return sorted(node["value"] for node in listing["node"].get("nodes", []))


def assert_forwards(lab: Lab, proxy: Command, url: str) -> None:
    """Asserts that a v2 write to this URL of the proxy reaches infra1."""
    value = f"value-{len(lab.processes)}"
    wait_for(
        f"a write through: {proxy.line}",
        lambda: not proxy.running() or proxy.machine.succeeds(f"curl --fail {url}/v2/keys/forwarded -XPUT -d value={value}"),
    )
    assert proxy.running(), f"exited early: {proxy.line}"
    assert lab[1].run("curl 'http://127.0.0.1:2379/v2/keys/forwarded?quorum=true'").json["node"]["value"] == value


def table(text: str) -> list[list[str]]:
    """Checks the borders of a table that etcdctl printed, and returns its cells."""
    must_match(text, r"┌[─┬]+┐\n│.*│\n├[─┼]+┤\n(│.*│\n)+└[─┴]+┘\n")
    assert len({len(line) for line in text.splitlines()}) == 1
    return [[cell.strip() for cell in line.split("│")[1:-1]] for line in text.splitlines() if line.startswith("│")]
