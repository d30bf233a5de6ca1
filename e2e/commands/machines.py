"""Simulates the machines of one row of e2e/commands/plan.md.

Each machine is a network namespace with a working directory. A private bridge, 10.0.1.0/24, connects them, and there is no other route.
"""

import json
import pathlib
import re
import shutil
import subprocess
from typing import Any, Self

from harness import Pki, Process, run, wait_for

NAME_SERVER = "10.0.1.1"
NAMES = {"myetcd.local": "10.0.1.20", "discovery.example.com": "10.0.1.20"}
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
# Response headers go to standard error, so that tests can check them without adding a flag to the command.
CURLRC = "silent\nshow-error\nno-buffer\ndump-header = /dev/stderr\n"


def must_match(text: str, pattern: str) -> re.Match[str]:
    found = re.fullmatch(pattern, text)
    assert found, f"{text!r} does not match {pattern!r}"
    return found


class Command(Process):
    """A command line that runs in bash. Its output goes to files and can be read at any time."""

    def __init__(self, machine: "Machine", line: str, typed: str) -> None:
        lab = machine.lab
        self.machine, self.line = machine, line
        self.out_path = lab.folder / "output" / f"{len(lab.processes)}.out"
        with self.out_path.open("a") as out:
            super().__init__(
                self.out_path.with_suffix(".err"),
                *machine.enter,
                "env",
                "-C",
                machine.folder,
                "bash",
                "-o",
                "pipefail",
                "-c",
                line,
                env=lab.variables,
                group=True,
                stdin=subprocess.PIPE,
                stdout=out,
            )
            self.spawn()
        self.name = line
        lab.processes.append(self)
        assert self.popen.stdin
        with self.popen.stdin as stdin:
            stdin.write(typed.encode())

    @property
    def out(self) -> str:
        return self.out_path.read_text(errors="replace")

    @property
    def err(self) -> str:
        return self.log().replace("\r\n", "\n")

    @property
    def json(self) -> Any:
        return json.loads(self.out)

    @property
    def status(self) -> int:
        """The HTTP status of curl's last response."""
        return int(re.findall(r"^HTTP/\S+ (\d+)", self.err, re.M)[-1])

    def header(self, name: str) -> str:
        return "".join(re.findall(rf"^{name}: (.*)$", self.err, re.M | re.I))

    def prints(self, part: str) -> Self:
        """Waits for this text on standard output or standard error."""
        self.wait_until(f"{part!r} from: {self.line}", lambda: part in self.out + self.err)
        return self

    def exits(self, code: int | None = 0) -> Self:
        """Waits for the process to exit. None allows any exit code."""
        assert code in (None, self.wait()), f"exit code {self.wait()}, not {code}, of: {self.line}"
        return self

    def end_with(self, number: int) -> int:
        """Asserts that the command is still running, sends it a signal, and returns its exit code."""
        assert self.running(), f"exited early: {self.line}"
        self.send_signal(number)
        return self.wait()


def new_namespaces(log: pathlib.Path, *unshare: str) -> tuple[int, list[str]]:
    """Starts a process that keeps new namespaces alive. Returns its ID and the command prefix that enters them."""
    holder = Process(log, *unshare, "sh", "-c", "echo entered; exec sleep infinity").spawn()
    holder.wait_for_log("^entered$")
    return holder.pid, ["nsenter", f"--target={holder.pid}", "--net", "--mount"]


class Machine:
    def __init__(self, lab: "Lab", number: int) -> None:
        self.lab, self.address = lab, f"10.0.1.{10 + number}"
        self.folder = lab.folder / self.address
        self.folder.mkdir()
        pid, self.enter = new_namespaces(lab.folder / f"{self.address}.log", *lab.enter, "unshare", "--net")
        ip(lab.enter, f"link add m{number} type veth peer name eth0 netns {pid}", f"link set m{number} master lab up")
        ip(self.enter, "link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up")

    def start(self, line: str, typed: str = "") -> Command:
        return Command(self, line, typed)

    def run(self, line: str, code: int | None = 0, typed: str = "") -> Command:
        return self.start(line, typed).exits(code)

    def out(self, line: str) -> str:
        return self.run(line).out

    def succeeds(self, line: str) -> Command | None:
        done = self.run(line, None)
        return done if done.popen.returncode == 0 else None

    def retry(self, line: str) -> Command:
        return wait_for(f"the success of: {line}", lambda: self.succeeds(line))

    def listening(self) -> set[str]:
        return {line.split()[3] for line in self.out("ss -Hltn").splitlines()}


def ip(enter: list[str], *commands: str) -> None:
    run(*enter, "ip", "-batch", "-", input="\n".join(commands), env={"PATH": SYSTEM_PATH})


class Lab:
    """The network of one row. `lab[N]` is the machine 10.0.1.(10 + N), and `variables` is the environment of every command."""

    def __init__(self, folder: pathlib.Path, programs: dict[str, pathlib.Path]) -> None:
        self.folder = folder
        _, self.enter = new_namespaces(folder / "bridge.log", "unshare", "--net", "--mount")
        self.processes: list[Command] = []
        self.machines: dict[int, Machine] = {}
        for name in ("bin", "output"):
            (folder / name).mkdir()
        for name, program in programs.items():
            (folder / "bin" / name).symlink_to(program)
        (folder / ".curlrc").write_text(CURLRC)
        self.variables = {
            "PATH": f"{folder}/bin:{SYSTEM_PATH}",
            "HOME": str(folder),
            "LC_ALL": "C",
            "ETCDCTL_COMMAND_TIMEOUT": "60s",
            "ETCDCTL_DIAL_TIMEOUT": "60s",
        }  # the machine may be busy
        # Without a MAC address of its own a bridge takes the lowest of its ports, and a new machine would outdate the others' ARP caches.
        ip(
            self.enter,
            "link set lo up",
            "link add lab address 02:00:00:00:01:01 type bridge",
            f"address add {NAME_SERVER}/24 dev lab",
            "link set lab up",
        )
        self.replace_file("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
        self.replace_file("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in NAMES.items()))

    def __getitem__(self, number: int) -> Machine:
        if number not in self.machines:
            self.machines[number] = Machine(self, number)
        return self.machines[number]

    def replace_file(self, path: str, text: str) -> None:
        """Replaces a file of the system, in this mount namespace only."""
        file = self.folder / pathlib.Path(path).name
        file.write_text(text)
        run(*self.enter, "mount", "--bind", file, path)

    def name_server(self, services: dict[str, int]) -> None:
        """Starts dnsmasq with A records for infra0..2.example.com and SRV records for each service and port."""
        records = [f"--host-record=infra{n}.example.com,{self[n].address}" for n in range(3)]
        records += [
            f"--srv-host={service}._tcp.example.com,infra{n}.example.com,{port}" for service, port in services.items() for n in range(3)
        ]
        Process(
            self.folder / "dnsmasq.log",
            *self.enter,
            "dnsmasq",
            "--no-daemon",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            "--local=/#/",
            *records,
            env=self.variables,
        ).spawn()
        self[0].retry("getent hosts infra0.example.com")

    def certificates(self, *numbers: int) -> None:
        """Gives each of these machines ca.crt, server.crt, server.key, client.crt and client.key."""
        names = [f"DNS:{name}" for name in ("localhost", "example.com", "*.example.com", *NAMES)]
        names += [f"IP:{address}" for address in ("127.0.0.1", *(self[n].address for n in numbers))]
        pki = Pki(self.folder / "pki")
        server = pki.issue("server", names=",".join(names))
        client = pki.issue("client", cn="", organization="clients", names="")  # a proxy's certificate must not have a common name
        for number in numbers:
            for file in server.ca, server.cert, server.key, client.cert, client.key:
                shutil.copy(file, self[number].folder)

    def trust(self, machine: Machine) -> None:
        """Makes the machine's ca.crt the system's only trusted CA."""
        self.replace_file("/etc/ssl/certs/ca-certificates.crt", (machine.folder / "ca.crt").read_text())

    def transcript(self) -> str:
        """Returns the last commands and all running ones, with the end of their output. Repeated commands appear once."""
        last = {(process.machine, process.line): process for process in self.processes}
        shown = [process for process in self.processes if last[process.machine, process.line] is process]
        lines = []
        for process in shown:
            if process.running() or process in shown[-5:] or process.line.startswith("etcd "):
                state = "still running" if process.running() else f"exit code {process.popen.returncode}"
                lines.append(f"{process.machine.address}$ {process.line}    # {state}")
                without_header = re.sub(r"^[A-Z]\w*(-\w+)+: .*\n|^Date: .*\n", "", process.err, flags=re.M)
                lines += [f"  {line[:300]}" for text in (process.out, without_header) for line in text.splitlines()[-6:] if line]
        return "\n".join(lines)
