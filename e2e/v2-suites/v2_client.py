"""What etcdctl_test.py and ctdb_test.py share: members of the `etcd` in PATH, and the `etcdctl` in PATH with the v2 API."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request
from typing import Any, ClassVar

from members import PATIENCE, Json, Member, wait_for
from ports import free_ports

# A busy machine must not fail a command.
TIMEOUTS = ("--timeout", "60s", "--total-timeout", "120s")


def get(url: str) -> Json:
    with urllib.request.urlopen(url, timeout=PATIENCE) as reply:
        answer: Json = json.loads(reply.read())
        return answer


def stop(process: subprocess.Popen[Any]) -> None:
    with process:
        process.kill()


class ClusterCase(unittest.TestCase):
    """The tests of a class share `size` members."""

    size: ClassVar[int] = 1
    work: ClassVar[pathlib.Path]
    members: ClassVar[list[Member]]
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        cls.work = pathlib.Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, cls.work)
        cls.members = [cls.new_member(f"m{n}") for n in range(cls.size)]
        cls.start_members(",".join(f"{member.name}={member.peer_url}" for member in cls.members))

    @classmethod
    def new_member(cls, name: str) -> Member:
        member = Member(cls.work, name, *free_ports(2))
        cls.addClassCleanup(lambda: print(f"the log of {name}:\n{member.log()}") if member.log_path.exists() else None)
        cls.addClassCleanup(member.close)
        return member

    @classmethod
    def start_members(cls, cluster: str) -> None:
        for member in cls.members:
            member.start(pathlib.Path("etcd"), cluster)
        for member in cls.members:
            cls.await_published(member.ready())

    @classmethod
    def await_published(cls, member: Member) -> None:
        wait_for("the members' URLs", lambda: all(m["clientURLs"] for m in get(member.url + "/v2/members")["members"]))

    def leader(self) -> Member:
        return next(member for member in self.members if member.name == get(self.members[0].url + "/v2/members/leader")["name"])

    def start_ctl(self, *words: str) -> subprocess.Popen[str]:
        endpoints = ",".join(member.url for member in self.members)
        process = subprocess.Popen(["etcdctl", "--endpoints", endpoints, *TIMEOUTS, *words], env={**os.environ, "ETCDCTL_API": "2"},
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(stop, process)
        return process

    def ctl(self, *words: str, code: int = 0, stdin: str = "") -> str:
        """What it prints, without the last newline. The index at the end of an error is left out: the servers' first ones differ."""
        process = self.start_ctl(*words)
        text, _ = process.communicate(stdin, PATIENCE)
        self.assertEqual(process.returncode, code, f"etcdctl {' '.join(words)}: {text}")
        return re.sub(r" \[\d+\]$", "", text.removesuffix("\n"))
