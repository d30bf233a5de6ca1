"""Tests backups to a local directory, as an unprivileged user."""

import json
import os
import pathlib
import re
import secrets
import shutil

import pytest
from harness import Process, fairleadctl, free_port, programs, run

USER = os.getuid() or 65534


class Client:
    def __init__(self, work, url):
        self.work, self.url = work, url
        shutil.copy(programs.FAIRLEADCTL, work)  # USER may have no access to the checkout
        (work / "key").write_text(secrets.token_hex(32))
        for path in (work, *work.iterdir()):
            os.chown(path, USER, -1)

    def run(self, line, error=None):
        result = run(
            "./fairleadctl",
            "--endpoints",
            self.url,
            "--dial-timeout=60s",
            "--command-timeout=60s",
            *line.split(),
            cwd=self.work,
            user=USER,
            code=None,
        )
        assert result.returncode == 0 if error is None else result.returncode != 0 and error in result.stderr, result
        return result

    def save(self, flags=""):
        self.run("put key value")
        return pathlib.Path(json.loads(self.run(f"snapshot save --to store --name prod -w json {flags}").stdout)["location"])

    def listed(self):
        return [pathlib.Path(backup["location"]) for backup in json.loads(self.run("snapshot list store -w json").stdout)["backups"]]


@pytest.fixture
def client(work, module_member):
    return Client(work.resolve(), module_member.url)


def corrupt(path):
    content = bytearray(path.read_bytes())
    content[100] ^= 1
    path.write_bytes(content)


def test_flags_that_would_be_ignored_are_rejected(client):
    for flags, error in (
        ("a.db --encryption-key-file key", "cannot be encrypted"),
        ("a.db --data-dir data --encryption-key-file key", "cannot be encrypted"),
        ("--to store --encryption-key-file=", "is empty"),
        ("--to store --name=", "is empty"),
        ("--to s3://bucket --s3-endpoint=", "is empty"),
        ("a.db --s3-region north", "local path"),
        (f"--to bucket/prefix --s3-endpoint {client.url}", "local path"),
    ):
        client.run(f"snapshot save {flags}", error)
    assert sorted(os.listdir(client.work)) == ["fairleadctl", "key"]
    assert "--name has no effect" in client.run("snapshot save a.db --name prod").stderr


def test_a_mistyped_url_is_not_a_folder(client):
    for url in ("s3:/bucket", "S3:bucket", "s3//bucket", "gs:/bucket", "file:/folder"):
        client.run(f"snapshot save --to {url}", "not a valid URL")
    assert sorted(os.listdir(client.work)) == ["fairleadctl", "key"]
    for folder in ("./s3:/bucket", "backup-12:30"):
        client.run(f"snapshot save --to {folder}")
        client.run(f"snapshot verify {folder}")


def test_prune_and_delete_keep_the_last_backup_that_restores(client):
    _, good, unreadable, corrupted = (client.save("--encryption-key-file key") for _ in range(4))
    unreadable.chmod(0)
    corrupt(corrupted)
    warnings = client.run("snapshot prune store --name prod --keep-last 1").stderr
    assert client.listed() == [good, unreadable, corrupted] and "checksum" in warnings and "unreadable" in warnings, warnings
    client.run(f"snapshot delete {good}", "last good backup")
    client.run(f"snapshot delete {unreadable} {corrupted}")
    client.run("snapshot restore store --data-dir data --encryption-key-file key")


def test_linked_folders_are_listed_once(client):
    saved = client.save()
    for name, target in (("alias", "prod"), ("loop", "."), ("up", ".."), ("dangling", "absent")):
        (client.work / "store" / name).symlink_to(target)
    client.run("snapshot save --to outside")
    assert client.listed() == [saved]
    (client.work / "store/alias").unlink()
    saved.parent.symlink_to(saved.parent.rename(client.work / "disk"))
    assert client.listed() == [saved]


def test_delete_recognizes_one_folder_under_two_names(client):
    first, second = client.save(), client.save()
    (client.work / "alias").symlink_to(first.parent)
    client.run(f"snapshot delete {first} alias/{second.name}", "last good backup")
    assert client.listed() == [first, second]


def test_an_unreadable_manifest_affects_only_its_own_backup(client):
    old, middle, new = (pathlib.Path(f"{client.save()}.json") for _ in range(3))
    old.chmod(0)
    assert client.run("snapshot list store").stdout.count("unreadable") == 1
    assert new.stem in client.run("snapshot restore store --data-dir first").stderr
    new.chmod(0)
    client.run("snapshot restore store --skip-damaged --data-dir second", "Permission denied")
    middle.chmod(0)
    client.run("snapshot list store", "Permission denied")


def test_empty_and_ineffective_flags_of_other_commands(client):
    client.save()
    for line in (
        "snapshot restore store --data-dir=",
        "snapshot restore store --name=",
        "snapshot restore store --backup-name=",
        "snapshot save file --data-dir=",
        "defrag --data-dir=",
        "check perf --prefix=",
        f"make-mirror {client.url} --dest-cacert=",
        f"make-mirror {client.url} --prefix=a --dest-prefix=",
    ):
        client.run(line, "is empty. Give it a value")
    assert not list(client.work.glob("*.etcd"))
    v2 = fairleadctl("v2", "--endpoints", client.url, "rm", "key", "--with-value=", code=None)
    assert v2.returncode != 0 and "is empty" in v2.stderr, v2
    client.save()
    for line in (
        "get a --user=",
        "get a --password=p",
        "user add u --no-password --new-user-password=p",
        "snapshot list store --s3-region=r",
        "get a --discovery-srv-name=n",
        "get a --cacert=key",
    ):
        assert "Warning: " + line.split()[-1].split("=")[0] in client.run(line).stderr, line
    assert not client.run("get a").stderr


def test_a_retention_may_be_in_days(client):
    backups = [client.save(), client.save()]
    client.run("snapshot prune store --name prod --keep-within 7d")
    assert client.listed() == backups


def test_an_unreadable_certificate_is_not_reported_as_missing(client):
    (client.work / "ca.crt").touch(mode=0)
    client.url = client.url.replace("http:", "https:")
    client.run("--cacert ca.crt snapshot save a.db", "open ca.crt: permission denied")
    client.run("--cacert other.crt snapshot save a.db", "open other.crt: no such file or directory")


@pytest.mark.parametrize("archive", [False, True])
def test_backups_of_a_cluster_that_restarted_empty_do_not_hide_the_data(work, member, archive):
    store = work / "store"

    def back_up(revision):
        if not archive:
            return member.ctl("snapshot", "save", "--to", store, "--name=prod")
        command = programs.FAIRLEADCTL, *member.client_flags(), "snapshot", "archive", "--to", store, "--name=prod"
        archiver = Process(work / "archiver.log", *command, "--upload-interval=100ms").spawn()
        archiver.wait_until("a base backup", lambda: f" to {revision}," in fairleadctl("snapshot", "list", store).stdout)
        return archiver.stop()

    member.put("key", "value")
    back_up(2)
    member.kill()
    shutil.rmtree(member.data)
    member.start()
    back_up(1)
    restore = "snapshot", "restore", "--data-dir"
    refused = fairleadctl(*restore, work / "default", store, code=None)
    assert refused.returncode != 0 and not (work / "default").exists()
    with_keys, empty = (re.search(rf"last backup at revision {n} on \S+ (\S+)\)", refused.stderr)[1] for n in (2, 1))
    assert "revision 2, 1 key version" in fairleadctl(*restore, work / "keys", with_keys).stderr
    assert "revision 1, 0 key versions" in fairleadctl(*restore, work / "empty", empty).stderr


@pytest.mark.parametrize("command", ["list", "prune --name prod --keep-last 1", "prune --name prod --recovery-window 7d"])
def test_a_mistyped_directory_is_an_error(client, command):
    client.save()
    client.run(f"snapshot {command} stroe", "stroe does not exist")
    client.run(f"snapshot {command} store")


def test_delete_does_not_claim_to_have_removed_an_absent_backup(client):
    first, _ = client.save(), client.save()
    assert client.run(f"snapshot delete {first}").stdout == f"removed {first}\n"
    assert client.run(f"snapshot delete {first}").stdout == f"{first} does not exist\n"


@pytest.mark.parametrize("offline", [False, True])
def test_a_second_save_does_not_overwrite_one_in_progress(work, member, offline):
    file, part = work / "backup.db", work / "backup.db.part"
    member.put("key", "value")
    if offline:
        member.stop()
    source = ["--data-dir", member.data] if offline else member.client_flags()
    command = programs.FAIRLEADCTL, "snapshot", "save", file, f"--endpoints=127.0.0.1:{free_port()}", "--dial-timeout=5m"
    waiting = Process(work / "waiting.log", *command).spawn()
    waiting.wait_until("its lock", lambda: f":{part.stat().st_ino} " in pathlib.Path("/proc/locks").read_text())
    part.write_bytes(b"received so far")
    assert "another save to this file is in progress" in fairleadctl("snapshot", "save", file, *source, code=5).stderr
    assert part.read_bytes() == b"received so far" and not file.exists()
    waiting.kill()
    fairleadctl("snapshot", "save", file, *source)
    fairleadctl("snapshot", "status", file)


def test_a_restore_to_an_earlier_revision_points_to_the_bump(work, member):
    store = work / "store"
    member.put("key", "first")
    command = programs.FAIRLEADCTL, *member.client_flags(), "snapshot", "archive", "--to", store, "--upload-interval=100ms"
    archiver = Process(work / "archiver.log", *command).spawn()
    archiver.wait_for_log("the base backup is complete")
    member.put("key", "second")
    archiver.wait_until("the change", lambda: "2 to 3," in fairleadctl("snapshot", "list", store).stdout)
    for name, flags, warns in (("a", "--to-rev=2", True), ("b", "--to-rev=2 --bump-revision=9 --mark-compacted", False), ("c", "", False)):
        assert ("will miss changes" in fairleadctl("snapshot", "restore", store, "--data-dir", work / name, *flags.split()).stderr) == warns


def test_a_save_does_not_write_through_a_linked_temporary_file(work, member):
    (work / "other").write_text("unrelated")
    (work / "backup.db.part").symlink_to(work / "other")
    member.stop()
    for source in ["--data-dir", member.data], member.client_flags():
        assert "symbolic link" in fairleadctl("snapshot", "save", work / "backup.db", *source, code=5).stderr
        assert (work / "other").read_text() == "unrelated"
