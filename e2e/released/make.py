#!/usr/bin/env python3
"""Generates the test data of a release: `make.py BIN_DIR OUT_DIR`. add.sh runs it.

Each case is an archive of data directories and a JSON file with the content that the release reported.
No password is stored, because the tests sign their own token.
"""

import base64
import gzip
import json
import pathlib
import secrets
import subprocess
import sys
import tempfile
import urllib.request

from content import content, root_token, same_everywhere
from harness import Member, b64, call, isolate, wait_for

# A few hundred of these values trigger a checkpoint, and they compress well.
TEXT = "The quick brown fox jumps over the lazy dog. " * 90


def put(url: str, key: str, value: str, lease: int = 0, token: str = "") -> int:
    return int(call(url, "kv/put", {"key": b64(key), "value": b64(value), "lease": lease}, token)["header"]["revision"])


def fill(url: str, token: str = "") -> None:
    """Makes every kind of change that a client can make to keys and leases."""
    for lease in (0x11, 0x22):
        call(url, "lease/grant", {"ID": lease, "TTL": 36000}, token)
    call(url, "lease/grant", {"ID": 0x33, "TTL": 36000}, token)
    for i in range(12):
        put(url, f"/app/{i:02}", f"first {i}", token=token)
    put(url, "/app/ключ ☃", "a key in UTF-8", token=token)
    put(url, "/leased/a", "with a lease", 0x11, token)
    put(url, "/leased/b", "with a lease", 0x11, token)
    put(url, "/leased/gone", "its lease is revoked", 0x33, token)
    for i in range(0, 12, 3):
        put(url, f"/app/{i:02}", f"second {i}", token=token)
    call(
        url,
        "kv/txn",
        {
            "compare": [{"key": b64("/app/01"), "target": "VALUE", "result": "EQUAL", "value": b64("first 1")}],
            "success": [
                {"request_put": {"key": b64("/txn/x"), "value": b64("1")}},
                {"request_put": {"key": b64("/txn/y"), "value": b64("2")}},
                {"request_delete_range": {"key": b64("/app/02")}},
            ],
            "failure": [{"request_put": {"key": b64("/txn/wrong"), "value": b64("1")}}],
        },
        token,
    )
    put(url, "/app/02", "created again", token=token)
    call(url, "kv/deleterange", {"key": b64("/app/1"), "range_end": b64("/app/2")}, token)
    call(url, "lease/revoke", {"ID": 0x33}, token)


def checkpoints(member: Member) -> float:
    return member.metrics().get("fairlead_checkpoints_total", 0)


def public_snapshot(url: str) -> bytes:
    """Returns the file that etcdctl's `snapshot save` would write."""
    request = urllib.request.Request(url + "/v3/maintenance/snapshot", b"{}", {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=300) as reply:
        return b"".join(base64.b64decode(json.loads(line)["result"].get("blob", "")) for line in reply)


class Maker:
    def __init__(self, programs: pathlib.Path, out: pathlib.Path, work: pathlib.Path) -> None:
        self.programs, self.out, self.work = programs, out, work
        self.server = programs / "fairlead"

    def archive(self, case: str, members: list[Member]) -> None:
        """The archive is sparse, because log segments are mostly empty."""
        subprocess.run(
            [
                "tar",
                "-C",
                str(self.work),
                "--sparse",
                "--hole-detection=raw",
                "--sort=name",
                "--owner=0",
                "--group=0",
                "--numeric-owner",
                "-I",
                "gzip -9n",
                "-cf",
                str(self.out / f"{case}.tar.gz"),
                *[member.data.name for member in members],
            ],
            check=True,
        )

    def save_content(self, case: str, found: object) -> None:
        (self.out / f"{case}.json").write_text(json.dumps(found, indent=1, ensure_ascii=False) + "\n")

    def log_only(self) -> None:
        """Kills a member that has only its initial checkpoint, so all writes are in the log."""
        member = Member(self.work, "log", program=self.server, port=2379, peer_port=2380).start()
        wait_for("the first checkpoint", lambda: checkpoints(member) == 1)
        fill(member.url)
        alone = checkpoints(member) == 1
        member.kill()
        assert alone, "a second checkpoint was written because the machine is too busy; try again"
        self.archive("log", [member])
        member.spawn()  # The content is read after archiving, because computing the hash writes a checkpoint.
        self.save_content("log", content(member.ready().url))
        member.kill()

    def checkpoint(self) -> None:
        """Creates segments, a compaction and a log tail, and saves a public snapshot."""
        member = Member(self.work, "checkpoint", program=self.server, port=2379, peer_port=2380)
        member.start("--fairlead-checkpoint-tail", "1MiB", "--fairlead-log-segment", "1MiB")
        fill(member.url)
        for i in range(400):
            middle = put(member.url, f"/bulk/{i % 150:03}", f"{i} {TEXT}")
        call(member.url, "kv/compaction", {"revision": middle - 120, "physical": True})
        before = checkpoints(member)
        for i in range(300):
            put(member.url, f"/bulk/{i % 60:03}", f"{i} again {TEXT}")
        wait_for("a checkpoint", lambda: checkpoints(member) > before)
        put(member.url, "/last", "in the log, behind the checkpoint")
        found = content(member.url)
        (self.out / "snapshot.db.gz").write_bytes(gzip.compress(public_snapshot(member.url), 9, mtime=0))
        member.stop()
        self.save_content("checkpoint", found)
        self.archive("checkpoint", [member])

    def three(self) -> None:
        """Kills three members that have users and a removed member."""
        secret = secrets.token_bytes(32)
        key = self.work / "secret"
        key.write_bytes(secret)
        members = [Member(self.work, f"m{i}", program=self.server, port=2379 + 10 * i, peer_port=2380 + 10 * i) for i in (1, 2, 3)]
        cluster = ",".join(f"{m.name}={m.peer_url}" for m in members)
        for member in members:
            member.initial_cluster = cluster
            member.spawn("--auth-token", f"jwt,priv-key={key},sign-method=HS256", "--fairlead-log-segment", "1MiB")
        for member in members:
            member.ready()
        url = members[0].url
        # The addition is rejected until the members have been connected for a while.
        learner = {"peerURLs": ["http://127.0.0.1:9"], "isLearner": True}
        added = wait_for("a healthy cluster", lambda: call(url, "cluster/member/add", learner))["member"]["ID"]
        call(url, "cluster/member/remove", {"ID": added})
        for name, options in (("root", {"no_password": True}), ("reader", {"no_password": True})):
            call(url, "auth/user/add", {"name": name, "options": options})
        call(url, "auth/user/add", {"name": "alice", "password": secrets.token_hex(16)})
        for role in ("root", "app"):
            call(url, "auth/role/add", {"name": role})
        call(url, "auth/role/grant", {"name": "app", "perm": {"permType": "READWRITE", "key": b64("/app/"), "range_end": b64("/app0")}})
        call(url, "auth/role/grant", {"name": "app", "perm": {"permType": "READ", "key": b64("/txn/x")}})
        call(url, "auth/user/grant", {"user": "root", "role": "root"})
        call(url, "auth/user/grant", {"user": "alice", "role": "app"})
        call(url, "auth/enable")
        token = root_token(url, secret)
        fill(members[1].url, token)
        self.save_content("three", same_everywhere([m.url for m in members], token))
        for member in members:
            member.kill()
        self.archive("three", members)


def main() -> None:
    isolate()
    programs, out = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve()
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="fairlead-released-") as work:
        maker = Maker(programs, out, pathlib.Path(work))
        maker.log_only()
        maker.checkpoint()
        maker.three()
    print(f"{sum(f.stat().st_size for f in out.iterdir())} bytes in {out}")


if __name__ == "__main__":
    main()
