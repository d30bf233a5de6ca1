"""Tests the results that the operator reads: why a server exited, and whether a backup store is empty."""

import json
import shutil

import pytest
from ctl_support import ctl
from harness import Member, fairleadctl


def overwrite(*paths):
    for path in paths:
        path.write_bytes(b"x" * path.stat().st_size)


@pytest.mark.parametrize(
    ("reason", "damage", "flags"),
    [
        pytest.param("DataMissing", shutil.rmtree, [], id="no_directory"),
        pytest.param("DataDamaged", lambda data: (data / "manifest").unlink(), [], id="no_manifest"),
        pytest.param("DataDamaged", lambda data: overwrite(data / "manifest"), [], id="corrupt_manifest"),
        pytest.param("DataDamaged", lambda data: shutil.rmtree(data / "log"), [], id="no_log"),
        pytest.param("DataDamaged", lambda data: overwrite(*(data / "log").iterdir()), [], id="corrupt_log"),
        pytest.param("Error", lambda data: None, ["--listen-metrics-urls=unix:///no/such/folder/socket"], id="cannot_listen"),
    ],
)
def test_exit_reasons(work, reason, damage, flags):
    result = work / "result"
    member = Member(work / ("a" * 200), flags=[f"--fairlead-termination-log={result}"]).start()
    member.put("a", "b")
    member.stop()
    assert not result.exists(), "a graceful shutdown is not a failure"
    damage(member.data)
    assert member.spawn("--initial-cluster-state=existing", *flags).wait() == 1
    assert json.loads(result.read_text())["exitReason"] == reason


def test_only_an_empty_store_has_no_data(work, member):
    store, result = work / "store", work / "result"

    def no_data():
        shutil.rmtree(work / "restored", ignore_errors=True)
        fairleadctl(
            "snapshot", "restore", f"file://{store}", "--backup-name=*", f"--data-dir={work}/restored", f"--result-file={result}", code=None
        )
        return json.loads(result.read_text()).get("noData")

    assert no_data() is True
    ctl(member, "snapshot", "save", f"--to=file://{store}")
    assert no_data() is True, "the cluster was never written to"
    member.put("a", "b")
    ctl(member, "snapshot", "save", f"--to=file://{store}")
    assert not no_data()
    for manifest in store.rglob("*.json"):
        manifest.unlink()
    assert no_data() is False, "snapshots without their manifests are still data"
