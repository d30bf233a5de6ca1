"""A running kube-apiserver moves from etcd to Fairlead. It reaches its store through a load balancer."""

import json
import re
import secrets

from harness import Cluster, Process, free_port, programs, request, wait_for
from sites import Link, Pair, hashes, wait_for_more, writing

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


def test_kube_apiserver_moves_without_a_restart_or_a_new_list(work, pki):
    etcd, fairlead = Cluster(work, name="etcd", program=programs.etcd()).start(), Cluster(work).start()
    balancer = Link([member.port for member in etcd])
    tls, token, port = pki.issue("apiserver"), secrets.token_hex(16), free_port()
    (work / "tokens").write_text(f"{token},admin,1,system:masters\n")
    apiserver = Process(
        work / "apiserver.log",
        programs.go_program("kubernetes", "kube-apiserver"),
        f"--etcd-servers=http://{balancer.address}",
        "--etcd-compaction-interval=0",  # After a compaction, any reconnection makes the watches of unchanged resources list again.
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        f"--secure-port={port}",
        "--endpoint-reconciler-type=none",
        f"--tls-cert-file={tls.cert}",
        f"--tls-private-key-file={tls.key}",
        f"--token-auth-file={work / 'tokens'}",
        f"--service-account-key-file={tls.cert}",
        f"--service-account-signing-key-file={tls.key}",
        "--service-account-issuer=test",
        "--service-cluster-ip-range=10.0.0.0/24",
    ).spawn()
    url, context = f"https://127.0.0.1:{port}", tls.context()

    def call(method, path, body=None):
        return request(method, url + path, body, headers={"Authorization": f"Bearer {token}"}, context=context).check()

    def create(number):
        return call("POST", CONFIG_MAPS, {"metadata": {"name": f"c{number}"}}).json()["metadata"]["resourceVersion"]

    def cache_initializations():
        return re.findall(r"^apiserver_watch_cache_initializations_total.*", call("GET", "/metrics").text, re.M)

    apiserver.wait_until("kube-apiserver", lambda: call("GET", "/readyz"))
    start = call("GET", CONFIG_MAPS).json()["metadata"]["resourceVersion"]
    watch = Process(
        work / "watch.log",
        "curl",
        "-sSN",
        "--cacert",
        tls.ca,
        "-H",
        f"Authorization: Bearer {token}",
        f"{url}{CONFIG_MAPS}?watch=true&resourceVersion={start}",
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
