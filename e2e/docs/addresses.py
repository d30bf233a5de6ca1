"""The manual's addresses on this machine, for pages whose examples need several machines but no installed package."""

from pathlib import Path
from typing import Any

from harness import Member, run
from hosts import ADDRESSES

MEMBERS = "infra0", "infra1", "infra2"


def add_addresses(*names: str) -> None:
    """Gives the private network's loopback device the addresses of these hosts."""
    for name in names:
        run("ip", "address", "replace", f"{ADDRESSES[name]}/32", "dev", "lo")


def start_members(work: Path, names: tuple[str, ...] = MEMBERS, **options: Any) -> list[Member]:
    """Starts a cluster on the standard ports of these hosts."""
    add_addresses(*names)
    members = [Member(work, name, host=ADDRESSES[name], port=2379, peer_port=2380, **options) for name in names]
    initial_cluster = ",".join(member.initial_cluster for member in members)
    for member in members:
        member.initial_cluster = initial_cluster
        member.spawn()
    return [member.ready() for member in members]
