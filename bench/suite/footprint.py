"""The parts `memory` and `large`: memory, disk space and restart time with many keys."""

import contextlib
import pathlib
import shutil
import time
from collections.abc import Sequence

import bounds
from cluster import BenchError, Cluster, Member, harness
from control_group import ControlGroup
from figures import MIB, US, Row
from runner import LOAD_SECONDS_MAX, Contender, Runner, in_turn, say, wait_caught_up, with_flags

COMPRESSIBILITY = 4
LEARNER_RATE = 2000


def memory(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    """The members are filled and restarted in turn, but settle at the same time."""
    options = runner.options

    def record(when: str, settle_seconds: float, rows: dict[Cluster, Row]) -> None:
        time.sleep(settle_seconds)
        for cluster, row in rows.items():
            used = cluster.members[0].memory()
            row.update({f"{kind}_after_{when}_bytes": used[f"{kind}_bytes"] for kind in ("anonymous", "rss")})
            if when == "load":
                row["on_disk_bytes"] = cluster.disk_bytes()
            runner.add(row, "memory", cluster.contender["name"], printed=())

    for fill in range(options.fills):
        with runner.clusters(contenders, 1) as clusters:
            flags = ("--keys", options.memory_keys, "--timeout", 600)
            record(
                "load",
                options.settle_seconds,
                {c: {"rate": runner.load("fill", c, c.endpoints, *flags)["rate"]} for c in in_turn(clusters, fill)},
            )
            for number in range(fill, rounds, options.fills):
                record(
                    "restart",
                    options.settle_seconds / 4,
                    {c: {"restart_seconds": runner.restart_seconds(c.members[0])} for c in in_turn(clusters, number)},
                )


def check_free_disk(directory: pathlib.Path, program: str, logical_bytes: int) -> None:
    usage = harness.run(program, "--help", code=None)
    stored = logical_bytes / (COMPRESSIBILITY if "--fairlead-compression" in usage.stdout + usage.stderr else 1)
    needed, free = 2 * (1.25 * stored + 1e9), shutil.disk_usage(directory).free  # two members, with keys, later puts and logs
    if free < needed:
        raise BenchError(f"it needs {needed / 1e9:.0f} GB of disk space and {free / 1e9:.0f} GB are free; change --dir or --large-gb")


def limited(stack: contextlib.ExitStack, contender: Contender, mebibytes: int, script: pathlib.Path) -> Contender:
    """Gives one member a cgroup, which also limits its page cache. Where that is not possible, it sets the server's own limit."""
    try:
        group = stack.enter_context(contextlib.closing(ControlGroup(mebibytes)))
    except OSError as error:
        say(f"cannot create a cgroup ({error}); using --fairlead-memory-limit")
        return with_flags(contender, f"--fairlead-memory-limit={mebibytes // 2}MiB")  # the default in such a cgroup
    stack.callback(script.unlink, missing_ok=True)
    return {**contender, "program": str(group.wrap(contender["program"], script)), "cgroup": True}


def large(runner: Runner, contenders: Sequence[Contender], rounds: int) -> None:
    options = runner.options
    logical_bytes = int(options.large_gb * 1e9)
    check_free_disk(options.dir, contenders[0]["program"], logical_bytes)
    contender = {**contenders[0], "flags": ["--quota-backend-bytes", 2 * logical_bytes + (8 << 30)]}
    data = ("--keys", options.large_keys, "--value-bytes", logical_bytes // options.large_keys, "--compressibility", COMPRESSIBILITY)

    def record(**figures: float) -> None:
        runner.add(figures, "large", US)

    def record_peak(member: Member) -> None:
        record(peak_bytes=member.peak_bytes(), peak_percent=100 * member.peak_bytes() / (options.large_memory_mib * MIB))

    with contextlib.ExitStack() as stack:
        first, second = (limited(stack, contender, options.large_memory_mib, options.dir / f"large-{i}.sh") for i in (1, 2))
        (cluster,) = stack.enter_context(runner.clusters([first], 1))
        member = cluster.members[0]
        filled = runner.load("fill", cluster, member.endpoint, *data, "--timeout", LOAD_SECONDS_MAX)
        record(fill_rate=filled["rate"], on_disk_bytes=cluster.disk_bytes(), cgroups=sum("cgroup" in c for c in (first, second)))
        for _ in range(rounds):
            record_peak(member)
            record(restart_seconds=runner.restart_seconds(member))
            read, put = (
                runner.load(mode, cluster, member.endpoint, *data, "--seconds", options.seconds, "--warmup", options.warmup)
                for mode in ("read", "put")
            )
            record(
                read_rate=read["rate"],
                read_p99_ms=read["p99_ms"],
                put_rate=put["rate"],
                put_p99_ms=put["p99_ms"],
                errors=read["errors"] + put["errors"],
            )

        learner = stack.enter_context(Member("learner", second["program"], cluster.directory / "learner"))
        learner.initial_cluster = f"{cluster.initial},{learner.name}={learner.peer_url}"
        learner.flags = ["--initial-cluster-state", "existing", "--log-level", "error", *second["flags"]]
        cluster.control("member", "add", learner.name, "--learner", f"--peer-urls={learner.peer_url}")
        with runner.paced(cluster, member, LEARNER_RATE, *data) as puts:
            wait_caught_up(learner.spawn(), member, 900)
        count = learner.call("kv/range", {**bounds.ALL_KEYS, "count_only": True, "serializable": True}).get("count", 0)
        if int(count) != options.large_keys:
            raise BenchError(f"the learner has {count} keys instead of {options.large_keys}")
        record(learner_seconds=puts["seconds"], learner_p999_ms=puts["p999_ms"], learner_errors=puts["errors"])
        record_peak(member)
        record_peak(learner)
