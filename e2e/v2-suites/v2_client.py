"""Runs etcdctl 3.5 with the v2 API, and inspects a cluster through that API."""

import json
import re
import shlex
import subprocess
from pathlib import Path

from harness import TIMEOUT, Cluster, Json, Member, Process, programs, request, run, wait_for

SERVER_ERROR = 4  # etcdctl's exit code


def get(url: str) -> Json:
    return dict(request("GET", url, timeout=TIMEOUT).check().json())


def wait_for_client_urls(member: Member) -> None:
    wait_for("the members' URLs", lambda: all(m["clientURLs"] for m in get(member.url + "/v2/members")["members"]))


def kill_leader(cluster: Cluster, leader: Member) -> None:
    assert get(leader.url + "/v2/members/leader")["name"] == leader.name
    leader.kill()
    wait_for("a new leader", lambda: all(get(m.url + "/v2/members/leader")["name"] != leader.name for m in cluster.running()))
    for member in cluster.running():
        member.ready()


class Etcdctl:
    def __init__(self, work: Path, endpoints: str) -> None:
        self.log = work / "etcdctl.log"
        self.command = [
            "env",
            "ETCDCTL_API=2",
            programs.etcd("etcdctl", "3.5"),
            "--endpoints",
            endpoints,
            "--timeout",
            "60s",
            "--total-timeout",
            "120s",
        ]  # the machine may be busy

    def start(self, *words: str) -> subprocess.Popen[str]:
        return Process(self.log, *self.command, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).spawn().popen

    def __call__(self, *words: str, code: int = 0, stdin: str = "") -> str:
        """Returns the output without its last newline. An error's index is removed, because the servers start at different indexes."""
        text = run(*self.command, *words, code=code, input=stdin, stderr=subprocess.STDOUT).stdout
        return re.sub(r" \[\d+\]$", "", text.removesuffix("\n"))

    def prints(self, command: str, text: str = "", code: int = 0) -> None:
        output = self(*shlex.split(command), code=code)
        assert output == text, f"{command}: printed {output!r}, not {text!r}"

    def fails(self, command: str, error: str) -> None:
        self.prints(command, "Error:  " + error, SERVER_ERROR)

    def reply(self, command: str) -> Json:
        return dict(json.loads(self("-o", "json", *shlex.split(command))))

    def index_of(self, command: str) -> int:
        return int(self.reply(command)["node"]["modifiedIndex"])
