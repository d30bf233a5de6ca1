"""Quotas by prefix and rate limits, on real members."""

import concurrent.futures
import json
import re
import secrets

import pytest
from harness import CallError, Cluster, Member, b64, fairleadctl, run, unb64, wait_for

NO_SPACE = "etcdserver: mvcc: database space exceeded"


def start(work, *quotas, size=1, flags=(), **fields):
    (work / "limits.yaml").write_text(json.dumps({"quotas": quotas, **fields}, separators=(",", ":")))
    return Cluster(work, size, flags=[f"--fairlead-limits-file={work / 'limits.yaml'}", *flags]).start()


def reload(member, text):
    before = member.metrics()["fairlead_limits_hash"]
    (member.data.parent / "limits.yaml").write_text(text)
    wait_for("the new limits", lambda: member.metrics()["fairlead_limits_hash"] != before)


def usage(member, *args):
    quotas = json.loads(member.ctl("usage", "--limit=1000", "-w=json", *args).stdout).get("quotas", [])
    return {unb64(quota["prefix"]): (quota["bytes"], quota["keys"]) for quota in quotas}


def accepts(member, method, body):
    try:
        member.call(method, body)
    except CallError as error:
        assert str(error) == NO_SPACE
        return False
    return True


def put(key, size=0):
    return {"key": b64(key), "value": b64("v" * size)}


def puts(*keys):
    return [{"request_put": put(key)} for key in keys]


def test_a_full_prefix_rejects_only_its_own_new_keys(work):
    member = start(work, {"prefix": "/t/*/", "bytes": 10_000}, {"prefix": "/t/big/", "bytes": "1MiB"}, {"prefix": "c", "bytes": 1})[0]
    member.put("/t/a/1", "v" * 9900)
    assert not accepts(member, "kv/put", put("/t/a/2", 100))
    assert accepts(member, "kv/put", put("/t/b/1", 9900)) and accepts(member, "kv/put", put("/t/big/1", 50_000))
    assert accepts(member, "kv/put", put("compact_rev_key")) and accepts(member, "lease/grant", {"TTL": 60})
    assert not accepts(member, "kv/txn", {"success": puts("/t/c/1"), "failure": [{"request_put": put("/t/a/2", 100)}]})
    assert member.get("/t/c/1") is None

    assert accepts(member, "kv/put", put("/t/a/1", 2000)), "an update may exceed the quota by a quarter"
    assert not accepts(member, "kv/put", put("/t/a/1", 2000))
    assert not accepts(member, "kv/put", {"key": b64("/t/a/1"), "ignore_value": True})
    assert 'the prefix "/t/a/" has reached its quota' in member.ctl("put", "/t/a/2", "v", code=1).stderr
    assert member.request("POST", "/v3/kv/put", put("/t/a/2")).json()["details"][0]["metadata"] == {"prefix": "/t/a/"}
    member.wait_for_log('"prefix":"/t/a/"')
    assert member.ctl("alarm", "list").stdout == "" and member.healthy()
    assert member.metrics()['fairlead_quota_exceeded_total{quota="/t/*/",mode="enforce"}'] == 6

    member.call("kv/deleterange", {"key": b64("/t/a/1")})
    assert not accepts(member, "kv/put", put("/t/a/2", 100)), "the history still counts"
    member.call("kv/compaction", {"revision": member.put("other", "")["header"]["revision"], "physical": True})
    assert accepts(member, "kv/put", put("/t/a/2", 9000))


def test_pending_writes_count(work):
    member = start(work, {"prefix": "k/", "keys": 10}, size=3).followers()[0]
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        assert sum(pool.map(lambda i: accepts(member, "kv/put", put(f"k/{i}")), range(80))) == 10


def test_a_transaction_needs_room_for_all_of_its_keys(work):
    member = start(work, {"prefix": "a/", "keys": 2}, {"prefix": "b/", "keys": 1})[0]
    assert not accepts(member, "kv/txn", {"success": [*puts("a/1", "a/2"), {"request_txn": {"success": puts("a/3")}}]})
    assert not accepts(member, "kv/txn", {"success": puts("a/1", "b/1", "b/2")})
    assert accepts(member, "kv/txn", {"success": puts("a/1", "a/2", "b/1"), "failure": puts("a/3", "b/2")})


def test_the_file_is_read_again_and_a_bad_one_changes_nothing(work):
    member = start(work, {"prefix": "a/", "keys": 1})[0]
    for key in "a/1", "b/1", "b/2":
        member.put(key, "")
    reload(member, "quotas: [{prefix: b/, keys: 1}]")
    wait_for("the count", lambda: usage(member) == {"b/": (70, 2)})
    assert accepts(member, "kv/put", put("a/2")) and accepts(member, "kv/put", put("b/1")) and not accepts(member, "kv/put", put("b/3"))

    (work / "limits.yaml").write_text("quotas:\n- {prefix: b/, key: 5}")
    member.wait_for_log("line 2: unknown field")
    assert member.metrics()["fairlead_limits_file_valid"] == 0 and not accepts(member, "kv/put", put("b/3"))
    assert "the limits file cannot be used" in member.ctl("doctor", "--sample=0s", code=None).stdout
    member.stop()
    assert "line 2: unknown field" in run(*member.command_line(), code=1).stderr

    (work / "limits.yaml").write_text("quotas: [{prefix: b/, keys: 1}]")
    assert not accepts(member.start(), "kv/put", put("b/3"))
    reload(member, "mode: report\nquotas: [{prefix: b/, keys: 1}]")
    assert accepts(member, "kv/put", put("b/3"))
    assert member.metrics()['fairlead_quota_exceeded_total{quota="b/",mode="report"}'] == 2


def test_ten_thousand_matches_have_one_series(work):
    member = start(work, {"prefix": "/t/*/", "keys": 2})[0]
    for first in range(0, 10_000, 100):
        member.call("kv/txn", {"success": puts(*(f"/t/{i}/k" for i in range(first, first + 100)))})
    member.put("/t/77/second", "")
    assert not accepts(member.restart(), "kv/put", put("/t/77/third"))
    assert next(iter(usage(member))) == "/t/77/"
    assert {name: value for name, value in member.metrics().items() if name.startswith("fairlead_quota_used_keys")} == {
        'fairlead_quota_used_keys{quota="/t/*/",mode="enforce"}': 2
    }


def test_usage_is_right_after_a_snapshot_and_a_restore(work):
    cluster = start(work, {"prefix": "*/", "bytes": "1MiB"}, size=3)
    for i in range(60):
        cluster[0].put(f"{i % 3}/{i % 7}", "v" * i)
    cluster[0].call("kv/deleterange", {"key": b64("1/"), "range_end": b64("1/4")})
    expected = usage(cluster[0])
    assert [keys for _, (_, keys) in sorted(expected.items())] == [7, 3, 7]

    added = cluster.new_member()
    wait_for("the addition", lambda: cluster[0].ctl("member", "add", added.name, f"--peer-urls={added.peer_url}"))
    added.start("--initial-cluster-state=existing")
    wait_for("the same usage", lambda: usage(added) == expected)

    cluster[0].ctl("snapshot", "save", work / "snapshot.db")
    restored = Member(work, "restored", flags=cluster[0].flags)
    urls = f"--initial-cluster={restored.initial_cluster}", f"--initial-advertise-peer-urls={restored.peer_url}"
    fairleadctl("snapshot", "restore", work / "snapshot.db", f"--data-dir={restored.data}", "--name=restored", *urls)
    assert usage(restored.start()) == expected


def test_doctor_notices_different_limits_and_no_compaction(work):
    cluster = start(work, {"prefix": "a/", "bytes": 100}, size=3)
    cluster[0].put("a/1", "v" * 50)
    cluster[2].flags = []
    cluster[2].restart()
    report = " ".join(cluster.ctl("doctor", "--sample=0s", code=None).stdout.split())
    assert "m2 (no limits)" in report and "nothing has compacted it" in report and 'the quota "a/" uses 85 B of 100 B' in report


def test_users_have_their_own_rate_limits_and_see_only_their_own_quotas(work):
    rates = [{"user": "*", "requestsPerSecond": 1, "burst": 3}, {"user": "root", "requestsPerSecond": 1000}]
    member = start(work, {"prefix": "*/", "keys": 1}, rateLimits=rates)[0]
    password = secrets.token_hex(8)
    member.put("a/1", "")
    member.put("b/1", "")
    for user in "root", "a", "b":
        member.ctl("user", "add", f"{user}:{password}")
        member.ctl("role", "add", user)
        member.ctl("role", "grant-permission", user, "readwrite", f"{user}/", "--prefix")
        member.ctl("user", "grant-role", user, user)
    member.ctl("auth", "enable")
    assert list(usage(member, f"--user=a:{password}")) == ["a/"]
    assert "permission denied" in member.ctl(f"--user=a:{password}", "put", "b/2", "", code=1).stderr

    tokens = {user: member.call("auth/authenticate", {"name": user, "password": password})["token"] for user in ("root", "a", "b")}
    lease = member.call("lease/grant", {"TTL": 600}, token=tokens["root"])["ID"]
    with pytest.raises(CallError, match="etcdserver: too many requests"):
        for _ in range(1000):
            member.call("kv/range", {"key": b64("a/1")}, token=tokens["a"])
    assert member.call("lease/keepalive", {"ID": lease}, token=tokens["a"])["result"]["TTL"] == "600"
    for user in "root", "b":
        member.call("kv/range", {"key": b64("b/1")}, token=tokens[user])


def enable_users(member, *names):
    """Gives each user the root role, and returns the flag of the user root and the tokens."""
    password = secrets.token_hex(8)
    for user in "root", *names:
        member.ctl("user", "add", f"{user}:{password}")
        member.ctl("user", "grant-role", user, "root")
    member.ctl("auth", "enable")
    tokens = {user: member.call("auth/authenticate", {"name": user, "password": password})["token"] for user in ("root", *names)}
    return f"--user=root:{password}", tokens


def is_throttled(member, token, method, body):
    """Uses up the user's rate first. A request that passes by luck is repeated, so it must be repeatable."""
    for _ in range(5):
        while member.request("POST", "/v3/kv/range", {"key": b64("x")}, headers={"Authorization": token}).status == 200:
            pass
        if "too many requests" in member.request("POST", f"/v3/{method}", body, headers={"Authorization": token}).text:
            return True
    return False


def test_a_rate_limit_never_keeps_a_lock_taken(work):
    member = start(work, rateLimits=[{"user": "app", "requestsPerSecond": 1}], flags=["--bcrypt-cost=4"])[0]
    _, tokens = enable_users(member, "app")
    lease = member.call("lease/grant", {"TTL": 600}, token=tokens["root"])["ID"]
    lock, plain = {"key": b64("lock")}, {"key": b64("plain")}
    member.call("kv/put", plain, token=tokens["root"])
    owned = [lock | {"target": "CREATE", "result": "GREATER"}]
    for method, body in [
        ("kv/deleterange", lock),
        ("kv/txn", {"compare": owned, "success": [{"request_delete_range": lock}], "failure": [{"request_range": lock}]}),
        ("lock/unlock", lock),
    ]:
        member.call("kv/put", lock | {"lease": lease}, token=tokens["root"])
        assert is_throttled(member, tokens["app"], "kv/range", lock)
        member.call(method, body, token=tokens["app"])
        assert "kvs" not in member.call("kv/range", lock, token=tokens["root"])

    member.call("kv/put", lock | {"lease": lease}, token=tokens["root"])
    never = [lock | {"target": "CREATE", "result": "LESS"}]
    assert is_throttled(member, tokens["app"], "kv/txn", {"compare": never, "success": [{"request_delete_range": lock}, *puts("other")]})
    assert is_throttled(member, tokens["app"], "kv/deleterange", plain)
    assert is_throttled(member, tokens["app"], "kv/deleterange", lock | {"range_end": b64("m")})


def test_the_lock_command_waits_for_a_rate_limit(work):
    member = start(work, rateLimits=[{"user": "app", "requestsPerSecond": 1}], flags=["--bcrypt-cost=4"])[0]
    root, _ = enable_users(member, "app")
    assert "ran" in member.ctl(root.replace("root", "app", 1), "--command-timeout=60s", "lock", "lock", "echo", "ran").stdout


def test_doctor_names_throttled_users_and_quotas_that_exceed_the_store(work):
    quotas = {"prefix": "c/*/", "bytes": "1GiB"}, {"prefix": "c/*/events/", "bytes": "1GiB"}
    rates = [{"user": "*", "requestsPerSecond": 1}, {"user": "root", "requestsPerSecond": 1000}]
    member = start(work, *quotas, rateLimits=rates, mode="report", flags=["--bcrypt-cost=4"])[0]
    root, tokens = enable_users(member, "billing", "crawler")

    def warnings():
        findings = json.loads(member.ctl(root, "doctor", "--sample=0s", "-w=json", code=None).stdout)["findings"]
        return {finding["check"]: finding for finding in findings if finding["level"] == "warn"}

    member.ctl(root, "put", "c/a/events/1", "")
    assert not {"prefix-quota", "rate-limit"} & set(warnings()), "a quota within another one does not count"
    member.ctl(root, "put", "c/b/1", "")
    for user in ["billing"] * 10 + ["crawler"] * 20:
        member.call("kv/range", {"key": b64("x")}, token=tokens[user])
    found = warnings()
    assert (
        "grow to 2.5 GiB together" in found["prefix-quota"]["text"] and found["prefix-quota"]["page"] == "docs/sharing.md#quotas-by-prefix"
    )
    assert re.search(r'"crawler" \(\d+ requests, only reported\), "billing"', found["rate-limit"]["text"])
    assert "billing" not in member.request("GET", "/metrics").text


@pytest.mark.parametrize(
    ("quota", "flags", "error"),
    [
        ({"bytes": "400KiB"}, [], r'the prefix "t/a/" would need a quota of (\d+KiB)'),
        ({"keys": 300}, [], r'the prefix "t/a/" would need a quota of (301) keys'),
        ({"keys": 1000}, ["--quota-backend-bytes=500000"], "Raise --quota-backend-bytes"),
    ],
)
def test_a_rollback_that_a_quota_would_stop_writes_nothing(work, quota, flags, error):
    member = start(work, {"prefix": "t/*/", **quota}, flags=flags)[0]
    for batch in range(3):
        member.call("kv/txn", {"success": [{"request_put": put(f"t/a/{batch}-{i}", 900)} for i in range(100)]})
    member.ctl("del", "t/a/", "--prefix")
    revision = member.put("t/a/z", "")["header"]["revision"]
    rollback = "rollback", "--prefix=t/", "--to-rev=4"
    needed = re.search(error, member.ctl(*rollback, code=1).stderr)
    assert needed and member.status()["header"]["revision"] == revision
    if needed.groups():
        reload(member, f"quotas: [{{prefix: t/*/, {next(iter(quota))}: {needed[1]}}}]")
        assert "300 put, 1 deleted" in member.ctl(*rollback).stdout


def test_a_rollback_waits_for_a_rate_limit(work):
    member = start(work, rateLimits=[{"user": "root", "requestsPerSecond": 20, "burst": 1}], flags=["--bcrypt-cost=4"])[0]
    member.call("kv/txn", {"success": puts(*(f"a/{i}" for i in range(100)))})
    member.ctl("del", "a/", "--prefix")
    root, _ = enable_users(member)
    assert "100 put" in member.ctl(root, "rollback", "--prefix=a/", "--to-rev=2").stdout
