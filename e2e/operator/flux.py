"""Runs the controllers of Flux on this machine, and serves them a Git repository."""

import contextlib
import http.server
import os
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import yaml
from harness import ROOT, Json, Process, free_port, programs, run
from kube import Namespace, kubectl

CONTROLLERS = ("source-controller", "kustomize-controller", "helm-controller")


def _definitions() -> list[str]:
    """Returns kubectl's flags for the CRDs, which are part of the controllers' Go modules."""
    modules = " ".join(f"github.com/fluxcd/{name}" for name in CONTROLLERS)
    script = f"need_go; cd {ROOT}/e2e/kube/modules/flux; go mod download {modules}; go list -m -f '{{{{.Dir}}}}' {modules}"
    return [f"--filename={folder}/config/crd/bases" for folder in str(programs.from_dev(script)).splitlines()]


@contextlib.contextmanager
def controllers(here: Namespace, work: Path, logs: Path) -> Iterator[None]:
    """Runs Flux for the objects in this namespace. On exit it deletes those objects, and thus whatever Flux has installed."""
    definitions, storage = _definitions(), f"127.0.0.1:{free_port()}"
    (work / "artifacts").mkdir()
    flags = {
        "source-controller": [f"--storage-path={work}/artifacts", f"--storage-addr={storage}", f"--storage-adv-addr={storage}"],
        "kustomize-controller": ["--requeue-dependency=2s"],
    }
    common = ["--metrics-addr=0", "--health-addr=0", "--watch-all-namespaces=false"]
    with contextlib.ExitStack() as stack:
        kubectl("apply", "--server-side", *definitions)
        stack.callback(kubectl, "delete", "--timeout=300s", *definitions)
        kubectl("wait", "--for=condition=Established", "--timeout=300s", *definitions)
        for name in CONTROLLERS:
            command = [programs.go_program("flux", name), *common, *flags.get(name, [])]
            stack.enter_context(Process(logs / f"{name}.log", *command, env={"RUNTIME_NAMESPACE": here.name}).spawn())
        # These kinds have finalizers, which only the running controllers remove.
        for kinds in ("gitrepositories,helmcharts", "helmreleases", "kustomizations"):
            stack.callback(here, "delete", kinds, "--all", "--timeout=300s")
        yield


class Repository:
    def __init__(self, folder: Path, url: str) -> None:
        self.folder, self.url = folder, url

    def write(self, path: str, *manifests: Json) -> None:
        (self.folder / path).parent.mkdir(exist_ok=True)
        (self.folder / path).write_text(yaml.safe_dump_all(manifests))

    def commit(self) -> str:
        """Commits all files, and returns the revision as Flux writes it."""
        self._git("add", "--all")
        self._git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=Change")
        return f"main@sha1:{self._git('rev-parse', 'HEAD').strip()}"

    def _git(self, *words: str) -> str:
        return str(run("git", "-C", self.folder, *words, env={"GIT_CONFIG_GLOBAL": os.devnull}).stdout)


@contextlib.contextmanager
def repository(folder: Path) -> Iterator[Repository]:
    """Creates a repository, and lets clients fetch it by Git's HTTP protocol."""
    run("git", "init", "--initial-branch=main", folder)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.answer("advertisement", b"001e# service=git-upload-pack\n0000", b"", "--advertise-refs")

        def do_POST(self) -> None:
            self.answer("result", b"", self.rfile.read(int(self.headers["Content-Length"])))

        def answer(self, kind: str, prefix: bytes, wanted: bytes, *flags: str) -> None:
            command = ["git", "upload-pack", "--stateless-rpc", *flags, str(folder)]
            body = prefix + subprocess.run(command, input=wanted, capture_output=True, check=False).stdout
            self.send_response_only(200)
            self.send_header("Content-Type", f"application/x-git-upload-pack-{kind}")
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield Repository(folder, f"http://127.0.0.1:{server.server_port}/site.git")
        finally:
            server.shutdown()
