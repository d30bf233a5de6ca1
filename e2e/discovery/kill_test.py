#!/usr/bin/env python3
"""Three servers find each other, a fourth becomes a proxy, and one process is killed at a random moment and started again.

Each run must end with one cluster of three, and a write through the proxy that all three have. No process may end by itself, or be
silent while it does not serve. Needs FAIRLEAD_BIN. Runs in a network and mount namespace of its own, for port 53 and resolv.conf.
A seed fixes the way, the order of the starts, the victim and the log line after which it dies, but not the machine's timing.
"""

import argparse
import contextlib
import dataclasses
import functools
import getpass
import http.client
import os
import pathlib
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from members import CallError, b64, call, wait_for
from servers import Server

WAYS = ("url", "srv", "static", "url", "token")
SIZE = 3
SILENCE_MAX = 90.0  # seconds; the longest back-off is 32
RUN_MAX = 300.0
LINES_MAX = 18  # about as many as a server logs until it serves
TIMING = ("--heartbeat-interval", "50", "--election-timeout", "500")


@dataclasses.dataclass
class Plan:
    way: str
    starts: list[tuple[float, int]]  # seconds from the beginning, and the server
    witness: int  # the server whose log tells the moment
    kills_service: bool  # in place of the witness
    lines: int
    delay: float  # seconds after these lines
    downtime: float

    @staticmethod
    def of(seed: int) -> "Plan":
        chance = random.Random(seed)
        way = WAYS[seed % len(WAYS)]
        spread = chance.choice((0.0, 0.05, 0.5))
        starts = sorted((chance.uniform(0, spread), i) for i in range(SIZE + 1))
        return Plan(way, starts, witness=chance.randrange(SIZE + 1), kills_service=way in ("url", "token") and chance.random() < 0.2,
                    lines=min(chance.randrange(LINES_MAX), chance.randrange(LINES_MAX)) + 1,
                    delay=chance.choice((0.0, chance.uniform(0, 0.02))), downtime=chance.choice((0.0, chance.uniform(0, 1))))


def address(i: int) -> str:
    return f"127.0.0.{11 + i}"


def isolate() -> None:
    if os.environ.get("FAIRLEAD_DISCOVERY_ISOLATED"):
        return
    may = subprocess.run(["unshare", "--net", "--mount", "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0
    os.execvpe("unshare", ["unshare", *([] if may else ["--map-root-user"]), "--net", "--mount", sys.executable, "-B", *sys.argv],
               {**os.environ, "FAIRLEAD_DISCOVERY_ISOLATED": "1", "PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"})


@contextlib.contextmanager
def name_server(work: pathlib.Path) -> Iterator[None]:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    (work / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    subprocess.run(["mount", "--bind", str(work / "resolv.conf"), "/etc/resolv.conf"], check=True)
    records = [flag for i in range(SIZE) for flag in (f"--host-record=infra{i}.example.com,{address(i)}",
                                                      f"--srv-host=_etcd-server._tcp.example.com,infra{i}.example.com,2380")]
    with (work / "dnsmasq.log").open("wb") as log:
        process = subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--pid-file=",
                                    "--listen-address=127.0.0.1", "--bind-interfaces", f"--user={getpass.getuser()}",
                                    "--local=/example.com/", *records], stdout=log, stderr=log, stdin=subprocess.DEVNULL)
    try:
        wait_for("the name server", lambda: socket.gethostbyname("infra0.example.com"))
        yield
    finally:
        process.kill()
        process.wait()


class Run:
    def __init__(self, plan: Plan, work: pathlib.Path) -> None:
        self.plan = plan
        self.program = [os.path.join(os.environ["FAIRLEAD_BIN"], "fairlead")]
        self.service = Server(work, "service", "127.0.0.10:2379", "127.0.0.10:2380")
        self.servers = [Server(work, f"infra{i}", f"{address(i)}:2379", f"{address(i)}:2380") for i in range(SIZE + 1)]
        self.moment = ""  # the witness's last log line before the kill

    def close(self) -> None:
        for server in (*self.servers, self.service):
            server.kill()

    def flags(self) -> list[str]:
        if self.plan.way == "static":
            return ["--initial-cluster", ",".join(f"{s.name}={s.peer_url}" for s in self.servers[:SIZE])]
        if self.plan.way == "srv":
            return ["--discovery-srv", "example.com"]
        self.service.start([*self.program, "discovery"], *TIMING).ready()
        url = wait_for("a token", lambda: urllib.request.urlopen(f"{self.service.url}/new?size={SIZE}", timeout=30).read().decode().strip())
        if self.plan.way == "url":
            return ["--discovery", url]
        return ["--discovery-token", url.rpartition("/")[2], "--discovery-endpoints", self.service.url, "--discovery-fallback", "proxy"]

    def start_and_kill(self) -> None:
        flags = self.flags()
        witness = self.servers[self.plan.witness]
        victim = self.service if self.plan.kills_service else witness
        starts = list(self.plan.starts)
        begin = time.monotonic()
        restart_at: float | None = None
        restarted = False
        while starts or not restarted:
            now = time.monotonic() - begin
            assert now < RUN_MAX, f"{witness.name} neither logs nor serves"
            if starts and now >= starts[0][0]:
                i = starts.pop(0)[1]
                listed = self.plan.way in ("srv", "static")
                self.servers[i].start(self.program, *flags, *(("--proxy", "on") if listed and i == SIZE else TIMING))
            elif restart_at is None and witness.process is not None and self.is_due(witness):
                time.sleep(self.plan.delay)
                victim.check_running()
                victim.kill()
                self.moment = str(witness.records()[-1]["msg"])
                restart_at = now + self.plan.downtime
            elif restart_at is not None and not restarted and now >= restart_at:
                victim.start_again()
                restarted = True
            else:
                time.sleep(0.001)

    def is_due(self, witness: Server) -> bool:
        witness.check_running()
        log = witness.log()
        return log.count("\n") >= self.plan.lines or "ready to serve client requests" in log or "proxy started listening" in log

    def wait_until_all_serve(self) -> None:
        end = time.monotonic() + RUN_MAX
        waiting = list(self.servers)
        while waiting:
            for server in list(waiting):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    if server.serves():
                        waiting.remove(server)
                        continue
                silence = time.time() - server.log_path.stat().st_mtime
                assert silence < SILENCE_MAX, f"a hang without a message: {server.name}"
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
            clusters |= {r["cluster-id"] for r in member.records() if "cluster-id" in r}  # also of the start that was killed
            assert len(clusters) == 1, f"two clusters: {sorted(clusters)}"
            assert read.get("kvs"), f"{member.name} does not have the write"
            names = sorted(m.get("name", "") for m in call(member.url, "cluster/member/list")["members"])
            assert names == [s.name for s in members], f"{member.name} has the members {names}"
        for server in self.servers:
            server.check_running()


def run_seed(seed: int, work: pathlib.Path) -> bool:
    plan = Plan.of(seed)
    folder = work / str(seed)
    folder.mkdir()
    with contextlib.closing(Run(plan, folder)) as run:
        try:
            run.start_and_kill()
            run.wait_until_all_serve()
            run.check()
        except (AssertionError, OSError, CallError) as error:
            print(f"FAIL seed {seed}, {plan.way}: {error}\n     logs: {folder}; again: ./dev test discovery --seed {seed}", flush=True)
            return False
    victim = "the service" if plan.kills_service else f"infra{plan.witness}"
    print(f"ok   seed {seed}, {plan.way}: {victim} killed after '{run.moment[:70]}'", flush=True)
    shutil.rmtree(folder)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=100)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(10**9), help="of the first run (default: a fresh one)")
    arguments = parser.parse_args()
    if arguments.runs < 1:
        parser.error("--runs must be at least 1")
    isolate()
    work = pathlib.Path(tempfile.mkdtemp(prefix="fairlead-discovery-"))
    with name_server(work):
        passed = sum(run_seed(seed, work) for seed in range(arguments.seed, arguments.seed + arguments.runs))
    if passed == arguments.runs:
        shutil.rmtree(work)
    print(f"{passed} passed, {arguments.runs - passed} failed")
    return 0 if passed == arguments.runs else 1


if __name__ == "__main__":
    sys.exit(main())
