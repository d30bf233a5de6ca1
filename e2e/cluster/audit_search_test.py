"""`fairleadctl audit`, and `fairleadctl history` after a compaction."""

import json
import secrets

from audit_test import enable_auth, history, log_of, start
from harness import b64, wait_for


def audit(member, *flags, code=0):
    return json.loads(member.ctl("audit", "-w=json", *flags, code=code).stdout)


def compact(member, *flags):
    revision = json.loads(member.ctl(*flags, "put", "other", "", "-w=json").stdout)["header"]["revision"]
    member.ctl(*flags, "compaction", revision, "--physical")


def events(member, key, *flags):
    return [(entry["revision"], entry["event"], entry["operation"], entry.get("certain")) for entry in history(member, key, *flags)]


def test_history_finds_compacted_changes_by_key_and_by_range(work):
    cluster = start(work, size=3)
    key = 'shop/"ü"'
    cluster[0].put(key, "1")
    cluster[1].ctl("del", key)
    cluster[2].put(key, "2")
    cluster[0].ctl("del", "shop/", "--prefix")
    for _ in range(2):  # These deletions did not find the key.
        cluster[1].put(f"{key}2", "")
        cluster[2].ctl("del", "shop/", "--from-key")
    compact(cluster[0])
    compacted = [
        (5, "delete", "KV/DeleteRange", False),
        (4, "put", "KV/Put", True),
        (3, "delete", "KV/DeleteRange", True),
        (2, "put", "KV/Put", True),
    ]
    assert events(cluster[0], key) == compacted
    assert cluster[0].ctl("history", key).stdout.splitlines()[1].split()[:2] == ["5", "delete?"]

    cluster[0].put(key, "3")
    assert events(cluster[0], key) == [(11, "put", "KV/Put", None), *compacted]
    limited = json.loads(cluster[0].ctl("history", key, "--limit=2", "-w=json").stdout)
    assert limited["more"] and [entry["revision"] for entry in limited["revisions"]] == [11, 5]


def test_compacted_history_needs_the_permission_to_read_the_key(work):
    member = start(work)[0]
    root, app = enable_auth(member, password := secrets.token_hex(8))
    for key in "app/key", "secret":
        member.ctl(root, "put", key, "")
        member.ctl(root, "del", key)
    compact(member, root)
    assert [(entry["event"], "user" in entry) for entry in history(member, "app/key", app)] == [("delete", False), ("put", False)]
    token = member.call("auth/authenticate", {"name": "app", "password": password})["token"]
    headers = {"Authorization": token, "X-Fairlead-Console": "1"}
    for method, body in ("Browse/Authors", {"key": b64("secret"), "before": 100}), ("Diagnostics/Audit", {}):
        assert "permission denied" in member.request("POST", f"/ui/api/fairleadpb.{method}", body, headers=headers).text
    assert "root role" in member.ctl(app, "audit", code=1).stderr


def test_audit_merges_and_filters_the_lines_of_all_members(work):
    cluster = start(work, size=3)
    root, app = enable_auth(cluster[0], secrets.token_hex(8))
    cluster[0].ctl(root, "put", "app/a", "")
    cluster[1].ctl(app, "put", "app/\x1b[31m", "")
    cluster[2].ctl(app, "put", "secret", "", code=1)
    cluster[2].ctl("--user=app:wrong", "get", "app/a", code=None)
    cluster[1].ctl(root, "del", "a", "b")

    def found(*flags):
        return [(line["member"], line["operation"]) for line in audit(cluster[0], root, *flags)["lines"]]

    assert found("--prefix=app/") == [("m1", "KV/DeleteRange"), ("m1", "KV/Put"), ("m0", "KV/Put"), ("m0", "Auth/RoleGrantPermission")]
    assert found("--by=app", "--result=denied") == [("m2", "Auth/Authenticate"), ("m2", "KV/Put")]
    assert found("--by=ap") == found("--prefix=b") == found("--until=1h ago") == []
    (middle,) = audit(cluster[0], root, "--prefix=secret")["lines"]
    assert found("--prefix=app/", f"--since={middle['time']}") == [("m1", "KV/DeleteRange")]
    assert len(found("--prefix=app/", "--since=1h", f"--until={middle['time']}")) == 3
    table = cluster[0].ctl(root, "audit", "--prefix=app/")
    assert 'put "app/\\x1b[31m"' in table.stdout and "The log of m2 reaches back to 20" in table.stderr
    for flag, error in ("--result=good", "ok, denied"), ("--since=today", "10m ago"), ("--by=", "must not be empty"):
        assert error in cluster[0].ctl(root, "audit", flag, code=128).stderr

    cluster[1].stop()
    wait_for("a leader", lambda: cluster[0].ctl(root, "get", "a"))
    partial = audit(cluster[0], root, "--prefix=app/a", "--command-timeout=4s", code=1)
    assert len(partial["lines"]) == 2 and [log["member"] for log in partial["logs"] if "problem" in log] == ["m1"]


def test_pages_neither_lose_nor_repeat_a_line(work):
    """The files have equal lines, long ones, a damaged one, and a step of the clock."""
    cluster = start(work, size=3)
    cluster.stop()
    expected = []
    for number, member in enumerate(cluster):
        lines = [
            {"time": f"2026-01-01T00:00:{i * 7 % 60:02}.000Z", "user": "u", "operation": "KV/Put", "name": "n" * (i % 5 * number * 200)}
            for i in range(900)
        ]
        text = [json.dumps(line, separators=(",", ":")) + "\n" for line in lines]
        log_of(member).write_text("".join(text[:400]) + '{"time":"2026-01-01T00:00:01.000Z","us\n')
        log_of(member).with_suffix(".log.2").write_text("".join(text[400:]))
        expected += [line | {"member": member.name} for line in lines]
    result = audit(cluster.start()[0], "--limit=5000")
    assert sorted(result["lines"], key=str) == sorted(expected, key=str) and not result["more"]
    assert [line["time"] for line in result["lines"]] == sorted((line["time"] for line in expected), reverse=True)
    assert audit(cluster[0], "--limit=2699")["more"]
