"""The parts that run closed-loop loads. Reads come before puts, so that all contenders read the same data."""

import socket
import ssl
from collections.abc import Callable, Sequence
from typing import Any

import bounds
import duet
from cluster import Cluster, harness
from figures import CPU, RELEASE, UNCOMPRESSED
from runner import Contender, Runner, alternating, flush, in_turn, with_flags
from targets import COMPRESSION, MAIN_SCENARIOS

ONE, MANY = ("--in-flight", 1), ("--in-flight", 256)
FEW_SAMPLES = ("authenticate-1", "list-watch", "list-watch-tls")  # some dozens a second: one more or less shows


def window(runner: Runner, scenario: str = "") -> tuple[object, ...]:
    if runner.options.baseline:
        factor = 3.0 if duet.playing() and scenario in FEW_SAMPLES else 1
    else:
        factor = 1 if scenario in MAIN_SCENARIOS or scenario in FEW_SAMPLES else 0.5
    return "--seconds", factor * runner.options.seconds, "--warmup", runner.options.warmup


class Loads:
    """Fills each contender's cluster once, and then measures them in turn."""

    def __init__(self, runner: Runner, clusters: Sequence[Cluster], rounds: int, *data_flags: object) -> None:
        self.runner, self.clusters, self.rounds = runner, clusters, rounds
        self.data_flags = data_flags or ("--keys", runner.options.keys)
        for cluster in clusters:
            runner.load("fill", cluster, cluster.leader_endpoint(), *self.data_flags)
            flush(cluster)

    def measure(
        self, scenario: str, mode: str, *flags: object, at: Callable[[Cluster], str] = lambda cluster: cluster.endpoints, **options: Any
    ) -> None:
        runner = self.runner
        if not runner.wanted(scenario):
            return
        clusters = [c for c in self.clusters if c.contender["name"] != RELEASE or scenario in MAIN_SCENARIOS]
        with runner.attempt(scenario):
            for cluster in alternating(clusters, self.rounds):
                endpoints, syncs, used = at(cluster), sum(cluster.fsyncs().values()), cluster.cpu_seconds()
                row = runner.load(mode, cluster, endpoints, *window(runner, scenario), *self.data_flags, *flags, **options)
                puts = row.get("operations_total") if mode == "put" else None
                if mode in ("put", "gateway-put", "watch") and not runner.against_baseline():
                    flush(cluster)
                    if puts:  # A short window may contain no checkpoint, so the CPU time counts until the data is written.
                        row[CPU] = (cluster.cpu_seconds() - used) * 1e6 / puts
                if puts and (after := cluster.fsyncs()):
                    row["syncs_per_op"] = (sum(after.values()) - syncs) / puts
                runner.add(row, scenario, cluster.contender["name"])


def single(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    with runner.clusters(contenders, 1) as clusters:
        loads = Loads(runner, clusters, rounds)
        for consistency in "sl":
            loads.measure(f"read-{consistency}-1-1", "read", "--consistency", consistency, *ONE)
            loads.measure(f"read-{consistency}-1-256", "read", "--consistency", consistency, *MANY)
        for mode in ("read", "put") if "load_grpc" in runner.programs else ():
            loads.measure(f"{mode}-grpc-1-256", mode, *MANY, program="load_grpc")
        loads.measure("watch-1", "watch", "--watchers", 1000, "--streams", 100)
        loads.measure("put-1-1", "put", *ONE)
        loads.measure("put-1-256", "put", *MANY)


def three(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Puts go to the leader, as etcd's own benchmark advises. Concurrent reads go to all members."""
    with runner.clusters(contenders, 3) as clusters:
        loads = Loads(runner, clusters, rounds)
        loads.measure("read-s-3-256", "read", *MANY)
        loads.measure("read-l-3-1", "read", "--consistency", "l", *ONE, at=Cluster.leader_endpoint)
        loads.measure("read-l-3-256", "read", "--consistency", "l", *MANY)
        loads.measure("put-3-1", "put", *ONE, at=Cluster.leader_endpoint)
        loads.measure("put-3-256", "put", *MANY, at=Cluster.leader_endpoint)


def resumes(port: int, context: ssl.SSLContext, version: ssl.TLSVersion) -> bool:
    """Connects twice, and returns whether the second handshake resumed the session of the first."""
    context.minimum_version = context.maximum_version = version
    session = None
    for _ in range(2):
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 30), server_hostname="127.0.0.1", session=session) as stream:
            stream.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
            served = stream.recv(4096).startswith(b"HTTP/1.1 200")  # this also receives the ticket of TLS 1.3
            session, resumed = stream.session, stream.session_reused
    return served and bool(resumed)


def tls(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    directory = runner.options.dir / "tls" / contenders[0]["name"]
    pki = harness.Pki(directory)
    pki.ca()  # The CA of an earlier run may have expired.
    certificate = pki.issue("bench")
    contenders = [{**with_flags(c, *certificate.server_flags()), "tls_port": harness.free_ports(1)[0]} for c in contenders]
    with runner.clusters(contenders, 1) as clusters:
        loads = Loads(runner, clusters, rounds)

        def measure(scenario: str, mode: str, *flags: object, group: str = "X25519") -> None:
            # Otherwise the machine's openssl.cnf would choose the key exchange. Go clients offer X25519.
            config = directory / "client.cnf"
            config.write_text(f"openssl_conf=init\n[init]\nssl_conf=ssl\n[ssl]\nsystem_default=tls\n[tls]\nGroups={group}:P-256\n")
            loads.measure(
                scenario,
                mode,
                "--cacert",
                certificate.ca,
                *flags,
                at=lambda c: f"127.0.0.1:{c.contender['tls_port']}",
                env={"OPENSSL_CONF": str(config)},
            )

        measure("connect-tls-1", "connect", "--connections", 4)  # The load generator never resumes a session.
        measure("connect-tls-p384", "connect", "--connections", 4, group="P-384")
        measure("read-tls-1-256", "read", *MANY)
        measure("list-watch-tls", "watch-lists", "--page", min(11_000, runner.options.keys), "--in-flight", 8)
        measure("put-tls-1-256", "put", *MANY)
        for contender in contenders if runner.wanted("resume-tls") and not duet.playing() else ():
            resumed = [resumes(contender["tls_port"], certificate.context(), v) for v in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
            runner.add({"not_resumed": resumed.count(False)}, "resume-tls", contender["name"])


def token(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Enables authentication, with a user who may read and write the keys."""
    with runner.clusters(contenders, 1) as clusters:
        loads = Loads(runner, clusters, rounds)
        for cluster in clusters:
            for command in (
                ("role", "add", "bench"),
                ("role", "grant-permission", "bench", "--prefix=true", "readwrite", "/"),
                ("user", "add", "bench:secret"),
                ("user", "grant-role", "bench", "bench"),
                ("user", "add", "root:secret"),
                ("user", "grant-role", "root", "root"),
                ("auth", "enable"),
            ):
                cluster.control(*command)
            cluster.root_token = cluster.members[0].call("auth/authenticate", {"name": "root", "password": "secret"})["token"]
        loads.measure("read-token-1-256", "read", "--user", "bench:secret", *MANY)
        loads.measure("put-token-1-256", "put", "--user", "bench:secret", *MANY)
        loads.measure("authenticate-1", "authenticate", "--user", "bench:secret", "--in-flight", 8)


def gateway(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    with runner.clusters(contenders, 1) as clusters:
        loads = Loads(runner, clusters, rounds)
        loads.measure("gateway-read-1", "gateway-read", "--connections", 64)
        loads.measure("gateway-put-1", "gateway-put", "--connections", 64)


def lists(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    with runner.clusters(contenders, 1) as clusters:
        loads = Loads(runner, clusters, rounds, "--keys", runner.options.list_keys, "--value-bytes", 1000)
        loads.measure("list-pages", "list", "--page", 500)
        loads.measure("list-stream", "list", "--page", 0)
        loads.measure("list-watch", "watch-lists", "--page", min(3000, runner.options.list_keys), "--in-flight", 8, "--value-bytes", 256)


def crowd(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Each round starts a new member, because it measures the growth of its memory."""
    keys = ("--keys", 2000)  # too few to cause a checkpoint
    for contender in alternating(contenders, rounds):
        with runner.clusters([contender], 1) as (cluster,):
            runner.load("fill", cluster, cluster.endpoints, *keys)
            for row in runner.phases("crowd", cluster, cluster.endpoints, *window(runner), *keys, "--connections", runner.options.crowd):
                runner.add(row, f"crowd-{row['part']}", contender["name"])


def lease(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    # The grants' checkpoint comes after 5 s. With a shorter warmup it would spill into the idle phase.
    flags = (*window(runner), "--leases", runner.options.leases, "--warmup", 1.3)
    for contender in alternating(contenders, rounds):
        with runner.clusters([contender], 1) as (cluster,):
            for row in runner.phases("leases", cluster, cluster.endpoints, *flags):
                runner.add(row, f"lease-{row['part']}", contender["name"])


def compression(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """Runs Fairlead with and without compression as a duet, because alternating runs cannot show a difference of 3 %."""

    def side(contender: Contender) -> None:
        with runner.clusters([contender], 1) as clusters:
            loads = Loads(runner, clusters, 1, "--keys", 10_000)
            for scenario, size in COMPRESSION.items():
                loads.measure(scenario, "put", *MANY, "--value-bytes", size)

    pair = [
        with_flags(contenders[0], "--fairlead-compression=zstd"),
        {**with_flags(contenders[0], "--fairlead-compression=none"), "name": UNCOMPRESSED},
    ]
    for number in range(rounds):
        duet.play(side, in_turn(pair, number))


def within_bounds(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    for contender in alternating(contenders, rounds):
        scenarios = bounds.Bounds(contender, runner.options.dir, runner.programs["etcdctl"], runner.load)
        for name, measure in bounds.SCENARIOS.items():
            if runner.wanted(name):
                with runner.attempt(f"{name} with {contender['name']}"):
                    runner.add(measure(scenarios), name, contender["name"])
