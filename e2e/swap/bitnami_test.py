"""Runs the scripts of the image fairlead-bitnami, with the variables that Bitnami's chart sets. Each member has its own address."""

import secrets
import shutil

import pytest
from harness import ROOT, Process, programs, run, wait_for

SCRIPTS = ROOT / "packaging/bitnami"


class Release:
    """The pods of one installation of the chart."""

    def __init__(self, work, replicas, **variables):
        self.work, self.replicas, self.pods = work, replicas, {}
        self.password = f"a b'{secrets.token_hex(8)}"
        (work / "password").write_text(self.password)
        (work / "bin").mkdir()
        for name, program in {"etcd": programs.FAIRLEAD, "etcdctl": programs.FAIRLEADCTL, "etcdutl": programs.FAIRLEADCTL}.items():
            (work / "bin" / name).symlink_to(program)
        self.variables = {
            "PATH": f"{work}/bin:/usr/bin:/bin",
            "ETCD_ROOT_PASSWORD_FILE": work / "password",
            "ETCD_SNAPSHOTS_DIR": work / "snapshots",
            "ETCD_STRICT_RECONFIG_CHECK": "false",  # It would add five seconds to each change.
            "FAIRLEAD_REJOIN_SECONDS": 1,
            **variables,
        }

    def initial_cluster(self, port=2380):
        return ",".join(f"etcd-{number}=http://127.0.1.{number + 1}:{port}" for number in range(self.replicas))

    def volume(self, number):
        return self.work / f"volume-{number}"

    def environment(self, number):
        client, peer = (f"http://127.0.1.{number + 1}:{port}" for port in (2379, 2380))
        own = {
            "ETCD_NAME": f"etcd-{number}",
            "ETCD_DATA_DIR": self.volume(number) / "data",
            "ETCD_LISTEN_CLIENT_URLS": client,
            "ETCD_ADVERTISE_CLIENT_URLS": client,
            "ETCD_LISTEN_PEER_URLS": peer,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer,
        }
        if self.replicas > 1:
            own |= {"ETCD_INITIAL_CLUSTER": self.initial_cluster(), "ETCD_INITIAL_CLUSTER_TOKEN": "etcd-cluster-k8s"}
        return own | self.variables

    def spawn(self, *numbers, command=(SCRIPTS / "etcd/entrypoint.sh", SCRIPTS / "etcd/run.sh")):
        for number in numbers or range(self.replicas):
            self.stop(number)
            self.pods[number] = Process(self.work / f"etcd-{number}.log", *command, env=self.environment(number), cwd=self.work).spawn()

    def start(self, *numbers):
        self.spawn(*numbers)
        for number in numbers or range(self.replicas):
            self.pods[number].wait_until("the health check", lambda number=number: self.script("healthcheck", number))
        return self

    def stop(self, *numbers):
        for number in numbers or list(self.pods):
            if number in self.pods:
                self.pods[number].stop()

    def script(self, name, number=0, code=0, **variables):
        return run(SCRIPTS / f"etcd/{name}.sh", env=self.environment(number) | variables, code=code)

    def ctl(self, *args, number=0, login=True, **options):
        flags = ["--user=root", f"--password={self.password}"] * login
        return run(programs.FAIRLEADCTL, f"--endpoints=127.0.1.{number + 1}:2379", *flags, *args, **options)

    def get(self, number=0):
        return self.ctl("get", "key", "--print-value-only", number=number).stdout.strip()

    def member_ids(self):
        return {line.split(", ")[2]: line.split(", ")[0] for line in self.ctl("member", "list").stdout.splitlines()}


@pytest.fixture(autouse=True)
def _network(private_network):
    pass


def test_a_new_release_requires_the_password(work):
    release = Release(work, 3).start()
    release.ctl("put", "key", "value")
    for number, pod in release.pods.items():
        assert "user name is empty" in release.ctl("get", "key", number=number, login=False, code=1).stderr
        assert release.password not in pod.log() and "unrecognized environment variable" not in pod.log()
    ids = release.member_ids()
    release.script("prestop")
    assert release.start().get() == "value" and release.member_ids() == ids

    # The chart's defragmentation job uses the libraries like this.
    job = f". {SCRIPTS}/libetcd.sh; . {SCRIPTS}/etcd-env.sh; etcdctl $(etcdctl_auth_flags) --endpoints=127.0.1.1:2379 defrag"
    run("bash", "-eo", "pipefail", "-c", job, env=release.variables)


def test_the_command_etcd_finds_the_same_data(work):
    release = Release(work, 1).start()
    release.ctl("put", "key", "value")
    flags = "--data-dir", release.volume(0) / "data", "--name=etcd-0", "--log-level=warn"
    release.variables["ETCD_DATA_DIR"] = None
    release.spawn(command=[SCRIPTS / "etcd/entrypoint.sh", "etcd", *flags])
    assert wait_for("a read", release.get) == "value"
    assert "Fairlead" in run(SCRIPTS / "etcd/entrypoint.sh", "etcd", "--version", env=release.variables).stdout


def test_no_password_must_be_allowed_explicitly(work):
    release = Release(work, 1, ETCD_ROOT_PASSWORD_FILE=None)
    assert "ALLOW_NONE_AUTHENTICATION=yes" in release.script("run", code=1).stderr
    assert "cannot read" in release.script("run", code=1, ETCD_ROOT_PASSWORD_FILE=work / "missing").stderr
    release.variables["ALLOW_NONE_AUTHENTICATION"] = "yes"
    release.start().ctl("put", "key", "value", login=False)


@pytest.mark.parametrize("version", ["3.5", "3.6"])
def test_existing_volumes_survive_a_rollback_that_deletes_the_directory(work, version):
    release = Release(work, 3)
    release.spawn(command=[programs.etcd(version=version)])
    wait_for("etcd", lambda: release.ctl("put", "key", "etcd", login=False))
    release.stop()
    release.variables["ETCD_INITIAL_CLUSTER_STATE"] = "existing"  # Chart 8 sets this in every upgrade.
    assert release.start().get() == "etcd"
    release.ctl("put", "key", "fairlead")

    release.spawn(command=[programs.etcd(version=version)])
    assert all(pod.wait() != 0 for pod in release.pods.values())
    for number in range(3):
        shutil.rmtree(release.volume(number) / "data")  # Bitnami's start script may do so.
    assert release.start().get() == "fairlead"


def test_a_lost_volume_and_a_removed_member_join_again(work):
    release = Release(work, 3).start()
    release.ctl("put", "key", "value")
    ids = release.member_ids()
    release.stop(1)
    shutil.rmtree(release.volume(1))
    assert release.start(1).get(1) == "value"

    release.stop(2)
    wait_for("the removal", lambda: release.ctl("member", "remove", ids["etcd-2"]))
    assert release.start(2).get(2) == "value"
    assert list(release.volume(2).glob("fairlead/removed-*/manifest"))
    assert len(release.member_ids()) == 3 and set(release.member_ids().values()) & set(ids.values()) == {ids["etcd-0"]}


def test_scaling_up_and_down(work):
    release = Release(work, 1).start()
    release.ctl("put", "key", "value")
    release.replicas = 3
    assert release.start(1, 2).start(0).get(2) == "value"
    release.script("preupgrade", ETCD_INITIAL_CLUSTER=release.initial_cluster(2380))
    release.replicas = 1
    release.script("preupgrade", ETCD_INITIAL_CLUSTER=release.initial_cluster(2379))
    release.stop()
    assert release.start().get() == "value" and list(release.member_ids()) == ["etcd-0"]


def test_disaster_recovery_restores_only_empty_volumes(work):
    release = Release(work, 3, ETCD_DISASTER_RECOVERY="yes").start()
    release.ctl("put", "key", "saved")
    (work / "snapshots").mkdir()
    for day in (1, 2, 3):
        (work / f"snapshots/db-2020-01-0{day}_00-00").touch()
    release.script("snapshot")
    assert [path.name[:13] for path in sorted((work / "snapshots").iterdir())][:-1] == ["db-2020-01-03"]
    release.ctl("put", "key", "later")
    release.stop()
    assert release.start().get() == "later"

    release.stop()
    for number in range(3):
        shutil.rmtree(release.volume(number))
    assert release.start(0, 1).start(2).get(2) == "saved"


def test_a_configuration_file_and_a_mounted_data_directory(private_mounts, work):
    release = Release(work, 1, ETCD_CONF_FILE=work / "etcd.yaml")
    data = work / "configured"
    data.mkdir()
    run("mount", "--bind", data, data)
    (work / "etcd.yaml").write_text(
        f"name: 'configured'\ndata-dir: {data}\nlisten-client-urls: http://127.0.1.1:2379\nadvertise-client-urls: http://127.0.1.1:2379"
    )
    release.start().ctl("put", "key", "value")
    assert "user name is empty" in release.ctl("get", "key", login=False, code=1).stderr
    assert (data / "manifest").exists() and list(release.member_ids()) == ["configured"]
