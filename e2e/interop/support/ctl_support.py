"""Functions shared by the tests of fairleadctl."""

import concurrent.futures
import contextlib
import http.client
import http.server
import json
import re
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from harness import TIMEOUT, Cluster, Json, Member, Response, programs, run, wait_for

CTL = programs.FAIRLEADCTL
FORMATS = ["simple", "fields", "json", "protobuf", "table"]


def ctl(target: Member | Cluster | str, *args: object, program: Path = CTL, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Runs a client against a member, a cluster or a list of endpoints, with timeouts that suit a busy machine."""
    flags = [f"--endpoints={target}"] if isinstance(target, str) else target.client_flags()
    return run(program, *flags, "--dial-timeout=20s", "--command-timeout=60s", *args, **options)


def commands(program: Path, *parent: str) -> list[str]:
    """Returns the commands and subcommands that the program's help lists, such as "lease" and "lease grant"."""
    found: list[str] = []
    in_list = False
    for line in run(program, *parent, "--help", code=None).stdout.splitlines():
        if re.match(r".*[Cc]ommands:?$", line.strip()):
            in_list = True
        elif re.match(r"(Global )?(Flags|Options|Usage|FLAGS)\b", line):
            in_list = False
        elif in_list and (match := re.match(r"  ([a-z][a-z-]+) ", line)):
            found += [f"{parent[0]} {match[1]}"] if parent else [match[1], *commands(program, match[1])]
    return found


def start_in(directory: Path | str, **options: Any) -> Member:
    """Starts a member on DIRECTORY/data, which may have been restored from a snapshot."""
    member = Member(Path(directory), **options)
    member.data = Path(directory, "data")
    return member.start()


def add_member(cluster: Cluster, *flags: str) -> Member:
    """Adds a member without starting it. A new leader rejects this for a few seconds, so the command is retried."""
    endpoints, member = cluster.endpoints, cluster.new_member()
    member.flags.append("--initial-cluster-state=existing")
    wait_for("member add", lambda: ctl(endpoints, "member", "add", member.name, f"--peer-urls={member.peer_url}", *flags))
    return member


def send_many(member: Member, method: str, bodies: Iterable[Json]) -> None:
    """Calls the JSON gateway once for each body, over a single connection. Raises CallError at the first error."""
    with contextlib.closing(http.client.HTTPConnection(member.address, timeout=TIMEOUT)) as connection:
        for body in bodies:
            connection.request("POST", f"/v3/{method}", json.dumps(body))
            response = connection.getresponse()
            Response(response.status, response.read(), response.headers).check()


@contextlib.contextmanager
def repeating(*actions: Callable[[], object]) -> Iterator[None]:
    """Calls each action in a loop on its own thread until the block exits, then raises any exception from an action."""
    stop = threading.Event()

    def repeat(action: Callable[[], object]) -> None:
        while not stop.is_set():
            action()

    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        results = pool.map(repeat, actions)
        try:
            yield
        finally:
            stop.set()
        list(results)


def shared_library(path: Path, source: str) -> Path:
    """Compiles C source code for use with LD_PRELOAD."""
    run("cc", "-shared", "-fPIC", "-x", "c", "-o", path, "-", input=source)
    return path


Request = http.server.BaseHTTPRequestHandler
Reply = tuple[int, dict[str, str], bytes]


@contextlib.contextmanager
def http_server(respond: Callable[[Request, bytes], Reply | None]) -> Iterator[str]:
    """Yields the URL of a mock server. `respond` returns the status, headers and body, or None to close the connection."""

    class Handler(Request):
        def do_GET(self) -> None:
            if reply := respond(self, self.rfile.read(int(self.headers.get("Content-Length", 0)))):
                status, headers, body = reply
                self.send_response(status)
                for name, value in {**headers, "Content-Length": str(len(body))}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

        do_PUT = do_POST = do_DELETE = do_GET

        def log_message(self, *_: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
