"""Groups 7 and 8: monitoring, a cache."""

import pytest
from harness import b64, wait_for
from sandbox import LONG

HEARTBEAT, OBSERVER, CACHE = "monitoring/heartbeat.sh", "monitoring/observer.sh", "cache/cache.py"
ORIGIN = ["sh", "-c", 'echo "$0" >>journal; echo "value of $0"']


@pytest.mark.example(7, HEARTBEAT, OBSERVER)
def test_the_observer_reports_who_vanished_and_who_left(sandbox):
    observer = sandbox.start(OBSERVER)
    hosts = {name: sandbox.start(HEARTBEAT, name, TTL=ttl) for name, ttl in {"a": 3, "b": 3, "leaves": LONG, "stays": LONG}.items()}
    for name in hosts:
        observer.wait_for_log(f"appeared {name}$")
    wait_for("a heartbeat", lambda: (node := sandbox.node("/alive/a")) and node["modifiedIndex"] > node["createdIndex"])
    with hosts["b"].paused():
        hosts["a"].kill()
        wait_for("both to vanish", lambda: [observer.last(f" {name}$") for name in "ab"] == ["vanished a", "vanished b"])
    wait_for("b to be back", lambda: observer.last(" b$") == "appeared b")
    sandbox.crash_server()
    hosts["leaves"].terminate()
    observer.wait_for_log("left leaves")
    assert observer.lines("leaves|stays")[2:] == ["left leaves"]
    sandbox.start(HEARTBEAT, "plain")
    assert 0 < wait_for("its key", lambda: sandbox.node("/alive/plain"))["ttl"] <= 30


@pytest.mark.example(7, OBSERVER)
def test_the_observer_catches_up_also_beyond_the_history(sandbox):
    for name in "abcd":
        sandbox.v2(f"/alive/{name}", "PUT", value="")
    observer = sandbox.start(OBSERVER)
    observer.wait_for_log("appeared d")
    with observer.paused():
        sandbox.crash_server()
        for name in "ab":
            sandbox.v2(f"/alive/{name}", "PUT", value="", ttl=1)
        wait_for("both to expire", lambda: sandbox.children("/alive") == ["c", "d"])
    observer.wait_for_log("vanished", 2)
    with observer.paused():
        sandbox.crash_server()
        sandbox.v2("/alive/c", "DELETE")
        sandbox.v2("/alive/e", "PUT", value="")
        for _ in range(1001):
            sandbox.v2("/other", "PUT", value="")
    observer.wait_for_log("appeared e")
    assert sorted(observer.lines("^(vanished|left|appeared) ")[4:]) == ["appeared e", "vanished a", "vanished b", "vanished c"]


def look_up(cache, name):
    answers = "^(local|store|computed) "
    count = len(cache.lines(answers))
    cache.type(name)
    return cache.wait_for_log(answers, count + 1)


def has_copy(sandbox, cache, name, value):
    wait_for("a local copy", lambda: look_up(cache, name) == f"local {value}")


@pytest.mark.example(8, CACHE)
def test_a_hit_extends_the_ttl_and_a_change_drops_all_copies(sandbox):
    one, two = sandbox.start(CACHE, *ORIGIN), sandbox.start(CACHE, *ORIGIN)
    assert look_up(one, "k") == "computed value of k" and look_up(two, "k") == "store value of k"
    for cache in one, two:
        has_copy(sandbox, cache, "k", "value of k")
    record, days = sandbox.records("/cache/k"), 3 * 86400
    assert int(sandbox.lease("/cache/k")["grantedTTL"]) == days

    def extended():
        wait_for("the lease to age", lambda: int(sandbox.lease("/cache/k")["TTL"]) < days - 2)
        before = int(sandbox.lease("/cache/k")["TTL"])
        assert look_up(one, "k") == "local value of k"
        return int(sandbox.lease("/cache/k")["TTL"]) > before

    wait_for("a hit to extend the lease", extended)
    assert sandbox.records("/cache/k") == record and not two.lines("dropped")
    sandbox.call("kv/put", {"key": b64("/cache/k"), "value": b64("new"), "ignore_lease": True})
    for cache in one, two:
        cache.wait_for_log("dropped /cache/k")
        assert look_up(cache, "k") == "store new"
    assert sandbox.journal() == ["k"]
    with sandbox.missed_by(one):
        sandbox.put("/cache/k", "missed")
    has_copy(sandbox, one, "k", "missed")
    sandbox.server.kill()
    assert look_up(one, "other") == "computed value of other"
    one.popen.stdin.close()
    assert one.wait() == 0


@pytest.mark.example(8, CACHE)
def test_an_unused_key_expires_and_a_newer_value_wins(sandbox):
    short = sandbox.start(CACHE, *ORIGIN, TTL=3)
    has_copy(sandbox, short, "k", "value of k")
    wait_for("the key to expire", lambda: not sandbox.records("/cache/"))
    short.wait_for_log("dropped /cache/k")
    assert look_up(short, "k") == "computed value of k"
    gate = sandbox.gate()
    slow = sandbox.start(CACHE, "sh", "-c", f"echo computing >&2; {gate.command}; echo old")
    slow.type("raced")
    slow.wait_for_log("computing")
    sandbox.put("/cache/raced", "newer")
    gate.open()
    slow.wait_for_log("computed old")
    assert look_up(slow, "raced") == "store newer"
