"""Section 3: the v2 API with curl. The tests compare complete responses."""

import datetime
import json
import re
import time

from clusters import CLIENT_URLS, PEER_URLS, leader, member_id, start_one, start_static
from harness import wait_for
from machines import must_match

KEYS = "http://127.0.0.1:2379/v2/keys"


def node(key, modified, created=None, **fields):
    return {"key": key, **fields, "modifiedIndex": modified, "createdIndex": created or modified}


def assert_response(done, status, index, body):
    done.exits()
    assert (done.status, done.header("X-Etcd-Index"), done.header("Content-Type")) == (status, str(index), "application/json")
    assert done.json == body


def assert_error(done, status, index, code, message, cause):
    assert_response(done, status, index, {"errorCode": code, "message": message, "cause": cause, "index": index})


def put(here, key, value):
    return here.run(f"curl --fail {KEYS}{key} -XPUT -d value='{value}'").json["node"]


def index_of(here):
    return int(here.run(f"curl {KEYS}/").header("X-Etcd-Index"))


def waiting(here, line):
    """Starts a watch. The server sends the headers once the watcher is registered."""
    return here.start(line).prints("X-Etcd-Index")


def with_ttl(here, line, ttl):
    """Returns the response, its TTL fields and the expiration time."""
    began = time.time()
    done = here.run(line)
    fields = {name: done.json["node"][name] for name in ("expiration", "ttl")}
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z", fields["expiration"])
    expiration, ended = datetime.datetime.fromisoformat(fields["expiration"]).timestamp(), time.time()
    assert began - 0.1 <= expiration - ttl <= ended + 0.1, f"expected: an expiration {ttl} s after the request"
    assert ttl - (ended - began) - 0.1 <= fields["ttl"] <= ttl, f"expected: a TTL of {ttl} s, less the time of the request"
    return done, fields, expiration


def test_v2_set(lab, set_):
    here = start_one(lab)
    n = index_of(here) + 1
    done = here.run(set_)
    assert_response(done, 201, n, {"action": "set", "node": node("/message", n, value="Hello world")})
    assert done.out == f'{{"action":"set","node":{{"key":"/message","value":"Hello world","modifiedIndex":{n},"createdIndex":{n}}}}}\n'


def test_v2_set_again(lab, set_):
    here = start_one(lab)
    old = put(here, "/message", "Hello world")
    n = old["modifiedIndex"] + 1
    assert_response(here.run(set_), 200, n, {"action": "set", "node": node("/message", n, value="Hello etcd"), "prevNode": old})


def test_v2_get_delete(lab, get, delete):
    here = start_one(lab)
    n = put(here, "/message", "Hello world")["modifiedIndex"]
    old = node("/message", n, value="Hello world")
    assert_response(here.run(get), 200, n, {"action": "get", "node": old})
    assert_response(here.run(delete), 200, n + 1, {"action": "delete", "node": node("/message", n + 1, n), "prevNode": old})
    assert_error(here.run(get), 404, n + 1, 100, "Key not found", "/message")


def test_v2_ttl(lab, set_):
    here = start_one(lab)
    n = index_of(here) + 1
    watcher = waiting(here, f"curl '{KEYS}/foo?wait=true&waitIndex={n + 1}'")
    done, ttl, expiration = with_ttl(here, set_, 5)
    assert_response(done, 201, n, {"action": "set", "node": node("/foo", n, value="bar", **ttl)})
    assert_response(
        watcher,
        200,
        n - 1,
        {"action": "expire", "node": node("/foo", n + 1, n), "prevNode": node("/foo", n, value="bar", expiration=ttl["expiration"])},
    )
    assert time.time() >= expiration - 0.1, "expected: no expiry before its time"
    assert_error(here.run(f"curl {KEYS}/foo"), 404, n + 1, 100, "Key not found", "/foo")


def test_v2_ttl_removed(lab, update):
    here = start_one(lab)
    old = here.run(f"curl {KEYS}/foo -XPUT -d value=bar -d ttl=600").json["node"]
    n, done = old["modifiedIndex"], here.run(update)
    new = node("/foo", n + 1, n, value="bar")
    left = done.json["prevNode"]["ttl"]
    assert 0 < left <= 600
    assert_response(done, 200, n + 1, {"action": "update", "node": new, "prevNode": old | {"ttl": left}})
    assert_response(here.run(f"curl {KEYS}/foo"), 200, n + 1, {"action": "get", "node": new})


def test_v2_wait(lab, wait, recursive, stream):
    here = start_one(lab)
    n = index_of(here)
    of_key, below, every = (waiting(here, line) for line in (wait, recursive, stream))
    put(here, "/other", "x")
    child = put(here, "/foo/child", "x")
    assert_response(below, 200, n, {"action": "set", "node": child})
    removed = here.run(f"curl '{KEYS}/foo?recursive=true' -XDELETE").json
    assert_response(of_key, 200, n, removed)
    first, second = put(here, "/foo", "one"), put(here, "/foo", "two")
    wait_for("three events", lambda: every.out.count("\n") >= 3)
    assert [json.loads(line) for line in every.out.splitlines()] == [
        removed,
        {"action": "set", "node": first},
        {"action": "set", "node": second, "prevNode": first},
    ]
    assert every.running(), "expected: a stream that stays open"


def test_v2_wait_index(lab, wait):
    def fill_to(index):
        here.run(f"curl --fail '{KEYS}/other[{index_of(here) + 1}-{index}]' -XPUT -d value=x")

    here = start_one(lab)
    fill_to(6)
    event = {"action": "set", "node": put(here, "/foo", "seventh")}
    put(here, "/foo", "eighth")
    fill_to(1006)
    assert_response(here.run(wait), 200, 1006, event)
    fill_to(1007)
    assert_error(
        here.run(wait),
        400,
        1007,
        401,
        "The event in requested index is outdated and cleared",
        "the requested history has been cleared [8/7]",
    )


def test_v2_in_order(lab, post, listing):
    here = start_one(lab)
    n = index_of(here) + 1
    jobs = [node(f"/queue/{n + i:020}", n + i, value=f"Job{i + 1}") for i in range(11)]
    for job in jobs:
        assert_response(here.run(post.replace("Job1", job["value"])), 201, job["createdIndex"], {"action": "create", "node": job})
    assert_response(here.run(listing), 200, n + 10, {"action": "get", "node": node("/queue", n, dir=True, nodes=jobs)})


def test_v2_directory_ttl(lab, make, renew):
    here = start_one(lab)
    n = index_of(here) + 1
    done, first, first_end = with_ttl(here, make, 30)
    assert_response(done, 201, n, {"action": "set", "node": node("/dir", n, dir=True, **first)})
    put(here, "/dir/sub/key", "x")
    wait_for("a TTL that has run down", lambda: here.run(f"curl {KEYS}/dir").json["node"]["ttl"] <= 28)
    done, second, end = with_ttl(here, renew, 30)
    assert end > first_end + 1, "expected: a later expiration"
    assert (done.status, done.json["action"], done.json["prevNode"]["expiration"]) == (200, "update", first["expiration"])
    assert done.json["node"] == node("/dir", n + 2, n, dir=True, **second)
    watcher = waiting(here, f"curl '{KEYS}/dir/sub/key?wait=true'")
    # As in etcd, a directory keeps its modifiedIndex when it is renewed.
    assert_response(
        watcher,
        200,
        n + 2,
        {
            "action": "expire",
            "node": node("/dir", n + 3, n, dir=True),
            "prevNode": node("/dir", n, dir=True, expiration=second["expiration"]),
        },
    )
    assert time.time() >= end - 0.1, "expected: no expiry before the renewed time"
    assert_error(here.run(f"curl {KEYS}/dir/sub/key"), 404, n + 3, 100, "Key not found", "/dir")


def test_v2_compare_and_swap(lab, create, wrong_value, by_value, by_index):
    here = start_one(lab)
    n = index_of(here) + 1
    versions = [node("/foo", n + i, n, value=value) for i, value in enumerate(("one", "two", "three"))]
    assert_response(here.run(create), 201, n, {"action": "create", "node": versions[0]})
    assert_error(here.run(create), 412, n, 105, "Key already exists", "/foo")
    assert_error(here.run(wrong_value), 412, n, 101, "Compare failed", "[two != one]")
    assert_response(here.run(by_value), 200, n + 1, {"action": "compareAndSwap", "node": versions[1], "prevNode": versions[0]})
    lab.variables["INDEX"] = str(n + 1)
    assert_response(here.run(by_index), 200, n + 2, {"action": "compareAndSwap", "node": versions[2], "prevNode": versions[1]})
    assert_error(here.run(by_index), 412, n + 2, 101, "Compare failed", f"[{n + 1} != {n + 2}]")


def test_v2_compare_and_delete(lab, by_value, by_index):
    def deletes(line, old):
        n = old["modifiedIndex"]
        assert_response(here.run(line), 200, n + 1, {"action": "compareAndDelete", "node": node("/foo", n + 1, n), "prevNode": old})

    here = start_one(lab)
    old = put(here, "/foo", "one")
    n = old["modifiedIndex"]
    assert_error(here.run(by_value), 412, n, 101, "Compare failed", "[two != one]")
    lab.variables["INDEX"] = str(n + 5)
    assert_error(here.run(by_index), 412, n, 101, "Compare failed", f"[{n + 5} != {n}]")
    lab.variables["INDEX"] = str(n)
    deletes(by_index, old)
    deletes(by_value, put(here, "/foo", "two"))


def test_v2_directories(lab, make, listing, recursive, remove_empty, remove_all):
    def root(*nodes):
        return {"action": "get", "node": {"dir": True, **({"nodes": list(nodes)} if nodes else {})}}

    here = start_one(lab)
    n = index_of(here) + 1
    directory = node("/dir", n, dir=True)
    assert_response(here.run(make), 201, n, {"action": "set", "node": directory})
    key = put(here, "/dir/key", "x")
    assert_response(here.run(listing), 200, n + 1, root(directory))
    assert_response(here.run(recursive), 200, n + 1, root(directory | {"nodes": [key]}))
    assert_error(here.run(remove_empty), 403, n + 1, 108, "Directory not empty", "/dir")
    assert_response(here.run(remove_all), 200, n + 2, {"action": "delete", "node": node("/dir", n + 2, n, dir=True), "prevNode": directory})
    directory = here.run(make).json["node"]
    assert_response(
        here.run(remove_empty), 200, n + 4, {"action": "delete", "node": node("/dir", n + 4, n + 3, dir=True), "prevNode": directory}
    )
    assert_response(here.run(recursive), 200, n + 4, root())


def test_v2_hidden(lab, set_):
    here = start_one(lab)
    shown = put(here, "/message", "Hello world")
    n = shown["modifiedIndex"] + 1
    hidden = node("/_message", n, value="Hello hidden world")
    assert_response(here.run(set_), 201, n, {"action": "set", "node": hidden})
    assert_response(here.run(f"curl '{KEYS}/?recursive=true'"), 200, n, {"action": "get", "node": {"dir": True, "nodes": [shown]}})
    assert_response(here.run(f"curl {KEYS}/_message"), 200, n, {"action": "get", "node": hidden})


def test_v2_members(lab, members, machines):
    start_static(lab)
    expected = [
        {"id": member_id(lab[0], f"infra{n}"), "name": f"infra{n}", "peerURLs": [PEER_URLS[n]], "clientURLs": [CLIENT_URLS[n]]}
        for n in range(3)
    ]
    assert lab[0].run(members).json == {"members": sorted(expected, key=lambda member: int(member["id"], 16))}
    assert lab[0].out(machines) == ", ".join(CLIENT_URLS)


def test_v2_stats(lab, of_self, of_leader, of_store):
    def without_election():
        n = leader(lab)
        seen = n, lab[n].run(of_self).json, lab[n].run(of_leader).json, lab[(n + 1) % 3].run(of_self).json, lab[(n + 1) % 3].run(of_leader)
        return seen if leader(lab) == n else None

    start_static(lab)
    ids = [member_id(lab[0], f"infra{n}") for n in range(3)]
    n, own, followers, other, refused = wait_for("answers without an election between them", without_election)
    for stats, number, state in ((own, n, "StateLeader"), (other, (n + 1) % 3, "StateFollower")):
        assert (stats["name"], stats["id"], stats["state"], stats["leaderInfo"]["leader"]) == (f"infra{number}", ids[number], state, ids[n])
        assert {field for field in stats if not field.endswith("Rate")} == {  # rates only while entries are appended
            "name",
            "id",
            "state",
            "startTime",
            "leaderInfo",
            "recvAppendRequestCnt",
            "sendAppendRequestCnt",
        }
        assert set(stats["leaderInfo"]) == {"leader", "uptime", "startTime"}
    assert (set(followers), followers["leader"], set(followers["followers"])) == ({"leader", "followers"}, ids[n], set(ids) - {ids[n]})
    for follower in followers["followers"].values():
        assert {name: set(fields) for name, fields in follower.items()} == {
            "latency": {"current", "average", "standardDeviation", "minimum", "maximum"},
            "counts": {"fail", "success"},
        }
    assert (refused.status, refused.json) == (403, {"message": "not current leader"})

    before = lab[0].run(of_store).json
    counters = [
        verb + end
        for verb in ("gets", "sets", "delete", "update", "create", "compareAndSwap", "compareAndDelete")
        for end in ("Success", "Fail")
    ]
    assert list(before) == [*counters, "expireCount", "watchers"]
    put(lab[0], "/foo", "bar")
    lab[0].run(f"curl {KEYS}/foo {KEYS}/absent")
    waiting(lab[0], f"curl '{KEYS}/foo?wait=true'")
    assert lab[0].run(of_store).json == (
        before | {name: before[name] + 1 for name in ("setsSuccess", "getsSuccess", "getsFail", "watchers")}
    )


def test_version_health(lab, version, health):
    here = start_one(lab)
    server = must_match(here.out("etcd --version").splitlines()[0], r"etcd Version: ((\d+\.\d+)\.\d+)")
    wait_for("a cluster version", lambda: here.run(version).json["etcdcluster"] != "not_decided")
    assert here.run(version).json == {"etcdserver": server[1], "etcdcluster": f"{server[2]}.0", "storage": f"{server[2]}.0"}
    done = here.run(health)
    assert (done.status, done.json) == (200, {"health": "true", "reason": ""})
