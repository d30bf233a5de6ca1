"""Backups and restores: the manual's commands, a total loss, rejected backups, a migration from etcd, and 1 GiB."""

import base64
import concurrent.futures
import contextlib
import json
import os
import random
import re
import secrets
import subprocess
import tempfile
import time
import urllib.request

from bucket import Bucket, bucket, secret
from cluster import Cluster, uids
from history import Write
from kube import Namespace, condition, is_true, name_of
from lab import LOGS, namespace, tell
from members import CallError, Json, b64, call, unb64, wait_for
from nodes import ROOT, empty, folder_of, signal
from pair import Server, etcd_binary
from sizes import operator_dies
from traffic import Traffic

PAGE = ROOT / "docs/kubernetes/backup.md"
EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}
REPAIR = {"totalLoss": "RestoreLatestVerified"}
BACKUP, SCHEDULE, RESTORE = "FairleadBackup", "FairleadBackupSchedule", "FairleadRestore"


def worstday() -> None:
    """Runs every command of the manual's backup page under load. The namespace is deleted halfway."""
    with bucket() as s3, tempfile.TemporaryDirectory() as home:
        page = _Page(s3, home)
        with namespace("worstday") as here:
            page.run(here, "key", "secrets", "cluster")
            cluster = Cluster.existing(here, "demo")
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
            tell(f"restored in place: Ready after {time.monotonic() - begin:.0f} s")
            _check_history(cluster, writes)
            assert known == (cluster.endpoint(), here.get("secret", "demo-client")["data"]), "clients need different settings"
            assert len(cluster.claims()) == 6, "the old volumes were deleted"
            page.run(here, "old-volumes")
            assert set(cluster.claims()) == {f"data-{pod}" for pod in cluster.pods()}
            here("delete", "namespace", here.name, "--timeout=300s")
            here("create", "namespace", here.name)
            page.run(here, "secrets", "anew")
            _check_history(cluster, writes)
        assert page.done == set(page.steps), "a step of the page was not run"


class _Page:
    def __init__(self, s3: Bucket, home: str) -> None:
        text = PAGE.read_text()
        self.steps = dict(re.findall(r"<!-- step: (\S+) -->\n```sh\n(.*?)```", text, re.DOTALL))
        assert len(self.steps) == text.count("```sh"), "the page has commands without a name"
        self.s3, self.home, self.done = s3, home, set[str]()

    def run(self, here: Namespace, *names: str) -> None:
        for name in names:
            # The history is read without certificates.
            script = self.steps[name].replace("https://s3.example.com", self.s3.url).replace("mode: Auto", "mode: Auto, allowHTTP: true")
            script = f'kubectl() {{ command kubectl --namespace {here.name} "$@"; }}\n{script}'
            run = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=self.home, env=os.environ | self.s3.credentials,
                                 capture_output=True, text=True, check=False)
            assert run.returncode == 0, f"step {name}: {run.stdout}{run.stderr}"
            self.done.add(name)


def _check_history(cluster: Cluster, writes: list[Write]) -> None:
    """Asserts that the cluster has exactly the writes up to the snapshot, and that resumed watches get a compaction error."""
    restored = cluster.namespace.get("flr", cluster.body()["status"]["lastRestore"]["name"])["status"]["snapshot"]
    found = wait_for("the Service to route to a member", lambda: call(cluster.endpoint(), "kv/range", EVERYTHING, timeout=10))
    there = {unb64(one["key"]): (unb64(one["value"]), int(one["mod_revision"])) for one in found["kvs"]}
    saved = [write for write in writes if write.revision <= restored["revision"]]
    assert saved, "the snapshot is from before the load"
    wrong = [write.key for write in saved if there.get(write.key) != (write.value, write.revision)]
    wrong += [write.key for write in writes if write.revision > restored["revision"] and write.key in there]
    assert not wrong and len(there) == restored["keys"], f"{len(there)} keys, {restored}; wrong: {wrong[:5]}"
    seen = max(write.revision for write in writes)
    assert int(found["header"]["revision"]) > seen
    watch = json.dumps({"create_request": {**EVERYTHING, "start_revision": seen + 1}}).encode()
    with urllib.request.urlopen(f"{cluster.endpoint()}/v3/watch", watch, timeout=60) as answers:
        assert any(b"compact_revision" in line for line in answers)
    tell(f"{len(saved)} acknowledged writes up to the snapshot are there, {len(writes) - len(saved)} later ones are not")


def _create(cluster: Cluster, kind: str, **spec: object) -> str:
    name = "x" + secrets.token_hex(3)
    cluster.namespace.create({"apiVersion": "fairlead.io/v1alpha1", "kind": kind, "metadata": {"name": name},
                              "spec": {"clusterRef": {"name": cluster.name}, **spec}})
    return name


def _end(cluster: Cluster, kind: str, name: str, reason: str) -> Json:
    def ended() -> bool:
        time.sleep(0.5)  # each poll starts kubectl, which takes CPU time from the Job
        body = cluster.namespace.get(kind, name)
        return is_true(body, "Complete") or is_true(body, "Failed")

    cluster.wait_until(f"{kind} {name} to end", ended)
    body = cluster.namespace.get(kind, name)
    assert condition(body, "Complete")["reason"] == reason, f"expected {reason}: {body['status']}"
    return body


def _ask(cluster: Cluster, kind: str, reason: str, **spec: object) -> Json:
    return _end(cluster, kind, _create(cluster, kind, **spec), reason)


def _last_restore(cluster: Cluster) -> object:
    return cluster.body()["status"].get("lastRestore")


def _heals(cluster: Cluster, before: object) -> None:
    cluster.wait_until("a restore", lambda: _last_restore(cluster) != before)
    cluster.healthy(3)


def _lose_everything(cluster: Cluster) -> None:
    cluster.namespace("delete", "pvc,pods", "--selector", f"fairlead.io/cluster={cluster.name}", "--wait=false")


def totalloss() -> None:
    """A schedule runs under load while operator and Job pods are deleted. Then all volumes are deleted, and later emptied."""
    seed = random.randrange(1000)
    tell(f"seed {seed}")
    with bucket() as s3, namespace("totalloss") as here:
        cluster = Cluster(here, 3, backup={"store": s3.store(here)}, repair=REPAIR)
        with operator_dies(random.Random(seed)):
            with contextlib.closing(Traffic(cluster.endpoint(), LOGS / "totalloss")) as traffic:
                schedule = _create(cluster, SCHEDULE, schedule="@every 10s", verify="Restore", verifyEvery=3, retention={"last": 1})
                cluster.wait_until("a Job", lambda: here("delete", "pods", "--selector=fairlead.io/job-of", "-o", "name"))
                cluster.wait_until("a drill", lambda: is_true(here.get("flbs", schedule), "RestoreVerified"))
                first = next(one for one in here.all("flb") if is_true(one, "Complete"))
                cluster.wait_until("the first backup to expire", lambda: not here.find("flb", name_of(first)))
                assert not s3.file_of(first).exists()
                _lose_everything(cluster)
            _heals(cluster, None)
        _check_history(cluster, traffic.writes())
        here("delete", "flbs", schedule)

        before, revision = _last_restore(cluster), _revision(cluster.endpoint())
        tell(f"status.lastRestore: {before}")
        pods = cluster.pods()
        for name, pod in pods.items():
            signal(pod, "SIGSTOP")
            empty(here, f"data-{name}")
        for pod in pods.values():
            signal(pod, "SIGKILL")
        _heals(cluster, before)
        assert _revision(cluster.endpoint()) > revision

        here("delete", "flc", cluster.name, "--timeout=300s")
        (last,) = (one for one in here.all("flb") if "-final-" in name_of(one))
        assert s3.file_of(last).exists() and not cluster.claims()


def _revision(url: str) -> int:
    return int(call(url, "kv/range", {"key": b64("x")})["header"]["revision"])


def refusals() -> None:
    """Backups to misconfigured stores and restores of invalid backups fail without affecting the member."""
    with bucket() as s3, namespace("refusals") as here:
        store = s3.store(here)
        cluster = Cluster(here, 1, backup={"store": store})
        before = uids(cluster.pods()), uids(cluster.claims())
        _ask(cluster, RESTORE, "NotFound")
        _ask(cluster, BACKUP, "NoSuchBucket", store=s3.store(here, bucket="typo"))
        late = _create(cluster, BACKUP, store=s3.store(here, credentialsSecret="wrong"))
        cluster.wait_until("the backup to name the Secret", lambda: '"wrong"' in condition(here.get("flb", late), "Complete")["message"])
        secret(here, "wrong", {**s3.credentials, "AWS_SECRET_ACCESS_KEY": secrets.token_hex(16), "key": secrets.token_hex(32)})
        _end(cluster, BACKUP, late, "AccessDenied")

        older, backup = _ask(cluster, BACKUP, "Saved"), _ask(cluster, BACKUP, "Saved")
        _ask(cluster, RESTORE, "WrongKey", source={"store": {**store, "encryptionKeySecret": "wrong"}})
        whole = s3.file_of(backup).read_bytes()
        for damaged in (whole[:-1], whole[:-20] + bytes([whole[-20] ^ 1]) + whole[-19:]):
            s3.file_of(backup).write_bytes(damaged)
            _ask(cluster, RESTORE, "Damaged", source={"backup": name_of(backup)})
        chosen = _ask(cluster, RESTORE, "DryRunSucceeded", dryRun=True)["status"]["snapshot"]
        assert (chosen["location"], chosen["skipped"]) == (older["status"]["snapshot"]["location"], 1), chosen
        cluster.wait_until("volumes and Jobs to go", lambda: len(cluster.claims()) == 1 and not here.all("jobs"))
        assert (uids(cluster.pods()), uids(cluster.claims())) == before
        invalid: list[Json] = [{"path": "a/../b"}, {"backup": "a", "dataVolume": "b"}, {"store": {}}]
        for source in invalid:
            with contextlib.suppress(CallError):
                raise AssertionError(f"{_create(cluster, RESTORE, source=source)} is accepted with {source}")


def migration() -> None:
    """An etcd cluster is migrated through a snapshot on a volume. Then a new cluster starts from a retained volume."""
    with namespace("migration") as here, tempfile.TemporaryDirectory() as work:
        here.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "store"},
                     "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        here("wait", "pvc/store", "--for=jsonpath={.status.phase}=Bound", "--timeout=300s")
        file = folder_of(here, "store") / "etcd.db"
        theirs = _snapshot_of_etcd(work, str(file))
        file.chmod(0o644)
        source = {"store": {"volume": {"claimName": "store"}}, "path": file.name}
        cluster = Cluster(here, 3, storage={"reclaim": "Retain"},
                          bootstrap={"mode": "Restore", "restore": {"source": source, "bumpRevision": 0}})
        assert _contents(cluster.endpoint()) == theirs
        assert not call(cluster.endpoint(), "maintenance/alarm", {"action": "GET"}).get("alarms")
        assert here.all("flr")[0]["status"]["snapshot"]["hash"] == theirs["hash"]

        call(cluster.endpoint(), "kv/put", {"key": b64("later"), "value": b64("x")})
        _ask(cluster, RESTORE, "OtherCluster", source=source)
        _ask(cluster, RESTORE, "Restored", source=source, allowOtherCluster=True)
        cluster.healthy(3)
        ours = _contents(cluster.endpoint())
        assert ours["kvs"] == theirs["kvs"] and ours["revision"] > theirs["revision"] + 10**9

        kept = cluster.claim_of(cluster.leader())
        here("delete", "flc", cluster.name, "--timeout=300s")
        cluster = Cluster(here, 1, bootstrap={"mode": "Restore", "restore": {"source": {"dataVolume": kept}}})
        assert _contents(cluster.endpoint())["kvs"] == theirs["kvs"]


def _contents(url: str) -> Json:
    return {"kvs": call(url, "kv/range", EVERYTHING)["kvs"], "revision": _revision(url), "hash": call(url, "maintenance/hashkv")["hash"]}


def _snapshot_of_etcd(work: str, file: str) -> Json:
    etcd = Server(etcd_binary(), work)
    try:
        etcd.ready()
        for i in range(300):
            call(etcd.url, "kv/deleterange" if i % 11 == 0 else "kv/put", {"key": b64(f"k{i % 70}"), "value": b64(f"v{i}")})
        call(etcd.url, "kv/compaction", {"revision": 100, "physical": True})
        call(etcd.url, "maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1})
        subprocess.run([f"{os.environ['ETCD_BIN']}/etcdctl", "--endpoints", etcd.url, "snapshot", "save", file], check=True,
                       capture_output=True)
        return _contents(etcd.url)
    finally:
        etcd.stop()


def plugin() -> None:
    """`kubectl fairlead` on a cluster with TLS and passwords."""
    with bucket() as s3, namespace("plugin") as here, tempfile.TemporaryDirectory() as work:
        def run(*words: str) -> str:
            done = subprocess.run(["kubectl", "fairlead", *words, "-n", here.name], capture_output=True, text=True, check=False,
                                  env=os.environ | {"PATH": f"{ROOT}/build/bin:{os.environ['PATH']}"})
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout

        def ctl(*words: str) -> str:
            return here("exec", "svc/c-client", "--", "fairleadctl", *words)

        password = secrets.token_hex(8)
        secret(here, "root", {"password": password})
        here.create({"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadCluster", "metadata": {"name": "c"},
                     "spec": {"replicas": 1, "tls": {}, "auth": {"rootSecretName": "root"}, "backup": {"store": s3.store(here)},
                              "storage": {"storageClassName": "local"}}})
        cluster = Cluster.existing(here, "c")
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


def bigrestore() -> None:
    """Measures backup and restore times with 1 GiB of data that compresses by half."""
    with bucket() as s3, namespace("bigrestore") as here:
        cluster = Cluster(here, 3, storage={"size": "8Gi"}, backup={"store": s3.store(here)}, repair=REPAIR)
        url = cluster.endpoint()

        def put(i: int) -> None:
            call(url, "kv/put", {"key": b64(f"big/{i}"), "value": base64.b64encode(os.urandom(1 << 19) + bytes(1 << 19)).decode()})

        def ready(what: str, before: object) -> None:
            for state in ("Ready=false", "Ready"):  # without polling, which would take a core
                here("wait", f"flc/{cluster.name}", f"--for=condition={state}", "--timeout=600s")
            tell(f"{what}: Ready after {time.monotonic() - begin:.0f} s")
            _heals(cluster, before)
            assert call(url, "kv/range", {**EVERYTHING, "count_only": True})["count"] == "1024"

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(put, range(1024)))
        begin = time.monotonic()
        _ask(cluster, BACKUP, "Saved")
        tell(f"backup: {time.monotonic() - begin:.0f} s")
        begin = time.monotonic()
        _create(cluster, RESTORE, safetyBackup=False)
        ready("restore in place without a safety backup", None)
        before, begin = _last_restore(cluster), time.monotonic()
        _lose_everything(cluster)
        ready("total loss", before)
