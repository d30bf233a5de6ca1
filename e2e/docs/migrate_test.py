"""Follows docs/migrate.md with a three-member etcd cluster that has TLS and authentication."""

import re
import signal

from administrator import BACKUP, INSTALL, MEMBERS, SECURITY, USERS, Administrator
from harness import programs
from standby_site import STANDBY, install_west, wait_for_replicator_exit
from steps import Page

PAGE = Page("docs/migrate.md")
DATA = {"/data/greeting": "from-etcd"}
ETCD_UNIT = """[Service]
Type=notify
User=etcd
StateDirectory=etcd
EnvironmentFile=/etc/default/etcd
ExecStart=/usr/local/bin/etcd
Restart=on-failure

[Install]
WantedBy=multi-user.target
"""


def install_etcd(site):
    """Gives etcd the certificates and settings of the installation page. Its members do not have Fairlead's package."""
    reader = Administrator(site)
    admin = reader.admin
    admin.add_program(programs.etcd("etcdctl"))
    for step in INSTALL["package-install"], INSTALL["admin-no-server"], SECURITY["create-ca"], SECURITY["client-certificate"]:
        admin.run(step)
    for name in MEMBERS:
        host = site.host(name)
        host.add_program(programs.etcd(), programs.etcd("etcdutl"))
        host.run("groupadd --system fairlead-keys; useradd --system --groups fairlead-keys etcd")
        admin.run(SECURITY["member-certificate"].replace("name=infra0 address=10.0.1.10", f"name={name} address={host.address}"))
        admin.run(SECURITY["member-copy"].replace("root:fairlead", "root:fairlead-keys"))
        reader.write_settings(host)
        host.run("sed 's|/var/lib/fairlead/data|/var/lib/etcd/default|' /etc/default/fairlead >/etc/default/etcd; rm /etc/default/fairlead")
        host.write("/etc/systemd/system/etcd.service", ETCD_UNIT)
        host.run(PAGE["back-start"])
    admin.run(INSTALL["admin-profile"])
    admin.retry("etcdctl endpoint health")
    reader.enable_authentication()
    reader.put(*next(iter(DATA.items())))
    return reader


def start_copy(reader):
    reader.admin.run(PAGE["share-key"])
    reader.admin.write("/etc/default/fairlead-replicate", PAGE["settings"])
    reader.admin.run(PAGE["enable"])
    assert "/app/color" in reader.admin.retry(PAGE["status"])


def start_switchover(admin):
    process = admin.start(PAGE["switchover"].text.rstrip() + " <<<y")
    process.wait_for_log("Stop all etcd members now")
    return process


def mirror_a_prefix(reader):
    admin = reader.admin
    west = "ETCDCTL_ENDPOINTS=https://10.0.2.10:2379"
    admin.retry(f"{west} fairleadctl endpoint health")
    mirror = admin.start(PAGE["mirror"])
    reader.put("/app/last", "1")
    admin.retry(f"[ $({west} fairleadctl get /app/last --print-value-only) = 1 ]")
    mirror.stop(signal.SIGINT)
    assert not admin.run(f"{west} fairleadctl get --prefix /data/")


def run_a_drill(reader):
    start_copy(reader)
    reader.admin.run(STANDBY["drill-promote"].replace("$west", "$new"))
    wait_for_replicator_exit(reader, 0, "the target was promoted for a drill")
    reader.put("writable", "still")


def promote_the_copy_by_mistake(reader):
    admin = reader.admin
    start_copy(reader)
    admin.run("ETCDCTL_ENDPOINTS=$new fairleadctl promote --force")
    wait_for_replicator_exit(reader, 0, "demoted the source")
    assert "CORRUPT" in admin.run("etcdctl alarm list")
    admin.run("etcdctl alarm disarm")
    reader.put("writable", "again")


def test_while_etcd_is_running(site):
    reader = install_etcd(site)
    admin = reader.admin
    install_west(reader)
    for use_west in mirror_a_prefix, run_a_drill, promote_the_copy_by_mistake:
        use_west(reader)
        admin.run(STANDBY["empty"])
    lease = admin.run("etcdctl lease grant 3600").split()[1]
    admin.run(f"etcdctl put lock holder --lease {lease}")
    start_copy(reader)

    switchover = start_switchover(admin)
    assert "corrupt" in admin.run("etcdctl put blocked 1", code=1)
    switchover.stop(signal.SIGINT)
    data = DATA | reader.put("/data/canceled", "1")
    start_switchover(admin).kill()
    admin.run(PAGE["abort"])
    data |= reader.put("/data/aborted", "1")

    switchover = start_switchover(admin)
    admin.run(PAGE["stop-etcd"])
    assert switchover.wait() == 0
    assert PAGE["switchover"].missing_line(switchover.log()) is None
    admin.retry(PAGE["finish"])
    words = admin.run("etcdctl get --prefix /data/").split()
    assert dict(zip(words[::2], words[1::2], strict=True)) == data
    admin.run(USERS["allowed"])
    admin.run(USERS["denied"], code=1)
    admin.run(f"ETCDCTL_USER=root:{reader.password} etcdctl user list")
    assert "[lock]" in admin.run(f"etcdctl lease timetolive {lease} --keys")


def test_by_the_data_directory_and_back(site):
    reader = install_etcd(site)
    admin = reader.admin
    for host in reader.members:
        host.run(PAGE["install-masked"])
        host.run(PAGE["copy-settings"])
        host.run("usermod --append --groups fairlead-keys fairlead")
    admin.retry(PAGE["record"])
    for step in PAGE["stop-member"], PAGE["take-over"]:
        for host in reader.members:
            host.run(step)
    admin.retry(PAGE["compare"])
    reader.check(DATA)

    reader.put("/data/newer", "from-fairlead")
    for host in reader.members:
        host.run(PAGE["back-stop"])
        host.run("! timeout 60 etcd --data-dir /var/lib/etcd/default")
    entries = {host: [int(n) for n in re.findall(r"term (\d+), index (\d+)", host.run(PAGE["back-save"]))[0]] for host in reader.members}
    admin.run(f"scp root@{max(entries, key=entries.get).address}:/root/own.db /root/snapshot.db")
    for host in reader.members:
        admin.run(f"scp /root/snapshot.db root@{host.address}:/root/snapshot.db")
    for host in reader.members:
        own = f"--name {host.name} --initial-advertise-peer-urls https://{host.address}:2380"
        host.run(PAGE["back-restore"].replace("--name infra0 --initial-advertise-peer-urls https://10.0.1.10:2380", own))
    for host in reader.members:
        host.run("sed -i 's|/var/lib/etcd/default|/var/lib/etcd/restored|' /etc/default/etcd")
        host.run(PAGE["back-start"])
    admin.retry("etcdctl endpoint health")
    assert admin.retry("etcdctl get /data/newer --print-value-only") == "from-fairlead\n"


def test_by_a_snapshot(site):
    reader = install_etcd(site)
    reader.admin.run(PAGE["save-etcd"])
    for host in reader.members:
        host.run(PAGE["stop-member"])
        host.run(INSTALL["package-install"])
        reader.issue_member_certificate(host, host.name)
        reader.write_settings(host)
        host.run(BACKUP["stop-member"])
    reader.admin.run(BACKUP["copy-file"])
    reader.restore(BACKUP["restore-file"])
    reader.check(DATA)
