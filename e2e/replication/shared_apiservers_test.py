"""Two kube-apiservers share a cluster, as docs/sharing.md describes. One of them fills its quota and floods the store."""

import itertools
import secrets
import threading
from concurrent.futures import ThreadPoolExecutor

from apiserver import CONFIG_MAPS, ApiServer
from harness import CallError, Cluster, wait_for


def test_a_full_and_busy_api_server_does_not_disturb_another(work, pki):
    (work / "limits.yaml").write_text("quotas: [{prefix: /clusters/*/, bytes: 4MiB}]")
    tls = pki.issue("root")
    flags = *tls.client_auth_flags(), f"--fairlead-limits-file={work / 'limits.yaml'}", "--auto-compaction-retention=5s"
    cluster = Cluster(work, tls=tls, flags=flags).start()
    for user in "a", "b", "root":
        cluster.ctl("user", "add", user, "--no-password")
        cluster.ctl("role", "add", user)
        cluster.ctl("role", "grant-permission", user, "readwrite", f"/clusters/{user}/", "--prefix")
        cluster.ctl("user", "grant-role", user, user)
    cluster.ctl("auth", "enable")

    def start(name):
        client = pki.issue(name)
        store = f"--etcd-servers={cluster.endpoints}", f"--etcd-prefix=/clusters/{name}", f"--etcd-cafile={tls.ca}"
        # Without the watch cache, every list reaches the store.
        return ApiServer(work, pki, name, *store, f"--etcd-certfile={client.cert}", f"--etcd-keyfile={client.key}", "--watch-cache=false")

    noisy, quiet = start("a"), start("b")
    noisy.ready()
    quiet.ready()
    stop = threading.Event()

    def create(server, name, size, finalizers=()):
        server.call("POST", CONFIG_MAPS, {"metadata": {"name": name, "finalizers": finalizers}, "data": {"v": "v" * size}})

    def work_quietly():
        for number in itertools.count():
            create(quiet, f"c{number}", 10)
            quiet.call("DELETE", f"{CONFIG_MAPS}/c{number}")
            if stop.wait(0.05):
                return number

    with ThreadPoolExecutor(9) as pool:
        quiet_work = pool.submit(work_quietly)
        try:
            for count in range(1000):
                try:
                    create(noisy, f"c{count}", 50_000, ["example.com/keep"] if count % 10 == 0 else [])
                except CallError as error:
                    assert "database space exceeded" in str(error)
                    break
            assert 40 < count < 84
            assert set(pool.map(lambda _: len(noisy.call("GET", CONFIG_MAPS).json()["items"]), range(48))) == {count}

            for number in range(count):
                deleted = noisy.call("DELETE", f"{CONFIG_MAPS}/c{number}").json()
                if number % 10 == 0:
                    deleted["metadata"]["finalizers"] = []
                    noisy.call("PUT", f"{CONFIG_MAPS}/c{number}", deleted)
            assert noisy.call("GET", CONFIG_MAPS).json()["items"] == []
            wait_for("room after a compaction", lambda: create(noisy, f"c{secrets.token_hex(4)}", 900_000) is None)
        finally:
            stop.set()
        assert quiet_work.result() > 0
    assert cluster.ctl("alarm", "list").stdout == ""
