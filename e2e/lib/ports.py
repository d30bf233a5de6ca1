#!/usr/bin/env python3
"""Allocates unused TCP ports. Shell scripts run `ports.py COUNT`.

A port must stay free until its server starts and while that server is down. The ports are therefore below the kernel's ephemeral range,
and parallel tests share a counter in a locked file."""
import fcntl
import os
import socket
import sys

PORTS = range(24000, 30000)
# Each user has a counter. The name includes the user namespace, because any user can be root in one.
COUNTER = f"/tmp/fairlead-ports-{os.getuid()}-{os.stat('/proc/self/ns/user').st_ino}"


def is_free(port: int) -> bool:
    with socket.socket() as s:
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count: int) -> list[int]:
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
    raise OSError(f"cannot find {count} free ports from {PORTS[0]} to {PORTS[-1]}")


def free_port() -> int:
    return free_ports(1)[0]


if __name__ == "__main__":
    print(*free_ports(int(sys.argv[1])))
