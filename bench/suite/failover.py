"""The part `failover`: the longest time without an acknowledged write when the leader's process is killed or its machine is lost."""

import contextlib
import shutil
import time
from collections.abc import Callable, Sequence

import bounds
from cluster import Cluster, Member, harness, wait_for
from figures import Row
from lost_machine import lose_machine
from namespaces import namespace
from runner import Contender, Runner, alternating, say

RATE = 1000
KILLED, LOST = "failover", "failover-lost"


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


def can_drop_packets() -> bool:
    return bool(shutil.which("nft")) and harness.run("unshare", "--net", "true", code=None).returncode == 0


def run(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Each round has a new cluster, because Fairlead limits how often it skips the election timeout."""
    for scenario in filter(runner.wanted, (KILLED, LOST)):
        lost = scenario == LOST
        if lost and not can_drop_packets():
            say(f"skipping {LOST}, which needs root and nft (Debian: nftables)")
            continue
        for contender in alternating(contenders, rounds):
            with (
                runner.attempt(f"{scenario} with {contender['name']}"),
                namespace("net") if lost else contextlib.nullcontext(),
                runner.clusters([contender], 3) as (cluster,),
            ):
                runner.add(measure(runner, cluster, lose_machine if lost else Member.kill), scenario, contender["name"])
