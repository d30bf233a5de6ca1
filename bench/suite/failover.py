"""The part `failover`: the longest time without an acknowledged write when the leader's process is killed or its machine is lost."""

import contextlib
import shutil
import time
from collections.abc import Callable, Sequence

import bounds
from cluster import BenchError, Cluster, Member, harness, wait_for
from figures import Row
from lost_machine import lose_machine
from namespaces import namespace
from runner import Contender, Runner, alternating, say

RATE = 1000
KILLED, LOST, LOST_WHILE_IDLE = "failover", "failover-lost", "failover-idle"
SCENARIOS = KILLED, LOST, LOST_WHILE_IDLE


def measure(runner: Runner, cluster: Cluster, fail: Callable[[Member], object]) -> Row:
    """The client keeps sending new puts, because etcd lets those that it forwarded to the dead leader time out after 7 s."""
    leader, follower = bounds.leader_and_follower(cluster)
    with runner.paced(cluster, follower, RATE, "--warmup", 1, "--timeout", 0.1, "--in-flight", 30 * RATE) as row:
        time.sleep(0.1)
        fail(leader)
        time.sleep(0.2)
        wait_for("a write after the failover", lambda: follower.call("kv/put", {"key": harness.b64("probe")}, timeout=0.3), 30)
        time.sleep(0.1)
    return {"gap_ms": row["gap_ms"], "unacknowledged": row["errors"]}


def measure_idle(cluster: Cluster) -> Row:
    """Writes only after the election, because a forwarded put would help its follower to notice the loss."""
    leader, follower = bounds.leader_and_follower(cluster)
    time.sleep(1)
    old_leader = follower.status()["leader"]
    start = time.monotonic()
    lose_machine(leader)
    while follower.status().get("leader", old_leader) == old_leader:
        if time.monotonic() > start + 30:
            raise BenchError("no leader was elected within 30 s")
        time.sleep(0.005)
    follower.put("probe", "")
    return {"gap_ms": (time.monotonic() - start) * 1000}


def can_drop_packets() -> bool:
    return bool(shutil.which("nft")) and harness.run("unshare", "--net", "true", code=None).returncode == 0


def run(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Each round has a new cluster, because Fairlead limits how often it skips the election timeout."""
    for scenario in filter(runner.wanted, SCENARIOS):
        lost = scenario != KILLED
        if lost and not can_drop_packets():
            say(f"skipping {scenario}, which needs root and nft (Debian: nftables)")
            continue
        for contender in alternating(contenders, rounds):
            with (
                runner.attempt(f"{scenario} with {contender['name']}"),
                namespace("net") if lost else contextlib.nullcontext(),
                runner.clusters([contender], 3) as (cluster,),
            ):
                fail = lose_machine if lost else Member.kill
                row = measure_idle(cluster) if scenario == LOST_WHILE_IDLE else measure(runner, cluster, fail)
                runner.add(row, scenario, contender["name"])
