"""Tests the Lock and Election services when waiters are canceled, retried or stopped."""

import concurrent.futures
import json
import signal
import socket

import pytest
from harness import TIMEOUT, CallError, Cluster, b64, wait_for

both_methods = pytest.mark.parametrize("method", ["election/campaign", "lock/lock"])


def request(lease):
    return {"name": b64("name"), "lease": lease}


def start_call(member, method, lease):
    """Sends a call without waiting for its response. Closing the socket cancels it."""
    body = json.dumps(request(lease))
    connection = socket.create_connection(member.url.removeprefix("http://").split(":"), TIMEOUT)
    connection.sendall(f"POST /v3/{method} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return connection


def wait_for_waiters(member, count):
    wait_for(f"{count} waiting calls", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == count)


def pause(member, leader):
    member.send_signal(signal.SIGSTOP)
    for _ in range(8):  # The member then needs several reads to learn of what follows.
        leader.put("backlog", "v" * 1_000_000)


def resume(member):
    """Returns when the member has applied whatever it proposes for the calls that it received while it was paused."""
    member.send_signal(signal.SIGCONT)
    for _ in range(3):
        wait_for("a write", lambda: member.request("POST", "/v3/kv/put", {"key": b64("other")}).status == 200)


@pytest.fixture
def members(work):
    """The leader and a follower of a cluster that has the leases 1 and 2."""
    cluster = Cluster(work).start()
    for lease in (1, 2):
        cluster.leader().call("lease/grant", {"ID": lease, "TTL": 3600})
    return cluster.leader(), cluster.followers()[0]


@both_methods
def test_a_late_cancellation_does_not_release_the_lock_of_a_retry(members, method):
    leader, hung = members
    leader.call(method, request(1))
    with start_call(hung, method, 2):
        wait_for_waiters(hung, 1)
        pause(hung, leader)
    leader.call("lease/revoke", {"ID": 1})
    leader.call(method, request(2))
    resume(hung)
    assert leader.get("name/2") is not None


@both_methods
def test_a_late_call_does_not_release_the_lock_of_a_retry(members, method):
    leader, hung = members
    pause(hung, leader)
    start_call(hung, method, 1).close()
    leader.call(method, request(1))
    resume(hung)
    assert leader.get("name/1") is not None


@both_methods
def test_a_late_call_does_not_remove_a_waiting_retry(members, method):
    leader, hung = members
    leader.call(method, request(1))
    pause(hung, leader)
    start_call(hung, method, 2).close()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        retry = pool.submit(leader.call, method, request(2), timeout=TIMEOUT)
        wait_for_waiters(leader, 1)
        resume(hung)
        leader.call("lease/revoke", {"ID": 1})
        retry.result()
    assert leader.get("name/2") is not None


def test_a_late_campaign_does_not_revert_a_proclaimed_value(members):
    leader, hung = members
    pause(hung, leader)
    start_call(hung, "election/campaign", 1).close()
    elected = leader.call("election/campaign", request(1))["leader"]
    leader.call("election/proclaim", {"leader": elected, "value": b64("new")})
    resume(hung)
    assert leader.get("name/1") == "new"


@both_methods
def test_a_canceled_duplicate_does_not_release_the_lock(members, method):
    leader, hung = members
    leader.call(method, request(1))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        first = pool.submit(leader.call, method, request(2), timeout=TIMEOUT)
        wait_for_waiters(leader, 1)
        with start_call(hung, method, 2):
            wait_for_waiters(hung, 1)
            pause(hung, leader)
        leader.call("lease/revoke", {"ID": 1})
        first.result()
    resume(hung)
    assert leader.get("name/2") is not None


@both_methods
@pytest.mark.parametrize("calls", [1, 2])
def test_canceled_calls_leave_the_queue(members, method, calls):
    leader, follower = members
    leader.call(method, request(1))
    connections = [start_call(follower, method, 2) for _ in range(calls)]
    wait_for_waiters(follower, calls)
    for connection in connections:
        connection.close()
    wait_for("the deletion of the key", lambda: leader.get("name/2") is None)


def test_a_repeated_lock_keeps_its_key_and_value(members):
    leader, follower = members
    first = leader.call("lock/lock", request(1))
    leader.call("kv/put", {"key": first["key"], "value": b64("holder"), "lease": 1})
    assert follower.call("lock/lock", request(1))["key"] == first["key"]
    (found,) = leader.call("kv/range", {"key": first["key"]})["kvs"]
    assert (found["create_revision"], found["value"], found["lease"]) == (first["header"]["revision"], b64("holder"), "1")


@pytest.mark.parametrize("recreate", [False, True], ids=["deleted", "recreated"])
@both_methods
def test_a_waiter_that_lost_its_key_does_not_become_the_owner(cluster, method, recreate):
    def post(method, **body):
        return cluster[0].call(method, body, timeout=TIMEOUT)

    first, second = (post("lease/grant", TTL=3600)["ID"] for _ in range(2))
    post(method, name=b64("name"), lease=first)
    waiter = concurrent.futures.ThreadPoolExecutor(1).submit(post, method, name=b64("name"), lease=second)
    key = f"name/{int(second):x}"
    wait_for("the waiter's key", lambda: cluster[0].get(key) is not None)
    post("lease/revoke", ID=second)
    if recreate:
        cluster[0].put(key, "again")
    post("lease/revoke", ID=first)
    with pytest.raises(CallError, match="session is expired"):
        waiter.result()


@both_methods
def test_a_stopping_member_removes_its_waiters_before_they_fail(work, method):
    cluster = Cluster(work).start()
    stopping, other = cluster.leader(), cluster.followers()[0]
    other.call(method, {"name": b64("name"), "lease": other.call("lease/grant", {"TTL": 3600})["ID"]})
    other.call("lease/grant", {"ID": 1, "TTL": 3600})
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        waiter = pool.submit(stopping.call, method, {"name": b64("name"), "lease": 1}, timeout=TIMEOUT)
        wait_for("the waiter's key", lambda: other.get("name/1") is not None)
        pool.submit(stopping.stop)
        with pytest.raises(CallError, match="server stopped"):
            waiter.result()
        assert other.get("name/1") is None


def test_a_lagging_member_that_stops_does_not_release_a_lock(work):
    cluster = Cluster(work).start()
    leader, lagging = cluster.leader(), cluster.followers()[0]
    first, second = ({"name": b64("name"), "lease": leader.call("lease/grant", {"ID": number, "TTL": 3600})["ID"]} for number in (1, 2))
    leader.call("lock/lock", first)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(lagging.call, "lock/lock", second, timeout=TIMEOUT)
        wait_for("the waiter's watch", lambda: lagging.metrics()["etcd_debugging_mvcc_watcher_total"] == 1)
        lagging.send_signal(signal.SIGSTOP)
        for _ in range(8):  # The member then needs several reads to learn of the release.
            leader.put("backlog", "v" * 1_000_000)
        leader.call("lease/revoke", {"ID": 1})
        leader.call("lock/lock", second)
        lagging.send_signal(signal.SIGTERM)
        lagging.send_signal(signal.SIGCONT)
        lagging.wait()
    assert leader.get("name/2") is not None
