"""The longest iteration of members' event loops, in CPU time and by their own metric.

fairlead_turn_longest_seconds is wall-clock time, so it includes waiting for a core, and it leaves out the writes to clients.
perf samples the loop's thread at a fixed period instead, and an iteration is the samples from one epoll_wait to the next. That covers a
whole iteration, with a program of any commit. Reading a clock would not do on a virtual machine: it runs on while the host has the
processor, whereas such a pause gives one sample.
"""

import collections
import contextlib
import functools
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

from cluster import BenchError, Member

METRIC = "fairlead_turn_longest_seconds"
PERIOD_NS = 200_000
TRACEPOINT = "syscalls:sys_enter_epoll_wait"
EVENTS = f"{TRACEPOINT},task-clock/period={PERIOD_NS}/"


@functools.cache
def can_trace() -> bool:
    """Tracepoints usually need root."""
    return bool(shutil.which("perf")) and subprocess.run(["perf", "stat", "-e", TRACEPOINT, "true"], capture_output=True).returncode == 0


@contextlib.contextmanager
def recording(members: list[Member], trace: pathlib.Path) -> Iterator[None]:
    loops = ",".join(str(member.pid) for member in members)  # the loop runs on the main thread
    # perf records as long as its command runs: from before cat's first echo to the end of cat's input.
    command = ["perf", "record", "--quiet", "--no-buildid", "--no-bpf-event", "-e", EVENTS, "-t", loops, "-o", str(trace), "cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as perf:
        assert perf.stdin and perf.stdout
        perf.stdin.write(b"\n")
        if not perf.stdout.readline():
            raise BenchError(f"{' '.join(command)} did not start")
        yield


def cpu_times_ms(trace: pathlib.Path) -> list[float]:
    done = subprocess.run(["perf", "script", "-i", trace, "-F", "tid,event", "--show-lost-events"], capture_output=True, text=True)
    samples, times = collections.Counter[str](), list[float]()
    for line in done.stdout.splitlines():
        thread, event = line.split(maxsplit=1)
        if event.startswith("task-clock"):
            samples[thread] += 1
        else:
            times.append(samples.pop(thread, 0) * PERIOD_NS / 1e6)
    if not times or "PERF_RECORD_LOST" in done.stdout:
        raise BenchError(f"perf missed iterations; is the machine busy? {done.stderr.strip()}")
    return times + [count * PERIOD_NS / 1e6 for count in samples.values()]


@contextlib.contextmanager
def longest(members: list[Member]) -> Iterator[dict[str, float]]:
    """The figures are filled in at the end of the block. It must not scrape these members: a scrape resets the metric."""
    figures: dict[str, float] = {}
    trace = members[0].directory / "perf.data"
    for member in members:
        member.metric(METRIC)
    with recording(members, trace) if can_trace() else contextlib.nullcontext():
        yield figures
    figures["iteration_metric_ms"] = 1000 * max(member.metric(METRIC) for member in members)
    if can_trace():
        figures["iteration_cpu_ms"] = max(cpu_times_ms(trace))
