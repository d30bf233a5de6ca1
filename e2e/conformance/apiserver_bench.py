"""Runs the storage benchmarks of k8s.io/apiserver against Fairlead and etcd in alternating rounds, and writes a report."""

import argparse
import collections
import dataclasses
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NAMESPACES = 50
TIMEOUT_SECONDS = 3600
# The values of all rounds, by row of the report and by store.
Samples = dict[str, dict[str, list[float]]]


class BenchmarkError(Exception):
    pass


@dataclasses.dataclass(frozen=True)
class Benchmark:
    package: str
    name: str
    iterations: int
    cases: dict[str, str]  # The pattern for -test.bench, by title.


def select_benchmarks(pods: int) -> list[Benchmark]:
    """The iteration counts are fixed, so that both stores do the same work and their CPU times are comparable."""
    size = f"Namespaces={NAMESPACES}/Pods={pods}/Nodes=5000"
    write = size + "/Traffic={}/Parallelism=25/Background={}/UseIndex=false"
    read = f"SizeBasedListCostEstimate=true/{size}/RV=/Scope=Cluster/Paginate="
    return [
        Benchmark(
            "etcd3",
            "StoreWriteThroughput",
            pods,
            {
                "delete and create": write.format("DeleteCreate", "None"),
                "delete and create with 10 watchers": write.format("DeleteCreate", "Watcher"),
                # Patching a pod a second time writes nothing, so there is one such case and one iteration per pod.
                "patch": write.format("Patch", "None"),
            },
        ),
        Benchmark("etcd3", "StoreList", 8, {"all pods": read + "0", "all pods in pages": read + "1000?"}),
        Benchmark(
            "cacher",
            "CacherInit",
            3,
            {"Range": "RangeStream=false/ConcurrentDecode=true", "RangeStream": "RangeStream=true/ConcurrentDecode=true"},
        ),
    ]


def measure(benchmark: Benchmark, store: Path, options: argparse.Namespace) -> dict[str, float]:
    suite = Path(os.environ["APISERVER_SUITE"])
    cases = {title: f"Benchmark{benchmark.name}/{case}" for title, case in benchmark.cases.items()}
    selection = "|".join("^" + case.replace("/", "$/^") + "$" for case in cases.values())
    with tempfile.TemporaryDirectory(dir=options.dir.absolute()) as data:
        done = subprocess.run(
            [suite / f"{benchmark.package}.test", "-test.run=^$", f"-test.bench={selection}", f"-test.benchtime={benchmark.iterations}x"],
            cwd=suite / "source/pkg/storage" / benchmark.package,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            env={**os.environ, "FAIRLEAD_STORE": str(store), "FAIRLEAD_PODS": str(options.pods), "TMPDIR": data},
        )

    def milliseconds(pattern: str) -> float:
        found = re.search(pattern, done.stdout, re.M)
        if done.returncode != 0 or not found:
            raise BenchmarkError(f"Benchmark{benchmark.name} failed on {store}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
        return float(found[1]) / 1e6

    rows = {f"`{benchmark.name}`: {title}": milliseconds(rf"^{case}(?:-\d+)?\s+\d+\s+([\d.]+) ns/op") for title, case in cases.items()}
    return {**rows, f"`{benchmark.name}`: CPU of the store": milliseconds(r"^store CPU: (\d+) ns$")}


def format_spread(values: list[float]) -> str:
    figures = statistics.median(values), min(values), max(values)
    return "{} ({} to {})".format(*(f"{value:,.0f}" if value >= 99.5 else f"{value:#.3g}" for value in figures))


def format_report(samples: Samples, options: argparse.Namespace, load_before: float) -> str:
    rows = "".join(
        f"| {title} | {format_spread(row['Fairlead'])} | {format_spread(row['etcd'])} | "
        f"{statistics.median(row['Fairlead']) / statistics.median(row['etcd']):.2f} |\n"
        for title, row in samples.items()
    )
    return f"""# Kubernetes' storage benchmarks

`./dev bench apiserver` writes this page. It runs benchmarks of `k8s.io/apiserver` against one member in a separate process, with
fsync and {options.pods:,} pods. Upstream uses an embedded etcd, no fsync and 150,000 pods.

- when: {time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime())}
- versions: {os.environ["REFERENCE_VERSIONS"]}
- machine: {len(os.sched_getaffinity(0))} CPUs, shared by client and store; load average {load_before:.1f} at the start
- alternating rounds: {options.rounds}

Figures are milliseconds: the median of the rounds, then their range. A case shows elapsed time divided by operations, which includes
the client's encoding and decoding. CPU covers the store's whole run, including loading the pods. etcd is better where the ratio exceeds 1.

| benchmark | Fairlead | etcd | ratio |
|---|---|---|---|
{rows}"""


def main() -> None:
    parser = argparse.ArgumentParser("./dev bench apiserver", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="runs of each benchmark on each store")
    parser.add_argument("--pods", type=int, default=2000, help="pods in the store")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="an existing directory for the stores' data")
    parser.add_argument("--out", type=Path, default=ROOT / "build/apiserver.md", help="the report")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.pods <= 100 or options.pods % NAMESPACES:  # Upstream does not paginate smaller lists.
        parser.error(f"--pods must be a multiple of {NAMESPACES} and more than 100")
    for directory in options.dir, options.out.parent:
        if not directory.is_dir():
            parser.error(f"{directory} is not a directory")
    stores = [("Fairlead", Path(os.environ["FAIRLEAD_BIN"], "fairlead")), ("etcd", Path(os.environ["ETCD_BIN"], "etcd"))]
    samples: Samples = collections.defaultdict(lambda: collections.defaultdict(list))
    load_before = os.getloadavg()[0]
    for number in range(1, options.rounds + 1):
        print(f"   round {number} of {options.rounds}", flush=True)
        for benchmark in select_benchmarks(options.pods):
            for name, program in stores:
                for title, value in measure(benchmark, program, options).items():
                    samples[title][name].append(value)
        stores.reverse()
    report = format_report(samples, options, load_before)
    options.out.write_text(report)
    print(report)


if __name__ == "__main__":
    try:
        main()
    except BenchmarkError as error:
        sys.exit(str(error))
