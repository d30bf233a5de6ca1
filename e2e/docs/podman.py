"""A terminal in the checkout in which `docker` runs Podman, with a store and networks of its own."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from harness import ROOT, run
from namespaces import namespace
from steps import Shell


@contextlib.contextmanager
def docker_shell(work: Path) -> Iterator[Shell]:
    env = {"PATH": f"{ROOT}/e2e/docs/docker:{os.environ['PATH']}", "FAIRLEAD_DOCKER": work / "docker"}
    shell = Shell(work, ["env", f"--chdir={ROOT}"], work / "terminal", env)
    with namespace("net"), namespace("mnt"):
        # Podman keeps the machine's networks here, and the end of another test would remove them.
        for directory in "/etc/containers/networks", "/run/containers":
            os.makedirs(directory, exist_ok=True)
            run("mount", "-t", "tmpfs", "tmpfs", directory)
        try:
            yield shell
        finally:
            shell.run("docker end-of-test")
