"""Runs the examples of docs/fairleadctl.md."""

import pytest
from addresses import start_members
from harness import programs, wait_for
from steps import Page

PAGE = Page("docs/fairleadctl.md")


@pytest.fixture
def members(shell, work):
    members = start_members(work)
    shell.run("export ETCDCTL_ENDPOINTS=" + ",".join(member.url for member in members))
    return members


def test_rollback(shell, members):
    member = members[0]
    for n in range(15):  # revisions 2 to 16
        member.put(f"/app/{n}", "old")
    for _ in range(17, 42):
        member.put("/other", "")
    for n in (0, 1, 2, 15):  # revisions 42 to 45
        member.put(f"/app/{n}", "new")
    for _ in range(46, 58):
        member.put("/other", "")
    shell.run(PAGE["rollback"])
    assert (member.get("/app/0"), member.get("/app/15")) == ("old", None)


def test_lock_and_completion(shell, members):
    assert "UTC" in shell.run(PAGE["lock"])
    shell.run(PAGE["completion"].text + "complete -p fairleadctl")


def test_diagnosis(shell, members):
    # A busy test machine must not fail the checks.
    shell.retry(PAGE["status"].replace("status", "status --clock-limit 1m"))
    shell.retry(PAGE["doctor"].replace("doctor", "doctor --disk-limit 1m --network-limit 1m --clock-limit 1m"))
    assert "infra2" in shell.run(PAGE["top"])


def test_v2_commands_and_import(shell, members, work):
    (work / "bin").mkdir()
    (work / "bin/etcdctl").symlink_to(programs.FAIRLEADCTL)
    shell.run(f"PATH={work / 'bin'}:$PATH")
    wait_for("v2 writes", lambda: shell.run("curl -fsS -X PUT http://10.0.1.10:2379/v2/keys/a/b -d value=c"))
    shell.retry(PAGE["v2"])
    shell.run(PAGE["import"])
    assert members[0].get("/old/a/b") == "c"
