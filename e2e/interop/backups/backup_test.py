"""Tests saving, listing, verifying, pruning and restoring backups in an S3 bucket and in a directory, with injected faults.

Requires faketime and root."""

import gzip
import json
import os
import re
import secrets
import shutil
import time
from pathlib import Path

import pytest
from backup_support import Bucket, fails, save, snapshot
from ctl_support import CTL, ctl, start_in
from harness import Member, Process, etcdctl, free_port, programs, run
from resetting_proxy import ResettingProxy

ID = "20\\d{6}T\\d{6}Z-r\\d+"


def contents(member):
    return ctl(member, "get", "--prefix", "", "-w", "json").stdout.split('"kvs"')[1]


def hash_kv(member, revision):
    response = json.loads(ctl(member, "endpoint", "hashkv", "--rev", revision, "-w", "json").stdout)[0]["HashKV"]
    return response["hash"], response["compact_revision"]


def assert_restored(source, directory):
    """Checks that a member started on DIRECTORY/data serves the same data as `source`."""
    revision = source.status()["header"]["revision"]
    with start_in(directory) as restored:
        same = contents(restored) == contents(source)  # The contents are too large for pytest to diff.
        assert same
        assert hash_kv(restored, revision) == hash_kv(source, revision)


def save_fails(work, reason, source, to, **options):
    fails(work, reason, "save", "--endpoints", source.url, "--to", to, **options)


def test_encrypted_backup_round_trip_through_a_bucket(work, bucket, source):
    key = f"{work}/key"
    Path(key).write_text(secrets.token_hex(32) + "\n")
    args = ("--name", "prod", "--encryption-key-file", key, "--result-file", work / "result")
    for _ in range(2):
        done = save(source, "s3://backups/nightly", *args, env=bucket.env)
        result = json.loads((work / "result").read_text())
        assert re.fullmatch(f"s3://backups/nightly/prod/{ID}\\.db\\.zst\\.enc", result["location"]), result
        assert result["location"] in done.stdout and result["name"] == "prod" and result["serverVersion"].startswith("3."), (result, done)
        assert result["object"]["bytes"] > 8 << 20  # This size requires a multipart upload.
        ctl(source, "put", "again", "x")
    assert len(bucket.files()) == 4
    listed = json.loads(snapshot("list", "s3://backups/nightly", "-w", "json", env=bucket.env).stdout)["backups"]
    assert [x["revision"] for x in listed] == sorted(x["revision"] for x in listed) and len(listed) == 2
    for form in ("simple", "fields", "table"):
        assert "prod" in snapshot("list", "s3://backups", "-w", form, env=bucket.env).stdout

    save(source, "s3://backups/nightly", *args, env=bucket.env)  # This backup includes the last put.
    for url in ("s3://backups/nightly", "s3://backups/nightly/prod", listed[0]["location"]):
        assert "is intact" in snapshot("verify", url, "--encryption-key-file", key, env=bucket.env).stdout
    for n in range(2):
        data = f"{work}/new{n}"
        restore = ("restore", "s3://backups/nightly", "--backup-name", "prod", "--encryption-key-file", key, "--data-dir", f"{data}/data")
        snapshot(*restore, env=bucket.env)
        assert os.listdir(data) == ["data"], os.listdir(data)
        assert "not empty" in snapshot(*restore, env=bucket.env, code=1).stderr
    # The second restore does not depend on the first.
    shutil.rmtree(f"{work}/new0")
    assert_restored(source, f"{work}/new1")


def test_round_trip_through_a_directory(work, source):
    save(source, f"{work}/store")
    save(source, f"file://{work}/store", "--name", "other")
    listed = json.loads(snapshot("list", f"{work}/store", "-w", "json").stdout)["backups"]
    assert {x["name"] for x in listed} == {listed[0]["clusterID"], "other"}, listed
    assert "other" in snapshot("restore", f"{work}/store", "--data-dir", f"{work}/new/data", code=128).stderr
    assert not os.path.exists(f"{work}/new/data")
    restore = ("restore", f"{work}/store/other", "--name", "default", "--data-dir", f"{work}/new/data")
    os.makedirs(f"{work}/new/data.part/half")  # A killed restore leaves these files.
    for name in ("data.snapshot", "data.snapshot.123.part"):
        Path(work, "new", name).write_text("half")
    snapshot(*restore)
    assert os.listdir(f"{work}/new") == ["data"], os.listdir(f"{work}/new")
    assert_restored(source, f"{work}/new")
    assert "skipping the restore" in snapshot(*restore, "--skip-existing").stderr
    snapshot(*restore[:-1], f"{work}/split/data", "--wal-dir", f"{work}/split/wal", "--bump-revision", "1000", "--mark-compacted")
    assert sorted(os.listdir(f"{work}/split")) == ["data", "wal"]


def test_volume_with_an_unreadable_directory(work, source):
    """In a Job, the user owns the volume and root owns lost+found."""
    user = ("setpriv", "--reuid=65532", "--regid=65532", "--clear-groups")
    os.chmod(work, 0o755)
    volume = f"{work}/volume"
    os.makedirs(f"{volume}/lost+found", 0o700)
    os.chown(volume, 65532, 65532)
    save(source, volume, "--name", "prod", prefix=user)
    assert "prod" in snapshot("list", volume, prefix=user).stdout
    snapshot("prune", volume, "--name", "prod", "--keep-last", "1", prefix=user)
    result = work / "result"  # As with a termination log, the file is writable but its directory is not.
    result.touch()
    result.chmod(0o666)
    snapshot("list", f"{volume}/lost+found", "--result-file", result, prefix=user, code=6)
    assert json.loads(result.read_text())["reason"] == "AccessDenied" and result.stat().st_size <= 4096


def test_snapshots_of_other_tools_restore(work, bucket, source):
    plain = f"{work}/etcdctl.db"
    etcdctl("--endpoints", source.url, "snapshot", "save", plain)
    data = Path(plain).read_bytes()
    store = bucket.root / "backups/v2/Full-00000000-00002088-1518427675.gz"
    url = f"s3://backups/v2/{store.name}"
    store.parent.mkdir()
    store.write_bytes(gzip.compress(data, 1))
    shutil.copy(store, f"{work}/etcdctl.db.gz")
    for n, (file, env) in enumerate([(plain, {}), (f"{work}/etcdctl.db.gz", {}), (url, bucket.env)]):
        snapshot("restore", file, "--data-dir", f"{work}/new{n}/data", env=env)
    assert_restored(source, f"{work}/new2")
    store.write_bytes(store.read_bytes()[:-1000])
    truncated = snapshot("restore", url, "--data-dir", f"{work}/truncated/data", env=bucket.env, code=None)
    assert truncated.returncode != 0 and os.listdir(f"{work}/truncated") == [], truncated


@pytest.mark.parametrize(("variable", "value"), [("AWS_SECRET_ACCESS_KEY", "0" * 32), ("AWS_ACCESS_KEY_ID", None)], ids=["wrong", "unset"])
def test_invalid_credentials(work, bucket, source, variable, value):
    save_fails(work, "AccessDenied", source, "s3://backups/a", env={**bucket.env, variable: value}, stderr=variable)
    assert bucket.files() == []


def test_missing_bucket_or_backup(work, bucket, source):
    save_fails(work, "NoSuchBucket", source, "s3://nowhere/a", env=bucket.env, stderr="bucket nowhere does not exist")
    fails(work, "NotFound", "verify", "s3://backups/a", env=bucket.env, stderr="snapshot list")
    assert bucket.files() == []


def test_clock_skew(work, bucket):
    fails(
        work,
        "ClockSkewed",
        "verify",
        "s3://backups/a",
        env=bucket.env,
        prefix=("faketime", "-f", "-20m"),
        stderr=r"local time 20\S+Z, server time 20\S+Z",
    )


def test_unreachable_store_or_proxy(work, bucket):
    closed = f"http://127.0.0.1:{free_port()}"
    fails(work, "Unreachable", "verify", "s3://backups/a", env={**bucket.env, "AWS_ENDPOINT_URL": closed}, stderr="AWS_ENDPOINT_URL")
    fails(work, "Unreachable", "verify", "s3://backups/a", env={**bucket.env, "http_proxy": closed}, stderr="proxies")
    snapshot("list", "s3://backups", env={**bucket.env, "http_proxy": closed, "no_proxy": "127.0.0.1"})


def test_unreachable_cluster(work, bucket):
    args = ("save", "--endpoints", f"http://127.0.0.1:{free_port()}", "--command-timeout", "1s", "--to", "s3://backups/a")
    # fairleadctl probes for the cause for only one second, which may be too short on a busy machine.
    assert any("no server is listening" in fails(work, "ClusterUnavailable", *args, env=bucket.env) for _ in range(30))
    assert bucket.files() == []


def test_private_ca(work, pki, source):
    tls = pki.issue("s3")
    bucket = Bucket(work, "--cert", tls.cert, "--key", tls.key, scheme="https")
    save_fails(work, "UntrustedCertificate", source, "s3://backups/a", env=bucket.env, stderr="AWS_CA_BUNDLE")
    save(source, "s3://backups/a", env={**bucket.env, "AWS_CA_BUNDLE": tls.ca})
    snapshot("verify", "s3://backups/a", "--s3-ca-file", tls.ca, env=bucket.env)
    # The system's directory of CAs stays trusted beside the given file.
    system = work / "system"
    system.mkdir()
    (system / "ca.pem").symlink_to(tls.ca)
    run("openssl", "rehash", system)
    snapshot("verify", "s3://backups/a", "--s3-ca-file", pki.issue("other").cert, env={**bucket.env, "SSL_CERT_DIR": system})


def through(proxy, bucket):
    return {**bucket.env, "AWS_ENDPOINT_URL": proxy.url}


def test_a_slow_store_that_refuses_checksum_headers(bucket, source):
    slow = []

    def inject(request):
        if re.search("x-amz-(sdk-)?checksum|x-amz-trailer|aws-chunked|STREAMING-", str(request.headers), re.I):
            return 400, "InvalidArgument"
        if "partNumber=1&" in request.path:
            slow.append(request.path)
            time.sleep(12)  # This exceeds the keepalive interval of the connection to the member.
        return None

    with bucket.proxy(inject) as env:
        save(source, "s3://backups/a", env=env)
        assert slow
        snapshot("verify", "s3://backups/a", env=env)


def test_proxy_variables_apply_to_the_store_but_not_to_members(bucket, source):
    seen = []
    with bucket.proxy(lambda request: seen.append(request.path)) as env:
        proxy = env["AWS_ENDPOINT_URL"]  # It rejects CONNECT, which gRPC would send.
        hidden = f"http://127.0.0.1:{free_port()}"
        save(
            source,
            "s3://backups/a",
            env={**env, "AWS_ENDPOINT_URL": hidden, "http_proxy": proxy, "https_proxy": proxy, "no_grpc_proxy": ".svc"},
        )
        assert seen and all(path.startswith(hidden + "/backups") for path in seen), seen
        assert len(bucket.files()) == 2


@pytest.mark.parametrize(("status", "error"), [(400, "RequestTimeout"), (200, "InternalError")])
def test_transient_errors_have_a_retryable_exit_code(work, bucket, source, status, error):
    with bucket.proxy(lambda _: (status, error)) as env:
        save_fails(work, "Unreachable", source, "s3://backups/a", env=env, stderr=error)


def test_unreliable_store(bucket, source):
    """The store does not support If-None-Match, throttles some requests, and loses the responses to successful writes."""
    seen = []

    def inject(request):
        operation = request.command + re.sub("=[^&]*", "", request.path)
        if "If-None-Match" in request.headers:
            return 501, "NotImplemented"
        seen.append(operation)
        if request.command != "GET" and seen.count(operation) == 1:
            return "lost"
        return (503, "SlowDown") if len(seen) % 3 == 0 else None

    with bucket.proxy(inject) as env:
        save(source, "s3://backups/a", "--name", "prod", env=env)
        snapshot("verify", "s3://backups/a", env=env)
    assert len(bucket.files()) == 2


def test_connection_reset_during_an_upload(work, bucket, source):
    twice, always = ResettingProxy(bucket.port, 2), ResettingProxy(bucket.port)
    with twice.listener, always.listener:
        save(source, "s3://backups/a", env=through(twice, bucket))
        assert twice.resets == 2
        snapshot("verify", "s3://backups/a", env=bucket.env)
        save_fails(work, "Unreachable", source, "s3://backups/b", env=through(always, bucket))
    assert len(bucket.files()) == 2


def test_killed_save_leaves_no_backup(work, bucket, source):
    proxy = ResettingProxy(bucket.port)
    with proxy.listener, Process(work / "save.log", CTL, "--endpoints", source.url, env=through(proxy, bucket)) as process:
        process.spawn("snapshot", "save", "--to", "s3://backups/a", "--name", "prod").wait_until("the first reset", lambda: proxy.resets)
    assert json.loads(snapshot("list", "s3://backups/a", "-w", "json", env=bucket.env).stdout) == {"backups": []}
    prune = ("prune", "s3://backups/a", "--name", "prod", "--keep-last", "1")
    assert snapshot(*prune, env=bucket.env).stdout == ""  # A recent upload may still be in progress.
    save(source, "s3://backups/a", "--name", "prod", env=bucket.env)
    (left,) = (f for f in (bucket.root / "backups/.sgwtmp/multipart").glob("*/*") if f.is_dir())
    os.utime(left, (0, 0))
    assert "left by an interrupted save" in snapshot(*prune, env=bucket.env).stdout and not left.exists()
    snapshot("verify", "s3://backups/a", env=bucket.env)


def test_full_directory(work, tmpfs, source):
    disk = tmpfs("disk", "size=5m")
    save_fails(work, "StoreFull", source, disk / "a", stderr="[Pp]rune")
    assert not [path for path in disk.rglob("*") if path.is_file()]


def test_full_bucket(work, tmpfs, source):
    bucket = Bucket(tmpfs("disk", "size=5m"))
    save_fails(work, "StoreFull", source, "s3://backups/a", env=bucket.env)
    assert bucket.files() == []


def test_damage_and_wrong_keys_are_found_before_anything_is_written(work, bucket, source):
    keys = [f"{work}/key{n}" for n in range(2)]
    for key in keys:
        Path(key).write_bytes(secrets.token_bytes(32))
    for name in ("prod", "test"):
        save(source, "s3://backups", "--name", name, "--encryption-key-file", keys[0], env=bucket.env)
    prod, other = (bucket.root / "backups" / f for f in bucket.files() if f.endswith(".enc"))
    data = f"{work}/new/data"
    restore = ("restore", "s3://backups/prod", "--data-dir", data, "--encryption-key-file")

    def restore_fails(key, reason, stderr=""):
        fails(work, reason, *restore, key, env=bucket.env, stderr=stderr)
        assert not os.path.exists(data) and not os.path.exists(data + ".snapshot")

    restore_fails(keys[1], "WrongKey", "--encryption-key-file")
    intact = prod.read_bytes()
    for bad in (intact[:5000] + bytes([intact[5000] ^ 1]) + intact[5001:], other.read_bytes(), intact[:1000]):
        prod.write_bytes(bad)
        restore_fails(keys[0], "Damaged" if len(bad) == len(intact) else "NotFound")
    assert "damaged" in snapshot("list", "s3://backups/prod", env=bucket.env).stdout
    prod.write_bytes(intact)
    snapshot(*restore, keys[0], env=bucket.env)


def test_prune_applies_the_retention_rules_and_keeps_the_newest(bucket, source):
    for _ in range(3):
        save(source, "s3://backups", "--name", "prod", env=bucket.env)
        ctl(source, "put", "again", "x")
    prune = ("prune", "s3://backups", "--name", "prod")
    before = sorted(bucket.files(), key=lambda name: int(re.search(r"-r(\d+)", name)[1]))
    for name in before[1::2]:  # With equal timestamps, the revision determines the order.
        manifest = bucket.root / "backups" / name
        manifest.write_text(re.sub(r"\d{4}-\d\d-\d\dT[0-9:]{8}Z", "2026-01-01T00:00:00Z", manifest.read_text()))
    snapshot(*prune, env=bucket.env, code=128)  # A retention rule is required.
    dry = snapshot(*prune, "--keep-last", "2", "--dry-run", env=bucket.env)
    assert dry.stdout.count("would remove") == 1 and bucket.files() == sorted(before), dry
    for _ in range(2):
        snapshot(*prune, "--keep-last", "2", env=bucket.env)
        assert bucket.files() == sorted(before[2:])
    snapshot(*prune, "--keep-within", "1ns", "--keep-daily", "1", env=bucket.env)
    assert bucket.files() == before[4:]
    snapshot("verify", "s3://backups/prod", env=bucket.env)


@pytest.mark.parametrize(("scheme", "name"), [("", "data.part"), ("file://", "data.part/etcd.db")])
def test_a_restore_does_not_remove_its_source(work, scheme, name):
    file = Path(work, name)
    file.parent.mkdir(exist_ok=True)
    file.write_text("the only copy")
    done = snapshot("restore", f"{scheme}{file}", "--data-dir", f"{work}/data", "--skip-existing", code=None)
    assert file.exists() and done.returncode != 0 and "as a temporary path" in done.stderr, done


def test_an_imported_member_ignores_another_token(work):
    member = Member(work, program=programs.etcd(), flags=["--initial-cluster-token=first"]).start()
    member.put("key", "value")
    member.stop()
    member.program, member.flags = programs.FAIRLEAD, ["--initial-cluster-token=second"]
    assert member.start().restart().get("key") == "value"
