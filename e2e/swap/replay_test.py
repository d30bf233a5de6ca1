"""Entries that only etcd's WAL holds must have the outcome that they had on etcd. Members that differ must be found."""

import secrets
import signal

import pytest
from harness import Cluster, b64, programs, run, unb64, wait_for
from swapping import VERSIONS, etcd_cluster, replace


def keys_of(member, token):
    found = member.call("kv/range", {"key": b64("/"), "range_end": b64("0")}, token=token)
    return {unb64(item["key"]) for item in found.get("kvs", [])}


@pytest.mark.parametrize("version", VERSIONS)
def test_unusual_transactions_keep_their_outcome(work, version):
    (member,) = etcd_cluster(work, 1, version, ["--bcrypt-cost=4"])
    password = secrets.token_hex(8)
    member.ctl("role", "add", "app")
    member.ctl("role", "grant-permission", "app", "readwrite", "/app/", "--prefix")
    for user in "root", "app":
        member.ctl("user", "add", f"{user}:{password}")
        member.ctl("user", "grant-role", user, user)
    member.put("/app/", "kept")
    member.ctl("auth", "enable")
    member.restart("--backend-batch-interval=1h")

    def login(user):
        return member.call("auth/authenticate", {"name": user, "password": password})["token"]

    def send(name, *operations, **fields):
        put = {"request_put": {"key": b64(f"/app/{name}")}}
        member.request("POST", "/v3/kv/txn", {"success": [put, *operations], **fields}, headers={"Authorization": login("app")})

    def read_at(revision):
        return {"request_range": {"key": b64("/app/"), "revision": revision}}

    send("before a compaction", read_at(-1))
    send("below -1", read_at(-2))
    member.call("kv/compaction", {"revision": 3}, token=login("root"))
    send("after a compaction", {"request_txn": {"success": [read_at(-1)]}})
    for key, end in ("/app/x", "/a"), ("/app/", "/app/"), ("/other", "/app/x"):
        empty = {"key": b64(key), "range_end": b64(end)}
        send(f"delete {key}", {"request_delete_range": empty})
        send(f"read {key}", {"request_range": empty})
        for version_number in 0, 1:
            send(f"compare {key} {version_number}", compare=[{**empty, "target": "VERSION", "version": version_number}])
    expected = keys_of(member, login("root"))
    assert {"/app/", "/app/before a compaction", "/app/delete /app/x", "/app/compare /app/ 0"} < expected
    assert not {"/app/below -1", "/app/after a compaction", "/app/delete /other", "/app/compare /app/ 1"} & expected

    replace([member], stop=signal.SIGKILL)
    assert keys_of(member.ready(), login("root")) == expected


@pytest.mark.parametrize("behind", [1, 2])
def test_members_at_different_revisions_raise_the_alarm(work, behind):
    (source,) = etcd_cluster(work / "source", 1)
    for name in "older", "newer":
        source.put(name, "value")
        source.ctl("snapshot", "save", work / name)
    source.stop()
    cluster = Cluster(work, program=programs.etcd(), flags=["--corrupt-check-time=0s"])  # Copied settings often spell out this default.
    for number, member in enumerate(cluster):
        urls = f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}"
        snapshot = work / ("older" if number < behind else "newer")
        run(programs.etcd("etcdutl"), "snapshot", "restore", snapshot, f"--data-dir={member.data}", f"--name={member.name}", *urls)
    assert "does not have revision 3" in cluster.start().ctl("check", "migration", code=1).stdout
    replace(cluster)
    wait_for("the alarm", lambda: "CORRUPT" in cluster[0].ctl("alarm", "list").stdout, 60)
    assert not [line for member in cluster for line in member.lines("the migration from etcd is complete")]

    for member in cluster:
        member.ctl("alarm", "list")  # The member applies the alarm before it answers.
    cluster.kill()
    saves = [run(programs.FAIRLEADCTL, "snapshot", "save", work / f"{member.name}.db", f"--data-dir={member.data}") for member in cluster]
    assert ["CORRUPT" in save.stderr for save in saves] == [behind == 1, False, behind == 2]
