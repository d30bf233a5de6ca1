"""Runs the programs of examples/ against a member, and inspects their output and the store."""
import contextlib
import dataclasses
import fcntl
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import IO, Any

from members import PATIENCE, Json, Member, b64, call, unb64, wait_for
from ports import free_ports

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "examples"
BUILT = ROOT / "build/examples"
BIN = pathlib.Path(os.environ.get("FAIRLEAD_BIN", ROOT / "build/bin")).absolute()
# This TTL does not expire during a test, even on a busy machine. Tests revoke such a lease instead.
LONG = 900


@dataclasses.dataclass
class Case:
    group: int
    name: str
    files: tuple[str, ...]
    function: Callable[["Stage"], None]

    def __str__(self) -> str:
        return f"example {self.group}: {self.name.replace('_', ' ')}"


CASES: list[Case] = []


def example(group: int, *files: str) -> Callable[[Callable[["Stage"], None]], None]:
    """Makes a function a test. It fails unless it runs exactly these files."""
    return lambda function: CASES.append(Case(group, function.__name__, files, function))


class Program:
    """A process in its own process group. All signals except that of `stop` go to the entire group."""

    def __init__(self, stage: "Stage", words: list[str], environment: dict[str, str], log: pathlib.Path) -> None:
        self.stage, self.words, self.log = stage, words, log
        with log.open("ab") as output:
            self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=output, stderr=output, env=environment,
                                            cwd=log.parent, start_new_session=True)

    def lines(self, pattern: str = "") -> list[str]:
        """Returns the complete output lines that match."""
        return [line for line in self.log.read_text(errors="replace").split("\n")[:-1] if re.search(pattern, line)]

    def last(self, pattern: str) -> str:
        return ("", *self.lines(pattern))[-1]

    def says(self, pattern: str, times: int = 1) -> str:
        def found() -> list[str]:
            code = self.process.poll()
            lines = self.lines(pattern)[times - 1:]
            assert lines or code is None, f"{self.words} exited with {code} before it printed '{pattern}'"
            return lines

        return str(self.stage.until(f"{self.words} to print '{pattern}'", found)[0])

    def type(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def runs(self) -> bool:
        return self.process.poll() is None

    def code(self) -> int:
        self.stage.until(f"{self.words} to exit", lambda: not self.runs())
        return self.process.returncode

    def stop(self) -> int:
        self.process.terminate()
        return self.code()

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def kill(self) -> None:
        self.send(signal.SIGKILL)
        self.process.wait()

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.send(signal.SIGSTOP)
        yield
        self.send(signal.SIGCONT)


class Gate:
    """Provides a shell command that blocks until the test opens the gate or finishes."""

    def __init__(self, path: pathlib.Path) -> None:
        self.file: IO[str] = path.open("w")
        fcntl.flock(self.file, fcntl.LOCK_EX)
        self.command = f"flock -s {path} true"

    def open(self) -> None:
        self.file.close()


class Stage:
    def __init__(self) -> None:
        self.work = pathlib.Path(tempfile.mkdtemp(prefix="fairlead-examples-"))
        self.server = Member(self.work, "server", *free_ports(2))
        self.programs: list[Program] = []
        self.gates: list[Gate] = []
        self.used: set[str] = set()
        self.closed = False
        self.lock = threading.Lock()  # An interrupt closes the stage from another thread.

    def close(self) -> None:
        with self.lock:
            if self.closed:
                return
            self.closed = True
            for program in self.programs:
                program.kill()
            for gate in self.gates:
                gate.open()
            self.server.close()
            shutil.rmtree(self.work, ignore_errors=True)

    def outputs(self) -> str:
        return "".join(f"{' '.join(program.words)}\n" + "".join(f"    {line[:200]}\n" for line in program.lines()[-12:])
                       for program in self.programs[-12:])

    def until(self, what: str, condition: Callable[[], Any]) -> Any:
        def checked() -> Any:
            assert not self.closed, "interrupted"
            return condition()

        return wait_for(what, checked)

    # Programs

    def path(self, file: str) -> str:
        """Returns the path of the script, or of the program compiled from the source file."""
        self.used.add(file)
        source = EXAMPLES / file
        return str(BUILT / source.stem if source.suffix in (".go", ".cc") else source)

    def spawn(self, words: list[str], **variables: object) -> Program:
        environment = {"PATH": f"{BIN}:{BUILT}:{BUILT}/venv/bin:{os.environ['PATH']}", "HOME": str(self.work),
                       "ENDPOINT": self.server.url.removeprefix("http://")} | {name: str(value) for name, value in variables.items()}
        with self.lock:
            assert not self.closed, "interrupted"
            self.programs.append(Program(self, words, environment, self.work / f"{len(self.programs)}.out"))
            return self.programs[-1]

    def start(self, file: str, *words: object, **variables: object) -> Program:
        return self.spawn([self.path(file), *map(str, words)], **variables)

    def run(self, file: str, *words: object, **variables: object) -> list[str]:
        """Runs an example that must succeed, and returns its output."""
        program = self.start(file, *words, **variables)
        assert program.code() == 0, f"{program.words} exited with {program.code()}"
        return program.lines()

    def ctl(self, *words: str) -> int:
        return self.spawn(["fairleadctl", "--endpoints", self.server.url, "--command-timeout", "1m", "--dial-timeout", "1m", *words]).code()

    def gate(self) -> Gate:
        self.gates.append(Gate(self.work / f"gate-{len(self.gates)}"))
        return self.gates[-1]

    def journal(self) -> list[str]:
        """Returns the lines that commands have appended to the file `journal` in their working directory."""
        path = self.work / "journal"
        return path.read_text().splitlines() if path.exists() else []

    # The server

    def start_server(self) -> None:
        with self.lock:
            assert not self.closed, "interrupted"
            self.server.start(BIN / "fairlead")
        self.until("the server", self.server.serves)

    def restart(self, kill: bool = True) -> None:
        self.server.end(kill)
        self.start_server()

    @contextlib.contextmanager
    def missed_by(self, program: Program) -> Iterator[None]:
        """Disconnects the program, and compacts the changes made in this block before it reconnects."""
        with program.paused():
            self.restart()
            yield
            self.put("/other", "")
            self.call("kv/compaction", {"revision": self.put("/other", ""), "physical": True})

    def call(self, method: str, body: Json) -> Json:
        return call(self.server.url, method, body, timeout=PATIENCE)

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

    def renewed(self, key: str) -> None:
        """Waits until one lease of the key has been renewed: its remaining time has gone up."""
        seen: dict[str, int] = {}

        def gone_up() -> bool:
            if not (record := self.records(key).get("")):
                return False
            left = int(self.call("lease/timetolive", {"ID": record["lease"]}).get("TTL", 0))
            before, seen[record["lease"]] = seen.get(record["lease"], left), left
            return left > before

        self.until(f"a heartbeat for {key}", gone_up)

    def watchers(self, count: int) -> None:
        """Waits until the server has exactly `count` v3 watchers."""
        def counted() -> bool:
            with urllib.request.urlopen(self.server.url + "/metrics", timeout=PATIENCE) as reply:
                return f"\netcd_debugging_mvcc_watcher_total {count}\n" in reply.read().decode()

        self.until(f"{count} watchers", counted)

    def v2(self, path: str, method: str = "GET", **form: object) -> Json:
        """Sends a request to /v2/keys and returns the response body, even for an error."""
        request = urllib.request.Request(f"{self.server.url}/v2/keys{path}", urllib.parse.urlencode(form).encode() or None, method=method)
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE) as reply:
                return dict(json.load(reply))
        except urllib.error.HTTPError as error:
            return dict(json.load(error))

    def node(self, path: str) -> Json:
        """Returns the v2 node, or an empty dict if it does not exist."""
        return dict(self.v2(path).get("node", {}))

    def children(self, path: str) -> list[str]:
        return sorted(node["key"].removeprefix(path + "/") for node in self.node(path).get("nodes", []))
