"""An administrator who follows the manual's procedures on the hosts of a site.

Each method is one procedure of a page. It may do only what that page says, so that a gap in the page fails the tests.
"""

import re
import secrets
from collections.abc import Iterable
from pathlib import Path

from harness import programs, run
from hosts import ADDRESSES, Host, Site
from steps import Page, Step

INSTALL = Page("docs/install.md")
SECURITY = Page("docs/security.md")
USERS = Page("docs/users.md")
BACKUP = Page("docs/backup.md")
STORES = Page("docs/object-stores.md")
RECOVERY = Page("docs/recovery.md")
MEMBERS = "infra0", "infra1", "infra2"


def copy_to(host: Host, file: Path) -> None:
    """Copies a release file into root's home directory."""
    with file.open("rb") as content:
        run(*host.enter, "dd", f"of={file.name}", "bs=1M", stdin=content)


class Store:
    """An S3 server with an empty bucket, on the machine `storage`."""

    def __init__(self, site: Site) -> None:
        self.access, self.secret = "A" + secrets.token_hex(8), secrets.token_hex(16)
        host = site.host("storage")
        host.add_program(programs.go_program("versitygw", "versitygw"))
        keys = f"--setenv ROOT_ACCESS_KEY={self.access} --setenv ROOT_SECRET_KEY={self.secret}"
        host.run(f"mkdir -p /srv/s3/my-backups; systemd-run {keys} versitygw --port {host.address}:9000 posix /srv/s3")
        host.retry(f"curl -sS http://{host.address}:9000")

    def set_up_access(self, host: Host) -> None:
        host.run(STORES["profile-directory"])
        keys = STORES["profile-credentials"].replace("YOUR_ACCESS_KEY_ID", self.access).replace("YOUR_SECRET_ACCESS_KEY", self.secret)
        host.write("/root/.aws/credentials", keys)
        host.write("/root/.aws/config", STORES["profile-config"].replace("https:", "http:"))
        host.run(STORES["check-access"])


class Administrator:
    def __init__(self, site: Site) -> None:
        self.site, self.admin = site, site.host("admin")
        self.password = secrets.token_hex(8)

    @property
    def members(self) -> list[Host]:
        return [self.site.hosts[name] for name in MEMBERS]

    def new_machine(self, name: str, member: str | None = None) -> Host:
        """Boots an empty machine, installs the package, and issues a certificate for `member`, by default the machine's name."""
        host = self.site.host(name)
        host.run(INSTALL["package-install"])
        host.run(INSTALL["package-check"])
        self.issue_member_certificate(host, member or name)
        return host

    def issue_member_certificate(self, host: Host, name: str) -> None:
        self.admin.run(SECURITY["member-certificate"].replace("name=infra0 address=10.0.1.10", f"name={name} address={host.address}"))
        self.admin.run(SECURITY["member-copy"])

    def write_settings(self, host: Host, printed: str = "") -> None:
        """Adapts the first four lines of the settings. The ETCD_ lines in `printed` replace those that set the same variables."""
        lines = INSTALL["settings"].text.splitlines()
        lines[:4] = [line.replace("infra0", host.name).replace("10.0.1.10", host.address) for line in lines[:4]]
        replacements = {line.partition("=")[0]: line for line in printed.splitlines() if line.startswith("ETCD_")}
        host.write("/etc/default/fairlead", "".join(replacements.get(line.partition("=")[0], line) + "\n" for line in lines))

    def install(self) -> None:
        self.admin.run(INSTALL["package-install"])
        self.admin.run(INSTALL["admin-no-server"])
        self.admin.run(SECURITY["create-ca"])
        for name in MEMBERS:
            self.write_settings(self.new_machine(name))
        self.admin.run(SECURITY["client-certificate"])
        for host in self.members:
            host.run(INSTALL["restart"])
        self.admin.run(INSTALL["admin-profile"])
        self.admin.retry(INSTALL["status"])

    def enable_authentication(self) -> None:
        self.admin.run(USERS["add-root"], stdin=f"{self.password}\n" * 2)
        self.admin.run(USERS["add-app"])
        self.admin.run(SECURITY["client-certificate"].replace("name=root", "name=app"))
        self.admin.run(USERS["enable"])
        self.admin.run(USERS["allowed"])
        self.admin.run(USERS["denied"], code=1)

    def restore(self, step: Step) -> None:
        """Builds each member's data directory with `step`, starts the members, and checks the cluster."""
        revisions = set()
        for host in self.members:
            own = f"--name {host.name} --initial-advertise-peer-urls https://{host.address}:2380"
            output = host.run(step.replace("--name infra0 --initial-advertise-peer-urls https://10.0.1.10:2380", own))
            revisions.update(re.findall(r": revision (\d+),", output))
        assert len(revisions) == 1
        for host in self.members:
            host.run(BACKUP["start-member"])
        self.admin.retry(BACKUP["check-restore"])

    def member_ids(self) -> dict[str, str]:
        """Returns the IDs of the started members, by name."""
        return {name: id_ for id_, name in re.findall(r"(?m)^(\w+), started, (\w+),", self.admin.retry(RECOVERY["member-list"]))}

    def add_member(self, name: str) -> Host:
        host = self.new_machine(name)
        printed = self.admin.retry(RECOVERY["add"].replace("infra3", name).replace("10.0.1.13", host.address))
        self.write_settings(host, printed)
        host.run(RECOVERY["join"])
        members = self.admin.retry(RECOVERY["member-list"])
        (learner,) = re.findall(rf"(?m)^(\w+), .*https://{host.address}:2380", members)
        self.admin.retry(RECOVERY["promote"].replace("MEMBER_ID", learner))
        return host

    def set_endpoints(self, machines: Iterable[str]) -> None:
        self.admin.run("export ETCDCTL_ENDPOINTS=" + ",".join(f"https://{ADDRESSES[name]}:2379" for name in machines))

    def check(self, data: dict[str, str], machines: Iterable[str] = MEMBERS) -> None:
        """Checks the cluster's health, and that each member has exactly `data` under /data/ and enforces the users' permissions."""
        self.admin.retry(INSTALL["status"])
        machines = list(machines)
        assert len(self.member_ids()) == len(machines)
        for name in machines:
            only = f"ETCDCTL_ENDPOINTS=https://{ADDRESSES[name]}:2379 "
            words = self.admin.retry(only + "fairleadctl get --prefix /data/").split()
            assert dict(zip(words[::2], words[1::2], strict=True)) == data, name
            self.admin.retry(USERS["allowed"].replace("ETCDCTL_CERT=", only + "ETCDCTL_CERT="))
            self.admin.retry(USERS["denied"].replace("ETCDCTL_CERT=", only + "ETCDCTL_CERT="), code=1)
        # Without a terminal, no line break follows the prompt.
        output = self.admin.run(USERS["password"].text, stdin=f"{self.password}\n")
        assert USERS["password"].missing_line(output.removeprefix("Password: ")) is None, output

    def put(self, key: str, value: str) -> dict[str, str]:
        self.admin.retry(f"fairleadctl put {key} {value}")
        return {key: value}
