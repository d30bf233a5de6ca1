"""The nodes of e2e/kube, images for them, and a client that writes in the background."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness import ROOT, CallError, run, wait_for

STATE = Path(os.environ["FAIRLEAD_STATE"])
FAIRLEAD_TAG = os.environ["FAIRLEAD_TAG"]


@contextlib.contextmanager
def nodes(count: int, **variables: object) -> Iterator[None]:
    try:
        run(ROOT / "e2e/kube/up.sh", count, env=variables, timeout=600)
        yield
    finally:
        shutil.copytree(STATE / "log", ROOT / "build/log/swap/kube", dirs_exist_ok=True)
        run(ROOT / "e2e/kube/down.sh", env=variables)


def import_images(*archives: Path) -> None:
    for socket in STATE.glob("n*/containerd.sock"):
        for archive in archives:
            run("ctr", "-a", socket, "-n", "k8s.io", "images", "import", archive)


def make_image(work: Path, names: list[str], *programs: Path) -> Path:
    """Packs static programs into an image in the shape of etcd's and Kubernetes' own, and returns its archive."""
    root = work / names[0].replace("/", "-").replace(":", "-")
    (root / "usr/local/bin").mkdir(parents=True)
    for program in programs:
        shutil.copy(program, root / "usr/local/bin")
        # conda-forge's programs use no library, but still name the dynamic loader.
        for loader in re.findall(r"interpreter: /(.*)]", run("readelf", "--program-headers", program).stdout):
            (root / loader).parent.mkdir(exist_ok=True)
            shutil.copy(f"/{loader}", root / loader)
    archive = root.with_name(root.name + ".tar")
    flags = [f"--name={name}" for name in names]
    run(sys.executable, "-B", ROOT / "packaging/image/mkimage.py", *flags, "--root", root, "--out", archive, "--env=PATH=/usr/local/bin")
    shutil.rmtree(root)
    return archive


def kubectl(kubeconfig: Path, *args: object, **options: Any) -> subprocess.CompletedProcess[Any]:
    return run(os.environ["KUBECTL"], "--kubeconfig", kubeconfig, *args, **options)


class Writer(threading.Thread):
    """Calls `write` with new names, and remembers those that were acknowledged."""

    def __init__(self, write: Callable[[str], object]) -> None:
        super().__init__(daemon=True)
        self.write = write
        self.acknowledged: list[str] = []
        self.longest_pause = 0.0
        self._stopping = threading.Event()
        self.start()

    def run(self) -> None:
        last, number = time.monotonic(), 0
        while not self._stopping.wait(0.1):
            number += 1
            with contextlib.suppress(CallError, OSError):
                self.write(f"item-{number}")
                self.acknowledged.append(f"item-{number}")
                self.longest_pause, last = max(self.longest_pause, time.monotonic() - last), time.monotonic()

    def wait_for_more(self) -> None:
        count = len(self.acknowledged)
        wait_for("more writes", lambda: len(self.acknowledged) > count + 20, 600)

    def stop(self) -> set[str]:
        self._stopping.set()
        self.join()
        print(f"\n     {len(self.acknowledged)} writes were acknowledged; the longest pause was {self.longest_pause:.1f} s")
        return set(self.acknowledged)
