"""Starts etcd and Fairlead with the same flags, so that a test can compare them."""

import itertools
from pathlib import Path
from typing import Any

from harness import Member, free_port, programs

KINDS = ("etcd", "fairlead")
_counter = itertools.count()


def server_program(kind: str) -> Path:
    return programs.etcd() if kind == "etcd" else programs.FAIRLEAD


def unique_name(prefix: str) -> str:
    return f"{prefix}-{next(_counter)}"


def start_member(work: Path, *flags: object, kind: str = "fairlead") -> Member:
    """Starts a single-member cluster in a new subdirectory. All such members have the same name, which appears in responses."""
    return Member(work / unique_name(kind), program=server_program(kind), flags=flags).start()


def start_pair(work: Path, *flags: object) -> list[Member]:
    return [start_member(work, *flags, kind=kind) for kind in KINDS]


def start_with_tls_port(work: Path, *flags: object, **options: Any) -> tuple[Member, str]:
    """Starts a member that listens on an HTTPS URL in addition to its HTTP URL. Returns the member and the HTTPS URL."""
    member, url = Member(work, unique_name("tls"), flags=flags, **options), f"https://127.0.0.1:{free_port()}"
    member.flags.append(f"--listen-client-urls={member.url},{url}")
    return member.start(), url


def port_of(url: str) -> int:
    return int(url.rpartition(":")[2])
