"""`kubectl fairlead ui` on a real Kubernetes."""

from fairlead_cluster import KubeCluster
from harness import Process, programs, request
from scenario import namespace


def test_console_follows_the_members_through_a_port_forward(work):
    with namespace("console") as here:
        cluster = KubeCluster(here, 3, tls={"mode": "Auto", "allowHTTP": True})
        with Process(work / "ui.log", programs.BIN / "kubectl-fairlead", "ui", "-n", here.name, "--open=false").spawn() as plugin:
            url = plugin.wait_for_log("^http://")

            def member():
                return request("POST", f"{url}api/fairleadpb.Diagnostics/Session", {}, headers={"X-Fairlead-Console": "1"}).check().json()

            assert "<title>Fairlead" in request("GET", url).text
            cluster.delete_pod(member()["member"])
            plugin.wait_until("a new port forward", member)
            assert len(plugin.lines("^Forwarding")) > 1 and plugin.stop() == 0
