"""Every alert of etcd and Fairlead fires on a cluster with the matching fault, and every dashboard expression has data.

`./dev e2e alerts` sets LOAD, JSONNET and MIXIN. Some tests need root, and TMPDIR must be on a disk that can be throttled.
"""
import concurrent.futures
import contextlib
import functools
import json
import math
import os
import pathlib
import re
import threading
import time

import pytest
import rules
from control_group import ControlGroup
from harness import ROOT, CallError, Cluster, Process, programs, wait_for
from prometheus import Prometheus

FIRE_SECONDS_MAX = 240  # most take 10 to 40; a busy machine scrapes late
# A slow or busy machine can trigger these alerts on a healthy cluster.
LOAD_DEPENDENT = {"etcdGRPCRequestsSlow", "etcdMemberCommunicationSlow", "etcdHighFsyncDurations", "etcdHighCommitDurations",
                  "etcdHighNumberOfLeaderChanges", "etcdMembersDown"}


class Job:
    """A cluster that Prometheus scrapes under its own job name."""

    def __init__(self, prometheus, work, name, size=3, flags=(), **options):
        self.prometheus, self.work, self.name = prometheus, work, name
        self.members = Cluster(work, size, flags=["--metrics", "extensive", *flags], **options).start()
        self.targets = prometheus.log_path.with_name(f"targets-{name}.json")
        (work / "targets").write_text(json.dumps([{"targets": [m.address for m in self.members], "labels": {"job": name}}]))
        (work / "targets").rename(self.targets)
        wait_for(f"the first scrape of {name}", lambda: len(prometheus.query(f'up{{job="{name}"}} == 1')) == size)

    def load(self, **options):
        flags = [f"-{name}={value}" for name, value in {"endpoints": self.members.endpoints, **options}.items()]
        return Process(self.work / "load.log", os.environ["LOAD"], *flags).spawn()

    def expect(self, *alerts):
        """Waits until each (name, severity) has fired for this job."""
        pending = set(alerts)

        def all_fired():
            firing = self.prometheus.query(f'ALERTS{{job="{self.name}",alertstate="firing"}}')
            pending.difference_update((one["metric"]["alertname"], one["metric"]["severity"]) for one in firing)
            return not pending

        with contextlib.suppress(AssertionError):
            wait_for("the alerts", all_fired, FIRE_SECONDS_MAX)
        assert not pending, f"did not fire in {FIRE_SECONDS_MAX} s: {sorted(pending)}"


@pytest.fixture(scope="module")
def rule_sets():
    return [rules.alert_rules(os.environ["JSONNET"], os.environ["MIXIN"]), rules.own_rules(ROOT / "packaging/alerts.yaml")]


@pytest.fixture(scope="module")
def prometheus(module_work, rule_sets):
    for i, (text, _) in enumerate(rule_sets):
        (module_work / f"rules-{i}.yaml").write_text(text)
    interval, targets = f"{rules.SCRAPE_SECONDS}s", {"files": [f"{module_work}/targets-*.json"], "refresh_interval": "500ms"}
    config = {"global": {"scrape_interval": interval, "scrape_timeout": interval, "evaluation_interval": "500ms"},
              "rule_files": [f"{module_work}/rules-*.yaml"], "scrape_configs": [{"job_name": "members", "file_sd_configs": [targets]}]}
    return Prometheus(module_work, config, "--query.lookback-delta=5s")


@pytest.fixture(scope="module")
def calm(prometheus, module_work):
    """A healthy cluster that runs beside all others. Its checkpoints are small, so their duration always has samples."""
    (limits := module_work / "limits.yaml").write_text("quotas: [{prefix: '', bytes: 100GiB, keys: 100000000}]")
    job = Job(prometheus, module_work, "etcd-calm", flags=["--fairlead-checkpoint-tail", "1MiB", "--fairlead-limits-file", limits])
    job.load(rate=30, size=10_000)
    return job


@pytest.fixture
def start(prometheus, calm, work):
    with contextlib.ExitStack() as stack:
        def start_job(name, **options):
            job = Job(prometheus, work, name, **options)
            stack.callback(job.targets.unlink)
            return job

        yield start_job


@contextlib.contextmanager
def repeating(action, pause):
    done = threading.Event()

    def repeat():
        while not done.wait(pause):
            action()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
            future.result()


def test_members_killed(start):
    job = start("etcd-killed")
    job.members[2].kill()
    job.expect(("etcdMembersDown", "warning"))
    job.members[1].kill()
    job.load(endpoints=job.members[0].url, rate=40, timeout="4s")
    job.expect(("etcdNoLeader", "critical"), ("etcdInsufficientMembers", "critical"),
               ("etcdHighNumberOfFailedGRPCRequests", "warning"), ("etcdHighNumberOfFailedGRPCRequests", "critical"),
               ("etcdHighNumberOfFailedProposals", "warning"))


def test_leaders_restarted(start):
    def restart_leader():
        leader = job.members.leader()
        leader.stop()
        leader.spawn()

    job = start("etcd-elections")
    job.load(rate=20)
    with repeating(restart_leader, 0.7):
        job.expect(("etcdHighNumberOfLeaderChanges", "warning"))


def test_followers_paused(start):
    """The pauses are too short to cause an election, but long enough to slow down requests."""
    def pause_followers():
        with first.paused(), second.paused():
            time.sleep(0.5)

    job = start("etcd-slow")
    job.load(rate=50)
    first, second = job.members.followers()
    with repeating(pause_followers, 0.25):
        job.expect(("etcdGRPCRequestsSlow", "critical"), ("etcdMemberCommunicationSlow", "warning"))


@contextlib.contextmanager
def slow_disk(member, bytes_per_second):
    """Limits the member's write rate with a control group: blkio in cgroups version 1, io in version 2."""
    device = member.data.stat().st_dev
    numbers = f"{os.major(device)}:{os.minor(device)}"
    if os.path.exists(f"/sys/dev/block/{numbers}/partition"):  # limits apply to disks, not to partitions
        numbers = pathlib.Path(f"/sys/dev/block/{numbers}/../dev").read_text().strip()
    v1 = os.path.isdir("/sys/fs/cgroup/blkio")
    group = pathlib.Path("/sys/fs/cgroup/blkio" if v1 else "/sys/fs/cgroup", f"fairlead-alerts-{os.getpid()}")
    if not v1:
        (group.parent / "cgroup.subtree_control").write_text("+io")
    group.mkdir()
    try:
        file, limit = ("blkio.throttle.write_bps_device", bytes_per_second) if v1 else ("io.max", f"wbps={bytes_per_second}")
        (group / file).write_text(f"{numbers} {limit}")
        (group / "cgroup.procs").write_text(str(member.pid))
        yield
    finally:
        (group.parent / "cgroup.procs").write_text(str(member.pid))
        wait_for("the control group to empty", lambda: group.rmdir() is None, 30)


@pytest.mark.parametrize("name, flags, load, bytes_per_second, alerts", [
    # There is one put per second, and writing it takes slightly longer than that.
    ("etcd-log", [], {"rate": 1, "size": 60_000}, 60_000, [("etcdHighFsyncDurations", "warning"), ("etcdHighFsyncDurations", "critical")]),
    # Writing a checkpoint of 1 MiB takes a third of a second.
    ("etcd-checkpoints", ["--fairlead-checkpoint-tail", "1MiB", "--fairlead-log-segment", "1MiB"], {"rate": 25, "size": 20_000}, 3_000_000,
     [("etcdHighCommitDurations", "warning")]),
], ids=["slow_log", "slow_checkpoints"])
def test_slow_disk(start, name, flags, load, bytes_per_second, alerts):
    job = start(name, size=1, flags=flags)
    job.load(**load, timeout="30s")
    time.sleep(5)  # the log preallocates its next segment first, which would use up the disk's bandwidth
    with slow_disk(job.members[0], bytes_per_second):
        job.expect(*alerts)


def test_quota_filled(start):
    job = start("etcd-full", size=1, flags=["--quota-backend-bytes", 32 << 20])
    job.load(rate=20, size=100_000, keys=100_000)
    job.expect(("etcdExcessiveDatabaseGrowth", "warning"), ("etcdDatabaseQuotaLowSpace", "critical"))


def test_fragmented(start):
    """Two thirds of the data are compacted at once, on a disk too slow to reclaim the space before the alert fires."""
    job = start("etcd-fragments", size=1, flags=["--fairlead-compression", "none"])
    assert job.load(puts=3600, keys=1200, size=100_000).wait() == 0
    with slow_disk(job.members[0], 1_000_000):
        assert job.load(compact="true").wait() == 0
        job.expect(("etcdDatabaseHighFragmentationRatio", "warning"))


def test_damaged(start):
    """A closed segment is corrupted. The member detects that when a client reads from it."""
    job = start("etcd-damaged", size=1, flags=["--fairlead-value-cache", "1048576"])
    assert job.load(puts=400, keys=400, size=20_000).wait() == 0
    member = job.members[0].restart()
    segment = max(member.data.glob("seg-*"), key=lambda p: p.stat().st_size)
    with open(segment, "r+b") as f:
        f.seek(segment.stat().st_size // 2)
        f.write(b"~~~~")
    with pytest.raises(CallError):
        member.call("kv/range", {"key": "AA==", "range_end": "AA=="})
    job.expect(("FairleadDataDamaged", "critical"))


def test_fenced(start):
    """A CORRUPT alarm names one of three members."""
    job = start("etcd-fenced")
    first, second, _ = job.members
    wait_for("a feature level with fencing", lambda: first.metrics().get("fairlead_feature_level", 0) >= 1)
    first.call("maintenance/alarm", {"action": "ACTIVATE", "memberID": second.status()["header"]["member_id"], "alarm": "CORRUPT"})
    job.expect(("FairleadMemberFenced", "critical"))


def test_memory_filled(start, work):
    with contextlib.closing(ControlGroup(128)) as group:
        job = start("etcd-memory", size=1, program=group.wrap(str(programs.FAIRLEAD), work / "limited.sh"))
        with job.members[0] as member:
            while (metrics := member.metrics())["fairlead_data_memory_bytes"] < 0.82 * metrics["fairlead_data_memory_limit_bytes"]:
                member.call("kv/put", {"key": os.urandom(200_000).hex()})
            job.expect(("FairleadMemoryAlmostFull", "warning"))


def test_limits_and_audit_log(start, work):
    (limits := work / "limits.yaml").write_text("quotas: [{prefix: a, keys: 1}]")
    job = start("etcd-shared", size=1, flags=["--fairlead-limits-file", limits, "--fairlead-audit-log", work / "audit/log"])
    limits.write_text("quotas: [")
    (work / "directory").symlink_to(work)
    (work / "directory").replace(work / "audit/log")  # The member would create a missing file or directory again.
    job.members[0].put("a", "")
    job.expect(("FairleadQuotaAlmostFull", "warning"), ("FairleadLimitsFileInvalid", "warning"), ("FairleadAuditLogFailing", "critical"))


def test_calm_cluster_has_data_for_every_dashboard_expression(prometheus, calm):
    def has_data(expression):
        values = [float(one["value"][1]) for one in prometheus.query(expression)]
        return values and not any(map(math.isnan, values))

    expressions = (rules.dashboard_expressions(os.environ["JSONNET"], os.environ["MIXIN"], calm.name)
                   + rules.own_dashboard_expressions(ROOT / "packaging/dashboard.json", calm.name))
    for expression in expressions:
        wait_for(f"data for {expression}", functools.partial(has_data, expression), 60)
    assert [expression for expression in expressions if not has_data(expression)] == []


def test_calm_cluster_fires_no_alert(prometheus, calm):
    fired = prometheus.query(f'count_over_time(ALERTS{{job="{calm.name}",alertstate="firing"}}[1h])')
    assert {one["metric"]["alertname"] for one in fired} <= LOAD_DEPENDENT


def test_every_alert_is_expected_by_a_test(rule_sets):
    expected = set(re.findall(r'\("(\w+)", "(\w+)"\)', pathlib.Path(__file__).read_text()))
    assert {alert for _, alerts in rule_sets for alert in alerts} <= expected
