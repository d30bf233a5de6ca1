"""Members of one contender as plain processes, each in a directory of its own on a real disk."""
import contextlib
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "e2e/lib"))
import harness  # noqa: E402
from harness import free_ports  # noqa: E402

STOP_SECONDS = 20
READY_SECONDS = 60
FSYNC_METRICS = ("etcd_disk_wal_fsync_duration_seconds_count", "etcd_disk_backend_commit_duration_seconds_count")


class BenchError(Exception):
    pass


def file_system_of(path):
    """Type of the file system that holds path, from /proc/mounts."""
    path = os.path.realpath(path)
    best = ("", "unknown")
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        mount, kind = line.split()[1:3]
        inside = path == mount or path.startswith(mount.rstrip("/") + "/") or mount == "/"
        if inside and len(mount) >= len(best[0]):
            best = (mount, kind)
    return best[1]


def machine(directory: pathlib.Path) -> str:
    model = re.search(r"^model name\s*: (.*)$", pathlib.Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    gib = int(pathlib.Path("/proc/meminfo").read_text().split()[1]) >> 20
    return f"{os.cpu_count()} CPUs ({model[1] if model else 'unknown'}), {gib} GiB, Linux {platform.release()}, {file_system_of(directory)}"


def version_of(program):
    """Returns Fairlead's version and feature level, as the manual writes them."""
    fields = dict(re.findall(r"^(.+?): (.+)$", harness.run(program, "--version").stdout, re.M))
    return " at feature level ".join(fields[name] for name in ("Fairlead Version", "Feature level") if name in fields)


def wait_for(what, condition, seconds=READY_SECONDS):
    """Reports a timeout as a BenchError, which the benchmarks handle."""
    try:
        return harness.wait_for(what, condition, seconds)
    except AssertionError as error:
        raise BenchError(error) from None


class Member(harness.Member):
    def __init__(self, name, program, directory):
        super().__init__(directory, name, program=program, cwd=directory)
        self.directory, self.data, self.endpoint = directory, directory / "data", self.address

    def check_alive(self):
        if not self.running():
            raise BenchError(f"{self.program} ({self.name}) exited with code {self.wait()}:\n{self.log()[-2000:]}")

    def memory(self):
        """Resident and anonymous bytes."""
        text = pathlib.Path(f"/proc/{self.pid}/smaps_rollup").read_text()
        value = lambda field: int(re.search(rf"^{field}:\s+(\d+) kB", text, re.M).group(1)) * 1024
        return {"rss_bytes": value("Rss"), "anonymous_bytes": value("Anonymous")}

    def peak_bytes(self) -> int:
        return 1024 * int(pathlib.Path(f"/proc/{self.pid}/status").read_text().split("VmHWM:")[1].split()[0])

    def cpu_seconds(self) -> float:
        """Returns the CPU time of all threads, or 0 if the member is down. The clock ID is that of clock_getcpuclockid(3)."""
        return time.clock_gettime(~self.pid << 3 | 2) if self.running() else 0

    def metric(self, name: str) -> float:
        found = self.counters([name])
        if name not in found:
            self.check_alive()
            raise BenchError(f"{self.program} ({self.name}) does not report {name}")
        return found[name]

    def counters(self, names=FSYNC_METRICS):
        """Counters of interest from /metrics; absent ones are left out."""
        try:
            return {name: value for name, value in self.metrics().items() if name in names}
        except (OSError, harness.CallError):
            return {}


class Cluster:
    """One or three members of a contender. A context manager: leaves no process and no files."""

    def __init__(self, contender, size, directory, ctl):
        self.contender, self.ctl = contender, ctl
        self.root_token = ""  # set by a benchmark that enables authentication
        self.directory = pathlib.Path(directory) / f"{contender['name']}-{size}"
        shutil.rmtree(self.directory, ignore_errors=True)
        self.members = [Member(f"m{i + 1}", contender["program"], self.directory / f"m{i + 1}") for i in range(size)]
        self.initial = ",".join(f"{m.name}={m.peer_url}" for m in self.members)

    def __enter__(self):
        try:
            for member in self.members:
                member.initial_cluster = self.initial
                member.flags = ["--initial-cluster-state", "new", "--initial-cluster-token", "bench", "--log-level", "error",
                                *self.contender["flags"]]
                if port := self.contender.get("tls_port"):  # a second listener of a single member
                    member.flags += ["--listen-client-urls", f"{member.url},https://127.0.0.1:{port}"]
                member.spawn()
            self.wait_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for member in self.members:
            member.stop(seconds=STOP_SECONDS)
        shutil.rmtree(self.directory, ignore_errors=True)

    @property
    def pids(self):
        return ",".join(str(m.pid) for m in self.members)

    @property
    def endpoints(self):
        return ",".join(m.endpoint for m in self.members)

    def control(self, *arguments):
        """One etcdctl command against the first member."""
        done = subprocess.run([self.ctl, "--endpoints", self.members[0].endpoint, *arguments], capture_output=True,
                              text=True, timeout=60)
        if done.returncode != 0:
            raise BenchError(f"etcdctl {' '.join(arguments)}: {done.stderr.strip()}")

    def statuses(self):
        done = subprocess.run([self.ctl, "--endpoints", self.endpoints, "endpoint", "status", "-w", "json",
                               "--command-timeout", "2s"], capture_output=True, text=True, timeout=30)
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout.strip() else []

    def wait_ready(self):
        def has_leader():
            for member in self.members:
                member.check_alive()
            statuses = self.statuses()
            leaders = {s["Status"].get("leader", 0) for s in statuses}
            return len(statuses) == len(self.members) and len(leaders) == 1 and leaders != {0}

        wait_for(f"a leader of {self.contender['name']}", has_leader)

    def leader_endpoint(self):
        for status in self.statuses():
            if status["Status"]["header"]["member_id"] == status["Status"].get("leader"):
                return status["Endpoint"]
        raise BenchError(f"{self.contender['name']}: no leader")

    def cpu_seconds(self) -> float:
        return sum(member.cpu_seconds() for member in self.members)

    def fsyncs(self):
        total = {}
        for member in self.members:
            for name, value in member.counters().items():
                total[name] = total.get(name, 0) + value
        return total

    def disk_bytes(self):
        total = 0
        for path in self.directory.rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # running members delete files
                total += path.stat().st_blocks * 512
        return total
