"""Follows the procedures that three_hosts_test.py leaves out: membership changes, a restore from a file and a certificate renewal."""

import pytest
from administrator import MEMBERS, Administrator
from harness import wait_for
from steps import Page

BACKUP = Page("docs/backup.md")
RECOVERY = Page("docs/recovery.md")
SECURITY = Page("docs/security.md")


@pytest.fixture
def reader(site):
    reader = Administrator(site)
    reader.install()
    reader.enable_authentication()
    return reader


def test_add_remove_and_move_a_member(reader):
    admin, data = reader.admin, reader.put("/data/key", "value")
    added = reader.add_member("infra3")
    reader.check(data, [*MEMBERS, "infra3"])

    admin.retry(RECOVERY["remove"].replace("MEMBER_ID", reader.member_ids()["infra3"]))
    added.run(RECOVERY["turn-off"])
    reader.check(data)

    ids = reader.member_ids()
    target = reader.new_machine("infra3", member="infra2")
    target.run(RECOVERY["move-prepare"])
    reader.site.hosts["infra2"].run(RECOVERY["move-data"])
    admin.retry(RECOVERY["move-update"].replace("MEMBER_ID", ids["infra2"]))
    target.run(RECOVERY["move-start"])
    machines = "infra0", "infra1", "infra3"
    reader.set_endpoints(machines)
    reader.check(data, machines)
    assert reader.member_ids() == ids


def test_recover_a_lost_majority(reader):
    data = reader.put("/data/key", "value")
    reader.check(data)  # The survivor has the key.
    survivor, *lost = reader.members
    for host in lost:
        host.power_off()
    survivor.run(RECOVERY["survivor-save"])
    survivor.run(RECOVERY["survivor-restore"])
    reader.admin.run(RECOVERY["survivor-check"])
    for host in lost:
        reader.add_member(host.name)
    reader.check(data)


def test_restore_a_file_and_renew_a_certificate(reader):
    admin, data = reader.admin, reader.put("/data/key", "value")
    reader.check(data)  # The member that provides the snapshot has the key.
    admin.run(BACKUP["save-file"])
    reader.put("/data/key", "mistake")
    for host in reader.members:
        host.run(BACKUP["stop-member"])
    admin.run(BACKUP["copy-file"])
    reader.restore(BACKUP["restore-file"])
    reader.check(data)

    reader.issue_member_certificate(reader.members[0], "infra0")
    admin.run(SECURITY["client-certificate"])
    issued = admin.run("cat /root/fairlead-ca/infra0.crt")
    connect = "openssl s_client -connect 10.0.1.10:2379 -cert $ETCDCTL_CERT -key $ETCDCTL_KEY </dev/null"
    wait_for("the member to present its new certificate", lambda: issued in admin.run(connect))
    reader.check(data)
