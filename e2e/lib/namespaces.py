"""Private namespaces, for tests that need fixed ports, change the network or mount file systems."""

import contextlib
import ctypes
import os
import subprocess
import sys
from collections.abc import Iterator

CLONE_FS = 0x200
CLONE_NEWNS = 0x20000
CLONE_NEWNET = 0x40000000


def isolate() -> None:
    """Re-executes a script in a new network namespace. Tests use the `private_network` fixture instead."""
    if os.environ.get("FAIRLEAD_ISOLATED") == "1":
        return
    privileged = subprocess.run(["unshare", "--net", "true"], stderr=subprocess.DEVNULL).returncode == 0
    inner = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, "-B", *sys.argv]
    os.execvpe(
        "unshare", ["unshare", *([] if privileged else ["--map-root-user"]), "--net", *inner], {**os.environ, "FAIRLEAD_ISOLATED": "1"}
    )


@contextlib.contextmanager
def namespace(kind: str) -> Iterator[None]:
    """Moves this thread, and the threads and processes that it starts, to a new "net" or "mnt" namespace."""
    flag, setup = {"net": (CLONE_NEWNET, "ip link set lo up"), "mnt": (CLONE_NEWNS, "mount --make-rprivate /")}[kind]
    libc = ctypes.CDLL(None, use_errno=True)
    # Entering a mount namespace resets the working directory.
    with open(f"/proc/thread-self/ns/{kind}") as original, contextlib.chdir("."):
        if libc.unshare(flag) != 0:
            raise OSError(ctypes.get_errno(), "cannot create a namespace; run pytest under `unshare --map-root-user --net --mount`")
        try:
            subprocess.run(setup.split(), check=True)
            yield
        finally:
            if libc.unshare(CLONE_FS) != 0 or libc.setns(original.fileno(), flag) != 0:
                raise OSError(ctypes.get_errno(), "cannot return to the original namespace")
