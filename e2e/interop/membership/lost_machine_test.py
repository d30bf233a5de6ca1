"""Followers tell a lost machine from a paused process by the acknowledgements of its kernel."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import Cluster, Pki, wait_for
from lost_machine import lose_machine

pytestmark = pytest.mark.usefixtures("private_network")

NO_TIMEOUT = "--election-timeout=50000"


def total(members, metric):
    return sum(value for member in members for name, value in member.metrics().items() if name.startswith(metric))


@pytest.mark.parametrize("threads", [0, 2])
@pytest.mark.parametrize("tls", [False, True])
def test_a_lost_machine_is_replaced_early(work, tls, threads):
    certificate = Pki(work).issue("peer") if tls else None
    with Cluster(work, peer_tls=certificate, flags=[NO_TIMEOUT, f"--fairlead-io-threads={threads}"]).start() as cluster:
        cluster.leader().put("before", "value")
        lose_machine(cluster.leader())
        wait_for("an early election", lambda: total(cluster.running(), "fairlead_failover_elections_total") == 2)
        assert total(cluster.running(), "fairlead_peer_suspicions_total") == 2
        for member in cluster.running():
            member.put("after", "value")
            assert member.get("before") == "value"


@pytest.mark.parametrize("puts", [0, 16])
def test_a_paused_leader_is_not_suspected(work, puts):
    """The large puts that the followers forward fill the leader's receive windows."""
    with Cluster(work, flags=[NO_TIMEOUT]).start() as cluster, ThreadPoolExecutor(16) as pool:
        leader, followers = cluster.leader(), cluster.followers()
        for _ in range(3):
            leader.send_signal(signal.SIGSTOP)
            pending = [pool.submit(followers[i % 2].put, "key", bytes(1_000_000)) for i in range(puts)]
            time.sleep(0.8)
            leader.send_signal(signal.SIGCONT)
            for put in pending:
                put.result()
        assert total(followers, "fairlead_peer_suspicions_total") == 0
        assert leader.is_leader()


def test_the_flag_turns_it_off(work):
    with Cluster(work, flags=[NO_TIMEOUT, "--fairlead-detect-lost-leader=false"]).start() as cluster:
        lose_machine(cluster.leader())
        time.sleep(1)
        assert total(cluster.running(), "fairlead_failovers_started_total") == 0
