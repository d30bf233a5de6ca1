"""An S3 server with fault injection, and functions that run the backup commands of fairleadctl."""

import contextlib
import json
import re
import secrets
import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from ctl_support import CTL, Reply, Request, http_server
from harness import TIMEOUT, Member, Process, free_port, is_listening, programs, request, run

EXIT_CODES = {
    "Unreachable": 2,
    "WrongKey": 3,
    "Damaged": 3,
    "ClusterUnavailable": 5,
    "AccessDenied": 6,
    "StoreFull": 6,
    "DiskFull": 6,
    "InvalidArgument": 128,
}


class Bucket:
    """A running versitygw server with a bucket named "backups". `env` holds the variables that a client needs."""

    def __init__(self, work: Path, *flags: object, scheme: str = "http") -> None:
        self.root = work / "s3"
        (self.root / "backups").mkdir(parents=True)
        self.port, access, secret = free_port(), "A" + secrets.token_hex(8), secrets.token_hex(16)
        self.url = f"{scheme}://127.0.0.1:{self.port}"
        self.env = {"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret, "AWS_ENDPOINT_URL": self.url}
        server = Process(
            work / "s3.log",
            programs.go_program("versitygw", "versitygw"),
            "--port",
            f"127.0.0.1:{self.port}",
            *flags,
            "posix",
            self.root,
            env={"ROOT_ACCESS_KEY": access, "ROOT_SECRET_KEY": secret},
        )
        server.spawn().wait_until("the S3 server to listen", lambda: is_listening(self.port))

    def files(self) -> list[str]:
        """Returns the object keys, without the server's temporary files."""
        top = self.root / "backups"
        return sorted(str(path.relative_to(top)) for path in top.rglob("*") if path.is_file() and ".sgwtmp" not in path.parts)

    @contextlib.contextmanager
    def proxy(self, inject: Callable[[Request], tuple[int, str] | str | None]) -> Iterator[dict[str, str]]:
        """Yields the variables for reaching the bucket through a reverse proxy, which also works as a forward proxy.

        For each request, `inject` returns an HTTP status and S3 error code, None to forward it, or "lost" to forward it and drop
        the response.
        """

        def respond(incoming: Request, body: bytes) -> Reply | None:
            fault = inject(incoming)
            if isinstance(fault, tuple):
                return fault[0], {}, f"<Error><Code>{fault[1]}</Code></Error>".encode()
            # The signature covers the Host header, so the headers are forwarded unchanged.
            response = request(
                incoming.command,
                self.url + re.sub("^http://[^/]*", "", incoming.path),
                body,
                headers=dict(incoming.headers.items()),
                timeout=TIMEOUT,
            )
            headers = {k: v for k, v in response.headers.items() if k.lower() not in ("content-length", "connection", "date", "server")}
            return None if fault == "lost" else (response.status, headers, response.body)

        with http_server(respond) as url:
            yield {**self.env, "AWS_ENDPOINT_URL": url}


def snapshot(*args: object, prefix: Sequence[str] = (), **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs `fairleadctl snapshot`. `prefix` is a wrapper command such as faketime."""
    return run(*prefix, CTL, "--command-timeout=60s", "snapshot", *args, **options)


def save(member: Member, to: object, *args: object, **options: Any) -> subprocess.CompletedProcess[str]:
    return snapshot("save", "--endpoints", member.url, "--to", to, *args, **options)


def fails(work: Path, reason: str, *args: object, stderr: str = "", **options: Any) -> str:
    """Checks that a snapshot command fails with `reason` and prints the pattern `stderr`. Returns the message in its result file."""
    file = work / f"result-{secrets.token_hex(4)}"
    done = snapshot(*args, "--result-file", file, code=EXIT_CODES.get(reason, 1), **options)
    result = json.loads(file.read_text())
    assert result["reason"] == reason and re.search(stderr, done.stderr), (result, done)
    assert file.stat().st_size <= 4096, "Kubernetes truncates longer termination messages"
    return str(result["message"])
