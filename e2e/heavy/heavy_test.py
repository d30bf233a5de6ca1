"""Heavy but legitimate patterns of etcd's Go client. Fairlead serves each without an error in 1 GiB of memory.

etcd runs the same patterns without a memory limit, to show that they are legitimate. Where it has errors, its case is skipped.
"""

import re
import secrets
import signal
from pathlib import Path

import pytest
from control_group import ControlGroup
from harness import ROOT, Cluster, Process, programs, run

CLIENT = ROOT / "build/heavy-client"
PATTERNS = re.findall(r'^\t"([a-z-]+)": ', Path(__file__).with_name("client").joinpath("patterns.go").read_text(), re.MULTILINE)
WITH_USERS = ["login-burst", "watches-across-a-restart"]
SHORT = ["hundreds-of-large-puts", "keep-alive-once", "large-delete-with-prev-kv", "snapshot-across-a-stop"]
SHORT += ["leases-across-restarts", "writes-across-restarts"]
CASES = [(pattern, "") for pattern in PATTERNS if pattern not in WITH_USERS]
CASES += [(pattern, tokens) for pattern in WITH_USERS for tokens in ("simple", "jwt")]


@pytest.fixture
def new_cluster(work):
    clusters, groups = [], []

    def create(server, size, flags):
        if server == "etcd":
            clusters.append(Cluster(work, size, program=programs.etcd(), flags=flags))
            return clusters[-1]
        clusters.append(Cluster(work, size, flags=[*flags, f"--fairlead-{server}"]))
        for member in clusters[-1]:
            groups.append(ControlGroup(1024))
            member.program = groups[-1].wrap(str(programs.FAIRLEAD), work / f"{member.name}.sh")
        return clusters[-1]

    yield create
    for cluster in clusters:
        cluster.kill()
    for group in groups:
        group.close()


def token_flags(work, tokens):
    if tokens != "jwt":
        return []
    run("openssl", "genrsa", "-out", work / "jwt.key", 2048)
    return [f"--auth-token=jwt,priv-key={work}/jwt.key,sign-method=RS256"]


@pytest.mark.parametrize("server", ["etcd", "io-threads=0", "io-threads=2"])
@pytest.mark.parametrize(("pattern", "tokens"), CASES)
def test_no_request_fails(work, new_cluster, short, pattern, tokens, server):
    if short and (pattern not in SHORT or server == "etcd"):
        pytest.skip("only in the full run")
    replicated = "put" in pattern or pattern.endswith("-across-restarts")
    # The servers derive their request timeout from this. On a busy machine, hundreds of megabytes need a long one.
    election_timeout = 10_000 if "large-puts" in pattern else 3000
    flags = ["--bcrypt-cost=7", f"--election-timeout={election_timeout}", *token_flags(work, tokens)]
    cluster = new_cluster(server, 3 if replicated else 1, flags).start()
    password = secrets.token_hex(8) if tokens else ""
    if tokens:
        for command in ("user", "add", f"root:{password}"), ("user", "grant-role", "root", "root"), ("auth", "enable"):
            cluster.ctl(*command)

    client = Process(work / "client.log", CLIENT, f"-endpoints={cluster.endpoints}", f"-password={password}", pattern).spawn()
    if "across" in pattern:
        client.wait_for_log("ready for the stop")
        for member in [*cluster.followers(), cluster.leader()] if replicated else cluster:
            member.restart()
        if client.running() and pattern != "snapshot-across-a-stop":
            client.send_signal(signal.SIGUSR1)
    if client.wait() != 0 and server == "etcd":
        pytest.skip(f"etcd has errors too: {client.log()}")
    assert client.wait() == 0, client.log()
    assert len(cluster.running()) == len(cluster)
