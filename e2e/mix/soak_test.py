"""Runs Kubernetes' mix of writes for two hours, with mutual TLS, I/O threads, compaction, a standby, an archiver and faults."""

import contextlib
import itertools
import json
import os
import statistics
import time
from pathlib import Path

from harness import ROOT, Cluster, Member, Process, b64, fairleadctl, programs, wait_for

RATE = 750
MIB = 1 << 20
# The median of the last quarter may exceed that of the second quarter by a tenth, plus this much. The peaks depend on the faults.
GROWTH_MAX = {"memory": 32 * MIB, "open files": 10, "disk space": 64 * MIB}


def disk_bytes(directory):
    total = 0
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def open_files(process):
    """Leaves out the segments of the Raft log, whose number varies with the size of the batches. The disk space bounds them."""
    return sum("/log/log-" not in os.path.realpath(link) for link in Path(f"/proc/{process.pid}/fd").iterdir())


def usage(process, directory):
    status = Path(f"/proc/{process.pid}/status").read_text()
    return {
        "memory": int(status.split("RssAnon:")[1].split()[0]) * 1024,
        "open files": open_files(process),
        "disk space": disk_bytes(directory) if directory else 0,
    }


def contents(member, revision):
    found = member.call("kv/range", {"key": b64("/"), "range_end": b64("0"), "revision": revision, "serializable": True})
    return found["kvs"]


def pause(*processes):
    with contextlib.ExitStack() as stack:
        for process in processes:
            stack.enter_context(process.paused())
        time.sleep(5)


def crash(process):
    process.kill()
    time.sleep(3)
    process.spawn()


def crash_leader(cluster):
    """The first member is never restarted, because a restart would hide a leak."""
    if cluster.leader() is cluster[0]:
        cluster[0].ctl("move-leader", f"{int(cluster[1].status()['header']['member_id']):x}")
    crash(cluster.leader())


def test_nothing_is_lost_and_usage_levels_off(work, pki, short):
    seconds, fault_interval, retention = (300, 20, 40) if short else (7200, 180, 300)
    tls = pki.issue("soak")
    flags = [*tls.client_auth_flags(), "--fairlead-io-threads=2", f"--auto-compaction-retention={retention}s"]
    primary, standby = (Cluster(work, name=name, tls=tls, peer_tls=tls, flags=flags).start() for name in ("primary", "standby"))
    archive = work / "archive"
    ctl = programs.FAIRLEADCTL, *tls.client_flags()
    replicator = Process(work / "replicator.log", *ctl, "replicate", f"--from={primary.endpoints}", f"--to={standby.endpoints}")
    windows = f"--base-interval={retention}s", f"--recovery-window={retention}s"
    archiver = Process(work / "archiver.log", *ctl, f"--endpoints={primary.endpoints}", "snapshot", "archive", f"--to={archive}", *windows)
    replicator.spawn().wait_for_log("replicating timeline")
    archiver.spawn()
    client = Process(work / "client.log", ROOT / "build/mix-client", *primary.client_flags(), f"-rate={RATE}", f"-duration={seconds}s")
    client.spawn("-retry=2m").wait_for_log("started")

    faults = itertools.cycle(
        [
            lambda: crash_leader(primary),
            lambda: pause(primary.leader()),
            lambda: crash_leader(standby),
            primary[2].restart,
            lambda: pause(replicator, archiver),
            lambda: pause(*primary.followers()),
            lambda: crash(primary[1]),
        ]
    )
    directories = {member: member.data for member in (*primary, *standby)} | {replicator: None, archiver: archive}
    quarters = [[], [], [], []]
    began = last_fault = time.monotonic()
    while (elapsed := time.monotonic() - began) < seconds:
        for process in (client, *directories):
            assert process.running() or (process is client and client.wait() == 0), f"{process.name} has exited"
        quarters[int(4 * elapsed / seconds)].append({process: usage(process, directory) for process, directory in directories.items()})
        if time.monotonic() - last_fault >= fault_interval:
            next(faults)()
            primary.start()
            standby.start()
            last_fault = time.monotonic()
        time.sleep(2)

    assert client.wait(300) == 0
    assert json.loads(client.lines(r"^\{")[0])["rate"] > RATE * 0.9
    revision = int(primary[0].put("end", "")["header"]["revision"])
    expected = contents(primary[0], revision)
    for member in (*primary, *standby):
        assert wait_for(f"{member.name} to catch up", lambda member=member: contents(member, revision)) == expected
    assert archiver.stop() == 0
    restored = Member(work, "default")
    fairleadctl("snapshot", "restore", archive, f"--data-dir={restored.data}", f"--to-rev={revision}", timeout=600)
    assert contents(restored.start(), 0) == expected

    def median(quarter, process, resource):
        return statistics.median_high(sample[process][resource] for sample in quarters[quarter])

    grown = []
    for process, (resource, slack) in itertools.product(directories, GROWTH_MAX.items()):
        # A member's caches are empty after a restart, so it is compared with the highest member of its cluster.
        peers = next((cluster.members for cluster in (primary, standby) if process in cluster.members), [process])
        earlier, later = max(median(1, peer, resource) for peer in peers), median(3, process, resource)
        print(f"{process.name}, {resource}: {earlier:,} in the second quarter, {later:,} in the last")
        if later > 1.1 * earlier + slack:
            grown.append(f"{process.name}, {resource}")
    assert not grown
