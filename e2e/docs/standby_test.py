"""Follows docs/disaster-recovery.md on two sites with systemd."""

from administrator import Administrator
from standby_site import STANDBY, install_west, wait_for_replicator_exit

SETTINGS = "/etc/default/fairlead-replicate"


def create_standby(site):
    reader = Administrator(site)
    reader.install()
    reader.enable_authentication()
    install_west(reader)
    reader.admin.run(STANDBY["share-key"])
    reader.admin.write(SETTINGS, STANDBY["settings"])
    reader.admin.run(STANDBY["enable"])
    reader.admin.run(STANDBY["variables"])
    reader.admin.retry(STANDBY["status"])
    return reader


def check_replication(admin, source, target, key):
    admin.retry(f"ETCDCTL_ENDPOINTS=${source} fairleadctl put {key} {key}")
    admin.retry(STANDBY["status"].replace("$west", f"${target}"))
    admin.retry(f"[ $(ETCDCTL_ENDPOINTS=${target} fairleadctl get {key} --consistency s --print-value-only) = {key} ]")


def reverse(admin):
    _, certificates = STANDBY["settings"].text.rsplit('"\n', 1)
    admin.write(SETTINGS, STANDBY["reverse-settings"].text + certificates)
    admin.run(STANDBY["restart"])


def switch_over_and_back(reader):
    admin = reader.admin
    check_replication(admin, "east", "west", "before")
    admin.run(STANDBY["switchover"], stdin="y\n")
    wait_for_replicator_exit(reader, 0, "the target was promoted")
    admin.run(STANDBY["restart"])
    wait_for_replicator_exit(reader, 1, "the target was promoted in place of this source")
    reverse(admin)
    check_replication(admin, "west", "east", "after")

    admin.run(STANDBY["switchover"].replace("--from $east --to $west", "--from $west --to $east"), stdin="y\n")
    assert admin.retry("fairleadctl get after --print-value-only") == "after\n"
    admin.write(SETTINGS, STANDBY["settings"])
    admin.run(STANDBY["restart"])
    check_replication(admin, "east", "west", "back")


def lose_the_primary(reader):
    admin = reader.admin
    check_replication(admin, "east", "west", "last")
    assert "the source responds and accepts writes" in admin.run(STANDBY["promote"].text, code=1)
    for host in reader.members:
        host.power_off()
    admin.run(STANDBY["preview"], code=1)
    admin.run(STANDBY["promote"])
    assert admin.retry("ETCDCTL_ENDPOINTS=$west fairleadctl get last --print-value-only") == "last\n"

    for host in reader.members:
        host.power_on()
    wait_for_replicator_exit(reader, 0, "demoted the source")
    admin.retry(STANDBY["save-lost-writes"])
    admin.run(STANDBY["empty"].replace("10.0.2.", "10.0.1."))
    reverse(admin)
    check_replication(admin, "west", "east", "rebuilt")


def run_drills(reader):
    admin = reader.admin

    def finish(key):
        admin.retry("ETCDCTL_ENDPOINTS=$west fairleadctl put drill 1")
        admin.run(STANDBY["empty"])
        admin.run(STANDBY["drill-finish"])
        check_replication(admin, "east", "west", key)
        assert not admin.retry("ETCDCTL_ENDPOINTS=$west fairleadctl get drill --consistency s")

    admin.run(STANDBY["drill-promote"])
    wait_for_replicator_exit(reader, 0, "the target was promoted for a drill")
    reader.put("during", "1")
    finish("first")

    # The mistake that the page warns of.
    admin.run(STANDBY["drill-promote"].text.replace("--drill", "--force"))
    wait_for_replicator_exit(reader, 0, "demoted the source")
    admin.retry('[[ $(fairleadctl status || true) = *"Replication: demoted"* ]]')
    admin.run(STANDBY["undo-demotion"])
    assert admin.retry("fairleadctl get during --print-value-only") == "1\n"
    finish("second")


def test_switchover_drill_and_disaster(site):
    reader = create_standby(site)
    switch_over_and_back(reader)
    run_drills(reader)
    lose_the_primary(reader)
