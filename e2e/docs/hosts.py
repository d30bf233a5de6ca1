"""Test machines for the manual: Debian containers with systemd and SSH, on a private network."""

import contextlib
import functools
import itertools
import os
import secrets
import shutil
import signal
from pathlib import Path

from harness import Process, programs, run, wait_for
from steps import Shell, Step

ADDRESSES = {
    "admin": "10.0.1.5",
    **{f"infra{n}": f"10.0.1.{10 + n}" for n in range(5)},
    **{f"west{n}": f"10.0.2.{10 + n}" for n in range(3)},
    "storage": "10.0.1.50",
}
# systemd needs a control group of its own in the unified hierarchy, and in the named one where the machine still has that.
HIERARCHIES = [path for name in ("", "unified", "systemd") if (path := Path("/sys/fs/cgroup", name)).joinpath("cgroup.procs").exists()]
BOOT = """
for group in $groups; do mkdir -p $group && echo $$ >$group/cgroup.procs; done
mount -t overlay overlay -o "lowerdir=$image,upperdir=$directory/disk,workdir=$directory/overlay" "$directory/root"
exec systemd-nspawn --directory "$directory/root" "$@"
"""


@functools.cache
def image() -> Path:
    return programs.from_dev('. "$root/tools/dev/debian.sh"; systemd_image >&2; echo "$systemd_root"')


@functools.cache
def package() -> Path:
    """The Debian package under test. FAIRLEAD_PACKAGE overrides the one that ./dev package has built."""
    architecture = run("dpkg", "--print-architecture").stdout.strip()
    found = os.environ.get("FAIRLEAD_PACKAGE") or next(programs.ROOT.glob(f"build/package/fairlead_*_{architecture}.deb"), None)
    assert found, f"build the package first: ./dev package --arch {architecture}"
    return Path(found)


class Host(Shell):
    """A machine, and root's terminal on it. Fairlead's package is in /root, and is not installed."""

    _terminals = itertools.count(1)

    def __init__(self, name: str, directory: Path, ssh_key: Path) -> None:
        self.name, self.address, self.directory = name, ADDRESSES[name], directory
        machine = f"fairlead-{secrets.token_hex(4)}"
        self._groups = [hierarchy / machine for hierarchy in HIERARCHIES]
        self._init = 0
        for part in ("disk/root/.ssh", "disk/etc", "overlay", "root"):
            (directory / part).mkdir(parents=True)
        for part in ("root", "root/.ssh"):
            (directory / "disk" / part).chmod(0o700)
        shutil.copy(package(), directory / "disk/root")
        shutil.copy(ssh_key, directory / "disk/root/.ssh/id_ed25519")
        shutil.copy(f"{ssh_key}.pub", directory / "disk/root/.ssh/authorized_keys")
        (directory / "disk/root/.ssh/config").write_text("StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n")
        (directory / "disk/etc/hostname").write_text(f"{name}\n")
        names = {"localhost": "127.0.0.1", **ADDRESSES}
        (directory / "disk/etc/hosts").write_text("".join(f"{address} {host}\n" for host, address in names.items()))
        options = ["--boot", f"--machine={machine}", f"--hostname={name}", "--register=no", "--keep-unit", "--network-bridge=site"]
        options += ["--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=read-only"]
        env = {"groups": " ".join(map(str, self._groups)), "image": image(), "directory": directory}
        self._container = Process(directory / "console.log", "unshare", "--mount", "sh", "-ec", BOOT, "sh", *options, env=env)
        super().__init__(directory, [], "/run/terminal")

    def power_on(self) -> "Host":
        self._container.spawn()
        self._init = self._container.wait_until(f"systemd on {self.name}", self._find_init)
        variables = ["HOME=/root", "USER=root", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"]
        variables += ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]
        # nsenter ignores the signals that stop a command, so that it waits for that command and returns its exit code.
        self.enter = ["env", "--ignore-signal=INT,TERM", "nsenter", "--all", "--root", f"--target={self._init}"]
        self.enter = [*self.enter, "env", "--default-signal", "--ignore-environment", "--chdir=/root", *variables]
        # A replacement keeps the hardware address, so that the other hosts' ARP entries stay valid.
        hardware = "02:00:" + ":".join(f"{int(part):02x}" for part in self.address.split("."))
        run(*self.enter, "sh", "-ec", f"ip link set host0 address {hardware} up; ip address add {self.address}/16 dev host0")
        wait_for(f"{self.name} to boot", lambda: run(*self.enter, "systemctl", "is-active", "ssh"))
        return self

    def _find_init(self) -> int:
        pid = self._container.pid
        with contextlib.suppress(FileNotFoundError):
            for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                if Path(f"/proc/{child}/comm").read_text() == "systemd\n":
                    return int(child)
        return 0

    def power_off(self) -> None:
        """Kills every process at once. The disk remains."""
        if self._init and self._container.running():
            os.kill(self._init, signal.SIGKILL)
            self._container.wait()  # It removes the host's network link, which a replacement must not meet.
        self._container.kill()
        self._init = 0
        for group in self._groups:
            wait_for(f"the removal of {group}", functools.partial(_remove_group, group))

    def terminal(self) -> Shell:
        """Opens another terminal, which starts without this one's variables."""
        return Shell(self.directory, self.enter, f"/run/terminal-{next(self._terminals)}")

    def write(self, path: str, content: Step | str, append: bool = False) -> None:
        """Does what the reader does with an editor."""
        run(*self.enter, "tee", *(["--append"] if append else []), path, input=content if isinstance(content, str) else content.text)

    def add_program(self, *paths: Path) -> None:
        """Installs static programs, such as etcd, into /usr/local/bin."""
        for path in paths:
            shutil.copy(path, f"/proc/{self._init}/root/usr/local/bin")

    def journal(self) -> str:
        if not self._init or not self._container.running():
            return ""
        return str(run(*self.enter, "journalctl", "--no-pager", "--lines=25", "--unit=fairlead*", "--unit=etcd*", code=None).stdout)


def _remove_group(group: Path) -> bool:
    """Kills the processes of a host's control group, which outlive systemd-nspawn, and tries to remove the group."""
    for directory, _, _ in os.walk(group, topdown=False):
        with contextlib.suppress(OSError):
            for pid in Path(directory, "cgroup.procs").read_text().split():
                os.kill(int(pid), signal.SIGKILL)
            os.rmdir(directory)
    return not group.exists()


class Site:
    """Hosts on one bridge. Create it in a private network namespace, and close it."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.hosts = directory, dict[str, Host]()
        self._disks = itertools.count(1)
        run("sh", "-ec", "ip link add site type bridge; ip address add 10.0.0.1/16 dev site; ip link set site up")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / "ssh-key")

    def host(self, name: str) -> Host:
        """Boots a new machine with an empty disk. An earlier machine of that name is lost."""
        if name in self.hosts:
            self.hosts[name].power_off()
        self.hosts[name] = Host(name, self.directory / f"{name}-{next(self._disks)}", self.directory / "ssh-key")
        return self.hosts[name].power_on()

    def close(self) -> None:
        for host in self.hosts.values():
            host.power_off()
