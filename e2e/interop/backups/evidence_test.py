"""Tests that a backup counts only for what it proves: members that are cut off, demoted clusters, clones, test copies and wrong dates."""

import datetime
import json
import os
import pty
import re
import shlex
import shutil
import subprocess
import time

import pytest
from archives import Archive
from backup_support import save, snapshot
from harness import Cluster, Member, Process, fairleadctl, free_port, programs, request, wait_for
from proxies import Proxy


@pytest.fixture
def archive(work):
    return Archive(work, Member(work).start())


def back_up(archive, member=None, **options):
    return json.loads(save(member or archive.source, archive.url, "--name=prod", "-w=json", **options).stdout)


def restart_empty(member):
    member.kill()
    shutil.rmtree(member.data)
    return member.start()


def lag_seconds(port):
    return json.loads(request("GET", f"http://127.0.0.1:{port}/status").text)["lagSeconds"]


def test_a_member_that_is_cut_off_is_saved_only_if_there_is_no_other(work):
    cluster = Cluster(work, 3).start()
    archive, alone = Archive(work, cluster[1]), cluster[0]
    alone.put("key", "old")
    for member in cluster[1], cluster[2]:
        member.kill()
    wait_for("the loss of the leader", lambda: alone.call("maintenance/status").get("leader", "0") == "0")
    saved = save(alone, archive.url, "--name=prod", "-w=json")
    assert json.loads(saved.stdout)["primary"] is False and "no quorum" in saved.stderr
    assert archive.restore()[0].get("key") == "old"

    # This stands in for a majority that the first member cannot reach.
    healthy = Member(work, "healthy").start()
    saved = snapshot("save", f"--endpoints={alone.url},{healthy.url}", f"--to={work}/other", "-w=json")
    assert json.loads(saved.stdout)["primary"] is True and "no quorum" not in saved.stderr


def test_the_archive_of_a_demoted_cluster_lags_and_warns(archive, work):
    standby, port = Member(work, "standby").start(), free_port()
    pair = f"--from={archive.source.url}", f"--to={standby.url}"
    with archive.start(f"--listen-metrics=127.0.0.1:{port}"):
        archive.put("key", "old")
        with Process(work / "replicate.log", programs.FAIRLEADCTL, "replicate", *pair).spawn() as replicator:
            replicator.wait_for_log("in sync")
        fairleadctl("switchover", *pair, "--yes", "--command-timeout=60s")
        wait_for("the lag to grow", lambda: lag_seconds(port) >= 4)
    assert "was demoted" in snapshot("restore", archive.url, archive.key_flag, f"--data-dir={work}/new").stderr


def test_a_reverted_disk_makes_the_user_choose(archive, work):
    member = archive.source
    member.stop()
    shutil.copytree(member.data, work / "earlier")
    member.start()
    for _ in range(3):
        member.put("key", "abandoned")
    abandoned = back_up(archive)["location"]
    member.stop()
    shutil.rmtree(member.data)
    shutil.move(work / "earlier", member.data)
    member.start().put("key", "current")
    time.sleep(2)  # The store's clock has whole seconds.
    current = back_up(archive)["location"]
    assert re.findall(r"\n  (\S+)", archive.refuses("InvalidArgument")) == [abandoned, current]
    assert Archive(work, member, current).restore()[0].get("key") == "current"
    for _ in range(3):
        member.put("key", "later")
    back_up(archive)
    assert archive.restore()[0].get("key") == "later"


def test_a_declared_test_copy_is_never_the_default(archive):
    archive.source.put("key", "real")
    back_up(archive)
    copy = archive.restore("--test-copy")[0]
    copy.put("key", "test data")
    time.sleep(1)
    timeline = back_up(archive, copy)["timeline"]
    assert archive.restore()[0].get("key") == "real"
    assert archive.restore(f"--timeline={timeline}")[0].get("key") == "test data"


def test_an_undeclared_test_copy_expires_nothing_for_a_day(archive, work):
    for value in "first", "second":
        archive.source.put("key", value)
        back_up(archive)
    copy = archive.restore()[0]
    copy.put("key", "test data")
    back_up(archive, copy)
    assert "removed" not in snapshot("prune", archive.url, "--name=prod", "--keep-last=1").stdout
    assert "--test-copy" in snapshot("restore", archive.url, f"--data-dir={work}/new").stderr


def test_a_backup_from_the_future_expires_nothing(archive):
    back_up(archive, prefix=["faketime", "-f", "+400d"], env={"FAKETIME_DONT_FAKE_MONOTONIC": 1, "NO_FAKE_STAT": 1})
    for value in "first", "second":
        archive.source.put("key", value)
        back_up(archive)
    assert "removed" not in snapshot("prune", archive.url, "--name=prod", "--keep-within=1h").stdout


def test_a_cluster_with_only_v2_keys_is_not_replaced_by_its_successor(archive, work):
    assert archive.source.request("PUT", "/v2/keys/key?value=v2").status == 201
    back_up(archive)
    restart_empty(archive.source).put("key", "value")
    back_up(archive)
    assert "v2 data" in archive.refuses("InvalidArgument")


def test_the_advice_for_a_missing_time_leads_to_the_data_before_the_mistake(archive, work):
    with archive.start():
        archive.put("key", "archived")
    archive.source.put("key", "good")
    back_up(archive)
    time.sleep(0.1)
    before = datetime.datetime.now(datetime.UTC).isoformat()
    archive.source.put("key", "mistake")
    back_up(archive)
    advice = archive.refuses("InvalidArgument", f"--to-time={before}").splitlines()[-1]
    assert Archive(work, archive.source, shlex.split(advice)[0]).restore()[0].get("key") == "good"


def test_a_rollback_through_a_proxy_needs_the_timeline(archive, work):
    with archive.start():
        archive.put("key", "first")
    archive.source.put("key", "mistake")
    rollback = "rollback", "--prefix=key", f"--from-archive={archive.url}", archive.key_flag, "--to-rev=2", "--yes"
    proxy = Proxy(work, archive.source.url)
    assert "gRPC proxy" in fairleadctl(f"--endpoints={proxy.url}", *rollback, code=128).stderr
    fairleadctl(f"--endpoints={proxy.url}", *rollback, f"--timeline={archive.spans()[0]['timeline']}")
    assert archive.source.get("key") == "first"


def test_a_rollback_does_not_write_what_a_reverted_disk_has_discarded(archive, work):
    member = archive.source
    member.stop()
    shutil.copytree(member.data, work / "earlier")
    member.start()
    with archive.start():
        archive.put("key", "discarded")
    member.stop()
    shutil.rmtree(member.data)
    shutil.move(work / "earlier", member.data)
    member.start().put("key", "good")
    rollback = "rollback", "--prefix=key", archive.key_flag, "--to-rev=2", "--yes"
    generation = member.ctl(*rollback, f"--from-archive={archive.url}", code=128).stderr.split("anyway, pass ")[1].split()[0]
    assert member.get("key") == "good"
    assert "Warning: the archive does not have" in member.ctl(*rollback, f"--from-archive={generation}").stderr
    assert member.get("key") == "discarded"


def test_a_rollback_through_a_namespace_is_rejected(archive, work):
    with archive.start():
        archive.put("key", "outside")
        archive.put("team/key", "first")
    archive.source.put("team/key", "mistake")
    proxy = Proxy(work, archive.source.url, "--namespace=team/")
    flags = f"--from-archive={archive.url}", archive.key_flag, f"--timeline={archive.spans()[0]['timeline']}", "--to-rev=3", "--yes"
    assert "namespace" in fairleadctl(f"--endpoints={proxy.url}", "rollback", "--prefix=key", *flags, code=128).stderr
    assert archive.source.get("team/key") == "mistake"


def test_removing_the_only_history_with_data_asks_on_a_terminal(archive):
    archive.source.put("key", "value")
    timeline = back_up(archive)["timeline"]
    back_up(archive, restart_empty(archive.source))
    for answer, code, remaining in ("n", 1, 2), ("y", 0, 1):
        terminal, side = pty.openpty()
        os.write(terminal, f"{answer}\n".encode())
        command = programs.FAIRLEADCTL, "snapshot", "prune", archive.url, "--name=prod", f"--remove-timeline={timeline}"
        done = subprocess.run(command, stdin=side, capture_output=True, text=True, timeout=60, check=False)
        os.close(terminal)
        os.close(side)
        assert done.returncode == code and "only history with data" in done.stderr
        assert len(list(archive.url.glob("prod/*.zst"))) == remaining
