"""Groups 7 and 8: monitoring, a cache."""
from members import b64
from stage import LONG, example

HEARTBEAT, OBSERVER, CACHE = "monitoring/heartbeat.sh", "monitoring/observer.sh", "cache/cache.py"
ORIGIN = ["sh", "-c", 'echo "$0" >>journal; echo "value of $0"']


@example(7, HEARTBEAT, OBSERVER)
def the_observer_tells_who_vanished_and_who_left(stage):
    observer = stage.start(OBSERVER)
    hosts = {name: stage.start(HEARTBEAT, name, TTL=ttl) for name, ttl in {"a": 3, "b": 3, "leaves": LONG, "stays": LONG}.items()}
    for name in hosts:
        observer.says(f"appeared {name}$")
    stage.until("a heartbeat", lambda: (node := stage.node("/alive/a")) and node["modifiedIndex"] > node["createdIndex"])
    with hosts["b"].paused():
        hosts["a"].kill()
        stage.until("both to vanish", lambda: [observer.last(f" {name}$") for name in "ab"] == ["vanished a", "vanished b"])
    stage.until("b to be back", lambda: observer.last(" b$") == "appeared b")
    stage.restart()
    hosts["leaves"].stop()
    observer.says("left leaves")
    assert observer.lines("leaves|stays")[2:] == ["left leaves"]
    stage.start(HEARTBEAT, "plain")
    assert 0 < stage.until("its key", lambda: stage.node("/alive/plain"))["ttl"] <= 30


@example(7, OBSERVER)
def the_observer_catches_up_also_beyond_the_history(stage):
    for name in "abcd":
        stage.v2(f"/alive/{name}", "PUT", value="")
    observer = stage.start(OBSERVER)
    observer.says("appeared d")
    with observer.paused():
        stage.restart()
        for name in "ab":
            stage.v2(f"/alive/{name}", "PUT", value="", ttl=1)
        stage.until("both to expire", lambda: stage.children("/alive") == ["c", "d"])
    observer.says("vanished", 2)
    with observer.paused():
        stage.restart()
        stage.v2("/alive/c", "DELETE")
        stage.v2("/alive/e", "PUT", value="")
        for _ in range(1001):
            stage.v2("/other", "PUT", value="")
    observer.says("appeared e")
    assert sorted(observer.lines("^(vanished|left|appeared) ")[4:]) == ["appeared e", "vanished a", "vanished b", "vanished c"]


def ask(cache, name):
    answers = "^(local|store|computed) "
    count = len(cache.lines(answers))
    cache.type(name)
    return cache.says(answers, count + 1)


def has_copy(stage, cache, name, value):
    stage.until("a local copy", lambda: ask(cache, name) == f"local {value}")


@example(8, CACHE)
def a_hit_extends_the_ttl_and_a_change_drops_all_copies(stage):
    one, two = stage.start(CACHE, *ORIGIN), stage.start(CACHE, *ORIGIN)
    assert ask(one, "k") == "computed value of k" and ask(two, "k") == "store value of k"
    for cache in one, two:
        has_copy(stage, cache, "k", "value of k")
    record, days = stage.records("/cache/k"), 3 * 86400
    assert int(stage.lease("/cache/k")["grantedTTL"]) == days

    def extended():
        stage.until("the lease to age", lambda: int(stage.lease("/cache/k")["TTL"]) < days - 2)
        before = int(stage.lease("/cache/k")["TTL"])
        assert ask(one, "k") == "local value of k"
        return int(stage.lease("/cache/k")["TTL"]) > before

    stage.until("a hit to extend the lease", extended)
    assert stage.records("/cache/k") == record and not two.lines("dropped")
    stage.call("kv/put", {"key": b64("/cache/k"), "value": b64("new"), "ignore_lease": True})
    for cache in one, two:
        cache.says("dropped /cache/k")
        assert ask(cache, "k") == "store new"
    assert stage.journal() == ["k"]
    with stage.missed_by(one):
        stage.put("/cache/k", "missed")
    has_copy(stage, one, "k", "missed")
    stage.server.end(kill=True)
    assert ask(one, "other") == "computed value of other"
    one.process.stdin.close()
    assert one.code() == 0


@example(8, CACHE)
def an_unused_key_expires_and_a_newer_value_wins(stage):
    short = stage.start(CACHE, *ORIGIN, TTL=3)
    has_copy(stage, short, "k", "value of k")
    stage.until("the key to expire", lambda: not stage.records("/cache/"))
    short.says("dropped /cache/k")
    assert ask(short, "k") == "computed value of k"
    gate = stage.gate()
    slow = stage.start(CACHE, "sh", "-c", f"echo computing >&2; {gate.command}; echo old")
    slow.type("raced")
    slow.says("computing")
    stage.put("/cache/raced", "newer")
    gate.open()
    slow.says("computed old")
    assert ask(slow, "raced") == "store newer"
