"""Follows docs/continuous-backup.md on machines with systemd."""

import re

from administrator import BACKUP, INSTALL, Administrator, Store
from standby_site import STANDBY, install_west
from steps import Page

PAGE = Page("docs/continuous-backup.md")
REFERENCE = Page("docs/reference/continuous-backup.md")
SETTINGS = "/etc/default/fairlead-archive"
BUCKET, DIRECTORY = "s3://my-backups/etcd", "/var/backups/fairlead"
EXAMPLE_TIME = "2026-01-02T15:04:00Z"


def settings_for(store):
    settings = PAGE["settings"].replace("YOUR_ACCESS_KEY_ID", store.access).replace("YOUR_SECRET_ACCESS_KEY", store.secret)
    return settings.replace("https://10.0.1.50", "http://10.0.1.50")


def start_archiver(site):
    reader = Administrator(site)
    admin = reader.admin
    reader.install()
    reader.enable_authentication()
    store = Store(site)
    store.set_up_access(admin)
    admin.run(BACKUP["create-key"])
    admin.run(PAGE["share-keys"])
    admin.write(SETTINGS, settings_for(store).replace("--name prod", "--name prod --listen-metrics :2381"))
    admin.run(PAGE["enable"])
    admin.retry(PAGE["list"])
    return reader, store


def wait_until_archived(reader, key):
    """Writes the key, and returns the time of a point in the archive that has the write."""
    reader.put(key, "1")
    revision = re.search(r'"Revision" : (\d+)', reader.admin.retry(f"fairleadctl get {key} --write-out fields"))[1]
    line = reader.admin.retry(f"fairleadctl snapshot list {BUCKET} | grep ' to {revision},'")
    return re.findall(r"\d{4}-\S+Z", line)[-1]


def follow_the_archive(reader, store):
    admin = reader.admin
    install_west(reader, ("west0",))
    shared = re.sub(r"(?m)^(ARCHIVE_FLAGS|ETCDCTL_ENDPOINTS)=.*\n", "", settings_for(store).text)
    flags = PAGE["follow"].replace(",https://10.0.2.11:2379,https://10.0.2.12:2379", "")
    admin.write("/etc/default/fairlead-replicate", flags.text + shared)
    admin.run(STANDBY["enable"])
    reader.put("followed", "1")
    admin.run("west=https://10.0.2.10:2379")
    admin.retry("[ $(ETCDCTL_ENDPOINTS=$west fairleadctl get followed --consistency s --print-value-only) = 1 ]")
    admin.run(STANDBY["drill-promote"])


def test_undo_a_mistake_and_restore_to_a_time(site):
    reader, store = start_archiver(site)
    admin = reader.admin
    assert "\nfairlead_archive_lag_seconds " in admin.run("curl -sS http://localhost:2381/metrics")
    follow_the_archive(reader, store)
    time = wait_until_archived(reader, "/data/kept")
    admin.run("fairleadctl del --prefix /app/")
    admin.run("""fairleadctl compaction $(fairleadctl get / --write-out fields | awk '/^"Revision"/ {print $3}')""")
    wait_until_archived(reader, "/data/later")
    admin.run(PAGE["rollback"].replace(EXAMPLE_TIME, time), stdin="y\n")
    assert admin.run("fairleadctl get --prefix /data/ --keys-only").split() == ["/data/kept", "/data/later"]

    admin.run(PAGE["stop-archiver"])
    admin.run(PAGE["verify"])
    admin.run(PAGE["copy-key"])
    for host in reader.members:
        store.set_up_access(host)
        host.run(PAGE["stop-member"])
    first, *others = reader.members
    outputs = [first.run(PAGE["restore-first"].replace(EXAMPLE_TIME, time))]
    point = outputs[0].splitlines()[0].partition(", restore ")[2]
    for host in others:
        own = f"--name {host.name} --initial-advertise-peer-urls https://{host.address}:2380"
        step = PAGE["restore-others"].replace("--name infra1 --initial-advertise-peer-urls https://10.0.1.11:2380", own)
        outputs.append(host.run(step.replace("URL_AND_POINT", point)))
    assert len({re.search(r": revision (\d+),", output.splitlines()[-1])[1] for output in outputs}) == 1
    for host in reader.members:
        host.run(PAGE["start-member"])
    admin.retry(PAGE["check-restore"])
    reader.check({"/data/kept": "1"})

    admin.run(PAGE["start-archiver"])
    wait_until_archived(reader, "/data/restored")
    admin.run(REFERENCE["convert"].replace(EXAMPLE_TIME, time))


def test_the_services_from_installation_to_purge(site):
    host = site.host("admin")

    def show(unit, name):
        return host.run(f"systemctl show --property {name} --value {unit}").strip()

    units = "fairlead-archive", "fairlead-replicate"
    host.run(PAGE["install-client"])
    assert {show(unit, "ActiveState") for unit in ("fairlead", *units)} == {"inactive"}
    assert {show(unit, "UnitFileState") for unit in units} == {"disabled"}

    host.run(PAGE["enable"], code=None)  # without settings
    host.retry("systemctl is-failed fairlead-archive")
    assert (show("fairlead-archive", "ExecMainStatus"), show("fairlead-archive", "NRestarts")) == ("128", "0")

    host.run("systemctl unmask fairlead; systemctl start fairlead; fairleadctl put key value")
    host.run(PAGE["directory"])
    host.write(SETTINGS, f'ARCHIVE_FLAGS="--to {DIRECTORY} --name prod"\n', append=True)
    # Nothing listens at the target's address, so the replicator keeps waiting.
    host.write("/etc/default/fairlead-replicate", 'REPLICATE_FLAGS="--from 127.0.0.1:2379 --to 127.0.0.1:12379"\n', append=True)
    host.run(f"systemctl enable --now {' '.join(units)}")
    host.retry(PAGE["list"].replace(BUCKET, DIRECTORY))

    for unit in units:
        host.run(f"systemctl kill --kill-whom main --signal KILL {unit}")
    for unit in units:
        host.retry(f"[ $(systemctl show --property NRestarts --value {unit}) = 1 ] && systemctl is-active {unit}")

    before = [show(unit, "MainPID") for unit in units]
    host.run(INSTALL["package-install"].replace("install -y", "install -y --reinstall"))
    assert not {show(unit, "MainPID") for unit in units} & {"0", *before}
    assert host.run(f"stat -c %a {SETTINGS}") == "600\n"

    host.run("apt-get purge -y fairlead")
    assert {show(unit, "MainPID") for unit in units} == {"0"}
    assert not host.run("find /etc -name 'fairlead*'")
    assert host.run(f"find {DIRECTORY}/prod -type f")
