"""Runs the programs of examples/ against a member, and inspects their output and the store."""

import contextlib
import fcntl
import itertools
import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import IO

from harness import ROOT, TIMEOUT, Json, Member, Process, b64, programs, unb64, wait_for

EXAMPLES = ROOT / "examples"
BUILT = ROOT / "build/examples"
# This TTL does not expire during a test, even on a busy machine. Tests revoke such a lease instead.
LONG = 900


class Program(Process):
    """A running example. Signals go to its entire process group, except in terminate()."""

    def last(self, pattern: str) -> str:
        return ("", *self.lines(pattern))[-1]

    def type(self, line: str) -> None:
        assert self.popen.stdin
        self.popen.stdin.write(line.encode() + b"\n")
        self.popen.stdin.flush()

    def terminate(self) -> int:
        """Sends SIGTERM to the main process only, and returns its exit code."""
        self.popen.terminate()
        return self.wait()


class Gate:
    """Provides a shell command that blocks until the test opens the gate or finishes."""

    def __init__(self, path: pathlib.Path) -> None:
        self.file: IO[str] = path.open("w")
        fcntl.flock(self.file, fcntl.LOCK_EX)
        self.command = f"flock -s {path} true"

    def open(self) -> None:
        self.file.close()


class Sandbox:
    """The member and the working directory that the examples of one test share."""

    def __init__(self, work: pathlib.Path, server: Member) -> None:
        self.work, self.server = work, server
        self.numbers = itertools.count()
        self.gates: list[Gate] = []
        self.used: set[str] = set()

    # Programs

    def path(self, file: str) -> str:
        """Returns the path of the script, or of the program compiled from the source file."""
        self.used.add(file)
        source = EXAMPLES / file
        return str(BUILT / source.stem if source.suffix in (".go", ".cc") else source)

    def spawn(self, words: list[str], **variables: object) -> Program:
        env = {"PATH": f"{programs.BIN}:{BUILT}:{BUILT}/venv/bin:{os.environ['PATH']}", "HOME": self.work, "ENDPOINT": self.server.address}
        log = self.work / f"{next(self.numbers)}-{pathlib.Path(words[0]).stem}.out"
        return Program(log, *words, env=env | variables, group=True, stdin=subprocess.PIPE, cwd=self.work).spawn()

    def start(self, file: str, *words: object, **variables: object) -> Program:
        return self.spawn([self.path(file), *map(str, words)], **variables)

    def run(self, file: str, *words: object, **variables: object) -> list[str]:
        """Runs an example that must succeed, and returns its output."""
        program = self.start(file, *words, **variables)
        assert program.wait() == 0, f"{program.command} exited with {program.wait()}"
        return program.lines()

    def ctl(self, *words: str) -> int:
        return self.spawn(["fairleadctl", "--endpoints", self.server.url, "--command-timeout", "1m", "--dial-timeout", "1m", *words]).wait()

    def gate(self) -> Gate:
        self.gates.append(Gate(self.work / f"gate-{len(self.gates)}"))
        return self.gates[-1]

    def journal(self) -> list[str]:
        """Returns the lines that commands have appended to the file `journal` in their working directory."""
        path = self.work / "journal"
        return path.read_text().splitlines() if path.exists() else []

    # The server

    def crash_server(self) -> None:
        self.server.kill()
        self.server.start()

    @contextlib.contextmanager
    def missed_by(self, program: Program) -> Iterator[None]:
        """Disconnects the program, and compacts the changes made in this block before it reconnects."""
        with program.paused():
            self.crash_server()
            yield
            self.put("/other", "")
            self.call("kv/compaction", {"revision": self.put("/other", ""), "physical": True})

    def call(self, method: str, body: Json) -> Json:
        return self.server.call(method, body, timeout=TIMEOUT)

    def put(self, key: str, value: str) -> int:
        return int(self.call("kv/put", {"key": b64(key), "value": b64(value)})["header"]["revision"])

    def delete(self, key: str) -> None:
        self.call("kv/deleterange", {"key": b64(key)})

    def records(self, prefix: str) -> dict[str, Json]:
        """Returns the key-value records by key without the prefix, oldest first."""
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        found = self.call("kv/range", {"key": b64(prefix), "range_end": b64(end), "sort_target": "CREATE", "sort_order": "ASCEND"})
        return {unb64(kv["key"]).removeprefix(prefix): kv for kv in found.get("kvs", [])}

    def values(self, prefix: str) -> dict[str, str]:
        return {name: unb64(kv.get("value", "")) for name, kv in self.records(prefix).items()}

    def lease(self, key: str) -> Json:
        """Returns ID, TTL and grantedTTL of the key's lease."""
        return self.call("lease/timetolive", {"ID": self.records(key)[""]["lease"]})

    def revoke(self, key: str) -> None:
        self.call("lease/revoke", {"ID": self.records(key)[""]["lease"]})

    def wait_for_renewal(self, key: str) -> None:
        """Waits until one lease of the key has been renewed: its remaining time has gone up."""
        seen: dict[str, int] = {}

        def gone_up() -> bool:
            if not (record := self.records(key).get("")):
                return False
            left = int(self.call("lease/timetolive", {"ID": record["lease"]}).get("TTL", 0))
            before, seen[record["lease"]] = seen.get(record["lease"], left), left
            return left > before

        wait_for(f"a heartbeat for {key}", gone_up)

    def wait_for_watchers(self, count: int) -> None:
        """Waits until the server has exactly `count` v3 watchers."""
        wait_for(f"{count} watchers", lambda: self.server.metrics()["etcd_debugging_mvcc_watcher_total"] == count)

    def v2(self, path: str, method: str = "GET", **form: object) -> Json:
        """Sends a request to /v2/keys and returns the response body, even for an error."""
        return dict(self.server.request(method, f"/v2/keys{path}", form=form or None, timeout=TIMEOUT).json())

    def node(self, path: str) -> Json:
        """Returns the v2 node, or an empty dict if it does not exist."""
        return dict(self.v2(path).get("node", {}))

    def children(self, path: str) -> list[str]:
        return sorted(node["key"].removeprefix(path + "/") for node in self.node(path).get("nodes", []))
