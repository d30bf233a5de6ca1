"""Group 5: locks and elections."""

import contextlib
import re
import socket
import socketserver
import threading

import pytest
from harness import wait_for
from sandbox import LONG

EXCLUSIVE, ORDERED, FENCED = "lock/exclusive.sh", "lock/ordered.go", "lock/fenced_put.sh"
ELECT, SHARE = "election/elect.sh", "election/share.py"
ANNOUNCE = 'echo "holds $LOCK_KEY $LOCK_REVISION"'


def fence(program):
    """Returns the variables that the lock passed to its command."""
    _, key, revision = program.wait_for_log("^holds ").split()
    return {"LOCK_KEY": key, "LOCK_REVISION": revision}


@contextlib.contextmanager
def relay(sandbox, passes):
    """A TCP relay to the server. It calls `passes` with the data of both directions, and closes the connection on False."""

    def copy(source, sink):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and passes(data):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", sandbox.server.port)) as server:
                threading.Thread(target=copy, args=(server, self.request), daemon=True).start()
                copy(self.request, server)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as listener:
        listener.daemon_threads = True
        threading.Thread(target=listener.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{listener.server_address[1]}"
        finally:
            listener.shutdown()


def never_overlap(sandbox, file):
    work = 'echo "in $LOCK_REVISION" >>journal; sleep 0.1; echo "out $LOCK_REVISION" >>journal; exit $0'
    programs = [sandbox.start(file, "l", "sh", "-c", work, code, TTL=LONG) for code in (0, 0, 0, 0, 0, 1)]
    assert [program.wait() for program in programs] == [0, 0, 0, 0, 0, 1]
    revisions = sorted({int(line.split()[1]) for line in sandbox.journal()})
    assert len(revisions) == 6 and sandbox.journal() == [f"{word} {revision}" for revision in revisions for word in ("in", "out")]
    assert not sandbox.records("/") and not sandbox.call("lease/leases", {}).get("leases")


def paused_holder_is_fenced(sandbox, file):
    hold = f"{ANNOUNCE}; exec {sandbox.gate().command}"
    old = sandbox.start(file, "l", "sh", "-c", hold, TTL=10)
    stale = fence(old)
    with old.paused():
        new = sandbox.start(file, "l", "sh", "-c", hold, TTL=LONG)
        fresh = fence(new)
    assert int(fresh["LOCK_REVISION"]) > int(stale["LOCK_REVISION"])
    sandbox.run(FENCED, "/report", "new", **fresh)
    late = sandbox.start(FENCED, "/report", "old", **stale)
    assert late.wait() == 1 and late.lines() == ["refused: the lock is lost"] and sandbox.values("/report") == {"": "new"}
    assert old.wait() != 0, "the old holder's command was not stopped"
    assert sandbox.records(fresh["LOCK_KEY"]), "the old holder released its successor's lock"
    new.terminate()
    assert not sandbox.records(fresh["LOCK_KEY"])
    sandbox.run(file, "l", sandbox.path(FENCED), "/report", "last", TTL=LONG)
    assert sandbox.values("/report") == {"": "last"}


@pytest.mark.example(5, EXCLUSIVE)
def test_holders_of_the_exclusive_lock_never_overlap(sandbox):
    never_overlap(sandbox, EXCLUSIVE)


@pytest.mark.example(5, ORDERED)
def test_holders_of_the_ordered_lock_never_overlap(sandbox):
    never_overlap(sandbox, ORDERED)


@pytest.mark.example(5, EXCLUSIVE, FENCED)
def test_a_paused_holder_of_the_exclusive_lock_is_fenced(sandbox):
    paused_holder_is_fenced(sandbox, EXCLUSIVE)


@pytest.mark.example(5, ORDERED, FENCED)
def test_a_paused_holder_of_the_ordered_lock_is_fenced(sandbox):
    paused_holder_is_fenced(sandbox, ORDERED)


@pytest.mark.example(5, EXCLUSIVE)
def test_the_exclusive_lock_outlasts_a_restart_and_not_its_holder(sandbox):
    gate = sandbox.gate()
    holder = sandbox.start(EXCLUSIVE, "l", "sh", "-c", f"{ANNOUNCE}; {gate.command}; echo first >>journal", TTL=LONG)
    fence(holder)
    waiter = sandbox.start(EXCLUSIVE, "l", "sh", "-c", "echo second >>journal", TTL=LONG)
    sandbox.wait_for_watchers(1)
    sandbox.crash_server()
    sandbox.wait_for_watchers(1)
    gate.open()
    assert holder.wait() == 0 and waiter.wait() == 0 and sandbox.journal() == ["first", "second"]
    hold = f"{ANNOUNCE}; exec {sandbox.gate().command}"
    dead = sandbox.start(EXCLUSIVE, "l", "sh", "-c", hold, TTL=5)
    fence(dead)
    dead.kill()
    heir = sandbox.start(EXCLUSIVE, "l", "sh", "-c", hold)
    fence(heir)
    sandbox.wait_for_renewal("/locks/l")
    sandbox.server.kill()
    assert heir.wait() != 0 and heir.lines("^lock lost$")


@pytest.mark.example(5, EXCLUSIVE)
def test_the_exclusive_lock_is_held_although_the_response_was_lost(sandbox):
    lost = []

    def passes(data):
        if lost or b'"succeeded"' not in data:
            return True
        lost.append(data)
        return False

    with relay(sandbox, passes) as endpoint:
        assert sandbox.run(EXCLUSIVE, "l", "sh", "-c", ANNOUNCE, ENDPOINT=endpoint, TTL=LONG)[-1] == "holds /locks/l 2" and lost


@pytest.mark.example(5, ORDERED)
def test_waiters_get_the_lock_in_order_without_a_herd(sandbox):
    gate, programs = sandbox.gate(), []
    for number in range(6):
        programs.append(sandbox.start(ORDERED, "l", "sh", "-c", f"echo holds; {gate.command}; echo {number} >>journal", TTL=LONG))
        programs[-1].wait_for_log("waiting for" if number else "holds")
    keys = ["/waiters/l/" + name for name in sandbox.records("/waiters/l/")]
    sandbox.wait_for_watchers(5)
    sandbox.crash_server()
    sandbox.wait_for_watchers(5)
    programs[2].kill()
    sandbox.revoke(keys[2])
    assert programs[3].wait_for_log("waiting for", 2).endswith(keys[1])
    sandbox.revoke(keys[5])  # Its next heartbeat is far away.
    gate.open()
    assert [program.wait() for program in programs] == [0, 0, -9, 0, 0, 1]
    assert sandbox.journal() == ["0", "1", "3", "4"]
    assert [len(programs[number].lines("waiting for")) for number in (1, 3, 4, 5)] == [1, 2, 1, 1]


@pytest.mark.example(5, ELECT)
def test_the_first_leads_and_a_follower_takes_over(sandbox):
    first = sandbox.start(ELECT, "a")
    first.wait_for_log("^leader")
    assert 0 < sandbox.node("/election/leader")["ttl"] <= 60
    # With their long TTL, they react in time only if their watches work.
    others = {name: sandbox.start(ELECT, name, TTL=LONG) for name in "bc"}
    for program in others.values():
        program.wait_for_log("follower of a")
    assert sandbox.children("/election/followers") == ["b", "c"]
    sandbox.crash_server()
    assert first.terminate() == 0
    leader = wait_for("a successor", lambda: sandbox.node("/election/leader").get("value"))
    [follower] = set(others) - {leader}
    others[leader].wait_for_log("^leader")
    others[follower].wait_for_log(f"follower of {leader}")
    assert not others[follower].lines("^leader") and sandbox.children("/election/followers") == [follower]


@pytest.mark.example(5, ELECT)
def test_a_leader_refreshes_its_key_and_steps_down_after_a_pause(sandbox):
    old = sandbox.start(ELECT, "a", TTL=6)
    wait_for("a refresh", lambda: (node := sandbox.node("/election/leader")) and node["modifiedIndex"] > node["createdIndex"])
    old.wait_for_log("^leader")
    with old.paused():
        sandbox.start(ELECT, "b", TTL=LONG).wait_for_log("^leader")
        key = sandbox.node("/election/leader")
    old.wait_for_log("follower of b")
    assert sandbox.node("/election/leader")["modifiedIndex"] == key["modifiedIndex"] and key["value"] == "b"
    old.terminate()
    assert sandbox.node("/election/leader")["value"] == "b" and sandbox.children("/election/followers") == []


@pytest.mark.example(5, SHARE)
def test_the_leader_shares_out_work_and_publishes_the_result(sandbox):
    def add(numbers):
        for number in numbers:
            sandbox.put(f"/share/parts/{number}", "word " * number)

    def result(count):
        wait_for(f"the sum of {count} parts", lambda: sandbox.values("/share/result") == {"": str(sum(range(count)))})

    members = {}
    for name in "cab":
        members[name] = sandbox.start(SHARE, name, TTL=LONG)
        members[name].wait_for_log("joined")
    add(range(12))
    result(12)
    for part, owner in sandbox.values("/share/owners/").items():
        members[owner].wait_for_log(f"wrote .*'counts/{part}'")
    assert set(sandbox.values("/share/owners/").values()) == set("abc")
    assert [name for name, program in members.items() if program.lines("owners/|result")] == ["c"]
    sandbox.crash_server()
    with members["b"].paused():
        add(range(12, 24))
        wait_for("all parts to have owners", lambda: len(sandbox.values("/share/owners/")) == 24)
        assert set(sandbox.values("/share/parts/")) - set(sandbox.values("/share/counts/")), "b has work"
        members["c"].kill()
        sandbox.revoke("/share/members/c")
        sandbox.revoke("/share/members/b")
        result(24)
        members["a"].wait_for_log(re.escape("wrote {'result': '276'}"))
    members["b"].wait_for_log("joined", 2)
    assert list(sandbox.records("/share/members/")) == ["a", "b"]


@pytest.mark.example(5, SHARE)
def test_a_leader_that_loses_its_lease_before_its_write_is_refused(sandbox):
    revoking = True

    def passes(data):
        if revoking and b"/share/owners/" in data and sandbox.records("/share/members/a"):
            sandbox.revoke("/share/members/a")
        return True

    sandbox.put("/share/parts/p", "two words")
    with relay(sandbox, passes) as endpoint:
        leader = sandbox.start(SHARE, "a", ENDPOINT=endpoint, TTL=LONG)
        assert leader.wait_for_log("owners/p").startswith("refused") and not sandbox.records("/share/owners/")
        revoking = False
        wait_for("the result", lambda: sandbox.values("/share/result") == {"": "2"})
