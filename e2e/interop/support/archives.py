"""Runs an archiver, and inspects and restores its archive."""

import json
import secrets
from pathlib import Path

from backup_support import fails, snapshot
from harness import Json, Member, Process, programs, wait_for
from processes import Variables


class GracefulProcess(Process):
    def __exit__(self, *_: object) -> None:
        assert self.stop() == 0, self.log()


class Archive:
    def __init__(self, work: Path, source: Member, url: str = "", env: Variables | None = None) -> None:
        self.work, self.source, self.url, self.env = work, source, url or work / secrets.token_hex(4), env
        self.key = work / secrets.token_hex(4)
        self.key.write_text(secrets.token_hex(32))
        self.key_flag = f"--encryption-key-file={self.key}"

    def spawn(self, *args: object, env: Variables | None = None) -> Process:
        log = self.work / f"archive-{secrets.token_hex(4)}.log"
        return GracefulProcess(log, programs.FAIRLEADCTL, *args, self.key_flag, env=env or self.env).spawn()

    def start(self, *flags: object, env: Variables | None = None, wait: bool = True) -> Process:
        command = "snapshot", "archive", f"--to={self.url}", "--name=prod", "--upload-interval=100ms"
        process = self.spawn(*self.source.client_flags(), *command, *flags, env=env)
        if wait:
            process.wait_for_log("archiving changes to")
        return process

    def spans(self, state: str = "recoverable") -> list[Json]:
        listed = json.loads(snapshot("list", self.url, "-w=json", env=self.env).stdout)
        return [span for span in listed.get("archive", []) if span["state"].startswith(state)]

    def wait_for(self, revision: int) -> None:
        wait_for(f"revision {revision} in the archive", lambda: [span["lastRevision"] >= revision for span in self.spans()[-1:]] == [True])

    def put(self, key: str, value: str = "value") -> int:
        revision = int(self.source.put(key, value)["header"]["revision"])
        self.wait_for(revision)
        return revision

    def restore(self, *flags: object) -> tuple[Member, Json]:
        """Returns a running member with the restored data, and the result of the command."""
        member = Member(self.work, "r" + secrets.token_hex(4))
        snapshot(
            "restore",
            self.url,
            self.key_flag,
            f"--data-dir={member.data}",
            f"--name={member.name}",
            f"--initial-cluster={member.name}={member.peer_url}",
            f"--initial-advertise-peer-urls={member.peer_url}",
            f"--result-file={self.work}/result",
            *flags,
            env=self.env,
        )
        return member.start(), json.loads((self.work / "result").read_text())

    def refuses(self, reason: str, *flags: object) -> str:
        message = fails(self.work, reason, "restore", self.url, self.key_flag, f"--data-dir={self.work}/refused", *flags, env=self.env)
        assert not list(self.work.glob("refused*"))
        return message

    def assert_current(self) -> None:
        with self.restore()[0] as member:
            assert member.call("maintenance/hashkv")["hash"] == self.source.call("maintenance/hashkv")["hash"]
