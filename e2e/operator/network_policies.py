"""Makes the test nodes enforce NetworkPolicies, which their network plugin does not do.

Every connection of a pod is checked on the pod's node, after a Service's address has been translated, against both the sender's egress
rules and the receiver's ingress rules. Connections from nodes and from this machine are always allowed. The packets of a pod that has no
address in its status yet are dropped, so a new pod cannot slip through before its rules exist.
"""

import contextlib
import dataclasses
import ipaddress
import json
import subprocess
import threading
from collections.abc import Iterator

import nodes
from harness import Json
from kube import kubectl, name_of

POD_NETWORK = "10.244.0.0/16"  # as in ../kube/net.sh
TABLE = "ip network_policies"
EVERY_PORT = "meta l4proto { tcp, udp }"
DECLARATION = f"""
table {TABLE} {{
  set denied {{ type ipv4_addr . ipv4_addr . inet_service; flags dynamic; }}
  chain forward {{ type filter hook forward priority 0; }}
}}
"""


@dataclasses.dataclass
class Pod:
    name: str
    namespace: str
    address: str
    labels: dict[str, str]
    namespace_labels: dict[str, str]
    ports: dict[str, int]


def _selects(selector: Json, labels: dict[str, str]) -> bool:
    assert "matchExpressions" not in selector, "matchExpressions is not implemented"
    return bool(selector.get("matchLabels", {}).items() <= labels.items())


def _is_peer(peer: Json, namespace: str, pod: Pod) -> bool:
    if "ipBlock" in peer:
        return ipaddress.ip_address(pod.address) in ipaddress.ip_network(peer["ipBlock"]["cidr"])
    in_namespace = _selects(peer["namespaceSelector"], pod.namespace_labels) if "namespaceSelector" in peer else pod.namespace == namespace
    return in_namespace and _selects(peer.get("podSelector", {}), pod.labels)


def _rules(policies: list[Json], pod: Pod, direction: str) -> list[Json]:
    """Returns the pod's Ingress or Egress rules. A pod that no policy selects has one rule, which allows everything."""
    specs = [one["spec"] for one in policies if one["metadata"]["namespace"] == pod.namespace]
    specs = [spec for spec in specs if direction in spec["policyTypes"] and _selects(spec["podSelector"], pod.labels)]
    rules = [rule for spec in specs for rule in spec.get(direction.lower(), [])] if specs else [{}]
    assert not any(word in json.dumps(rules) for word in ('"except"', '"endPort"')), "except and endPort are not implemented"
    return rules


def _ports(rules: list[Json], names: dict[str, int]) -> set[str]:
    """Returns an nftables expression for each port of the rules. `names` has the receiver's named ports."""
    if not all(rule.get("ports") for rule in rules):
        return {EVERY_PORT}
    ports = [(one["protocol"].lower(), names.get(one["port"], one["port"])) for rule in rules for one in rule["ports"]]
    return {f"{protocol} dport {port}" for protocol, port in ports if isinstance(port, int)}


def _between(policies: list[Json], sender: Pod, receiver: Pod) -> set[str]:
    def allowed(pod: Pod, direction: str, key: str, other: Pod) -> set[str]:
        rules = _rules(policies, pod, direction)
        matching = [rule for rule in rules if not rule.get(key) or any(_is_peer(peer, pod.namespace, other) for peer in rule[key])]
        return _ports(matching, receiver.ports)

    out, into = allowed(sender, "Egress", "to", receiver), allowed(receiver, "Ingress", "from", sender)
    return into if EVERY_PORT in out else out if EVERY_PORT in into else out & into


def _chain(policies: list[Json], pods: list[Pod]) -> Iterator[str]:
    yield "ct state established,related accept"
    yield "ct state invalid drop"
    yield f"ip saddr != {POD_NETWORK} accept"
    for sender in pods:
        source = f"ip saddr {sender.address}"
        for rule in _rules(policies, sender, "Egress"):
            blocks = [peer["ipBlock"]["cidr"] for peer in rule["to"] if "ipBlock" in peer] if rule.get("to") else ["0.0.0.0/0"]
            for port in sorted(_ports([rule], {})):
                yield from (f"{source} ip daddr != {POD_NETWORK} ip daddr {block} {port} accept" for block in blocks)
        for receiver in pods:
            ports = {EVERY_PORT} if receiver is sender else _between(policies, sender, receiver)
            yield from (f"{source} ip daddr {receiver.address} {port} accept" for port in sorted(ports))
    known = "{ " + ", ".join(sorted({pod.address for pod in pods})) + " }"
    for receivers in (known, f"!= {POD_NETWORK}"):
        yield f"ip saddr {known} ip daddr {receivers} {EVERY_PORT} add @denied {{ ip saddr . ip daddr . th dport }}"
    yield "drop"


def _nft(node: str, *words: str, script: str | None = None) -> str:
    process = (nodes.STATE / "run" / f"{node}.pid").read_text().split()[0]
    command = ["nsenter", "--net", "--target", process, "nft", *words]
    return subprocess.run(command, input=script, stdout=subprocess.PIPE, text=True, check=True).stdout


class Enforcer:
    def __init__(self) -> None:
        self._nodes = nodes.all_nodes()
        self._names: dict[str, str] = {}  # the last pod that had each address
        self._script = ""
        self._lock = threading.Lock()

    def update(self) -> None:
        """Gives the nodes the rules for the current pods and policies."""
        with self._lock:
            items = json.loads(kubectl("get", "namespaces,pods,networkpolicies", "--all-namespaces", "-o", "json"))["items"]
            namespaces = {name_of(one): one["metadata"]["labels"] for one in items if one["kind"] == "Namespace"}
            pods = [
                Pod(
                    name_of(one),
                    one["metadata"]["namespace"],
                    one["status"]["podIP"],
                    one["metadata"].get("labels", {}),
                    namespaces.get(one["metadata"]["namespace"], {}),
                    {port.get("name", ""): port["containerPort"] for part in one["spec"]["containers"] for port in part.get("ports", [])},
                )
                for one in items
                if one["kind"] == "Pod" and "podIP" in one["status"] and one["status"]["phase"] in ("Pending", "Running")
            ]
            self._names |= {pod.address: f"{pod.namespace}/{pod.name}" for pod in pods}
            rules = _chain([one for one in items if one["kind"] == "NetworkPolicy"], pods)
            script = f"{DECLARATION}flush chain {TABLE} forward\n" + "".join(f"add rule {TABLE} forward {rule}\n" for rule in rules)
            if script != self._script:
                for node in self._nodes:
                    _nft(node, "-f", "-", script=script)
                self._script = script

    def denied(self) -> set[tuple[str, str, int]]:
        """Returns the sender, receiver and port of each connection that was denied. Pods are given as NAMESPACE/NAME."""
        found = set()
        for node in self._nodes:
            listed = json.loads(_nft(node, "--json", f"list set {TABLE} denied"))["nftables"][-1]["set"]
            for sender, receiver, port in (one["concat"] for one in listed.get("elem", [])):
                found.add((self._names[sender], self._names.get(receiver, receiver), port))
        return found

    def remove(self) -> None:
        for node in self._nodes:
            _nft(node, "-f", "-", script=f"{DECLARATION}delete table {TABLE}\n")


@contextlib.contextmanager
def enforced() -> Iterator[Enforcer]:
    """Enforces the policies of all namespaces until the block ends. No node may be switched off meanwhile."""
    enforcer, over = Enforcer(), threading.Event()

    def follow() -> None:
        while not over.wait(1):
            enforcer.update()

    thread = threading.Thread(target=follow, daemon=True)
    try:
        enforcer.update()
        thread.start()
        yield enforcer
        assert thread.is_alive(), "the nodes' rules were no longer updated; the reason is above"
    finally:
        over.set()
        if thread.is_alive():
            thread.join()
        enforcer.remove()
