"""Runs a writer and a watcher (e2e/writer) against a cluster, and checks their results against its history."""

import itertools
import json
import os
import pathlib
import signal
import subprocess
import time

from history import Event, Record, Write, check
from load import whole_history
from members import wait_for

WRITER = os.environ.get("FAIRLEAD_WRITER", "")
WORKERS, INTERVAL = 4, "20ms"  # about 200 writes per second: enough to detect gaps without loading the machine


class Traffic:
    def __init__(self, endpoint: str, folder: pathlib.Path, *flags: str, plain: str = "") -> None:
        """`flags` are passed to the writer. If `endpoint` needs TLS, `plain` is an HTTP endpoint for reading the history."""
        self.endpoint, self.folder, self._flags, self._plain = endpoint, folder, flags, plain or endpoint
        folder.mkdir(parents=True, exist_ok=True)
        self._writer = self._start("run", "writes", "--workers", str(WORKERS), "--interval", INTERVAL)
        self._watcher = self._start("watch", "events")
        self.goes_on()
        self._mark = time.time()  # earlier gaps have been reported
        self.errors: list[str] = []  # write errors other than timeouts; set by finish()

    def _start(self, verb: str, log: str, *flags: str) -> subprocess.Popen[bytes]:
        with (self.folder / f"{log}.log").open("wb") as said:
            return subprocess.Popen([WRITER, verb, "--endpoints", self.endpoint, "--log", str(self.folder / log), *self._flags, *flags],
                                    stdout=said, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)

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

    def goes_on(self, writes: int = 100) -> None:
        """Waits until this many more writes have been acknowledged."""
        assert self._writer.poll() is None and self._watcher.poll() is None, self.said()
        before = self.acknowledged()
        wait_for("more writes", lambda: self.acknowledged() >= before + writes)

    def said(self) -> str:
        return "\n".join(path.read_text()[-2000:] for path in sorted(self.folder.glob("*.log")))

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
        self.goes_on()
        self._end(self._writer)
        history = whole_history(self._plain)
        last = history[-1].revision
        wait_for("the watcher to see the last event", lambda: self._watched() >= last)
        self._end(self._watcher)
        record = Record()
        record.writes = self.writes()
        # Another client may still be writing.
        record.watches = {"watcher": [event for event in self._events() if event.revision <= last]}
        figures = dict(line.split() for line in (self.folder / "writes.log").read_text().splitlines() if len(line.split()) == 2)
        self.errors = [line for line in (self.folder / "writes.log").read_text().splitlines()
                       if " times: " in line and "deadline exceeded" not in line]
        print(f"     {figures['acknowledged']} writes acknowledged, {figures['unknown']} failed; longest gap "
              f"{int(figures['longest_pause_ms']) / 1000:.2f} s; {len(history)} events", flush=True)
        faults = check(record, history)
        assert not faults, f"{len(faults)} faults:\n" + "\n".join(faults[:20])
        return history

    def _end(self, process: subprocess.Popen[bytes]) -> None:
        process.send_signal(signal.SIGTERM)
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    def close(self) -> None:
        for process in (self._writer, self._watcher):
            if process.poll() is None:
                self._end(process)
