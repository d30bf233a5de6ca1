"""Three servers discover each other, a fourth becomes a proxy, and one process is killed at a random moment and restarted.

Each run must produce one cluster of three that replicates a write through the proxy. No process may exit, or wait without logging.
A seed determines the method, the start order, the victim and the log line after which it is killed, but not the machine's timing.
"""

import contextlib
import dataclasses
import functools
import getpass
import http.client
import json
import os
import pathlib
import random
import time

import pytest
from harness import CallError, Json, Member, Process, b64, call, is_listening, run, wait_for

METHODS = ("url", "srv", "static", "url", "token")
SIZE = 3
SILENCE_MAX = 90.0  # In seconds. The longest backoff is 32 s.
RUN_MAX = 300.0
LINES_MAX = 18  # A server logs about this many lines before it is ready.
TIMING = ("--heartbeat-interval", "50", "--election-timeout", "500")


@dataclasses.dataclass
class Plan:
    method: str
    starts: list[tuple[float, int]]  # The start time in seconds and the index of each server.
    trigger: int  # The kill happens `delay` seconds after this server has logged `lines` lines.
    kills_service: bool  # Whether the discovery service is killed instead of that server.
    lines: int
    delay: float
    downtime: float

    @staticmethod
    def of(seed: int) -> "Plan":
        rng = random.Random(seed)
        method = METHODS[seed % len(METHODS)]
        spread = rng.choice((0.0, 0.05, 0.5))
        starts = sorted((rng.uniform(0, spread), i) for i in range(SIZE + 1))
        return Plan(
            method,
            starts,
            trigger=rng.randrange(SIZE + 1),
            kills_service=method in ("url", "token") and rng.random() < 0.2,
            lines=min(rng.randrange(LINES_MAX), rng.randrange(LINES_MAX)) + 1,
            delay=rng.choice((0.0, rng.uniform(0, 0.02))),
            downtime=rng.choice((0.0, rng.uniform(0, 1))),
        )


def address(i: int) -> str:
    return f"127.0.0.{11 + i}"


@pytest.fixture
def name_server(private_network, private_mounts, work):
    (work / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    run("mount", "--bind", work / "resolv.conf", "/etc/resolv.conf")
    records = [
        flag
        for i in range(SIZE)
        for flag in (
            f"--host-record=infra{i}.example.com,{address(i)}",
            f"--srv-host=_etcd-server._tcp.example.com,infra{i}.example.com,2380",
        )
    ]
    dnsmasq = Process(
        work / "dnsmasq.log",
        "dnsmasq",
        "--no-daemon",
        "--conf-file=/dev/null",
        "--no-resolv",
        "--no-hosts",
        "--pid-file=",
        "--listen-address=127.0.0.1",
        "--bind-interfaces",
        f"--user={getpass.getuser()}",
        "--local=/example.com/",
        *records,
        env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"},
    )
    dnsmasq.spawn().wait_until("the name server", lambda: is_listening(53))


def all_records(server: Member) -> list[Json]:
    """Returns the log records of all starts, except for a line that the kill truncated."""
    found = []
    for line in server.log_path.read_text(errors="replace").splitlines():
        with contextlib.suppress(ValueError):
            found.append(json.loads(line))
    return found


class Bootstrap:
    def __init__(self, plan: Plan, work: pathlib.Path) -> None:
        self.plan = plan
        server = functools.partial(Member, work, port=2379, peer_port=2380, omit=["--initial-cluster"])
        self.service = server("service", host="127.0.0.10", subcommand=["discovery"], flags=TIMING)
        self.servers = [server(f"infra{i}", host=address(i)) for i in range(SIZE + 1)]
        self.last_message = ""  # The trigger's last log message before the kill.

    def flags(self) -> list[str]:
        if self.plan.method == "static":
            return ["--initial-cluster", ",".join(f"{s.name}={s.peer_url}" for s in self.servers[:SIZE])]
        if self.plan.method == "srv":
            return ["--discovery-srv", "example.com"]
        self.service.start()
        url = wait_for("a token", lambda: self.service.request("GET", f"/new?size={SIZE}").check().text).strip()
        if self.plan.method == "url":
            return ["--discovery", url]
        return ["--discovery-token", url.rpartition("/")[2], "--discovery-endpoints", self.service.url, "--discovery-fallback", "proxy"]

    def start_and_kill(self) -> None:
        flags = self.flags()
        trigger = self.servers[self.plan.trigger]
        victim = self.service if self.plan.kills_service else trigger
        starts = list(self.plan.starts)
        begin = time.monotonic()
        restart_at: float | None = None
        restarted = False
        while starts or not restarted:
            now = time.monotonic() - begin
            assert now < RUN_MAX, f"{trigger.name} neither logs nor serves"
            if starts and now >= starts[0][0]:
                i = starts.pop(0)[1]
                listed = self.plan.method in ("srv", "static")
                self.servers[i].flags = [*flags, *(("--proxy", "on") if listed and i == SIZE else TIMING)]
                self.servers[i].spawn()
            elif restart_at is None and trigger.log_path.exists() and self.is_due(trigger):
                time.sleep(self.plan.delay)
                assert victim.running()
                victim.kill()
                self.last_message = str(all_records(trigger)[-1]["msg"])
                restart_at = now + self.plan.downtime
            elif restart_at is not None and not restarted and now >= restart_at:
                victim.spawn()
                restarted = True
            else:
                time.sleep(0.001)

    def is_due(self, trigger: Member) -> bool:
        assert trigger.running()
        log = trigger.log()
        return log.count("\n") >= self.plan.lines or "ready to serve client requests" in log or "proxy started listening" in log

    def wait_until_all_serve(self) -> None:
        end = time.monotonic() + RUN_MAX
        waiting = list(self.servers)
        while waiting:
            for server in list(waiting):
                assert server.running()
                with contextlib.suppress(OSError, CallError, http.client.HTTPException):
                    if server.healthy():
                        waiting.remove(server)
                        continue
                silence = time.time() - server.log_path.stat().st_mtime
                assert silence < SILENCE_MAX, f"{server.name} hangs without logging"
                assert time.monotonic() < end, f"{server.name} does not serve:\n{server.log()[-1500:]}"
            time.sleep(0.05)

    def check(self) -> None:
        members = [s for s in self.servers if (s.data / "manifest").exists()]
        proxies = [s for s in self.servers if s not in members]
        assert len(members) == SIZE, f"these have the data of a member: {[s.name for s in members]}"
        written = wait_for("a write through the proxy", lambda: call(proxies[0].url, "kv/put", {"key": b64("k"), "value": b64("v")}))
        clusters = {f"{int(written['header']['cluster_id']):x}"}
        for member in members:
            read = wait_for(f"a read from {member.name}", functools.partial(call, member.url, "kv/range", {"key": b64("k")}))
            clusters.add(f"{int(read['header']['cluster_id']):x}")
            clusters |= {r["cluster-id"] for r in all_records(member) if "cluster-id" in r}
            assert len(clusters) == 1, f"two clusters: {sorted(clusters)}"
            assert read.get("kvs"), f"{member.name} does not have the write"
            names = sorted(m.get("name", "") for m in call(member.url, "cluster/member/list")["members"])
            assert names == [s.name for s in members], f"{member.name} has the members {names}"
        for server in self.servers:
            assert server.running()


def test_bootstrap_survives_a_kill(name_server, work, seed, record_property):
    plan = Plan.of(seed)
    print(f"{plan}\nto repeat: ./dev test discovery --seed {seed}")
    bootstrap = Bootstrap(plan, work)
    bootstrap.start_and_kill()
    bootstrap.wait_until_all_serve()
    bootstrap.check()
    victim = "the service" if plan.kills_service else f"infra{plan.trigger}"
    record_property(plan.method, f"{victim} killed after '{bootstrap.last_message[:70]}'")
