"""The machines of one row. Runs as the first process of new network, mount and PID namespaces, so all that it starts ends with it.

A machine is a network namespace on the bridge 10.0.1.0/24, with a working directory. It has a loopback of its own and no other route.
"""
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")
SECONDS_MAX = 120  # for one command or condition
NAME_SERVER = "10.0.1.1"
NAMES = {"myetcd.local": "10.0.1.20", "discovery.example.com": "10.0.1.20"}
# Response headers go to standard error, so that tests can check them without adding a flag to the command.
CURLRC = "silent\nshow-error\nno-buffer\ndump-header = /dev/stderr\n"


class Failure(Exception):
    """An answer is not the expected one."""


def check(holds: object, what: str) -> None:
    if not holds:
        raise Failure(f"expected: {what}")


def same(actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"expected {expected!r}\n but got {actual!r}")


def like(text: str, pattern: str) -> re.Match[str]:
    """The whole text matches."""
    found = re.fullmatch(pattern, text)
    if not found:
        raise Failure(f"expected the pattern {pattern!r}\n but got {text!r}")
    return found


def has(text: str, part: str) -> None:
    if part not in text:
        raise Failure(f"expected {part!r} in {text[-1000:]!r}")


def until(what: str, condition: Callable[[], T | None]) -> T:
    deadline, pause = time.monotonic() + SECONDS_MAX, 0.02
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"waited {SECONDS_MAX} s for {what}")
        time.sleep(pause)
        pause = min(pause * 1.5, 0.5)
    return result


class Process:
    """A command line that runs in bash. Its output goes to files and can be read at any time."""

    def __init__(self, machine: "Machine", line: str, typed: str) -> None:
        lab = machine.lab
        self.machine, self.line = machine, line
        self.files = [lab.folder / "output" / f"{len(lab.processes)}.{stream}" for stream in ("out", "err")]
        with self.files[0].open("a") as out, self.files[1].open("a") as err:
            self.child = subprocess.Popen([*machine.enter, "bash", "-o", "pipefail", "-c", line], cwd=machine.folder, env=lab.variables,
                                          stdin=subprocess.PIPE, stdout=out, stderr=err, start_new_session=True)
        lab.processes.append(self)
        assert self.child.stdin
        with self.child.stdin as keyboard:
            keyboard.write(typed.encode())

    @property
    def out(self) -> str:
        return self.files[0].read_text(errors="replace")

    @property
    def err(self) -> str:
        return self.files[1].read_text(errors="replace")

    @property
    def json(self) -> Any:
        return json.loads(self.out)

    @property
    def runs(self) -> bool:
        return self.child.poll() is None

    @property
    def status(self) -> int:
        """The HTTP status of curl's last response."""
        return int(re.findall(r"^HTTP/\S+ (\d+)", self.err, re.M)[-1])

    def header(self, name: str) -> str:
        return "".join(re.findall(rf"^{name}: (.*)$", self.err, re.M | re.I))

    def prints(self, part: str) -> "Process":
        """Waits for this text on standard output or standard error."""
        until(f"{part!r} from: {self.line}", lambda: not self.runs or part in self.out + self.err)
        has(self.out + self.err, part)
        return self

    def ends(self, code: int | None = 0) -> "Process":
        """Waits for the process to exit. None allows any exit code."""
        try:
            self.child.wait(SECONDS_MAX)
        except subprocess.TimeoutExpired:
            raise Failure(f"waited {SECONDS_MAX} s for the end of: {self.line}") from None
        check(code in (None, self.child.returncode), f"exit code {code}, not {self.child.returncode}, of: {self.line}")
        return self

    def send(self, number: signal.Signals) -> None:
        check(self.runs, f"still running: {self.line}")
        os.killpg(self.child.pid, number)

    def stop(self, number: signal.Signals = signal.SIGTERM, code: int | None = None) -> "Process":
        self.send(number)
        return self.ends(code)

    def kill(self) -> None:
        self.stop(signal.SIGKILL)


class Machine:
    def __init__(self, lab: "Lab", number: int) -> None:
        self.lab, self.address = lab, f"10.0.1.{10 + number}"
        self.folder = lab.folder / self.address
        self.folder.mkdir()
        # This process keeps the namespace alive. It prints a line once it has entered it.
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        assert self.holder.stdout
        self.holder.stdout.readline()
        self.enter = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        ip([], f"link add m{number} type veth peer name eth0 netns {self.holder.pid}", f"link set m{number} master lab up")
        ip(self.enter, "link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up")

    def start(self, line: str, typed: str = "") -> Process:
        return Process(self, line, typed)

    def run(self, line: str, code: int | None = 0, typed: str = "") -> Process:
        return self.start(line, typed).ends(code)

    def out(self, line: str) -> str:
        return self.run(line).out

    def succeeds(self, line: str) -> Process | None:
        done = self.run(line, None)
        return done if done.child.returncode == 0 else None

    def retry(self, line: str) -> Process:
        return until(f"the success of: {line}", lambda: self.succeeds(line))

    def listening(self) -> set[str]:
        return {line.split()[3] for line in self.out("ss -Hltn").splitlines()}


def ip(enter: list[str], *commands: str) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Lab:
    """`lab[N]` is the machine 10.0.1.(10 + N). `variables` is the environment of every line."""

    def __init__(self, folder: pathlib.Path, programs: dict[str, pathlib.Path]) -> None:
        self.folder = folder
        self.processes: list[Process] = []
        self.machines: dict[int, Machine] = {}
        for name in ("bin", "output"):
            (folder / name).mkdir()
        for name, program in programs.items():
            (folder / "bin" / name).symlink_to(program)
        (folder / ".curlrc").write_text(CURLRC)
        self.variables = {"PATH": f"{folder}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(folder), "LC_ALL": "C",
                          "ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}  # the machine may be busy
        # Without a MAC address of its own a bridge takes the lowest of its ports, and a new machine would outdate the others' ARP caches.
        ip([], "link set lo up", "link add lab address 02:00:00:00:01:01 type bridge", f"address add {NAME_SERVER}/24 dev lab",
           "link set lab up")
        self.cover("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
        self.cover("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{address} {name}\n" for name, address in NAMES.items()))

    def __getitem__(self, number: int) -> Machine:
        if number not in self.machines:
            self.machines[number] = Machine(self, number)
        return self.machines[number]

    def cover(self, path: str, text: str) -> None:
        """Replaces a file of the system, in this mount namespace only."""
        file = self.folder / pathlib.Path(path).name
        file.write_text(text)
        subprocess.run(["mount", "--bind", file, path], check=True)

    def name_server(self, services: dict[str, int]) -> None:
        """Starts dnsmasq with A records for infra0..2.example.com and SRV records for each service and port."""
        records = [f"--host-record=infra{n}.example.com,{self[n].address}" for n in range(3)]
        records += [f"--srv-host={service}._tcp.example.com,infra{n}.example.com,{port}"
                    for service, port in services.items() for n in range(3)]
        subprocess.Popen(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/", *records],
                         stderr=subprocess.DEVNULL)
        self[0].retry("getent hosts infra0.example.com")

    def certificates(self, *numbers: int) -> None:
        """Gives each of these machines ca.crt, server.crt, server.key, client.crt and client.key."""
        new = "openssl req -x509 -days 2 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1"
        signed = f"{new} -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:false"
        names = [f"DNS:{name}" for name in ("localhost", "example.com", "*.example.com", *NAMES)]
        names += [f"IP:{address}" for address in ("127.0.0.1", *(self[n].address for n in numbers))]
        first = self[numbers[0]]
        first.run(f"{new} -subj /CN=ca -keyout ca.key -out ca.crt")
        first.run(f"{signed} -subj /CN=server -addext 'subjectAltName={','.join(names)}' -keyout server.key -out server.crt")
        first.run(f"{signed} -subj /O=clients -keyout client.key -out client.crt")  # a proxy's certificate has no common name
        for number in numbers[1:]:
            first.run(f"cp ca.crt server.* client.* {self[number].folder}")

    def trust(self, machine: Machine) -> None:
        """Makes the machine's ca.crt the system's only trusted CA."""
        self.cover("/etc/ssl/certs/ca-certificates.crt", (machine.folder / "ca.crt").read_text())

    def transcript(self) -> str:
        """Returns the last commands and all running ones, with the end of their output. Repeated commands appear once."""
        last = {(process.machine, process.line): process for process in self.processes}
        shown = [process for process in self.processes if last[process.machine, process.line] is process]
        lines = []
        for process in shown:
            if process.runs or process in shown[-5:] or process.line.startswith("etcd "):
                state = "still running" if process.runs else f"exit code {process.child.returncode}"
                lines.append(f"{process.machine.address}$ {process.line}    # {state}")
                without_header = re.sub(r"^[A-Z]\w*(-\w+)+: .*\n|^Date: .*\n", "", process.err, flags=re.M)
                lines += [f"  {line[:300]}" for text in (process.out, without_header) for line in text.splitlines()[-6:] if line]
        return "\n".join(lines)
