"""Runs a writer and a watcher (e2e/writer) against a cluster, and checks their results against its history."""

import itertools
import json
import os
import pathlib
import time

from harness import Process, wait_for
from history import Event, Record, Write, check
from load import whole_history

WRITER = os.environ.get("FAIRLEAD_WRITER", "")
WORKERS, INTERVAL = 4, "20ms"  # about 200 writes per second: enough to detect gaps without loading the machine


class Traffic:
    def __init__(self, endpoint: str, folder: pathlib.Path, *flags: str, plain: str = "") -> None:
        """`flags` are passed to the writer. If `endpoint` needs TLS, `plain` is an HTTP endpoint for reading the history."""
        self.endpoint, self.folder, self._flags, self._plain = endpoint, folder, flags, plain or endpoint
        folder.mkdir(parents=True, exist_ok=True)
        self._writer = self._start("run", "writes", "--workers", str(WORKERS), "--interval", INTERVAL)
        self._watcher = self._start("watch", "events")
        self.wait_for_writes()
        self._mark = time.time()  # earlier gaps have been reported
        self.errors: list[str] = []  # write errors other than timeouts; set by finish()

    def _start(self, command: str, log: str, *flags: str) -> Process:
        return Process(
            self.folder / f"{log}.log", WRITER, command, "--endpoints", self.endpoint, "--log", self.folder / log, *self._flags, *flags
        ).spawn()

    def writes(self) -> list[Write]:
        """Returns the acknowledged writes. An incomplete last line is ignored."""
        writes = []
        for line in (self.folder / "writes").read_text().rpartition("\n")[0].splitlines():
            end, revision, key, begin = line.split()
            writes.append(Write(int(begin) / 1000, int(end) / 1000, key, f"value of {key}", int(revision)))
        return writes

    def _events(self) -> list[Event]:
        lines = (self.folder / "events").read_text().rpartition("\n")[0].splitlines()
        return [Event(**json.loads(line)) for line in lines]

    def _watched(self) -> int:
        """The revision of the last event."""
        line = (self.folder / "events").read_bytes().rpartition(b"\n")[0].rpartition(b"\n")[2]
        return int(json.loads(line)["revision"]) if line else 0

    def acknowledged(self) -> int:
        path = self.folder / "writes"
        return path.read_bytes().count(b"\n") if path.exists() else 0

    def wait_for_writes(self, writes: int = 100) -> None:
        """Waits until this many more writes have been acknowledged."""
        assert self._writer.running() and self._watcher.running(), "the writer or the watcher has exited"
        before = self.acknowledged()
        wait_for("more writes", lambda: self.acknowledged() >= before + writes)

    def slowest(self, seconds: float = 0) -> float:
        """Returns the 99th percentile of write latency in ms, over the last `seconds` or since the last gap()."""
        since = time.time() - seconds if seconds else self._mark
        took = sorted(write.end - write.begin for write in self.writes() if write.end > since)
        assert len(took) > 100, "too few writes for a percentile"
        return took[len(took) * 99 // 100] * 1000

    def gap(self) -> str:
        """The longest time without an acknowledged write since the last call."""
        now = time.time()  # taken first, because reading the log can be slow
        ends = sorted(write.end for write in self.writes())
        times = [self._mark, *(end for end in ends if self._mark < end < now), now]
        self._mark = times[-1]
        return f"{max(later - earlier for earlier, later in itertools.pairwise(times)):.2f} s"

    def finish(self) -> list[Event]:
        """Stops the writer, waits for the watcher to catch up, checks both, and returns the complete history."""
        self.wait_for_writes()
        self._writer.stop(seconds=30)
        history = whole_history(self._plain)
        last = history[-1].revision
        wait_for("the watcher to see the last event", lambda: self._watched() >= last)
        self._watcher.stop(seconds=30)
        record = Record()
        record.writes = self.writes()
        # Another client may still be writing.
        record.watches = {"watcher": [event for event in self._events() if event.revision <= last]}
        figures = dict(line.split() for line in self._writer.lines() if len(line.split()) == 2)
        self.errors = [line for line in self._writer.lines(" times: ") if "deadline exceeded" not in line]
        print(
            f"     {figures['acknowledged']} writes acknowledged, {figures['unknown']} failed; longest gap "
            f"{int(figures['longest_pause_ms']) / 1000:.2f} s; {len(history)} events",
            flush=True,
        )
        faults = check(record, history)
        assert not faults, f"{len(faults)} faults:\n" + "\n".join(faults[:20])
        return history

    def close(self) -> None:
        for process in (self._writer, self._watcher):
            process.stop(seconds=30)
