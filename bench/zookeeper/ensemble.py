"""Three servers of Debian's ZooKeeper as plain processes, on the loopback alone."""

import re
import shutil
import socket
import subprocess
from pathlib import Path

from cluster import BenchError, free_ports, wait_for

JAR = Path("/usr/share/java/zookeeper.jar")
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
HEAP = "-Xmx1000m"  # as in Apache's zkEnv.sh; Debian sets none
READY_SECONDS = 120
# The times are those of Debian's zoo.cfg. forceSync=yes is the default.
SETTINGS = """tickTime=2000
initLimit=10
syncLimit=5
forceSync=yes
clientPortAddress=127.0.0.1
admin.enableServer=false
4lw.commands.whitelist=mntr
"""


class Server:
    def __init__(self, number: int, directory: Path, port: int, servers: str) -> None:
        self.port, self.endpoint, self.log = port, f"127.0.0.1:{port}", directory / "log"
        directory.mkdir(parents=True)
        (directory / "myid").write_text(f"{number}\n")
        (directory / "zoo.cfg").write_text(f"{SETTINGS}dataDir={directory}\nclientPort={port}\n{servers}")
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                ["java", HEAP, "-cp", JAR, MAIN, directory / "zoo.cfg"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=directory
            )

    def state(self) -> dict[str, str]:
        """Returns the response to `mntr`, which is empty while the server is not serving."""
        if self.process.poll() is not None:
            raise BenchError(f"ZooKeeper ended with code {self.process.returncode}:\n{self.log.read_text()[-2000:]}")
        try:
            with socket.create_connection(("127.0.0.1", self.port), timeout=20) as connection, connection.makefile() as answer:
                connection.sendall(b"mntr")
                return dict(re.findall(r"^zk_(\w+)\t(.*)$", answer.read(), re.MULTILINE))
        except OSError:
            return {}


class Ensemble:
    """A context manager: leaves no process and no files."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory / "zookeeper"
        self.servers: list[Server] = []

    def __enter__(self) -> "Ensemble":
        ports = free_ports(9)
        servers = "".join(f"server.{i + 1}=127.0.0.1:{ports[3 + i]}:{ports[6 + i]}\n" for i in range(3))
        try:
            for i in range(3):
                self.servers.append(Server(i + 1, self.directory / f"m{i + 1}", ports[i], servers))
            wait_for(
                "a leader of ZooKeeper",
                lambda: sorted(server.state().get("server_state", "") for server in self.servers) == ["follower", "follower", "leader"],
                READY_SECONDS,
            )
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for server in self.servers:
            server.process.kill()
            server.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def follower(self) -> str:
        for server in self.servers:
            if server.state().get("server_state") == "follower":
                return server.endpoint
        raise BenchError("ZooKeeper: no server says that it follows")

    def syncs(self) -> float:
        """Counts the fsyncs of the transaction logs since the start."""
        return sum(float(server.state().get("cnt_fsynctime", 0)) for server in self.servers)

    def version(self) -> str:
        return self.servers[0].state().get("version", "unknown").partition("-")[0]
