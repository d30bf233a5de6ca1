"""Starts proxies and runs etcdctl through them."""

import re
import subprocess
from pathlib import Path
from typing import Any

from harness import Cluster, Member, Process, etcdctl, free_port, programs, request, wait_for
from pairs import server_program, unique_name


def ctl(endpoints: str, *args: object, code: int | None = 0, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs etcdctl. An unexpected exit code fails the test even inside wait_for(); use try_ctl() to retry."""
    result = etcdctl("--endpoints", endpoints, "--command-timeout=30s", *args, code=None, **options)
    assert code in (None, result.returncode), result
    return result


def try_ctl(endpoints: str, *args: object) -> bool:
    return ctl(endpoints, *args, code=None).returncode == 0


def spawn_ctl(work: Path, endpoints: str, *args: object) -> Process:
    return Process(work / f"{unique_name('etcdctl')}.log", programs.etcd("etcdctl"), "--endpoints", endpoints, *args).spawn()


def addresses(cluster: Cluster) -> str:
    """Returns the endpoints without a scheme, as proxies are usually configured."""
    return ",".join(member.address for member in cluster)


def add_member(cluster: Cluster, *ctl_flags: str) -> Member:
    member = cluster.new_member()
    wait_for("member add", lambda: try_ctl(cluster[0].address, "member", "add", member.name, "--peer-urls", member.peer_url, *ctl_flags))
    member.spawn("--initial-cluster-state=existing").wait_for_log("ready to serve client requests")
    return member


class Listener(Process):
    """A proxy of any type that listens on a free port."""

    def __init__(self, work: Path, name: str, scheme: str = "http", **options: Any) -> None:
        super().__init__(work / f"{unique_name(name)}.log", **options)
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"{scheme}://{self.address}"

    def __exit__(self, *_: object) -> None:
        self.stop()

    def metric(self, name: str, path: str = "/proxy/metrics") -> float:
        found = re.search(rf"^{re.escape(name)} (\S+)$", request("GET", self.url + path).text, re.M)
        assert found, f"{path} has no {name}"
        return float(found[1])


class Proxy(Listener):
    """A running `grpc-proxy start`."""

    def __init__(self, work: Path, endpoints: str, *flags: object, kind: str = "fairlead", **options: Any) -> None:
        super().__init__(work, f"{kind}-proxy", **options)
        self.command = [
            server_program(kind),
            "grpc-proxy",
            "start",
            "--listen-addr",
            self.address,
            "--endpoints",
            endpoints,
            "--advertise-client-url",
            self.address,
            *flags,
        ]
        self.spawn().wait_for_log("started gRPC proxy")


class Gateway(Listener):
    """A running `fairlead gateway start`."""

    def __init__(self, work: Path, endpoints: str, *flags: object) -> None:
        super().__init__(work, "gateway")
        self.command = [programs.FAIRLEAD, "gateway", "start", "--listen-addr", self.address, "--endpoints", endpoints, *flags]
        self.spawn().wait_for_log("ready to proxy")


class ModeProxy(Listener):
    """A running `fairlead` that its flags or its data directory, NAME.data, put into the mode of --proxy."""

    def __init__(self, work: Path, name: str, *flags: object) -> None:
        super().__init__(work, name)
        self.data = work / f"{name}.data"
        self.cluster_file = self.data / "proxy/cluster"
        self.command = [programs.FAIRLEAD, "--data-dir", self.data, "--listen-client-urls", self.url, *flags]
        self.spawn().wait_for_log("proxy started listening")

    def endpoints(self) -> list[str]:
        return sorted(request("GET", self.url + "/v2/config/local/proxy").json()["endpoints"])
