"""Runs commands in the foreground and in the background."""

import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

import programs
from calls import TIMEOUT, CallError, Json, wait_for

Variables = Mapping[str, object]


def environment(extra: Variables | None = None) -> dict[str, str]:
    """Returns the environment without the variables that configure the tested programs, plus `extra`. None removes a variable."""
    settings = re.compile(r"(ETCD|ETCDCTL|ETCDUTL|FAIRLEADCTL|GOFAIL|AWS)_|(HTTPS?|ALL|NO)_PROXY$", re.IGNORECASE)
    inherited = {name: value for name, value in os.environ.items() if not settings.match(name)}
    inherited |= {name: value for name, value in os.environ.items() if name == "ETCD_FAIRLEAD_IO_THREADS"}  # See e2e/README.md.
    return {name: str(value) for name, value in {**inherited, **(extra or {})}.items() if value is not None}


def _arguments(command: Sequence[object]) -> list[str]:
    return [os.fsdecode(word) if isinstance(word, bytes) else str(word) for word in command]


class CommandError(CallError):
    """A command exited with an unexpected code."""


def run(
    *command: object, code: int | None = 0, env: Variables | None = None, text: bool = True, timeout: float = TIMEOUT, **options: Any
) -> subprocess.CompletedProcess[Any]:
    """Runs a command and captures its output. Raises CommandError unless it exits with `code`; None accepts any code."""
    if options.get("input") is None:
        options.setdefault("stdin", subprocess.DEVNULL)
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "errors": "replace" if text else None, **options}
    result = subprocess.run(_arguments(command), env=environment(env), timeout=timeout, **options)
    if code is not None and result.returncode != code:
        output = "".join(str(stream or "")[-3000:] for stream in (result.stdout, result.stderr))
        raise CommandError(result.returncode, f"{shlex.join(result.args)[:1000]} exited with {result.returncode}, not {code}:\n{output}")
    return result


def fairleadctl(*args: object, **options: Any) -> subprocess.CompletedProcess[Any]:
    return run(programs.FAIRLEADCTL, *args, **options)


def etcdctl(*args: object, **options: Any) -> subprocess.CompletedProcess[Any]:
    return run(programs.etcd("etcdctl"), *args, **options)


def is_alive(pid: int) -> bool:
    """Checks a process that is not a child of this one. A zombie is not alive."""
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    return False


class Process:
    """A restartable background process whose output is appended to a log file.

    Under pytest it is killed at the end of the test or fixture that created this object. Scripts use a `with` block.
    With `group`, it runs in a new process group, and signals also reach its children. `options` are passed to Popen.
    """

    instances: ClassVar[list["Process"]] = []

    def __init__(self, log_path: Path, *command: object, env: Variables | None = None, group: bool = False, **options: Any) -> None:
        self.name, self.log_path, self.command = log_path.stem, log_path, list(command)
        self.env, self.group, self.options = dict(env or {}), group, options
        self._popen: subprocess.Popen[Any] | None = None
        self._log_offset = 0
        Process.instances.append(self)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name}>"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def command_line(self) -> list[object]:
        return self.command

    def spawn(self, *args: object, env: Variables | None = None) -> Self:
        """Starts the process without waiting for it. `args` and `env` apply to this start only."""
        assert not self.running(), f"{self.name} is already running"
        self.log_path.parent.mkdir(parents=True, exist_ok=True)
        with self.log_path.open("ab") as log:
            self._log_offset = log.tell()
            options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **self.options}
            self._popen = subprocess.Popen(
                _arguments([*self.command_line(), *args]),
                env=environment({**self.env, **(env or {})}),
                start_new_session=self.group,
                **options,
            )
        return self

    @property
    def popen(self) -> subprocess.Popen[Any]:
        assert self._popen, f"{self.name} was never started"
        return self._popen

    @property
    def pid(self) -> int:
        return self.popen.pid

    def running(self) -> bool:
        return self._popen is not None and self._popen.poll() is None

    def log(self) -> str:
        """Returns the output since the most recent start."""
        return self.log_path.read_bytes()[self._log_offset :].decode(errors="replace")

    def lines(self, pattern: str = "") -> list[str]:
        """Returns the complete log lines that match a regular expression."""
        return [line for line in self.log().split("\n")[:-1] if re.search(pattern, line)]

    def records(self) -> list[Json]:
        return [json.loads(line) for line in self.lines(r"^\{")]

    def wait_until(self, what: str, condition: Callable[[], Any], seconds: float = TIMEOUT) -> Any:
        """Like wait_for(), but fails immediately if the process exits first."""

        def poll() -> Any:
            was_running, value = self.running(), None
            try:
                value = condition()
            finally:
                assert value or was_running, f"{self.name} exited with {self.popen.returncode}; expected {what}:\n{self.log()[-3000:]}"
            return value

        return wait_for(what, poll, seconds)

    def wait_for_log(self, pattern: str, count: int = 1, seconds: float = TIMEOUT) -> str:
        """Waits for the `count`th line that matches a regular expression, and returns it."""
        return str(self.wait_until(f"{pattern!r} in the log of {self.name}", lambda: self.lines(pattern)[count - 1 :], seconds)[0])

    def send_signal(self, number: int) -> None:
        if not self.group:
            self.popen.send_signal(number)
        # A group can outlive its leader. If another process has reused the leader's ID, the group no longer exists.
        elif self.running() or not Path(f"/proc/{self.pid}").exists():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, number)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.send_signal(signal.SIGCONT)

    def wait(self, seconds: float = TIMEOUT) -> int:
        return self.popen.wait(seconds)

    def stop(self, number: int = signal.SIGTERM, seconds: float = TIMEOUT) -> int:
        """Sends a signal and returns the exit code. Kills the process if it does not exit in time."""
        if self._popen is None:
            return 0
        self.send_signal(signal.SIGCONT)
        self.send_signal(number)
        try:
            return self.wait(seconds)
        except subprocess.TimeoutExpired:
            return self.kill()

    def kill(self) -> int:
        if self._popen is None:
            return 0
        self.send_signal(signal.SIGKILL)
        return self.wait()
