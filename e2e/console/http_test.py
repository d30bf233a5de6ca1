"""The console's HTTP interface and `fairleadctl usage`, without a browser."""

import json

import pytest
from harness import Cluster, Member, b64, wait_for
from sample_data import enable_auth, put_all

BROWSER = {"Accept": "text/html", "User-Agent": "Mozilla/5.0"}
CONSOLE = {"X-Fairlead-Console": "1"}


def rpc(member, method, body=None, headers=CONSOLE):
    return member.request("POST", f"/ui/api/{method}", body or {}, headers=headers)


def test_only_browsers_are_redirected(member):
    assert member.request("GET", "/", headers=BROWSER).headers["Location"] == "ui/"
    assert member.request("GET", "/", headers={"Accept": "text/html, */*"}).text == "404 page not found\n"


@pytest.mark.parametrize("flag", ["--fairlead-console=false", "--enable-grpc-gateway=false"])
def test_flags_turn_the_console_off(work, flag):
    member = Member(work).start(flag)
    assert {member.request("GET", path, headers=BROWSER).status for path in ("/", "/ui/")} == {404}
    assert rpc(member, "fairleadpb.Browse/List").status == 404
    assert "total" in member.ctl("usage").stdout


def test_the_console_can_be_served_without_the_gateway(work):
    member = Member(work).start("--enable-grpc-gateway=false", "--fairlead-console=true")
    assert (rpc(member, "fairleadpb.Browse/List").status, member.request("POST", "/v3/kv/range", {}).status) == (200, 404)


def test_files_are_small_cached_and_protected(member):
    files = [member.request("GET", f"/ui/{name}", headers={"Accept-Encoding": "gzip"}) for name in ("", "main.js", "style.css", "icon.svg")]
    assert sum(len(file.check().body) for file in files) <= 200_000
    policy = files[0].headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
    assert member.request("GET", "/ui/", headers={"If-None-Match": files[0].headers["ETag"]}).status == 304
    assert "preact" in member.request("GET", "/ui/licenses.txt").text


def test_cross_site_and_unknown_calls_are_rejected(member):
    write = {"success": [{"request_put": {"key": b64("key")}}]}
    for headers in {}, CONSOLE | {"Sec-Fetch-Site": "same-site"}:
        assert rpc(member, "etcdserverpb.KV/Txn", write, headers).status == 403
    assert "Access-Control-Allow-Origin" not in member.request("OPTIONS", "/ui/api/etcdserverpb.KV/Txn").headers
    assert {rpc(member, name).status for name in ("", "fairleadpb.Browse/Typo", "etcdserverpb.Auth/AuthEnable")} == {404}
    assert member.get("key") is None


def test_a_certificate_is_a_user_unless_a_proxy_presents_it(work, pki):
    tls = pki.issue("app")
    member = Member(work, tls=tls, flags=tls.client_auth_flags()).start("--fairlead-certificate-sign-in")
    put_all(member, {"/app/a": b"", "/private/b": b""})
    enable_auth(member)
    session = rpc(member, "fairleadpb.Diagnostics/Session").json()
    assert session.items() >= {"member": "default", "user": "app", "has_leader": True, "writable": True}.items()
    assert rpc(member, "fairleadpb.Diagnostics/Activity").status == 403
    overview = rpc(member, "fairleadpb.Diagnostics/Overview").text
    assert "data_bytes" not in overview and "2 keys" not in overview and "certificate expires" in overview
    assert json.loads(member.ctl("usage", "-w=json").stdout)["total"]["keys"] == 1
    assert "user name is empty" in rpc(member, "fairleadpb.Browse/List", headers=CONSOLE | {"Via": "1.1 proxy"}).text


def sign_in(member, password):
    return CONSOLE | {
        "Authorization": rpc(member, "etcdserverpb.Auth/Authenticate", {"name": "root", "password": password}).json()["token"]
    }


def test_signing_out_drops_the_token_without_a_log_entry(member):
    headers = sign_in(member, enable_auth(member))
    applied = member.metrics()["etcd_server_proposals_applied_total"]
    rpc(member, "fairleadpb.Diagnostics/SignOut", headers=headers).check()
    assert rpc(member, "fairleadpb.Browse/List", headers=headers).status == 401
    assert member.metrics()["etcd_server_proposals_applied_total"] == applied


def test_a_login_without_a_quorum_reads_only_the_diagnosis(work):
    member, other = Cluster(work, 2, flags=["--bcrypt-cost=4"]).start()
    password = enable_auth(member)
    assert rpc(member, "fairleadpb.Diagnostics/SignIn", {"name": "root", "password": password}).status == 400
    other.kill()
    wait_for("the loss of the leader", lambda: not member.metrics()["etcd_server_has_leader"])
    assert "authentication failed" in rpc(member, "etcdserverpb.Auth/Authenticate", {"name": "root", "password": "wrong"}).text
    headers = sign_in(member, password)
    assert rpc(member, "fairleadpb.Diagnostics/Session", headers=headers).json()["diagnosis_only"]
    assert "a quorum needs 2" in rpc(member, "fairleadpb.Diagnostics/Overview", headers=headers).text
    assert rpc(member, "etcdserverpb.KV/Range", {"key": b64("a"), "serializable": True}, headers).status == 401
    other.start()
    wait_for("the end of the login", lambda: rpc(member, "fairleadpb.Diagnostics/Overview", headers=headers).status == 401)


def test_usage_and_doctor_name_the_compaction_that_frees_the_quota(work):
    member = Member(work).start(f"--quota-backend-bytes={8 << 20}")
    member.put("/large/key", b"v" * 500_000)
    for _ in range(172):
        revision = member.put("/rewritten/key", b"v" * 40_000)["header"]["revision"]
    usage = member.ctl("usage")
    assert "/rewritten/" in usage.stdout.splitlines()[1] and f"fairleadctl compaction {revision}" in usage.stderr
    assert (
        f"`fairleadctl compaction {revision}` drops the history and frees about" in member.ctl("doctor", "--sample=10ms", code=None).stdout
    )


def test_a_member_name_that_is_not_utf8_gives_an_error(work):
    member = Member(work, "caf\udce9").start()
    assert "not valid UTF-8" in rpc(member, "fairleadpb.Diagnostics/Session").text and member.healthy()


def test_the_overview_has_the_findings_of_doctor(work):
    member = Cluster(work, 2).start()[0]

    def matches():
        console = rpc(member, "fairleadpb.Diagnostics/Overview").json()["findings"]
        doctor = json.loads(member.ctl("doctor", "--sample=10ms", "-w=json", code=None).stdout)["findings"]
        first, second = ({(one["check"], one["level"], one.get("advice", "")) for one in found} for found in (console, doctor))
        return first == second and first

    assert ("size", "warn", "use an odd number of voting members") in wait_for("equal findings", matches)


def test_the_usage_command(member):
    put_all(member, {"/a/1": b"v" * 1020, "/b/1": b"", "/b/2": b"", "c\x1b": b""})

    def rows(*args):
        return [line.split() for line in member.ctl("usage", *args).stdout.splitlines()[1:]]

    assert [" ".join([*row[:3], row[-1]]) for row in rows()[:3]] == ['1 KiB 1 "/a/"', '8 B 2 "/b/"', r'2 B 1 "c\x1b"']
    assert [row[-1] for row in rows("--sort-by=keys", "--limit=1")] == ['"/b/"', "--limit"]
    wait_for("a write rate", lambda: member.put("/b/2", "") and rows("/b/", "--sort-by=writes")[0][-1] == '"/b/2"')
    for flag in "--limit=0", "--sort-by=name":
        assert "must be" in member.ctl("usage", flag, code=128).stderr
    member.ctl("us", "list")
