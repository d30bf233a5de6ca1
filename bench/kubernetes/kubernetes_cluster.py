"""Three members with mutual TLS, and one run of the Kubernetes load generator against them."""

import contextlib
import dataclasses
import json
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from cluster import BenchError, harness, wait_for

Row = dict[str, Any]
MEMBERS = range(3)
# The generator takes five samples in each cycle. The burst lies between the third and the fourth.
SAMPLES_PER_CYCLE, BURST_SAMPLE = 5, 2


@dataclasses.dataclass(frozen=True)
class Contender:
    name: str
    program: Path
    flags: tuple[str, ...] = ()


def directory_bytes(directory: Path) -> int:
    total = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # The member is running and may delete files.
            total += path.stat().st_blocks * 512
    return total


def summarize(samples: list[Row], leader: int) -> Row:
    """Turns the generator's cumulative samples into rates. Lists of members start with the leader."""
    last, order = samples[-1], sorted(MEMBERS, key=lambda i: i != leader)
    seconds, writes = last["seconds"] or 1, last["writes"] or 1
    bursts = [(samples[i], samples[i + 1]) for i in range(BURST_SAMPLE, len(samples) - 1, SAMPLES_PER_CYCLE)]
    cycles = [samples[i : i + SAMPLES_PER_CYCLE] for i in range(1, len(samples), SAMPLES_PER_CYCLE)] or [samples]

    def burst_cores(name: str) -> float:
        return float(sum(b[name] - a[name] for a, b in bursts) / (sum(b["seconds"] - a["seconds"] for a, b in bursts) or 1))

    return {
        "seconds": last["seconds"],
        **{f"{name}_per_second": last[name] / seconds for name in ("writes", "watch_events", "watch_bytes")},
        "cpu_us": sum(last[f"cpu_{i}"] for i in order) * 1e6 / writes,
        "main_thread_cpu_us": sum(last[f"main_thread_cpu_{i}"] for i in order) * 1e6 / writes,
        "member_cpu_us": [last[f"cpu_{i}"] * 1e6 / writes for i in order],
        "member_cores": [last[f"cpu_{i}"] / seconds for i in order],
        "member_burst_cores": [burst_cores(f"cpu_{i}") for i in order],
        "generator_cores": last["generator_cpu"] / seconds,
        "generator_burst_cores": burst_cores("generator_cpu"),
        **{
            f"{name}_peaks": [max(sample[f"{name}_{i}"] for sample in cycle for i in order) for cycle in cycles]
            for name in ("memory", "disk")
        },
    }


class Store:
    def __init__(self, contender: Contender, directory: Path, generator: Path) -> None:
        pki = harness.Pki(directory / "pki")
        server = pki.issue("member")
        self.name, self.generator, self.client = contender.name, generator, pki.issue("apiserver", usage="clientAuth")
        # kubeadm sets the same progress interval.
        flags = [
            *server.client_auth_flags(),
            "--log-level=error",
            f"--quota-backend-bytes={64 << 30}",
            "--watch-progress-notify-interval=5s",
            "--feature-gates=CompactHashCheck=false",
            *contender.flags,
        ]
        self.members = harness.Cluster(directory, len(MEMBERS), program=contender.program, flags=flags, tls=server, peer_tls=server)

    def start(self) -> None:
        """Starts the members that are not running, and waits until all serve linearizable reads."""
        for member in self.members:
            if not member.running():
                member.spawn()
        try:
            for member in self.members:
                member.wait_until(f"{member.name} to become healthy", member.healthy, 180)
        except AssertionError as error:
            raise BenchError(f"{self.name}: {error}") from None

    def leader(self) -> int:
        return int(wait_for(f"a leader of {self.name}", lambda: [i for i in MEMBERS if self.members[i].is_leader()])[0])

    def disk_bytes(self) -> list[int]:
        return [directory_bytes(member.data) for member in self.members]

    def run(self, mode: str, waiting: Sequence["Store"] = (), /, **flags: object) -> Row:
        """Runs a mode of fairlead-bench. A trial that is not aborted leaves the leader killed until the next run.

        The `waiting` stores get one write with each sample. An idle Fairlead would write its checkpoint while it is not measured.
        """
        self.start()
        flags |= {
            "endpoints": ",".join(m.address for m in self.members),
            "pids": ",".join(str(m.pid) for m in self.members),
            "cacert": self.client.ca,
            "cert": self.client.cert,
            "key": self.client.key,
        }
        words = [word for name, value in flags.items() for word in ("--" + name.replace("_", "-"), str(value))]
        leader, samples, result = self.leader(), [], {}
        with subprocess.Popen([self.generator, mode, *words], stdout=subprocess.PIPE, text=True) as process:
            try:
                for line in map(json.loads, process.stdout or ()):
                    phase = line.pop("phase")
                    if phase == "sample":
                        samples.append(line | {f"disk_{i}": size for i, size in enumerate(self.disk_bytes())})
                        for store in waiting:
                            store.members[0].put("/busy", "")
                    elif phase == "kill-leader":
                        self.members[self.leader()].kill()
                    else:
                        result = line
            finally:
                process.kill()
        if not result:
            raise BenchError(f"{self.name}: the load generator failed\n" + "".join(m.log()[-1000:] for m in self.members))
        return result | (summarize(samples, leader) if samples else {})


@contextlib.contextmanager
def temporary_store(contender: Contender, work: Path, generator: Path) -> Iterator[Store]:
    with tempfile.TemporaryDirectory(prefix="kubernetes-", dir=work) as directory:
        store = Store(contender, Path(directory), generator)
        with store.members:
            yield store
