"""`fairlead-operator local` as a child process of a test."""

import json
import os
import pathlib
import subprocess

from harness import TIMEOUT, CallError, Json, Process, request


def process_of(pod: Json) -> int:
    """Returns the process ID of the pod's first container, or 0 if it is not running."""
    statuses = pod["status"].get("containerStatuses", [{}])
    return int(statuses[0].get("containerID", "0").removeprefix("process://"))


class LocalMode:
    """Runs within a `with` block, on a free port, as the user who owns `work`."""

    def __init__(self, bin_dir: pathlib.Path, work: pathlib.Path, *flags: str) -> None:
        self.bin_dir, self.directory, self.log = bin_dir, work / "node", work / "output"
        self.kubeconfig = self.directory / "kubeconfig"
        self._child = Process(
            self.log,
            bin_dir / "fairlead-operator",
            "local",
            "--port=0",
            f"--dir={self.directory}",
            *flags,
            user=work.stat().st_uid,
            cwd=work,
        ).spawn()
        self.process = self._child.popen

    def __enter__(self) -> "LocalMode":
        self._child.wait_until("the API server", self.kubeconfig.exists)
        self.url = str(json.loads(self.kubeconfig.read_text())["clusters"][0]["cluster"]["server"])
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        with self._child:
            self._child.wait()

    def text(self, method: str, path: str, body: Json | None = None, **headers: str) -> str:
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Content-Type": content_type, **headers}
        return request(method, self.url + path, body or None, headers=headers, timeout=TIMEOUT).check().text

    def get(self, path: str, **headers: str) -> Json:
        return dict(json.loads(self.text("GET", path, None, **headers)))

    def fairleadctl(self, cluster: str, *words: str) -> str:
        """Runs fairleadctl with the generated environment file. `cluster` is NAME.NAMESPACE."""
        variables = self.directory / "clients" / f"{cluster}.env"
        run = subprocess.run(
            ["sh", "-c", '. "$0" && exec "$@"', variables, self.bin_dir / "fairleadctl", *words],
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            env={"PATH": os.defpath},
        )
        if run.returncode != 0:
            raise CallError(run.returncode, run.stderr)
        return run.stdout
