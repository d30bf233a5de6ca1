"""A running kube-apiserver moves from etcd to Fairlead. It reaches its store through a load balancer."""

import json
import re

from apiserver import CONFIG_MAPS, ApiServer
from harness import Cluster, Process, programs, wait_for
from sites import Link, Pair, hashes, wait_for_more, writing


def test_kube_apiserver_moves_without_a_restart_or_a_new_list(work, pki):
    etcd, fairlead = Cluster(work, name="etcd", program=programs.etcd()).start(), Cluster(work).start()
    balancer = Link([member.port for member in etcd])
    apiserver = ApiServer(work, pki, "moved", f"--etcd-servers=http://{balancer.address}")
    call = apiserver.call

    def create(number):
        return call("POST", CONFIG_MAPS, {"metadata": {"name": f"c{number}"}}).json()["metadata"]["resourceVersion"]

    def cache_initializations():
        return re.findall(r"^apiserver_watch_cache_initializations_total.*", call("GET", "/metrics").text, re.M)

    apiserver.ready()
    start = call("GET", CONFIG_MAPS).json()["metadata"]["resourceVersion"]
    watch = Process(
        work / "watch.log",
        "curl",
        "-sSN",
        "--cacert",
        apiserver.tls.ca,
        "-H",
        f"Authorization: Bearer {apiserver.token}",
        f"{apiserver.url}{CONFIG_MAPS}?watch=true&resourceVersion={start}",
    ).spawn()
    pair = Pair(etcd, fairlead)
    with writing(create) as acknowledged:
        pair.replicate()
        wait_for_more(acknowledged, 100)
        before = cache_initializations()
        switchover = pair.spawn("switchover", "--yes")
        switchover.wait_for_log("Stop all etcd members")
        wait_for("equal hashes", lambda: len(hashes(etcd) | hashes(fairlead)) == 1, 30)
        etcd.kill()
        assert switchover.wait() == 0
        balancer.ports = [member.port for member in fairlead]
        wait_for_more(acknowledged, 100)
    wait_for("the watches to resume", lambda: fairlead[0].metrics()["etcd_debugging_mvcc_watcher_total"] >= len(before))
    watch.wait_for_log(f'"c{max(acknowledged)}"')
    for objects in call("GET", CONFIG_MAPS).json()["items"], [json.loads(line)["object"] for line in watch.lines()]:
        versions = {one["metadata"]["name"]: one["metadata"]["resourceVersion"] for one in objects}
        assert {number: versions.get(f"c{number}") for number in acknowledged} == acknowledged
    assert before and cache_initializations() == before
    assert apiserver.running() and watch.running()
