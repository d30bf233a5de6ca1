"""metrics_test.py: /metrics of three of our members beside that of three of the reference etcd, after the same work.

Every family of etcd's of the names etcd_*, grpc_server_*, process_* and os_fd_* must be here with the same type, the same
label names and, for histograms, the same bounds. What is not here stands in docs/metrics.md with its reason, and a
name that stands there must really be missing. Names of ours (fairlead_*) are listed there too, as the page describes
them; the pytest option --rewrite-metrics regenerates that list.
"""

import functools
import re

import pytest
from harness import ROOT, Cluster, wait_for
from pairs import server_program
from proxies import ctl, spawn_ctl, try_ctl

PAGE = ROOT / "docs" / "metrics.md"
SCOPE = re.compile(r"(etcd_|grpc_server_|process_|os_fd_)")
SAMPLE = re.compile(r"^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? (\S+)$")
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def exercise(cluster):
    """A bit of everything, so that families appear that only exist once they were used."""
    wait_for("a write", lambda: try_ctl(cluster.endpoints, "put", "a", "1"))
    watch = spawn_ctl(cluster.work, cluster.endpoints, "watch", "--prefix", "a")
    lease = ctl(cluster.endpoints, "lease", "grant", "60").stdout.split()[1]
    for i, member in enumerate(cluster):
        ctl(member.url, "put", f"a{i}", "2", "--lease", lease)
        ctl(member.url, "get", "--prefix", "a")
        ctl(member.url, "get", "a", "--consistency=s")
        ctl(member.url, "lease", "keep-alive", "--once", lease)
        ctl(member.url, "del", "a1")
        ctl(member.url, "member", "list")
        for path in ("/health", "/readyz", "/livez", "/version"):
            member.request("GET", path)
    ctl(cluster.endpoints, "compaction", "4")
    ctl(cluster.endpoints, "compaction", "1", code=None)  # refused
    ctl(cluster.endpoints, "lease", "revoke", lease)
    # Round trips between members are measured now and then.
    wait_for("round trips",
             lambda: all("\netcd_network_peer_round_trip_time_seconds_count{" in m.request("GET", "/metrics").text for m in cluster))
    watch.stop()


def families(text):
    """name -> (type, label names, bounds)"""
    types, labels, bounds = {}, {}, {}
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split()
            types[name] = kind
        elif line and not line.startswith("#"):
            name, inside, _ = SAMPLE.match(line).groups()
            found = dict(LABEL.findall(inside or ""))
            family = name
            if family not in types:
                family = re.sub(r"_(bucket|sum|count)$", "", name)
            if "le" in found:
                bounds.setdefault(family, set()).add(float(found.pop("le")))
            labels.setdefault(family, set()).update(found)
    return {n: (t, labels.get(n, set()), bounds.get(n, set())) for n, t in types.items()}


def merged(pages):
    """All members' families: some are only the leader's, or a follower's."""
    out = {}
    for page in pages:
        for name, (kind, labels, bounds) in families(page).items():
            before = out.get(name, (kind, set(), set()))
            out[name] = (kind, before[1] | labels, before[2] | bounds)
    return out


def exceptions():
    """Names of etcd's in the tables of docs/metrics.md on what is not here, each with a reason."""
    text = PAGE.read_text()
    rows = re.findall(r"^\| `([\w*]+)` \| (.+) \|$", text[text.index("## Not here"):], re.M)
    return {name: why for name, why in rows if not name.startswith("fairlead_")}


def our_rows(pages):
    """The rows of docs/metrics.md for names of ours, from what the members say of them."""
    kinds, helps = {}, {}
    for page in pages:
        for line in page.splitlines():
            word = line.split(" ", 3)
            if line.startswith("# TYPE fairlead_"):
                kinds[word[2]] = word[3]
            elif line.startswith("# HELP fairlead_"):
                helps[word[2]] = word[3]
    return [f"| `{name}` | {kinds[name]} | {helps.get(name, '')} |" for name in sorted(kinds)]


def differences(theirs, ours, excepted):
    for name in sorted(theirs):
        if not SCOPE.match(name):
            continue
        if name in excepted:
            if name in ours:
                yield f"{name}: docs/metrics.md says that it is not here, and it is"
            continue
        if name not in ours:
            yield f"{name}: missing"
            continue
        for what, a, b in zip(("type", "labels", "bounds"), theirs[name], ours[name]):
            if a != b:
                yield f"{name}: {what} {sorted(a) if isinstance(a, set) else a} there, {sorted(b) if isinstance(b, set) else b} here"
    for name in excepted:
        if name not in theirs:
            yield f"{name}: docs/metrics.md excepts it, but etcd has no such name"


@pytest.fixture(scope="module")
def scrape(module_work):
    """Returns /metrics of three members after the workload. Each configuration runs only once."""
    @functools.cache
    def pages(kind, mode):
        with Cluster(module_work / f"{kind}-{mode}", program=server_program(kind), flags=["--metrics", mode]) as cluster:
            exercise(cluster.start())
            return [member.request("GET", "/metrics").text for member in cluster]
    return pages


def test_the_comparison_finds_differences():
    etcd = {"etcd_a": ("gauge", {"x"}, set()), "etcd_b": ("gauge", set(), set()), "etcd_c": ("gauge", set(), set())}
    fairlead = {"etcd_a": ("counter", {"y"}, set()), "etcd_c": ("gauge", set(), set())}
    assert len(list(differences(etcd, fairlead, {"etcd_c": "", "etcd_d": ""}))) == 5


@pytest.mark.parametrize("mode", ["extensive", "basic"])
def test_names_types_labels_and_buckets_match_etcd(scrape, mode):
    wrong = list(differences(merged(scrape("etcd", mode)), merged(scrape("fairlead", mode)), exceptions()))
    assert not wrong, "\n".join(wrong)


def test_basic_mode_has_no_call_histograms(scrape):
    assert "grpc_server_handling_seconds" not in merged(scrape("fairlead", "basic"))


def test_fairlead_metrics_are_documented(pytestconfig, scrape):
    rows = our_rows(scrape("fairlead", "extensive"))
    row = r"^\| `fairlead_\w+` \| .+ \|$"
    if pytestconfig.getoption("rewrite_metrics", False):
        PAGE.write_text(re.sub(rf"({row}\n)+", lambda _: "\n".join(rows) + "\n", PAGE.read_text(), flags=re.M))
    assert set(re.findall(row, PAGE.read_text(), re.M)) == set(rows)
