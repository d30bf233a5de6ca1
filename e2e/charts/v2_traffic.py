"""Runs a writer and a watcher against /v2/keys and checks their results, as e2e/operator/traffic.py does for v3."""

import http.client
import itertools
import json
import threading
import urllib.error
import urllib.request

from harness import Json, wait_for

INTERVAL = 0.05  # seconds between writes: the watcher has to stay within the history of 1,000 events
FAILED = (OSError, http.client.HTTPException, ValueError)  # ValueError covers a truncated JSON body


class V2Traffic:
    def __init__(self, endpoint: str) -> None:
        self._url = f"{endpoint}/v2/keys/load"
        self._acknowledged: dict[str, int] = {}  # modifiedIndex by key; each write has a new key
        self._events: list[tuple[str, int]] = []
        self._faults: list[str] = []
        self._failed = 0
        self._first = int(self._call("PUT", "", "dir=true")["modifiedIndex"]) + 1
        self._no_writes, self._over = threading.Event(), threading.Event()
        self._writer, self._watcher = (threading.Thread(target=work, daemon=True) for work in (self._write, self._watch))
        self._writer.start()
        self._watcher.start()

    def _call(self, method: str, path: str, form: str = "") -> Json:
        request = urllib.request.Request(self._url + path, form.encode() or None, method=method)
        with urllib.request.urlopen(request, timeout=30) as reply:
            node: Json = json.load(reply)["node"]
            return node

    def _write(self) -> None:
        for number in itertools.count():
            if self._no_writes.wait(INTERVAL):
                return
            try:
                written = self._call("PUT", f"/{number}", f"value={number}")
                self._acknowledged[written["key"]] = written["modifiedIndex"]
                if (read := self._call("GET", f"/{number}?quorum=true")) != written:
                    self._faults.append(f"wrote {written}, read {read}")
            except FAILED as error:
                self._note(error)

    def _watch(self) -> None:
        index = self._first
        while not self._over.is_set():
            try:
                node = self._call("GET", f"?wait=true&recursive=true&waitIndex={index}")
                self._events.append((node["key"], node["modifiedIndex"]))
                index = node["modifiedIndex"] + 1
            except FAILED as error:
                self._note(error)
                self._over.wait(INTERVAL)

    def _note(self, error: Exception) -> None:
        """Counts a failed request, which is expected while a member dies. A missing key or a cleared history fails the test."""
        self._failed += 1
        if isinstance(error, urllib.error.HTTPError) and error.code < 500:
            self._faults.append(f"{error.url}: {error}")

    def wait_for_writes(self, writes: int = 20) -> None:
        before = len(self._acknowledged)
        wait_for("more v2 writes", lambda: len(self._acknowledged) >= before + writes)

    def finish(self) -> None:
        """Every acknowledged write is there, and the watcher saw each write that is there once and in order."""
        self.wait_for_writes()
        self._no_writes.set()
        self._writer.join()
        there = {node["key"]: node["modifiedIndex"] for node in self._call("GET", "?quorum=true")["nodes"]}
        lost = [key for key, index in self._acknowledged.items() if there.get(key) != index]
        assert not lost, f"{len(lost)} acknowledged v2 writes are lost or differ: {lost[:5]}"
        last = max(there.values())
        wait_for("the v2 watcher to see the last event", lambda: self._faults or (self._events and self._events[-1][1] >= last))
        assert not self._faults, "\n".join(self._faults[:20])
        seen = [event for event in self._events if event[1] <= last]
        assert seen == sorted(there.items(), key=lambda event: event[1]), f"the v2 watch differs in {set(seen) ^ set(there.items())}"
        print(f"     v2: {len(self._acknowledged)} writes acknowledged, {self._failed} requests failed; {len(seen)} events", flush=True)

    def close(self) -> None:
        self._no_writes.set()
        self._over.set()
