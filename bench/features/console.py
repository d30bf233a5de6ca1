"""Measures the web console's size, the load time of its pages, and the effect of ten open consoles on the latency of puts."""

import argparse
import itertools
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from cluster import BenchError, Cluster, harness
from replication import Row, load, new_cluster, print_rows

from browser import Browser  # isort: skip (cluster.py extends the import path)

# Each view, and a text that appears once its data has loaded.
VIEWS = {
    "overview": "3 of 3",
    "keys?prefix=/bench/": "Next page",
    "keys?search=missing": "No matching keys",
    "usage": "Revisions",
    "leases": "Remaining time",
    "access": "No users",
}


def page_rows(work: Path, url: str, rounds: int) -> list[Row]:
    rows: list[Row] = []
    with Browser(work) as browser:
        for view, text in VIEWS.items():
            seconds = []
            for _ in range(rounds):
                browser.devtools("Network.clearBrowserCache")
                browser.open(url, view)
                browser.wait_for_text(text)
                seconds.append(browser.evaluate("performance.now()") / 1000)
            rows.append((f"seconds until {view} is usable", seconds, 1))
    size = sum(
        len(harness.request("GET", f"{url}/ui/{name}", headers={"Accept-Encoding": "gzip"}).check().body)
        for name in ("", "main.js", "style.css", "icon.svg")
    )
    return [("compressed size in kB", [size / 1000], 200), *rows]


def latency_ratios(work: Path, cluster: Cluster, urls: list[str], rounds: int, seconds: float) -> list[float]:
    """`urls` are the leader's and that of another cluster. In the control, the same windows show the other cluster."""
    ratios = []
    with Browser(work, prefix=["chrt", "--idle", "0"]) as browser:  # Real browsers run on other machines.
        for _ in range(9):
            browser.driver.switch_to.new_window("window")
        for number in range(rounds):
            p99 = {}
            for url in urls[::-1] if number % 2 else urls:
                for window, (view, text) in zip(browser.driver.window_handles, itertools.cycle(VIEWS.items())):
                    browser.driver.switch_to.window(window)
                    browser.open(url, view)
                    browser.wait_for_text(text)
                    time.sleep(0.2)
                p99[url] = load(cluster, "paced", "--put-rate", 4000, "--in-flight", 4000, "--seconds", seconds)["p99_ms"]
            print(f"p99: {p99[urls[0]]:.2f} ms against {p99[urls[1]]:.2f}", flush=True)
            ratios.append(p99[urls[0]] / p99[urls[1]])
    return ratios


def fill(cluster: Cluster, keys: int) -> str:
    load(cluster, "fill", "--keys", keys)
    leader = next(member for member in cluster.members if member.is_leader())
    leader.call("lease/grant", {"TTL": 36000})
    return str(leader.url)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench console", description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000, help="number of keys (default: 1000000)")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each measurement (default: 5)")
    parser.add_argument("--seconds", type=float, default=20, help="length of a round under load (default: 20)")
    args = parser.parse_args()
    if min(args.rounds, args.seconds) < 1 or args.keys < 1000:
        parser.error("--keys must be at least 1000, and the other numbers at least 1")
    with (
        tempfile.TemporaryDirectory(prefix="bench-console-", dir=harness.ROOT / "build") as work,
        tempfile.TemporaryDirectory() as profile,
        new_cluster(work, "measured") as cluster,
        new_cluster(work, "control") as control,
    ):
        urls = [fill(cluster, args.keys), fill(control, 1000)]
        rows = page_rows(Path(profile), urls[0], args.rounds)
        ratios = latency_ratios(Path(profile), cluster, urls, args.rounds, args.seconds)
        return print_rows([*rows, ("p99 of puts with ten consoles, as a ratio", ratios, 1.1)])


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (BenchError, harness.CallError, subprocess.TimeoutExpired) as error:
        sys.exit(f"bench console: {error}")
