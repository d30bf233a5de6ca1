"""Pairs of clusters that are deleted, restored and applied again with unchanged manifests."""

import re
import secrets
import subprocess
import time

from bucket import bucket, host_address
from fairlead_cluster import KubeCluster
from gitops_test import argo_health
from harness import ROOT, Member, b64, call, programs, wait_for
from kube import condition, kubectl, name_of
from scenario import namespace, note, plugin
from sites import Sites, accepts_writes, active_alerts, cluster_manifest, repeating, role, source_of, wait_for_pair
from tasks import BACKUP, RESTORE, create_task, run_operation, run_task, wait_for_task


def change(cluster, verb, *flags):
    command = [ROOT / "build/bin/kubectl-fairlead", verb, cluster.name, "-n", cluster.namespace.name, "--yes", "--timeout=10m", *flags]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    assert run.returncode == 0, f"{verb}: {run.stdout}{run.stderr}\n{cluster.status_text()}"
    return run.stdout


def release_volumes(cluster):
    for volume in cluster.namespace.all("pv", f"fairlead.io/namespace={cluster.namespace.name}"):
        cluster.namespace.patch("pv", name_of(volume), {"spec": {"persistentVolumeReclaimPolicy": "Delete"}})


def test_sites_keep_one_primary_with_unchanged_manifests(work):
    with bucket() as s3, namespace("sites-east") as first, namespace("sites-west") as second:
        sites = Sites(s3, first, second)
        east, west = sites.east, sites.west
        begin, written = time.monotonic(), []

        def settled(step, primary, standby):
            wait_for_pair(primary, standby)
            written.append(step)
            sites.put(primary, step)
            wait_for("the write to be copied", lambda: sites.has(standby, step), 180)
            assert all(sites.has(primary, key) for key in written) and not sites.overlaps, (step, sites.overlaps)
            note(f"{step}: done after {time.monotonic() - begin:.0f} s")

        sites.apply()
        with repeating(sites.apply, 4), repeating(sites.probe, 1):
            settled("creation", east, west)
            change(west, "switchover")
            settled("switchover", west, east)
            sites.lose(east, "flc")
            settled("deletion of the former primary", west, east)
            sites.lose(west, "flc")
            settled("deletion of the primary", west, east)

            change(east, "switchover")
            settled("switchover back", east, west)
            sites.lose(east, "namespace")
            assert "kubectl fairlead promote" in east.reports("Stalled", "SourceIsStandby") and not east.pods()
            change(west, "promote")
            settled("loss of the primary's namespace", west, east)

            sites.in_drill = True
            change(east, "drill")
            sites.put(east, "test data")
            east.reports("Replicating", "Drill")
            assert "drill" in west.reports("PairHealthy", "NoStandby") and "FairleadReplicationUnhealthy" in active_alerts(work)
            change(east, "reseed")
            sites.in_drill = False
            settled("drill", west, east)
            assert not sites.has(east, "test data")

            backup = name_of(run_task(west, BACKUP, "Saved"))
            sites.put(west, "mistake")
            assert "reseed" in condition(run_task(west, RESTORE, "Restored", source={"backup": backup}), "Complete")["message"]
            east.reports("Replicating", "Diverged")
            change(east, "reseed")
            settled("restore", west, east)
            assert not sites.has(east, "mistake")

            sites.keys.insert(0, secrets.token_hex(32))
            sites.passwords += (secrets.token_hex(16),)
            s3.rotate_credentials()
            for cluster in east, west:
                run_operation(cluster, {"rotateCertificates": {}})
            settled("rotation", west, east)

            def latest_point_has_every_write():
                trial = run_task(west, RESTORE, "DryRunSucceeded", dryRun=True)["status"]["snapshot"]
                return "/archive/" in trial["location"] and trial["keys"] == len(written) + 1  # with the probe's key

            wait_for("the archive to have every write", latest_point_has_every_write, 180)
            run_task(west, RESTORE, "DryRunSucceeded", dryRun=True, source={"backup": backup})  # with the earlier key
            wait_for_pair(west, east)
            west.reports("Archiving", "InSync")
            assert not active_alerts(work)
        assert sites.probes > 50 and not sites.overlaps
        note(f"{sites.probes} rounds of writes to all members found no second primary")
        west.namespace("delete", "flc", "demo")
        release_volumes(west)


def test_pair_waits_for_its_source_and_reports_two_primaries():
    with namespace("pair-east") as first, namespace("pair-west") as second:
        east, west = KubeCluster.existing(first, "demo"), KubeCluster.existing(second, "demo")
        kept = {"storage": {"reclaim": "Retain"}, "bootstrap": {"restoreIfExists": True}}
        primary = cluster_manifest(first, {**kept, "replication": source_of(second, "Primary")})
        standby = cluster_manifest(second, {"replication": source_of(first, "Standby")})

        def recreate_east():
            first("delete", "flc", "demo")
            kubectl("apply", "-f", "-", stdin=primary)

        kubectl("apply", "-f", "-", stdin=standby)
        west.healthy(1)
        west.reports("Replicating", "SourceUnreachable")
        assert not accepts_writes(west)
        kubectl("apply", "-f", "-", stdin=primary)
        wait_for_pair(east, west)
        east.put("first")

        # On its old volumes, the primary waits for a source that it cannot reach. A code confirms only one wait.
        west.scale(0)
        west.wait_until("the standby to stop", lambda: not west.pods())
        recreate_east()
        command = re.search(r"kubectl (-n \S+ annotate \S+ \S+ \S+=\w+)", east.reports("Stalled", "SourceUnreachable"))[1]
        assert not accepts_writes(east) and east.condition("Available")["status"] == "False"
        kubectl(*command.split())
        east.healthy(1)
        assert east.has("first") and east.reports("PairHealthy", "SourceUnchecked")
        west.scale(1)
        wait_for_pair(east, west)
        primary["metadata"]["annotations"] = {"fairlead.io/confirm-primary": command.split("=")[1]}

        # It is demoted before it serves if its standby was promoted in the meantime. Without its source, that one fences nothing.
        first("delete", "flc", "demo")
        second.patch("flc", "demo", {"spec": {"replication": {"source": {"tlsSecret": "gone"}}}})
        timeline = west.body()["status"]["replication"]["timeline"]
        run_task(west, "FairleadOperation", "SecretMissing", promote={"timeline": timeline, "acceptDataLoss": True})
        change(west, "promote", "--source-isolated")
        west.put("second")
        kubectl("apply", "-f", "-", stdin=primary)

        def demoted():
            assert not accepts_writes(east)
            return role(east) == "Demoted"

        east.wait_until("the demotion", demoted)
        east.reports("Replicating", "Diverged")
        second.patch("flc", "demo", {"spec": {"replication": {"source": {"tlsSecret": None}}}})
        assert (
            "SourceNotPrimary"
            in subprocess.run(
                [ROOT / "build/bin/kubectl-fairlead", "reseed", "demo", "-n", second.name, "-y"],
                capture_output=True,
                text=True,
                check=False,
            ).stderr
        )
        change(east, "reseed")
        wait_for_pair(west, east)
        assert "kvs" in call(east.endpoint(), "kv/range", {"key": b64("second"), "serializable": True})

        # A promotion without spec.replication leaves two primaries, which both clusters report.
        first.patch("flc", "demo", {"spec": {"replication": None}})
        change(east, "promote")
        kubectl("apply", "-f", "-", stdin=primary)
        for cluster in east, west:
            cluster.reports("Ready", "TwoPrimaries")
            assert argo_health(cluster.body()) == "Degraded" and "reseed" in plugin(cluster.namespace, "why")
        change(east, "reseed")
        wait_for_pair(west, east)
        first("delete", "flc", "demo")
        release_volumes(east)


def test_frometcd_switchover_is_confirmed_by_a_second_operation(work):
    with Member(work, program=programs.etcd(), host=host_address()).start() as etcd, namespace("frometcd") as here:
        etcd.put("first", "value")
        cluster = KubeCluster(here, 1, replication={"initialRole": "Primary", "source": {"endpoints": [etcd.url]}})
        cluster.reports("Replicating", "InSync")
        timeline = cluster.body()["status"]["replication"]["timeline"]
        waiting = create_task(cluster, "FairleadOperation", switchover={"timeline": timeline})
        wait_for("etcd to be fenced", lambda: etcd.call("maintenance/alarm", {"action": "GET"}).get("alarms"), 300)
        time.sleep(10)
        assert role(cluster) == "Standby"
        change(cluster, "switchover", "--source-isolated")
        wait_for_task(cluster, "FairleadOperation", waiting, "Promoted")
        assert cluster.has("first") and "remove spec.replication" in cluster.reports("PairHealthy", "NoStandby")
        assert etcd.call("maintenance/alarm", {"action": "GET"}).get("alarms"), "the first operation has lifted the fence"
