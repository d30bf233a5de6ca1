"""Members and clusters of Fairlead or etcd, run as child processes."""

import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Self

import programs
from calls import Json, Response, b64, call, request, unb64, wait_for
from pki import Certificate
from ports import free_port
from processes import Process, Variables, run


class Member(Process):
    """One server. Each start builds the command line from the attributes, so a test may change them in between.

    `prefix` is a wrapper command such as nsenter, and `subcommand` follows the program. A flag in `flags` replaces the default
    flag of the same name, and `omit` lists default flags to leave out.
    """

    def __init__(
        self,
        work: Path,
        name: str = "default",
        *,
        program: Path | str = programs.FAIRLEAD,
        flags: Sequence[object] = (),
        prefix: Sequence[object] = (),
        subcommand: Sequence[str] = (),
        omit: Sequence[str] = (),
        host: str = "127.0.0.1",
        port: int = 0,
        peer_port: int = 0,
        tls: Certificate | None = None,
        peer_tls: Certificate | None = None,
        **options: Any,
    ) -> None:
        super().__init__(work / f"{name}.log", **options)
        self.program, self.flags, self.prefix, self.subcommand, self.omit = program, list(flags), prefix, subcommand, omit
        self.data = work / f"{name}.data"
        self.tls, self.peer_tls = tls, peer_tls
        self.client_tls = tls  # The certificate that request(), call() and ctl() present.
        self.port, self.peer_port = port or free_port(), peer_port or free_port()
        self.address = f"{host}:{self.port}"
        self.url = f"{'https' if tls else 'http'}://{self.address}"
        self.peer_url = f"{'https' if peer_tls else 'http'}://{host}:{self.peer_port}"
        self.initial_cluster = f"{name}={self.peer_url}"

    def command_line(self) -> list[object]:
        defaults = {
            "--name": self.name,
            "--data-dir": self.data,
            "--listen-client-urls": self.url,
            "--advertise-client-urls": self.url,
            "--listen-peer-urls": self.peer_url,
            "--initial-advertise-peer-urls": self.peer_url,
            "--initial-cluster": self.initial_cluster,
        }
        omitted = {*self.omit, *(str(flag).partition("=")[0] for flag in self.flags)}
        return [
            *self.prefix,
            self.program,
            *self.subcommand,
            *(word for flag, value in defaults.items() if flag not in omitted for word in (flag, value)),
            *(self.tls.server_flags() if self.tls else ()),
            *(self.peer_tls.peer_flags() if self.peer_tls else ()),
            *self.flags,
        ]

    def start(self, *flags: object, env: Variables | None = None) -> Self:
        """Starts the member and waits until it is healthy. `flags` and `env` apply to this start only."""
        return self.spawn(*flags, env=env).ready()

    def restart(self, *flags: object) -> Self:
        self.stop()
        return self.start(*flags)

    def healthy(self) -> bool:
        return bool(self.request("GET", "/health", timeout=5).check().json()["health"] == "true")

    def ready(self) -> Self:
        self.wait_until(f"{self.name} to become healthy", self.healthy)
        return self

    def request(self, method: str, path: str, body: Json | str | bytes | None = None, **options: Any) -> Response:
        return request(method, self.url + path, body, context=self.client_tls.context() if self.client_tls else None, **options)

    def call(self, method: str, body: Json | None = None, **options: Any) -> Json:
        return call(self.url, method, body, context=self.client_tls.context() if self.client_tls else None, **options)

    def put(self, key: str, value: str | bytes) -> Json:
        return self.call("kv/put", {"key": b64(key), "value": b64(value)})

    def get(self, key: str) -> str | None:
        found = self.call("kv/range", {"key": b64(key)}).get("kvs")
        return unb64(found[0].get("value", "")) if found else None

    def status(self) -> Json:
        return self.call("maintenance/status")

    def metrics(self) -> dict[str, float]:
        """Returns all samples. The keys include the labels as /metrics prints them."""
        lines = self.request("GET", "/metrics").check().text.splitlines()
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line and line[0] != "#")}

    def is_leader(self) -> bool:
        return self.metrics()["etcd_server_is_leader"] == 1

    def client_flags(self) -> list[str]:
        return [f"--endpoints={self.url}", *(self.client_tls.client_flags() if self.client_tls else ())]

    def ctl(self, *args: object, program: Path | str = programs.FAIRLEADCTL, **options: Any) -> subprocess.CompletedProcess[Any]:
        return run(program, *self.client_flags(), *args, **options)


class Cluster:
    """A sequence of members named m0, m1 and so on. `options` are passed to each Member."""

    def __init__(self, work: Path, size: int = 3, *, name: str = "m", member_class: type[Member] = Member, **options: Any) -> None:
        self.work, self._name, self._member_class, self._options = work, name, member_class, options
        self.members: list[Member] = []
        for _ in range(size):
            self.new_member()
        for member in self:
            member.initial_cluster = self.initial_cluster

    def __iter__(self) -> Iterator[Member]:
        return iter(self.members)

    def __len__(self) -> int:
        return len(self.members)

    def __getitem__(self, index: int) -> Member:
        return self.members[index]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    @property
    def initial_cluster(self) -> str:
        return ",".join(f"{member.name}={member.peer_url}" for member in self)

    @property
    def endpoints(self) -> str:
        return ",".join(member.url for member in self)

    def new_member(self, name: str = "", **options: Any) -> Member:
        """Appends a member. The caller runs `member add` and starts it with --initial-cluster-state=existing."""
        member = self._member_class(self.work, name or f"{self._name}{len(self)}", **self._options | options)
        self.members.append(member)
        member.initial_cluster = self.initial_cluster
        return member

    def running(self) -> list[Member]:
        return [member for member in self if member.running()]

    def start(self, *flags: object) -> Self:
        """Starts the members that are not running and waits until all are healthy."""
        for member in self:
            if not member.running():
                member.spawn(*flags)
        for member in self:
            member.ready()
        return self

    def stop(self) -> list[int]:
        return [member.stop() for member in self]

    def kill(self) -> None:
        for member in self:
            member.kill()

    def leader(self) -> Member:
        return wait_for("a leader", lambda: next((member for member in self.running() if member.is_leader()), None))

    def followers(self) -> list[Member]:
        leader = self.leader()
        return [member for member in self.running() if member is not leader]

    def client_flags(self) -> list[str]:
        return [f"--endpoints={self.endpoints}", *self[0].client_flags()[1:]]

    def ctl(self, *args: object, program: Path | str = programs.FAIRLEADCTL, **options: Any) -> subprocess.CompletedProcess[Any]:
        return run(program, *self.client_flags(), *args, **options)
