"""The audit log, and `fairleadctl history`, on real members."""

import collections
import concurrent.futures
import contextlib
import json
import os
import random
import secrets
import shutil
import signal

import pytest
from harness import CallError, Cluster, Member, b64, fairleadctl, free_port, run, wait_for


def log_of(member):
    return member.data.parent / f"{member.name}.audit" / "audit.log"


def start(work, *flags, size=1):
    cluster = Cluster(work, size)
    for member in cluster:
        member.flags = [f"--fairlead-audit-log={log_of(member)}", *flags]
    return cluster.start()


def lines_of(member):
    """Stops the member, which writes all of its lines."""
    member.stop()
    files = sorted(log_of(member).parent.glob("audit.log.[0-9]"), reverse=True)
    return [json.loads(line) for file in (*files, log_of(member)) for line in file.read_text().split("\n")[:-1]]


def only(lines, **fields):
    (line,) = [line for line in lines if fields.items() <= line.items()]
    return line


def history(member, key, *flags):
    return json.loads(member.ctl("history", key, "-w=json", *flags).stdout)["revisions"]


def enable_auth(member, password):
    member.ctl("role", "add", "app")
    member.ctl("role", "grant-permission", "app", "readwrite", "app/", "--prefix")
    for user in "root", "app":
        member.ctl("user", "add", f"{user}:{password}")
        member.ctl("user", "grant-role", user, user)
    member.ctl("auth", "enable")
    return f"--user=root:{password}", f"--user=app:{password}"


def test_lines_name_the_caller_and_hide_secrets(work):
    member = start(work, "--enable-v2")[0]
    secret = secrets.token_hex(8)
    member.request("PUT", f"/v2/keys/old?value={secret}").check()
    root, app = enable_auth(member, secret)
    token = member.call("auth/authenticate", {"name": "app", "password": secret})["token"]
    member.ctl(app, "put", "app/a\nb", secret)
    member.ctl(app, "get", "app/a")
    member.ctl(app, "get", "other", code=1)
    member.ctl(app, "watch", "other", code=None)
    member.ctl("--user=app:wrong", "get", "app/a", code=None)
    member.ctl(app, "lock", "app/lock", "true")
    member.ctl(root, "snapshot", "save", work / "snapshot.db")
    member.ctl(root, "alarm", "list")
    member.request("POST", "/v3/cluster/member/add", {"peerURLs": [f"http://u:{secret}@127.0.0.1:1"]}, headers={"Authorization": token})
    member.request("PUT", "/config/local/log", {"Level": "info"}, headers={"Authorization": token})
    member.request("POST", "/v3/kv/put", {"key": b64("app/a"), "value": f"{secret}!"}, headers={"Authorization": token})
    writes = [{"request_put": {"key": b64(key), "value": b64(secret)}} for key in (b"app/not", b"app/\xff")]
    compare = [{"key": b64("app/a"), "target": "VALUE", "value": b64(secret)}]
    nested = [{"request_txn": {"success": writes[1:], "failure": writes[:1]}}]
    revision = member.call("kv/txn", {"compare": compare, "success": writes[:1], "failure": nested}, token=token)["header"]["revision"]

    lines = lines_of(member)
    assert not [hidden for hidden in (secret, b64(secret), token) if hidden in log_of(member).read_text()]
    put = only(lines, operation="KV/Put", result="ok")
    assert (put["user"], put["keys"], put["revision"], put["changed"]) == ("app", [{"op": "put", "key": "app/a\nb"}], 2, True)
    assert put["address"].startswith("127.0.0.1:") and put["request_bytes"] > len(secret)
    txn = only(lines, revision=int(revision), changed=True)
    assert (txn["branch"], txn["keys"]) == ("failure", [{"op": "put", "key": "app/\ufffd", "key_base64": b64(b"app/\xff")}])
    assert only(lines, operation="KV/Range").items() >= {"user": "app", "result": "denied"}.items()
    assert only(lines, operation="Watch/Watch", result="denied")["keys"] == [{"op": "watch", "key": "other"}]
    assert only(lines, operation="Auth/Authenticate", result="denied").items() >= {"user": "", "name": "app"}.items()
    assert only(lines, operation="Auth/RoleGrantPermission").items() >= {"name": "app", "permission": "READWRITE", "key": "app/"}.items()
    assert only(lines, operation="Cluster/MemberAdd")["peer_urls"] == "http://127.0.0.1:1"
    assert only(lines, operation="Maintenance/Snapshot")["user"] == "root"
    assert only(lines, path="/v2/keys/old").items() >= {"operation": "HTTP.PUT", "status": 201}.items()
    assert only(lines, path="/config/local/log").items() >= {"user": "app", "result": "denied"}.items()
    assert "Maintenance/Alarm" not in {line["operation"] for line in lines}


def test_a_v2_request_is_logged_under_a_name_only_with_its_password(work):
    member = start(work, "--enable-v2")[0]
    password = secrets.token_hex(8)
    right, wrong = ({"Authorization": f"Basic {b64(f'root:{given}')}"} for given in (password, "wrong"))
    member.request("PUT", "/v2/auth/users/root", {"user": "root", "password": password}).check()
    member.request("PUT", "/v2/auth/enable").check()
    member.request("PUT", "/v2/keys/invalid?ttl=x", headers=wrong)
    member.request("DELETE", "/v2/keys/a//b", headers=wrong)
    member.request("PUT", "/v2/keys/denied?value=1", headers=wrong)
    member.request("PUT", "/v2/auth/users/root", {"user": "root", "password": secrets.token_hex(8)}, headers=right).check()
    assert [(line["user"], line["result"]) for line in lines_of(member)[-4:]] == [
        ("", "failed"),
        ("", "failed"),
        ("root", "denied"),
        ("root", "ok"),
    ]


def test_refused_certificates_are_logged(work, pki):
    tls = pki.issue("root")
    member = Member(work, tls=tls)
    member.flags = [*tls.client_auth_flags(), f"--fairlead-audit-log={log_of(member)}", "--fairlead-audit-log-events=denials"]
    enable_auth(member.start(), secrets.token_hex(8))
    other_site = {"Origin": "https://other.test"}
    refused = [("/v3/kv/put", {}, 400), ("/v3/kv/put", other_site, 403), ("/ui/api/etcdserverpb.KV/Txn", other_site, 403)]
    for path, headers, status in refused:
        assert member.request("POST", path, {}, headers=headers).status == status
    assert [(line["path"], line["status"]) for line in lines_of(member)] == [(path, status) for path, _, status in refused]


def test_reads_are_logged_on_request(work):
    member = start(work, "--fairlead-audit-log-events=reads")[0]
    member.put("a", "1")
    member.ctl("get", "a", "--prefix")
    (line,) = lines_of(member)
    assert (line["keys"], line["revision"], "changed" in line) == ([{"op": "get", "key": "a", "range_end": "b"}], 2, False)


def test_bad_settings_are_refused(work):
    first = start(work)[0]
    run("mkfifo", work / "pipe")
    for flags, error in [
        (["--fairlead-audit-log-strict"], "needs --fairlead-audit-log"),
        ([f"--fairlead-audit-log={work / 'a'}", "--fairlead-audit-log-events=write"], "choose from writes"),
        (["--fairlead-audit-log=/dev/stderr"], "use - for standard output"),
        ([f"--fairlead-audit-log={work / 'pipe'}"], "not a regular file"),
        ([f"--fairlead-audit-log={work}"], "--fairlead-audit-log: "),
        (first.flags, "each member needs its own file"),
    ]:
        assert error in run(*Member(work, "second", flags=flags).command_line(), code=None).stderr


def test_rotation_keeps_the_size(work):
    member = start(work, "--fairlead-audit-log-size=1MiB")[0]
    for _ in range(60):
        member.call("kv/txn", {"success": [{"request_put": {"key": b64(f"{i}".ljust(1000, "k"))}} for i in range(30)]})
    assert history(member, "0".ljust(1000, "k"), "--limit=60")[-1] == {"revision": 2, "event": "put"}
    revisions = [line["revision"] for line in lines_of(member)]
    assert revisions == list(range(revisions[0], 62)) and 20 < len(revisions) < 40
    assert sum(file.stat().st_size for file in log_of(member).parent.iterdir()) <= 1 << 20


def test_rotation_keeps_the_mode_the_group_and_a_link(work):
    member = Member(work)
    target = work / "shipped.log"
    target.touch(0o640)
    with contextlib.suppress(OSError):  # This needs root.
        os.chown(target, -1, 12345)
    before = target.stat()
    (work / "link").symlink_to(target.name)
    member.start(f"--fairlead-audit-log={work / 'link'}", "--fairlead-audit-log-size=1MiB")
    for _ in range(10):
        member.call("kv/txn", {"success": [{"request_put": {"key": b64(f"{i}".ljust(1000, "k"))}} for i in range(30)]})
    assert "time" in history(member, "0".ljust(1000, "k"))[-1]
    member.stop()
    assert (work / "link").is_symlink() and (work / "shipped.log.2").exists()
    assert {(file.stat().st_mode, file.stat().st_gid) for file in work.glob("shipped.log*")} == {(before.st_mode, before.st_gid)}


@pytest.mark.parametrize("path", ["-", "/dev/stdout"])
def test_lines_on_standard_output_stay_whole_beside_the_log(work, path):
    member = Member(work, flags=[f"--fairlead-audit-log={path}", "--log-level=debug"], cwd=work).start()
    for _ in range(20):
        member.call("kv/txn", {"success": [{"request_put": {"key": b64(f"{i}".ljust(1000, "k"))}} for i in range(30)]})
    assert "goes to standard output" in member.ctl("audit", code=1).stderr
    member.stop()
    assert [record["revision"] for record in member.records() if "changed" in record] == list(range(2, 22))
    assert not list(work.glob("-*"))


def test_repeated_rejections_are_summarized(work):
    member = start(work)[0]
    root, app = enable_auth(member, secrets.token_hex(8))
    for i in range(300):
        member.request("POST", "/v3/kv/put", {"key": b64(f"key{i}")}, headers={"Authorization": "expired.1"})
    member.ctl(app, "put", "other", "", code=1)
    assert "the shortest audit log reaches back to 20" in member.ctl(root, "doctor", "--sample=0s", code=None).stdout
    puts = [line for line in lines_of(member) if line["operation"] == "KV/Put"]
    retries = [line for line in puts if line["user"] == ""]
    assert len(retries) < 30 and sum(line.get("count", 1) for line in retries) == 300
    assert retries[-1]["keys"][0]["key"] == "key299" and only(puts, user="app")["result"] == "denied"


def test_failed_logins_for_one_account_do_not_hide_those_for_another(work):
    member = start(work, "--bcrypt-cost=4")[0]
    enable_auth(member, secrets.token_hex(8))
    for name in ["app"] * 25 + ["root", "app"]:
        member.request("POST", "/v3/auth/authenticate", {"name": name, "password": "wrong"})
    assert [line for line in lines_of(member) if line.get("name") == "root" and line["result"] == "denied"]


def test_lines_have_the_ids_that_the_server_chose(work):
    member = start(work, "--enable-v2", "--strict-reconfig-check=false")[0]
    lease = member.call("lease/grant", {"TTL": 600})["ID"]
    member.call("lease/grant", {"TTL": 600, "ID": 255})
    member.call("lock/lock", {"name": b64("lock"), "lease": lease})
    member.call("election/campaign", {"name": b64("election"), "lease": lease})
    urls = [{"peerURLs": [f"http://127.0.0.1:{free_port()}"]} for _ in range(2)]
    learner = member.call("cluster/member/add", urls[0] | {"isLearner": True})["member"]["ID"]
    voter = member.request("POST", "/v2/members", urls[1]).check().json()["id"]
    lines, lease = lines_of(member), f"{int(lease):x}"
    assert [line.get("key") or line["id"] for line in lines] == [
        lease,
        "ff",
        f"lock/{lease}",
        f"election/{lease}",
        f"{int(learner):x}",
        voter,
    ]


def test_a_failing_strict_log_is_named_as_the_cause(work):
    cluster = start(work, "--fairlead-audit-log-strict", size=3)
    member = cluster[0]
    root, _ = enable_auth(member, secrets.token_hex(8))
    with member.paused():
        log_of(member).unlink(missing_ok=True)
        log_of(member).mkdir()
    member.ctl(root, "put", "key", "", code=None)
    member.wait_for_log("cannot write the audit log")
    for command in ["get", "key"], ["put", "key", ""], ["status"]:
        result = member.ctl(root, *command, code=None)
        assert result.returncode != 0 and "audit log cannot be written" in result.stdout + result.stderr
        assert "quorum with working disks" not in result.stdout + result.stderr
    for _ in range(3):
        cluster.ctl(root, "put", "key", "through another member")


def test_a_failing_rotation_keeps_the_old_files(work):
    """A file that is mounted into a container cannot be renamed."""
    if run("unshare", "--map-root-user", "--mount", "true", code=None).returncode != 0:
        pytest.skip("needs a mount namespace")
    member = Member(work)
    log = log_of(member)
    log.parent.mkdir()
    log.write_text("\n" * (1 << 17))
    for age in 1, 2:
        log.with_suffix(f".log.{age}").write_text(f"{age}")
    member.prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', log]
    member.start(f"--fairlead-audit-log={log}", "--fairlead-audit-log-size=1MiB").put("key", "value")
    wait_for("three attempts", lambda: member.metrics()["fairlead_audit_write_errors_total"] >= 3)
    assert {file.name: file.read_text() for file in log.parent.glob("*.[0-9]")} == {"audit.log.2": "1", "audit.log.3": "2"}


def test_lost_lines_are_counted_after_the_lock_file_was_deleted(work):
    member = start(work)[0]
    for file in log_of(member).parent.iterdir():
        file.unlink()
    log_of(member).mkdir()  # The log cannot be written.
    member.put("key", "value")
    member.stop()
    log_of(member).rmdir()
    assert only(lines_of(member.start()), operation="AuditGap")["dropped_lines"] == 1


@pytest.mark.parametrize("strict", [True, False])
def test_strict_mode_rejects_writes_while_the_log_fails(work, strict):
    member = start(work, f"--fairlead-audit-log-strict={strict}")[0]
    lease = member.call("lease/grant", {"TTL": 600})["ID"]
    wait_for("the line of the lease", lambda: log_of(member).stat().st_size > 0)
    log_of(member).unlink()
    log_of(member).mkdir()
    with contextlib.suppress(CallError):
        member.put("first", "1")
    member.wait_for_log("cannot write the audit log")
    assert (member.request("POST", "/v3/kv/put", {"key": b64("second")}).status == 503) == strict
    assert (member.request("PUT", "/v2/keys/a?value=1").status == 503) == strict
    assert (member.get("second") is None) == strict
    assert member.healthy() and member.call("lease/keepalive", {"ID": lease})["result"]["TTL"] == "600"
    assert "the audit log cannot be written" in member.ctl("doctor", "--sample=0s", code=None).stdout
    assert "the audit log cannot be written" in member.ctl("status", code=1).stdout

    shutil.rmtree(log_of(member).parent)  # The member creates the directory again.
    revision = int(wait_for("a write", lambda: member.put("last", "1"))["header"]["revision"])
    assert [line["revision"] for line in lines_of(member) if "changed" in line] == list(range(2, revision + 1))


def test_a_second_signal_loses_no_line(work):
    member = start(work)[0]
    member.put("key", "value")
    for number in signal.SIGSTOP, signal.SIGTERM, signal.SIGINT, signal.SIGCONT:
        member.send_signal(number)
    assert member.wait() == 0
    assert only(lines_of(member), revision=2, changed=True)


def test_the_signal_of_a_log_rotation_loses_no_line(work):
    member = start(work)[0]
    member.put("key", "before")
    member.send_signal(signal.SIGHUP)
    member.put("key", "after")
    assert [line["revision"] for line in lines_of(member)] == [2, 3]


def test_every_acknowledged_write_has_one_line(work):
    seed = random.randrange(1 << 32) if "FAIRLEAD_NIGHTLY" in os.environ else 1
    print("seed", seed)
    cluster = start(work, size=3)

    def write(number):
        choose = random.Random(seed + number)
        member, key = choose.choice(cluster), b64(f"key{choose.randrange(20)}")
        absent = [{"key": key, "target": "CREATE"}]
        method, body = choose.choice(
            [("put", {"key": key}), ("deleterange", {"key": key}), ("txn", {"compare": absent, "success": [{"request_put": {"key": key}}]})]
        )
        response = member.call(f"kv/{method}", body)
        changed = method == "put" or "deleted" in response or "succeeded" in response
        return member.name, int(response["header"]["revision"]), changed

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        acknowledged = collections.Counter(pool.map(write, range(600)))
    logged = [(member.name, line["revision"], "changed" in line) for member in cluster for line in lines_of(member)]
    assert collections.Counter(logged) == acknowledged


def test_a_timeout_is_an_unknown_outcome(work):
    cluster = start(work, size=3)
    leader, (first, second) = cluster.leader(), cluster.followers()
    with first.paused(), second.paused():
        leader.ctl("put", "key", "1", "--command-timeout=500ms", code=1)
    assert {line["result"] for line in lines_of(leader)} == {"unknown"}


def test_history_asks_all_members_and_shows_users_only_to_root(work):
    cluster = start(work, size=3)
    root, app = enable_auth(cluster[0], secrets.token_hex(8))
    lease = cluster[0].ctl(root, "lease", "grant", "600").stdout.split()[1]
    cluster[0].ctl(root, "put", "app/key", "1")
    cluster[1].ctl(app, "put", "app/key", "2", f"--lease={lease}")
    cluster[0].ctl(root, "del", "app/none")
    cluster[2].ctl(root, "lease", "revoke", lease)
    seen = [(entry["event"], entry["user"], entry["operation"]) for entry in history(cluster[0], "app/key", root)]
    assert seen == [("delete", "root", "Lease/LeaseRevoke"), ("put", "app", "KV/Put"), ("put", "root", "KV/Put")]
    assert [sorted(entry) for entry in history(cluster[0], "app/key", app)] == [["event", "operation", "revision", "time"]] * 3
    assert "permission denied" in cluster[0].ctl(app, "history", "other", code=1).stderr

    cluster[1].stop()
    table = wait_for("the history", lambda: cluster[0].ctl(root, "history", "app/key"))
    assert table.stdout.splitlines()[2].split() == ["3", "put", *["unknown"] * 4] and "m1: no response" in table.stderr


def test_history_does_not_blame_a_write_that_a_restore_discarded(work):
    member = start(work)[0]
    member.put("key", "kept")
    member.ctl("snapshot", "save", work / "snapshot.db")
    member.put("key", "discarded")
    member.stop()
    shutil.rmtree(member.data)
    urls = f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}"
    fairleadctl("snapshot", "restore", work / "snapshot.db", f"--data-dir={member.data}", f"--name={member.name}", *urls)
    member.start("--fairlead-audit-log-events=admin").put("key", "not logged")
    assert [(entry["revision"], "time" in entry) for entry in history(member.restart(), "key")] == [(3, False), (2, True)]


def test_history_prefers_the_newest_line_of_all_members(work):
    cluster = start(work, size=3)
    cluster.stop()
    for member in cluster:
        shutil.copytree(member.data, f"{member.data}.copy")
    cluster.start()[0].put("discarded", "")
    cluster.stop()
    for member in cluster:
        shutil.rmtree(member.data)
        shutil.move(f"{member.data}.copy", member.data)
    cluster.start()[1].call("kv/txn", {"success": [{"request_put": {"key": b64("key")}}]})
    for member in cluster:
        assert [entry["operation"] for entry in history(member, "key")] == ["KV/Txn"]
