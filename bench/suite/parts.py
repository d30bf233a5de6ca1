"""The parts of bench/run, in the order in which they run."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import baseline
import bounds
import duet
import failover
import footprint
import housekeeping
import loads
from figures import BASELINE, RELEASE, THEM, US
from runner import Contender, Runner, in_turn
from targets import SCENARIOS, TARGETS, results


class Part(NamedTuple):
    measure: Callable[[Runner, Sequence[Contender], int], None]
    contenders: tuple[str, ...]
    sizes: str  # for the report; formatted with the options


ALL, NO_RELEASE, NO_BASELINE = (THEM, US, BASELINE, RELEASE), (THEM, US, BASELINE), (THEM, US, RELEASE)
WINDOWS = "; windows of {half_seconds:g} to {seconds:g} s"
KEYS = "{keys:,} keys" + WINDOWS
PARTS = {
    "single": Part(loads.single, ALL, KEYS),
    "three": Part(loads.three, ALL, KEYS),
    "tls": Part(loads.tls, ALL, "ECDSA P-256 certificate, " + KEYS),
    "memory": Part(
        footprint.memory,
        ALL,
        "{memory_keys:,} keys; fills: {fills}; idle for {settle_seconds:g} s after a fill, a quarter of that after a restart",
    ),
    "failover": Part(failover.run, NO_BASELINE, f"{failover.RATE:,} puts/s"),
    "compression": Part(loads.compression, (US,), "windows of {seconds:g} s"),
    "housekeeping": Part(
        housekeeping.run,
        NO_BASELINE,
        f"{{housekeeping_mb:,}} MB in values of {housekeeping.VALUE_BYTES:,} B, "
        f"{housekeeping.RATE:,} puts/s, `--snapshot-catchup-entries {housekeeping.CATCHUP_ENTRIES}`",
    ),
    "token": Part(loads.token, NO_RELEASE, KEYS),
    "gateway": Part(loads.gateway, NO_RELEASE, KEYS),
    "crowd": Part(loads.crowd, NO_RELEASE, "{crowd:,} connections; windows of {half_seconds:g} s"),
    "list": Part(loads.lists, NO_RELEASE, "{list_keys:,} keys with values of 1,000 B" + WINDOWS),
    "lease": Part(loads.lease, NO_RELEASE, "{leases:,} leases; windows of {half_seconds:g} s"),
    "bounds": Part(loads.within_bounds, (US, BASELINE), "see Bounds"),
    "large": Part(
        footprint.large,
        (US,),
        "{large_gb:g} GB in {large_keys:,} keys, {large_memory_mib:,} MiB of memory for each member, "
        f"{footprint.LEARNER_RATE:,} puts/s while the learner joins",
    ),
}
NO_DUET = ("memory", "bounds")  # These compare with a baseline in turn, in one round.
SCENARIO_NAMES = {*dict(SCENARIOS), *bounds.SCENARIOS, *housekeeping.KINDS, failover.LOST, *(target.scenario for target in TARGETS)}


def part_of(scenario: str) -> str:
    words = scenario.split("-")
    if "tls" in words:
        return "tls"
    return next((word for word in words if word in PARTS), "token" if "authenticate" in words else "three" if "3" in words else "single")


def rounds_in_turn(runner: Runner, name: str) -> int:
    return 1 if name == "bounds" or runner.options.baseline else int(runner.options.rounds)


def run_duets(runner: Runner, part: Part, contenders: Sequence[Contender]) -> None:
    sides = [[c] for c in contenders if c["name"] in (US, BASELINE)]
    for number in range(runner.options.rounds):
        duet.play(lambda side: part.measure(runner, side, 1), in_turn(sides, number))


def repeat(runner: Runner, scenarios: set[str], measure: Callable[[], None]) -> None:
    """Measures these scenarios once more. Their earlier rounds still count."""
    runner.repeated = scenarios
    if scenarios and not runner.options.quick:
        measure()
    runner.repeated = set()


def run(runner: Runner, name: str, contenders: Sequence[Contender]) -> None:
    part = PARTS[name]
    if not runner.options.baseline or name in NO_DUET:
        return part.measure(runner, contenders, rounds_in_turn(runner, name))
    run_duets(runner, part, contenders)
    unclear = {c.scenario for c in baseline.compare(runner.duet_rows, SCENARIOS) if c.result == "unclear"}
    repeat(runner, unclear, lambda: run_duets(runner, part, contenders))
    if runner.options.contender != US:
        with_etcd = [c for c in contenders if c["name"] != BASELINE]
        part.measure(runner, with_etcd, 1)
        missed = {result["scenario"] for result in results(runner.rows) if not result["pass"]}
        repeat(runner, missed, lambda: part.measure(runner, with_etcd, 4))
