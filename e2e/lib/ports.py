#!/usr/bin/env python3
"""Ports that nobody listens on: free_ports(N) for programs in Python, `ports.py N` prints them for scripts.

A port must stay free until its server starts, while that server is down, and where a test wants nobody to answer. So the ports lie below
those that the kernel gives away, and tests that run side by side take them in turn, by a counter in a file."""
import fcntl
import os
import socket
import sys

PORTS = range(24000, 30000)
# One for each user, and user namespaces have a root of their own.
COUNTER = f"/tmp/fairlead-ports-{os.getuid()}-{os.stat('/proc/self/ns/user').st_ino}"


def is_free(port: int) -> bool:
    with socket.socket() as s:
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count: int) -> list[int]:
    """Distinct ones."""
    found: list[int] = []
    with open(os.open(COUNTER, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b") as counter:
        fcntl.flock(counter, fcntl.LOCK_EX)
        at = int.from_bytes(counter.read(4), "big")
        for _ in PORTS:
            if len(found) == count:
                os.pwrite(counter.fileno(), at.to_bytes(4, "big"), 0)
                return found
            at = (at + 1) % len(PORTS)
            if is_free(PORTS[at]):
                found.append(PORTS[at])
    raise OSError(f"there are no {count} free ports from {PORTS[0]} to {PORTS[-1]}")


if __name__ == "__main__":
    print(*free_ports(int(sys.argv[1])))
