"""The part `failover`: the longest time without an acknowledged write when the leader's process is killed."""

import time
from collections.abc import Sequence

import bounds
from cluster import Cluster, harness, wait_for
from figures import Row
from runner import Contender, Runner, alternating

RATE = 1000


def measure(runner: Runner, cluster: Cluster) -> Row:
    """The client keeps sending new puts, because etcd lets those that it forwarded to the dead leader time out after 7 s."""
    leader, follower = bounds.leader_and_follower(cluster)
    with runner.paced(cluster, follower, RATE, "--warmup", 1, "--timeout", 0.1, "--in-flight", 30 * RATE) as row:
        time.sleep(0.1)
        leader.kill()
        time.sleep(0.2)
        wait_for("a write after the failover", lambda: follower.call("kv/put", {"key": harness.b64("probe")}, timeout=0.3), 30)
        time.sleep(0.1)
    return {"gap_ms": row["gap_ms"], "unacknowledged": row["errors"]}


def run(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Each round has a new cluster, because Fairlead limits how often it skips the election timeout."""
    for contender in alternating(contenders, rounds):
        with runner.attempt(f"failover with {contender['name']}"), runner.clusters([contender], 3) as (cluster,):
            runner.add(measure(runner, cluster), "failover", contender["name"])
