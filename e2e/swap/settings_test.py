"""Settings that come from other images, probes during an import, and `fairleadctl check migration`."""

import json
import secrets

import pytest
from harness import Cluster, Member, Pki, free_port, programs, request, run, wait_for
from swapping import IMPORTED, VERSIONS, etcd_cluster, files_of, replace


def findings(target, *args, code=0):
    report = json.loads(target.ctl("check", "migration", "-w", "json", *args, code=code).stdout)
    return [f"{finding['level']} {finding['check']}: {finding['text']}" for finding in report["findings"]]


@pytest.mark.parametrize("place", ["/var/lib/etcd", "/var/lib/etcd/default.etcd"])
def test_starting_empty_beside_data_of_etcd_is_an_error_in_the_log(private_mounts, work, place):
    (etcd,) = etcd_cluster(work, 1)
    etcd.stop()
    run("mount", "-t", "tmpfs", "tmpfs", "/var/lib")
    run("mkdir", "-p", place)
    run("cp", "-a", etcd.data / "member", place)
    member = Member(work, flags=[f"--data-dir={work}/new/data"]).start()
    assert [(record["level"], record["etcd-data-dir"]) for record in member.records() if "EMPTY" in record["msg"]] == [("error", place)]
    assert not member.restart().lines("EMPTY")

    # The image fairlead does not run as root.
    work.chmod(0o777)
    run("chmod", "700", "/var/lib/etcd")
    run("cp", programs.FAIRLEAD, work)
    other = Member(work, "other", program=work / "fairlead", prefix=["setpriv", "--reuid=65532", "--regid=65532", "--clear-groups"])
    assert other.start().lines("EMPTY.*cannot read.*/var/lib/etcd")


def test_a_root_password_that_is_not_applied_is_an_error_in_the_log(work):
    password = secrets.token_hex()
    member = Member(work).start(env={"ETCD_ROOT_PASSWORD": password})
    assert member.lines('"error".*ROOT PASSWORD IS NOT APPLIED') and password not in member.log()


def test_the_root_password_is_applied_before_clients_are_served(work):
    password = f"with space:{secrets.token_hex(8)}"
    (work / "password").write_text(password + "\r\n")
    cluster = Cluster(work, flags=[f"--fairlead-root-password-file={work / 'password'}"])
    for member in cluster:
        member.spawn()
    for member in cluster:
        response = wait_for("the client port", lambda member=member: member.request("POST", "/v3/kv/range", {"key": "YQ=="}))
        assert "user name is empty" in response.text
    cluster.ctl("--user=root", f"--password={password}", "put", "key", "value")

    (work / "password").write_text("another")
    cluster[0].restart().ctl("--user=root", f"--password={password}", "get", "key")
    for content in ("", "x" * 73):
        (work / "password").write_text(content)
        cluster[0].stop()
        assert cluster[0].spawn().wait() == 1 and "1 to 72 bytes" in cluster[0].log()


@pytest.mark.parametrize(("content", "password"), [("{}\n\n \n", "{}"), ("{} \r\n\r\n", "{} "), ("a\n{}\n", "a\n{}"), (" \n", " ")])
def test_blank_lines_after_the_root_password_are_not_part_of_it(work, content, password):
    secret = secrets.token_hex(8)
    (work / "password").write_bytes(content.format(secret).encode())
    member = Member(work, flags=[f"--fairlead-root-password-file={work / 'password'}", "--bcrypt-cost=4"]).spawn()
    assert wait_for("a login", lambda: member.call("auth/authenticate", {"name": "root", "password": password.format(secret)}))


def test_leftover_v2_users_get_no_access_by_default(work):
    (member,) = etcd_cluster(work, 1, "3.5", ["--enable-v2"])
    member.request("PUT", "/v2/keys/old", form={"value": "secret"}).check()
    member.request("PUT", "/v2/auth/users/root", {"user": "root", "password": secrets.token_hex()}).check()
    member.request("PUT", "/v2/auth/enable").check()
    member.ctl("user", "add", f"root:{secrets.token_hex()}")
    member.ctl("auth", "enable")
    member.stop()
    member.flags.remove("--enable-v2")
    before = files_of(member.data / "member")
    replace([member])
    assert member.wait() == 1 and "Set --enable-v2=false" in member.log()
    assert files_of(member.data / "member") == before
    member.flags.append("--enable-v2=false")
    assert member.start().request("GET", "/v2/keys/old").status == 404


def test_probes_are_answered_during_an_import_and_a_signal_ends_it(work):
    (member,) = etcd_cluster(work, 1)
    member.put("key", "value")
    member.stop()
    before, metrics = files_of(member.data), f"http://127.0.0.1:{free_port()}"
    member.flags.append(f"--listen-metrics-urls={metrics}")
    member.prefix = ["strace", "-D", "-f", "-o", "/dev/null", "--trace=fdatasync", "--inject=fdatasync:delay_enter=2s"]
    replace([member])
    member.wait_for_log("importing etcd's data")
    for url in (metrics, member.url):
        assert request("GET", url + "/livez").status == 200
        assert request("GET", url + "/readyz").text == "importing etcd's data\n"
    assert member.stop() == 0 and not member.lines(IMPORTED)
    assert files_of(member.data) == before
    member.spawn().wait_for_log("database-bytes")
    member.kill()
    member.prefix = []
    assert member.start().get("key") == "value"


@pytest.mark.parametrize("version", VERSIONS)
def test_check_migration_reads_the_flags_of_each_member(work, version):
    cluster = etcd_cluster(work, 3, version, ["--snapshot-count=5000"])
    cluster.ctl("lease", "grant", "5")
    report = "\n".join(findings(cluster))
    assert "3 members have equal keys" in report and "--snapshot-count" in report and f"etcd {version}" in report
    assert "warn leases: the shortest lease that was seen has a TTL of 5 s" in report

    cluster[1].stop()
    assert "m1" in cluster.ctl("check", "migration", code=None).stdout.partition("\nok")[0]


def test_check_migration_reports_refused_settings(work):
    cluster = etcd_cluster(work, 2)
    (work / "etcd.env").write_text('ETCD_LOG_OUTPUTS="systemd/journal"\nETCD_ROOT_PASSWORD=hidden\nETCD_ENABLE_V2=true\n')
    report = findings(cluster, "--env-file", work / "etcd.env", "--", "etcd", "--no-such-flag", "--force-new-cluster", code=1)
    text = "\n".join(line for line in report if not line.startswith("ok"))
    for expected in ("no-such-flag", "systemd/journal", "force-new-cluster", "ETCD_ROOT_PASSWORD", "no data directory", "is even"):
        assert expected in text
    assert "hidden" not in text and "v2 API without v3 authentication" in text
    assert "must follow --" in cluster.ctl("check", "migration", "etcd", code=None).stderr


@pytest.mark.parametrize(
    "variable", ["ETCD_MAX_REQUEST_BYTES=209715200", "ETCD_AUTH_TOKEN=other", "ETCD_PROXY=on", "ETCD_AUTO_COMPACTION_RETENTION=-1h"]
)
def test_check_migration_reports_values_that_stop_a_member(work, variable):
    (work / "etcd.env").write_text(f"{variable}\n")
    assert any(line.startswith("fail settings") for line in findings(etcd_cluster(work, 1), "--env-file", work / "etcd.env", code=1))


def test_check_migration_fails_if_it_cannot_read_any_settings(work):
    cluster = etcd_cluster(work, 1)
    assert any("settings of no member" in line for line in findings(cluster, "--", f"--config-file={work / 'absent'}", code=1))


def test_check_migration_credits_a_file_only_to_its_member(work):
    cluster = etcd_cluster(work, 3)
    (work / "etcd.env").write_text("ETCD_NAME=m1\n")
    report = json.loads(cluster.ctl("check", "migration", "-w", "json", "--env-file", work / "etcd.env").stdout)
    assert sorted(finding["member"] for finding in report["findings"] if finding["level"] == "unknown") == ["m0", "m2"]


def test_check_migration_finds_members_with_different_data(work):
    cluster = etcd_cluster(work, 3)
    cluster[0].put("key", "aaaaaaaa-value")
    cluster[2].get("key")
    cluster.stop()
    database = cluster[2].data / "member/snap/db"
    database.write_bytes(database.read_bytes().replace(b"aaaaaaaa-value", b"bbbbbbbb-value"))
    assert any(line.startswith("fail hashes") and "m2" in line for line in findings(cluster.start(), code=1))
    replace(cluster)
    wait_for("the alarm", lambda: "CORRUPT" in cluster[0].ctl("alarm", "list").stdout, 60)


def test_check_migration_finds_members_with_different_users(work):
    (source,) = etcd_cluster(work, 1, flags=["--bcrypt-cost=4"])
    root = f"root:{secrets.token_hex()}"
    source.ctl("user", "add", root)
    source.ctl("auth", "enable")
    source.ctl(f"--user={root}", "snapshot", "save", work / "old.db")
    source.ctl(f"--user={root}", "role", "add", "late")
    source.ctl(f"--user={root}", "snapshot", "save", work / "new.db")
    cluster = Cluster(work, name="r", program=programs.etcd())
    for member, snapshot in zip(cluster, ["new.db", "new.db", "old.db"], strict=True):
        flags = "--name", member.name, "--initial-cluster", member.initial_cluster, "--initial-advertise-peer-urls", member.peer_url
        run(programs.etcd().with_name("etcdutl"), "snapshot", "restore", work / snapshot, "--data-dir", member.data, *flags)
    assert any(line.startswith("fail users: the members have different") for line in findings(cluster.start(), f"--user={root}", code=1))
    assert any(line.startswith("fail") for line in findings(cluster, code=1)), "a check that is not permitted must not pass"


@pytest.mark.parametrize(
    "flags",
    [
        "--max-concurrent-streams=0",
        "--auto-compaction-mode=revision --auto-compaction-retention=1h",
        "--auto-compaction-retention=",
        "--grpc-keepalive-interval=1s --grpc-keepalive-timeout=0",
        "--watch-progress-notify-interval=0 --downgrade-check-time=0",
    ],
)
def test_unusual_values_that_work_on_etcd_keep_working(work, flags):
    (member,) = etcd_cluster(work, 1, flags=flags.split())
    member.ctl("put", "key", "value")
    findings(member)
    replace([member])
    assert member.ready().ctl("get", "key").stdout == "key\nvalue\n"


@pytest.mark.parametrize("lines", ["<<: *a", "<<: *a\nname: own", "name: own\n<<: *a", "<<: [*b, *a]", "<<: *c"])
def test_merge_keys_in_a_configuration_file_mean_what_they_mean_to_etcd(work, lines):
    names = []
    for number, program in enumerate([programs.etcd(), programs.FAIRLEAD]):
        member = Member(work, f"m{number}", program=program, flags=[f"--config-file={work / 'config.yaml'}"])
        (work / "config.yaml").write_text(
            f"x: [&a {{name: a}}, &b {{name: b}}, &c {{<<: *b}}]\n{lines}\ndata-dir: {member.data}\nenable-grpc-gateway: true\n"
            f"listen-client-urls: {member.url}\nadvertise-client-urls: {member.url}\nlisten-peer-urls: {member.peer_url}\n"
        )
        names.append(member.start().call("cluster/member/list")["members"][0]["name"])
    assert names[0] == names[1] != "default"


def test_allowed_names_of_clients_still_apply(work):
    pki = Pki(work / "pki")
    allowed, other = pki.issue("allowed"), pki.issue("other")
    member = Member(work, tls=allowed, flags=[f"--config-file={work / 'config.json'}"])
    security = {"cert-file": allowed.cert, "key-file": allowed.key, "trusted-ca-file": allowed.ca, "allowed-cn": ["allowed"]}
    urls = {"listen-client-urls": member.url, "advertise-client-urls": member.url, "listen-peer-urls": member.peer_url}
    (work / "config.json").write_text(json.dumps({**urls, "data-dir": member.data, "client-transport-security": security}, default=str))
    for member.program in (programs.etcd(), programs.FAIRLEAD):
        member.start()
        with pytest.raises(OSError):
            request("GET", member.url + "/version", context=other.context())
        member.stop()


def test_check_migration_fails_for_a_tls_setting_that_would_be_ignored(work):
    (work / "config.yaml").write_text("ClientTLSInfo: {CRLFile: revoked.crl}")
    report = findings(etcd_cluster(work, 1), "--", f"--config-file={work / 'config.yaml'}", code=1)
    assert any(line.startswith("fail settings: config file key ClientTLSInfo") for line in report)


@pytest.mark.parametrize("folder", ["member", "member/snap"])
def test_a_volume_inside_the_data_directory_is_refused_before_the_import(private_mounts, work, folder):
    (member,) = etcd_cluster(work, 1)
    member.stop()
    before = files_of(member.data)
    run("mount", "--bind", member.data / folder, member.data / folder)
    replace([member])
    code = member.wait()
    run("umount", member.data / folder)
    assert code == 1 and "on another mount" in member.log()
    assert files_of(member.data) == before


@pytest.mark.parametrize("path", ["member", "member/snap", "member/snap/db"])
def test_a_broken_link_is_not_an_empty_data_directory(work, path):
    member = Member(work)
    (member.data / path).parent.mkdir(parents=True)
    (member.data / path).symlink_to(work / "not-mounted")
    assert member.spawn().wait() == 1
    assert "is a broken link" in member.log()


@pytest.mark.parametrize(("flags", "status"), [([], 404), (["--enable-v2=true"], 200)])
def test_a_port_for_probes_does_not_bypass_client_certificates(work, pki, flags, status):
    certificate, url = pki.issue("all"), f"http://127.0.0.1:{free_port()}"
    flags = [*flags, *certificate.client_auth_flags(), "--enable-grpc-gateway=false", f"--listen-client-http-urls={url}"]
    Member(work, tls=certificate, flags=flags).spawn()
    wait_for("the member", lambda: request("GET", url + "/health").status == 200)
    assert request("GET", url + "/v2/members").status == status
