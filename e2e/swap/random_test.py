"""Replaces etcd in a random order under load, with kills, partitions and rollbacks. The program in client/ checks the results.

FAIRLEAD_SEED replays the steps of one run, although not their exact timing.
"""

import json
import os
import random
import signal
import subprocess
import time

import pytest
from harness import ROOT, Cluster, Process, programs, run
from swapping import QUICK_ELECTIONS, VERSIONS, has_placeholder, replace, runs_fairlead, wait_for_equal_hashes

SEEDS = [int(os.environ["FAIRLEAD_SEED"])] if "FAIRLEAD_SEED" in os.environ else range(200)
FIRST_GROUP = 61000  # Each member runs with a group of its own, by which the firewall recognizes its packets.


class Swap:
    def __init__(self, work, seed):
        self.random = random.Random(seed)
        self.etcd = programs.etcd(version=VERSIONS[seed % 3])
        self.cluster = Cluster(work, (3, 5)[seed % 2], program=self.etcd, flags=[*QUICK_ELECTIONS, "--snapshot-count=200"])
        for number, member in enumerate(self.cluster):
            member.prefix = ["setpriv", f"--regid={FIRST_GROUP + number}", "--clear-groups"]
        self.cluster.start()

    def some(self, members):
        return self.random.sample(members, self.random.choice([1, 1, 1, 2, len(members)]) if len(members) > 1 else len(members))

    def stop_signal(self):
        return self.random.choice([signal.SIGTERM, signal.SIGKILL])

    def swap(self):
        members = self.some([member for member in self.cluster if not runs_fairlead(member)])
        replace(members, stop=self.stop_signal())
        return members

    def roll_back(self):
        members = self.some([member for member in self.cluster if runs_fairlead(member)])
        replace(members, self.etcd, self.stop_signal())
        for member in filter(has_placeholder, members):
            assert member.wait() != 0
            replace([member])
        return members

    def kill(self):
        """Kills a member twice, the second time perhaps during its import or the move."""
        member = self.random.choice(self.cluster.members)
        replace([member], member.program, signal.SIGKILL)
        time.sleep(self.random.uniform(0, 0.1))
        replace([member], member.program, signal.SIGKILL)
        return [member]

    def partition(self):
        self.heal()
        number = self.random.randrange(len(self.cluster))
        ports = ",".join(str(member.peer_port) for member in self.cluster)
        drop = "iptables", "-A", "OUTPUT", "-p", "tcp", "-j", "DROP"
        run(*drop, "-m", "owner", "--gid-owner", FIRST_GROUP + number, "-m", "multiport", "--dports", ports)
        run(*drop, "--dport", self.cluster[number].peer_port)
        return [self.cluster[number]]

    def heal(self):
        run("iptables", "-F", "OUTPUT")
        return []

    def assert_all_run(self):
        for member in self.cluster:
            assert member.running(), member.log()[-3000:]

    def run(self):
        steps = [self.swap] * 4 + [self.roll_back] * 2 + [self.kill, self.partition, self.heal]
        for _ in range(self.random.randint(4, 9)):
            time.sleep(self.random.uniform(0.05, 1.2))
            self.assert_all_run()
            step = self.random.choice(steps)
            print(step.__name__, step())
        self.heal()
        while not all(map(runs_fairlead, self.cluster)):
            print("swap", self.swap())
            time.sleep(self.random.uniform(0.05, 1.2))
        self.assert_all_run()
        self.cluster.start()


@pytest.mark.parametrize("seed", [pytest.param(seed, marks=[pytest.mark.long] * (index >= 10)) for index, seed in enumerate(SEEDS)])
def test_random_swap(private_network, work, seed):
    swap = Swap(work, seed)
    client = Process(work / "client.log", ROOT / "build/swap-client", *(member.url for member in swap.cluster), stdin=subprocess.PIPE)
    client.spawn().wait_for_log("started")
    swap.cluster[0].wait_until("the first writes", lambda: swap.cluster[0].get("/swap/guarded"))
    swap.run()
    time.sleep(0.5)
    client.popen.stdin.close()
    assert client.wait(400) == 0, client.log()
    summary = json.loads(client.lines()[-1])
    print(summary)
    assert summary["operations"] and summary["leases"] and summary["lockWrites"]
    wait_for_equal_hashes(swap.cluster)
    assert all(map(has_placeholder, swap.cluster))
