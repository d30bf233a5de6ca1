"""Backups and restores: the manual's commands, a total loss, rejected backups, a migration from etcd, and 1 GiB."""

import base64
import concurrent.futures
import contextlib
import os
import pathlib
import random
import secrets
import subprocess
import tempfile
import time

import nodes
import pytest
from bucket import bucket, secret
from fairlead_cluster import KubeCluster, uids
from harness import ROOT, CallError, Json, Member, b64, call, programs
from kube import condition, is_true, name_of
from page import Page
from scenario import LOGS, deleting_operator, namespace, note
from tasks import BACKUP, EVERYTHING, RESTORE, SCHEDULE, check_restored, create_task, run_task, wait_for_task
from traffic import Traffic

REPAIR = {"totalLoss": "RestoreLatestVerified"}


def test_worstday_commands_of_the_manual_work():
    """Runs the commands of docs/kubernetes/backup.md under load. The namespace is deleted halfway."""
    with bucket() as s3, tempfile.TemporaryDirectory() as home:
        replacements = {
            "https://s3.example.com": s3.url,
            "bucket: my-backups": "bucket: backups",
            "mode: Auto": "mode: Auto, allowHTTP: true",  # The history is read without certificates.
            "reclaim: Retain": "reclaim: Delete",  # Only the bucket may survive the namespace.
            "17 * * * *": f"{(time.gmtime().tm_min - 1) % 60} * * * *",  # A later scheduled backup would be restored instead.
        }
        page = Page("backup.md", home, replacements, s3.credentials)
        with namespace("worstday") as here:
            page.run(here, "key", "secrets", "cluster", "check")
            cluster = KubeCluster.existing(here, "demo")
            cluster.healthy(3)
            with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "worstday")) as traffic:
                page.run(here, "backup")
                pods = uids(cluster.pods())
                page.run(here, "dry-run")
                assert uids(cluster.pods()) == pods, "a dry run has touched the members"
                traffic.finish()
            writes = traffic.writes()
            known = cluster.endpoint(), here.get("secret", "demo-client")["data"]
            begin = time.monotonic()
            page.run(here, "restore")
            note(f"restored in place: Ready after {time.monotonic() - begin:.0f} s")
            revision = check_restored(cluster, writes)
            assert known == (cluster.endpoint(), here.get("secret", "demo-client")["data"]), "clients need different settings"
            assert len(cluster.claims()) == 6, "the old volumes were deleted"
            page.run(here, "old-volumes")
            assert set(cluster.claims()) == {f"data-{pod}" for pod in cluster.pods()}
            here("delete", "namespace", here.name, "--timeout=300s")
            here("create", "namespace", here.name)
            page.run(here, "secrets", "new-cluster")
            check_restored(cluster, writes, revision)  # The newest backup is the one that ended the first restore.
            page.run(here, "resume", "check", "rotate", "continuous")
            _restore_to_a_time(page, cluster)
        assert page.done == set(page.steps) - {"prefix"}, "a step of the page was not run"


def _restore_to_a_time(page: Page, cluster: KubeCluster) -> None:
    cluster.put("before-mistake")
    moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2))
    time.sleep(4)
    cluster.put("mistake")
    cluster.wait_until("the archive to cover the time", lambda: cluster.body()["status"]["archive"]["lastRecoverableTime"] > moment)
    page.replacements["2026-01-02T15:04:05Z"] = moment
    page.run(cluster.namespace, "restore-time")
    cluster.healthy(3)
    assert cluster.has("before-mistake") and not cluster.has("mistake")


def _last_restore(cluster: KubeCluster) -> object:
    return cluster.body()["status"].get("lastRestore")


def _wait_for_restore(cluster: KubeCluster, before: object) -> None:
    cluster.wait_until("a restore", lambda: _last_restore(cluster) != before)
    cluster.healthy(3)


def _lose_everything(cluster: KubeCluster) -> None:
    cluster.namespace("delete", "pvc,pods", "--selector", f"fairlead.io/cluster={cluster.name}", "--wait=false")


def test_totalloss_is_restored_automatically():
    """A schedule runs under load while operator and Job pods are deleted. Then all volumes are deleted, and later emptied."""
    seed = random.randrange(1000)
    note(f"seed {seed}")
    with bucket() as s3, namespace("totalloss") as here:
        cluster = KubeCluster(here, 3, backup={"store": s3.store(here)}, repair=REPAIR)
        with deleting_operator(random.Random(seed)):
            with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "totalloss")) as traffic:
                schedule = create_task(cluster, SCHEDULE, schedule="@every 10s", verify="Restore", verifyEvery=3, retention={"last": 1})
                cluster.wait_until("a Job", lambda: here("delete", "pods", "--selector=fairlead.io/job-of", "-o", "name"))
                cluster.wait_until("a drill", lambda: is_true(here.get("flbs", schedule), "RestoreVerified"))
                first = next(one for one in here.all("flb") if is_true(one, "Complete"))
                cluster.wait_until("the first backup to expire", lambda: not here.find("flb", name_of(first)))
                assert not s3.file_of(first).exists()
                _lose_everything(cluster)
            _wait_for_restore(cluster, None)
        check_restored(cluster, traffic.writes())
        here("delete", "flbs", schedule)

        before, revision = _last_restore(cluster), _revision(cluster.endpoint())
        note(f"status.lastRestore: {before}")
        pods = cluster.pods()
        for name, pod in pods.items():
            nodes.signal(pod, "SIGSTOP")
            nodes.empty(here, f"data-{name}")
        for pod in pods.values():
            nodes.signal(pod, "SIGKILL")
        _wait_for_restore(cluster, before)
        assert _revision(cluster.endpoint()) > revision

        here("delete", "flc", cluster.name, "--timeout=300s")
        (last,) = (one for one in here.all("flb") if "-final-" in name_of(one))
        assert s3.file_of(last).exists() and not cluster.claims()


def _revision(url: str) -> int:
    return int(call(url, "kv/range", {"key": b64("x")})["header"]["revision"])


def test_refusals_leave_the_member_untouched():
    """Backups to misconfigured stores and restores of invalid backups fail without affecting the member."""
    with bucket() as s3, namespace("refusals") as here:
        store = s3.store(here)
        cluster = KubeCluster(here, 1, backup={"store": store})
        before = uids(cluster.pods()), uids(cluster.claims())
        run_task(cluster, RESTORE, "NotFound")
        run_task(cluster, BACKUP, "NoSuchBucket", store=s3.store(here, bucket="typo"))
        late = create_task(cluster, BACKUP, store=s3.store(here, credentialsSecret="wrong"))
        cluster.wait_until("the backup to name the Secret", lambda: '"wrong"' in condition(here.get("flb", late), "Complete")["message"])
        secret(here, "wrong", {**s3.credentials, "AWS_SECRET_ACCESS_KEY": secrets.token_hex(16), "key": secrets.token_hex(32)})
        wait_for_task(cluster, BACKUP, late, "AccessDenied")

        older, backup = run_task(cluster, BACKUP, "Saved"), run_task(cluster, BACKUP, "Saved")
        run_task(cluster, RESTORE, "WrongKey", source={"store": {**store, "encryptionKeySecret": "wrong"}})
        intact = s3.file_of(backup).read_bytes()
        for damaged in (intact[:-1], intact[:-20] + bytes([intact[-20] ^ 1]) + intact[-19:]):
            s3.file_of(backup).write_bytes(damaged)
            run_task(cluster, RESTORE, "Damaged", source={"backup": name_of(backup)})
        chosen = run_task(cluster, RESTORE, "DryRunSucceeded", dryRun=True)["status"]["snapshot"]
        assert (chosen["location"], chosen["skipped"]) == (older["status"]["snapshot"]["location"], 1), chosen
        cluster.wait_until("volumes and Jobs to go", lambda: len(cluster.claims()) == 1 and not here.all("jobs"))
        assert (uids(cluster.pods()), uids(cluster.claims())) == before
        invalid: list[Json] = [{"path": "a/../b"}, {"backup": "a", "dataVolume": "b"}, {"store": {}}]
        for source in invalid:
            with pytest.raises(CallError):
                create_task(cluster, RESTORE, source=source)


def test_migration_from_etcd(work):
    """An etcd cluster is migrated through a snapshot on a volume. Then a new cluster starts from a retained volume."""
    with namespace("migration") as here:
        here.create(
            {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": {"name": "store"},
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
            }
        )
        here("wait", "pvc/store", "--for=jsonpath={.status.phase}=Bound", "--timeout=300s")
        file = nodes.folder_of(here, "store") / "etcd.db"
        original = _snapshot_of_etcd(work, str(file))
        file.chmod(0o644)
        source = {"store": {"volume": {"claimName": "store"}}, "path": file.name}
        cluster = KubeCluster(
            here, 3, storage={"reclaim": "Retain"}, bootstrap={"mode": "Restore", "restore": {"source": source, "bumpRevision": 0}}
        )
        assert _contents(cluster.endpoint()) == original
        assert not call(cluster.endpoint(), "maintenance/alarm", {"action": "GET"}).get("alarms")
        assert here.all("flr")[0]["status"]["snapshot"]["hash"] == original["hash"]

        call(cluster.endpoint(), "kv/put", {"key": b64("later"), "value": b64("x")})
        run_task(cluster, RESTORE, "OtherCluster", source=source)
        run_task(cluster, RESTORE, "Restored", source=source, allowOtherCluster=True)
        cluster.healthy(3)
        current = _contents(cluster.endpoint())
        assert current["kvs"] == original["kvs"] and current["revision"] > original["revision"] + 10**9

        kept = cluster.claim_of(cluster.leader())
        here("delete", "flc", cluster.name, "--timeout=300s")
        cluster = KubeCluster(here, 1, bootstrap={"mode": "Restore", "restore": {"source": {"dataVolume": kept}}})
        assert _contents(cluster.endpoint())["kvs"] == original["kvs"]


def _contents(url: str) -> Json:
    return {"kvs": call(url, "kv/range", EVERYTHING)["kvs"], "revision": _revision(url), "hash": call(url, "maintenance/hashkv")["hash"]}


def _snapshot_of_etcd(work: pathlib.Path, file: str) -> Json:
    with Member(work, program=programs.etcd()).start() as etcd:
        for i in range(300):
            call(etcd.url, "kv/deleterange" if i % 11 == 0 else "kv/put", {"key": b64(f"k{i % 70}"), "value": b64(f"v{i}")})
        call(etcd.url, "kv/compaction", {"revision": 100, "physical": True})
        call(etcd.url, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1})
        etcd.ctl("snapshot", "save", file, program=programs.etcd("etcdctl"))
        return _contents(etcd.url)


def test_plugin_backs_up_restores_and_reports(work):
    """`kubectl fairlead` on a cluster with TLS and passwords."""
    with bucket() as s3, namespace("plugin") as here:

        def run(*words: str) -> str:
            done = subprocess.run(
                ["kubectl", "fairlead", *words, "-n", here.name],
                capture_output=True,
                text=True,
                check=False,
                env=os.environ | {"PATH": f"{ROOT}/build/bin:{os.environ['PATH']}"},
            )
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout

        def ctl(*words: str) -> str:
            return here("exec", "svc/c-client", "--", "fairleadctl", *words)

        password = secrets.token_hex(8)
        secret(here, "root", {"password": password})
        here.create(
            {
                "apiVersion": "fairlead.io/v1alpha1",
                "kind": "FairleadCluster",
                "metadata": {"name": "c"},
                "spec": {
                    "replicas": 1,
                    "tls": {},
                    "auth": {"rootSecretName": "root"},
                    "backup": {"store": s3.store(here)},
                    "storage": {"storageClassName": "local"},
                },
            }
        )
        cluster = KubeCluster.existing(here, "c")
        cluster.wait_until("passwords", lambda: "Status: true" in ctl("auth", "status"))
        ctl("put", "a", "saved")
        run("backup", "c", "--name=first", "--verify=Restore")
        ctl("put", "a", "later")
        run("restore", "c", "--backup=first", "--yes")
        here("wait", "flc/c", "--for=condition=Ready", "--timeout=300s")
        assert ctl("get", "a", f"--user=root:{password}") == "a\nsaved\n" and "Status: true" in ctl("auth", "status")
        (pod,) = cluster.pods()
        assert pod in run("status") and pod in run("members") and "healthy" in run("why")
        run("report", "-o", f"{work}/report.tar.gz")
        bundle = subprocess.check_output(["tar", "-xvOf", f"{work}/report.tar.gz"], text=True, stderr=subprocess.STDOUT)
        assert f"logs/{pod}/" in bundle and not any(word in bundle for word in (password, "PRIVATE KEY", *s3.credentials.values()))


def test_bigrestore_of_one_gibibyte():
    """Measures backup and restore times with 1 GiB of data that compresses by half."""
    with bucket() as s3, namespace("bigrestore") as here:
        cluster = KubeCluster(here, 3, storage={"size": "8Gi"}, backup={"store": s3.store(here)}, repair=REPAIR)
        url = cluster.endpoint()

        def put(i: int) -> None:
            call(url, "kv/put", {"key": b64(f"big/{i}"), "value": base64.b64encode(os.urandom(1 << 19) + bytes(1 << 19)).decode()})

        def ready(what: str, before: object) -> None:
            for state in ("Ready=false", "Ready"):  # without polling, which would take a core
                here("wait", f"flc/{cluster.name}", f"--for=condition={state}", "--timeout=600s")
            note(f"{what}: Ready after {time.monotonic() - begin:.0f} s")
            _wait_for_restore(cluster, before)
            assert call(url, "kv/range", {**EVERYTHING, "count_only": True})["count"] == "1024"

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(put, range(1024)))
        begin = time.monotonic()
        run_task(cluster, BACKUP, "Saved")
        note(f"backup: {time.monotonic() - begin:.0f} s")
        begin = time.monotonic()
        create_task(cluster, RESTORE, safetyBackup=False)
        ready("restore in place without a safety backup", None)
        before, begin = _last_restore(cluster), time.monotonic()
        _lose_everything(cluster)
        ready("total loss", before)
