"""Follows the manual from page to page on three machines with systemd: install, add users, audit, back up, restore, replace, upgrade."""

import re

from administrator import MEMBERS, Administrator, Store, copy_to
from harness import run
from hosts import package
from steps import Page

BACKUP = Page("docs/backup.md")
RECOVERY = Page("docs/recovery.md")
SECURITY = Page("docs/security.md")
SHARING = Page("docs/sharing.md")
UPGRADE = Page("docs/upgrade.md")


def next_release(work):
    """Repacks the package with a higher version and a changed settings file, which dpkg would ask about."""
    tree, file = work / "next", work / "fairlead-next.deb"
    run("dpkg-deb", "--raw-extract", package(), tree)
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", r"\g<0>+next", control.read_text()))
    with (tree / "etc/default/fairlead").open("a") as settings:
        settings.write("# A new comment.\n")
    run("dpkg-deb", "-Znone", "--build", tree, file)
    return file


def turn_on_the_audit_log(reader):
    for host in reader.members:
        host.run(SHARING["audit-enable"])
        reader.admin.retry(UPGRADE["health"])
    reader.admin.run("fairleadctl put /shop/price 10; fairleadctl del /shop/price")
    reader.admin.run(SHARING["audit-search"])


def backups(admin):
    """Returns the URLs of the backups, oldest first."""
    return sorted(re.findall(r"s3://\S+", admin.run(BACKUP["list"])))


def back_up(reader, store):
    admin = reader.admin
    admin.run(BACKUP["save-file"])
    store.set_up_access(admin)
    admin.run(BACKUP["create-key"])
    admin.run(BACKUP["save-bucket"])
    (first,) = backups(admin)
    admin.run(BACKUP["verify"])
    admin.run(BACKUP["prune"])

    data = reader.put("/data/scheduled", "2")
    admin.write("/etc/systemd/system/fairlead-backup.service", BACKUP["backup-service"])
    admin.write("/etc/systemd/system/fairlead-backup.timer", BACKUP["backup-timer"])
    admin.run(BACKUP["enable-timer"])
    assert backups(admin)[-1] != first
    assert "fairlead-backup.service" in admin.run("systemctl list-timers")

    only_newest = BACKUP["prune"].replace("--keep-last 3 --keep-daily 7 --keep-weekly 5 --keep-monthly 12", "--keep-last 1")
    assert f"would remove {first}" in admin.run(only_newest)
    assert first in backups(admin)
    admin.run(only_newest.replace(" --dry-run", ""))
    assert first not in backups(admin)
    return data


def restore_on_new_machines(reader, store, url):
    reader.admin.run(BACKUP["stop-timer"])
    for name in MEMBERS:
        reader.write_settings(reader.new_machine(name))
    assert url in backups(reader.admin)
    for host in reader.members:
        host.run(BACKUP["stop-member"])
        store.set_up_access(host)
    reader.admin.run(BACKUP["copy-key"])
    reader.restore(BACKUP["restore-bucket"].replace("BACKUP_URL", url))
    reader.admin.run(BACKUP["start-timer"])


def replace_infra2(reader):
    reader.site.hosts["infra2"].power_off()
    old = reader.member_ids()["infra2"]
    host = reader.new_machine("infra2")
    reader.write_settings(host, reader.admin.retry(RECOVERY["replace"].replace("OLD_ID", old)))
    host.run(RECOVERY["join"])
    reader.admin.run(RECOVERY["replace-wait"].replace("OLD_ID", old))
    assert reader.member_ids()["infra2"] != old


def install_everywhere(reader, step, file):
    """Installs a package on one member after another, and then on the administrator's machine."""
    step = step.replace("PACKAGE", file.name)
    version = run("dpkg-deb", "--field", file, "Version").stdout.strip()
    process = "systemctl show --property MainPID --value fairlead"
    for host in (*reader.members, reader.admin):
        copy_to(host, file)
        before = host.run(process)
        host.run(step)
        assert host.run("dpkg-query --show --showformat '${Version}' fairlead") == version
        assert (host.run(process) == before) == (host is reader.admin)
        reader.admin.retry(UPGRADE["health"])


def test_the_pages_work_one_after_another(site, work):
    reader = Administrator(site)
    admin = reader.admin
    reader.install()
    admin.run(SECURITY["curl-health"])
    anonymous = SECURITY["curl-health"].text.replace("--cert /etc/fairlead/pki/root.crt --key /etc/fairlead/pki/root.key", "")
    assert "certificate required" in admin.run(anonymous, code=None)
    data = reader.put("/data/installed", "1")

    reader.enable_authentication()
    reader.check(data)

    turn_on_the_audit_log(reader)
    reader.check(data)

    store = Store(site)
    data |= back_up(reader, store)
    reader.check(data)

    url = backups(admin)[-1]
    reader.put("/data/lost", "3")
    for host in reader.members:
        host.power_off()
    restore_on_new_machines(reader, store, url)
    reader.check(data)
    assert "compacted" in admin.run("fairleadctl get /data/installed --rev 2", code=1)

    data |= reader.put("/data/restored", "4")
    replace_infra2(reader)
    reader.check(data)

    data |= reader.put("/data/replaced", "5")
    admin.retry(UPGRADE["before"])
    install_everywhere(reader, UPGRADE["install"], next_release(work))
    reader.check(data)

    install_everywhere(reader, UPGRADE["downgrade"], package())
    reader.check(data)
