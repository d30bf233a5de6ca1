"""Private network namespaces, for tests that need fixed ports or change the network."""

import contextlib
import ctypes
import os
import subprocess
import sys
from collections.abc import Iterator

CLONE_NEWNET = 0x40000000


def isolate() -> None:
    """Re-executes a script in a new network namespace. Tests use the `private_network` fixture instead."""
    if os.environ.get("FAIRLEAD_ISOLATED") == "1":
        return
    privileged = subprocess.run(["unshare", "--net", "true"], stderr=subprocess.DEVNULL).returncode == 0
    inner = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, "-B", *sys.argv]
    os.execvpe("unshare", ["unshare", *([] if privileged else ["--map-root-user"]), "--net", *inner],
               {**os.environ, "FAIRLEAD_ISOLATED": "1"})


@contextlib.contextmanager
def network_namespace() -> Iterator[None]:
    """Moves this thread, and the threads and processes that it starts, to a new network with only a loopback interface."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot create a network namespace; run pytest under `unshare --map-root-user --net`")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            if libc.setns(original.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot return to the original network namespace")
