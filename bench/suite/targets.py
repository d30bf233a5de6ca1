"""The scenarios of bench/run, the limits that their figures must meet, and the results."""

import statistics
from collections.abc import Sequence
from typing import NamedTuple

from figures import CONTROL, CPU, RELEASE, THEM, UNCOMPRESSED, US, Row, ratios, rounds_of, share, spread, unit_of

SCENARIOS = [  # name, label; the numbers are members and calls in flight
    ("put-1-1", "put, one node, 1 in flight"),
    ("put-1-256", "put, one node, 256 in flight"),
    ("read-s-1-1", "serializable read, one node, 1"),
    ("read-s-1-256", "serializable read, one node, 256"),
    ("read-l-1-1", "linearizable read, one node, 1"),
    ("read-l-1-256", "linearizable read, one node, 256"),
    ("watch-1", "watch, 1000 watchers, 100 streams"),
    ("put-grpc-1-256", "put, one node, gRPC C++ client"),
    ("read-grpc-1-256", "serializable read, gRPC C++ client"),
    ("put-tls-1-256", "put over TLS, one node, 256 in flight"),
    ("read-tls-1-256", "serializable read over TLS, one node, 256"),
    ("connect-tls-1", "full TLS handshake (X25519) and one read"),
    ("connect-tls-p384", "full TLS handshake (P-384) and one read"),
    ("put-token-1-256", "put with a token, one node, 256"),
    ("read-token-1-256", "serializable read with a token, 256"),
    ("authenticate-1", "Authenticate (bcrypt, cost 10)"),
    ("gateway-put-1", "JSON gateway: put, 64 connections"),
    ("gateway-read-1", "JSON gateway: serializable read, 64"),
    ("crowd-open", "opening 10,000 connections, each"),
    ("crowd-idle", "keeping 10,000 connections, each and second"),
    ("crowd-read", "serializable read over 10,000 connections"),
    ("crowd-put", "put over 10,000 connections"),
    ("list-pages", "a list of 100 MB in pages of 500 keys"),
    ("list-stream", "a list of 100 MB by RangeStream"),
    ("list-watch", "an event beside 8 lists of 3 MB"),
    ("list-watch-tls", "an event beside 8 lists of 3 MB, TLS"),
    ("lease-grant", "grant of a lease, up to 100,000"),
    ("lease-keepalive", "keep-alive among 100,000 leases, 256"),
    ("lease-steady", "keep-alive, 100,000 leases, each every 20 s"),
    ("lease-idle", "100,000 leases left alone, each and second"),
    ("put-3-1", "put, three nodes, 1 in flight"),
    ("put-3-256", "put, three nodes, 256 in flight"),
    ("read-s-3-256", "serializable read, three nodes, 256"),
    ("read-l-3-1", "linearizable read, three nodes, 1"),
    ("read-l-3-256", "linearizable read, three nodes, 256"),
]

HOUSEKEEPING = {
    "housekeeping-save": "snapshot save",
    "housekeeping-checkpoint": "a checkpoint",
    "housekeeping-catchup-log": "a follower's catch-up by log",
    "housekeeping-catchup-snapshot": "a follower's catch-up by snapshot",
    "housekeeping-compaction": "a compaction",
    "housekeeping-cleaning": "cleaning (etcd: defragmentation)",
}
COMPRESSION = {"compression-256": 256, "compression-4096": 4096}  # the size of the values


class Target(NamedTuple):
    text: str
    scenario: str
    column: str
    most: float  # the highest ratio of Fairlead's figure to the reference's; without a reference, the highest figure
    reference: str = THEM


# These scenarios are measured for longer than the others, and also with the server of --release.
MAIN_TARGETS = [
    Target("three-node put, 256 in flight: CPU per put of all members", "put-3-256", CPU, 1 / 12),
    Target("one-node put, 256 in flight: CPU per put", "put-1-256", CPU, 1 / 12),
    Target("serializable read, one member: CPU per read", "read-s-1-256", CPU, 1 / 12),
    Target("watch, 1000 watchers on 100 streams: CPU per event", "watch-1", CPU, 1 / 18),
    Target("full TLS handshake (X25519) and one read: CPU", "connect-tls-1", CPU, 1),
    Target("keys in memory: anonymous memory after load", "memory", "anonymous_after_load_bytes", 1 / 3),
    Target("keys in memory: anonymous memory after restart", "memory", "anonymous_after_restart_bytes", 1 / 3),
    Target("TLS 1.2 and 1.3: sessions that were not resumed", "resume-tls", "not_resumed", 0, ""),
    Target("gap in writes after `kill -9` of the leader", "failover", "gap_ms", 1 / 10),
    Target("gap in writes after the loss of the leader's machine", "failover-lost", "gap_ms", 1 / 4),
    Target("the same in an idle cluster", "failover-idle", "gap_ms", 1 / 4),
    *(
        Target(f"p99.9 during {text}", scenario, "p999_ms", most, reference)
        for scenario, text in HOUSEKEEPING.items()
        for most, reference in ((2, CONTROL), (1 / 3, THEM))
    ),
    *(
        Target(f"zstd on incompressible values of {size:,} B: CPU per put", scenario, CPU, 1.03, UNCOMPRESSED)
        for scenario, size in COMPRESSION.items()
    ),
    Target("large data set: failed reads and puts", "large", "errors", 0, ""),
    Target("large data set: restart", "large", "restart_seconds", 10, ""),
    Target("large data set: failed puts until the learner has caught up", "large", "learner_errors", 0, ""),
    Target("large data set: peak resident memory, % of the limit", "large", "peak_percent", 100, ""),
]
MAIN_SCENARIOS = {target.scenario for target in MAIN_TARGETS}
TARGETS = [
    *MAIN_TARGETS,
    Target("linearizable read, one member: CPU per read", "read-l-1-256", CPU, 1 / 4),
    Target("linearizable read, three members: CPU per read", "read-l-3-256", CPU, 1 / 4),
    Target("put over TLS, 256 in flight: CPU per put", "put-tls-1-256", CPU, 1 / 2),
    Target("serializable read over TLS: CPU per read", "read-tls-1-256", CPU, 1 / 2),
    Target("put with a token: CPU per put", "put-token-1-256", CPU, 1 / 2),
    Target("serializable read with a token: CPU per read", "read-token-1-256", CPU, 1 / 2),
    Target("Authenticate: CPU", "authenticate-1", CPU, 1.1),
    Target("JSON gateway, put: CPU per request", "gateway-put-1", CPU, 1 / 2),
    Target("JSON gateway, read: CPU per request", "gateway-read-1", CPU, 1 / 2),
    Target("10,000 connections, opening: CPU per connection", "crowd-open", CPU, 1 / 2),
    Target("10,000 connections, keeping: CPU per connection and second", "crowd-idle", CPU, 1 / 2),
    Target("10,000 connections, reads over them: CPU per read", "crowd-read", CPU, 1 / 2),
    Target("10,000 connections, puts over them: CPU per put", "crowd-put", CPU, 1 / 2),
    Target("100 MB list in pages: CPU per list", "list-pages", CPU, 1 / 2),
    Target("100 MB list by RangeStream: CPU per list", "list-stream", CPU, 1 / 2),
    Target("an event on a connection that also reads 8 lists of 3 MB: p99", "list-watch", "p99_ms", 1),
    Target("the same over TLS: p99", "list-watch-tls", "p99_ms", 1),
    Target("100,000 leases, granting: CPU per lease", "lease-grant", CPU, 1 / 2),
    Target("100,000 leases, keep-alives, 256 in flight: CPU each", "lease-keepalive", CPU, 1 / 2),
    Target("100,000 leases, each kept alive every 20 s: CPU per keep-alive", "lease-steady", CPU, 1 / 2),
    Target("100,000 leases, left alone: CPU per lease and second", "lease-idle", CPU, 1 / 2),
    Target("three-node put, 1 in flight: p50", "put-3-1", "p50_ms", 1 / 2),
]


def results(rows: Sequence[Row]) -> list[Row]:
    """Evaluates the targets that were measured."""
    found = []
    for target in TARGETS:
        values, reference, release = (rounds_of(rows, target.scenario, name, target.column) for name in (US, target.reference, RELEASE))
        if not values or (target.reference and not (reference and statistics.median(reference))):
            continue
        if not target.reference:
            figure = max(values)
        elif target.reference == UNCOMPRESSED:  # a duet, in which only figures of the same round are comparable
            figure = statistics.median(ratios(values, reference))
        else:
            figure = statistics.median(values) / statistics.median(reference)
        found.append(
            {
                "target": target.text,
                "scenario": target.scenario,
                "column": target.column,
                "unit": unit_of(target.column),
                "fairlead": values,
                "reference": reference,
                "reference_name": target.reference,
                "release": release,
                "ratio": figure if reference else None,
                "most": target.most,
                "pass": figure <= target.most,
            }
        )
    return found


def ratio_text(result: Row) -> str:
    each = ratios(result["fairlead"], result["reference"])
    if not each or result["ratio"] is None:
        return "-"
    return share(result["ratio"]) + (f" ({share(min(each))} to {share(max(each))})" if len(each) > 1 else " (one round)")


def limit_text(result: Row) -> str:
    return "at most " + (share(result["most"]) if result["reference"] and result["most"] < 1 else f"{result['most']:g}")


def summary(result: Row) -> str:
    figure = f"{ratio_text(result)} of {result['reference_name']}" if result["reference"] else spread(result["fairlead"], result["column"])
    return f"{result['target']}: {figure}, {limit_text(result)}"
