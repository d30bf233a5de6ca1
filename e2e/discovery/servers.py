"""Servers as processes that are not told who their peers are."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import urllib.request
from collections.abc import Sequence
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from members import PATIENCE, wait_for


class Server:
    """May be started again, on the same data. Its log has all its starts."""

    def __init__(self, work: pathlib.Path, name: str, client: str, peer: str) -> None:
        self.name = name
        self.url = f"http://{client}"
        self.peer_url = f"http://{peer}"
        self.data = work / f"{name}.data"
        self.log_path = work / f"{name}.log"
        self.log_path.touch()
        self.process: subprocess.Popen[bytes] | None = None
        self._command: list[str] = []
        self._variables: dict[str, str] = {}

    def start(self, program: Sequence[str], *flags: str, variables: dict[str, str] | None = None) -> "Server":
        self._command = [*program, "--name", self.name, "--data-dir", str(self.data), "--listen-client-urls", self.url,
                         "--advertise-client-urls", self.url, "--listen-peer-urls", self.peer_url,
                         "--initial-advertise-peer-urls", self.peer_url, *flags]
        self._variables = variables or {}
        return self.start_again()

    def start_again(self) -> "Server":
        assert self.process is None or self.process.poll() is not None, f"{self.name} runs"
        environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD_")} | self._variables
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(self._command, stdout=log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                                            env=environment)
        return self

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def log(self) -> str:
        return self.log_path.read_text(errors="replace")

    def records(self) -> list[dict[str, Any]]:
        """The lines of the log, but those that a kill has cut short."""
        found = []
        for line in self.log().splitlines():
            with contextlib.suppress(ValueError):
                found.append(json.loads(line))
        return found

    def check_running(self) -> None:
        assert self.process is not None
        if self.process.poll() is not None:
            raise AssertionError(f"{self.name} ended with {self.process.returncode}:\n{self.log()[-1500:]}")

    def serves(self) -> bool:
        self.check_running()
        with urllib.request.urlopen(self.url + "/health", timeout=5) as reply:
            return bool(json.loads(reply.read())["health"] == "true")

    def ready(self) -> "Server":
        wait_for(f"{self.name} to serve", self.serves)
        return self

    def says(self, text: str) -> "Server":
        def has_said() -> bool:
            self.check_running()
            return text in self.log()

        wait_for(f"{self.name} to say {text!r}", has_said)
        return self

    def last_words(self) -> str:
        """The error of a server that ends by itself, with code 1."""
        assert self.process is not None
        code = self.process.wait(PATIENCE)
        assert code == 1, f"{self.name} ended with {code}:\n{self.log()[-1500:]}"
        return str(self.records()[-1]["error"])
