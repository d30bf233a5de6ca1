"""Gives each member a network namespace of its own, behind a link that can be cut or slowed down."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Self

from cluster import harness
from members import Member
from processes import Process


class Links:
    """A bridge with one link for each member. The caller must be in a private network namespace."""

    def __init__(self, work: Path, megabits: int = 0) -> None:
        self._work, self._megabits = work, megabits
        self._holders: dict[str, Process] = {}  # Each keeps a member's namespace alive.

    def __enter__(self) -> Self:
        harness.run("ip", "-batch", "-", input="link add hub type bridge\naddress add 10.98.0.1/24 dev hub\nlink set hub up\n")
        return self

    def __exit__(self, *_: object) -> None:
        for holder in self._holders.values():
            holder.kill()

    def new_member(self, work: Path, name: str, **options: Any) -> Member:
        holder = self._holders[name] = Process(self._work / f"{name}-namespace.log", "unshare", "--net", "sleep", "infinity").spawn()
        namespace = f"/proc/{holder.pid}/ns/net"
        holder.wait_until("a namespace", lambda: os.readlink(namespace) != os.readlink("/proc/thread-self/ns/net"))
        host, enter = f"10.98.0.{len(self._holders) + 1}", ["nsenter", f"--net={namespace}"]
        harness.run("ip", "link", "add", name, "master", "hub", "up", "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        harness.run(*enter, "ip", "-batch", "-", input=f"address add {host}/24 dev eth0\nlink set eth0 up\nlink set lo up\n")
        if self._megabits:
            harness.run(*enter, "tc", *f"qdisc add dev eth0 root tbf rate {self._megabits}mbit burst 32k latency 50ms".split())
        return Member(work, name, host=host, prefix=enter, **options)

    @contextlib.contextmanager
    def cut(self, members: Sequence[Member]) -> Iterator[None]:
        """Drops their packets as a failing switch would: no interface goes down, and no connection closes."""
        harness.run("ip", "-batch", "-", input="".join(f"link set {member.name} nomaster\n" for member in members))
        try:
            yield
        finally:
            harness.run("ip", "-batch", "-", input="".join(f"link set {member.name} master hub\n" for member in members))
