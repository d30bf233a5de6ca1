"""Group 5: locks and elections."""
import contextlib
import re
import socket
import socketserver
import threading

from stage import LONG, example

EXCLUSIVE, ORDERED, FENCED = "lock/exclusive.sh", "lock/ordered.go", "lock/fenced_put.sh"
ELECT, SHARE = "election/elect.sh", "election/share.py"
ANNOUNCE = 'echo "holds $LOCK_KEY $LOCK_REVISION"'


def fence(program):
    """Returns the variables that the lock passed to its command."""
    _, key, revision = program.says("^holds ").split()
    return {"LOCK_KEY": key, "LOCK_REVISION": revision}


@contextlib.contextmanager
def relay(stage, passes):
    """A TCP relay to the server. It calls `passes` with the data of both directions, and closes the connection on False."""
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and passes(data):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", int(stage.server.url.rsplit(":", 1)[1]))) as server:
                threading.Thread(target=copy, args=(server, self.request), daemon=True).start()
                copy(self.request, server)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as listener:
        listener.daemon_threads = True
        threading.Thread(target=listener.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{listener.server_address[1]}"
        finally:
            listener.shutdown()


def never_overlap(stage, file):
    work = 'echo "in $LOCK_REVISION" >>journal; sleep 0.1; echo "out $LOCK_REVISION" >>journal; exit $0'
    programs = [stage.start(file, "l", "sh", "-c", work, code, TTL=LONG) for code in (0, 0, 0, 0, 0, 1)]
    assert [program.code() for program in programs] == [0, 0, 0, 0, 0, 1]
    revisions = sorted({int(line.split()[1]) for line in stage.journal()})
    assert len(revisions) == 6 and stage.journal() == [f"{word} {revision}" for revision in revisions for word in ("in", "out")]
    assert not stage.records("/") and not stage.call("lease/leases", {}).get("leases")


def paused_holder_is_fenced(stage, file):
    hold = f"{ANNOUNCE}; exec {stage.gate().command}"
    old = stage.start(file, "l", "sh", "-c", hold, TTL=10)
    stale = fence(old)
    with old.paused():
        new = stage.start(file, "l", "sh", "-c", hold, TTL=LONG)
        fresh = fence(new)
    assert int(fresh["LOCK_REVISION"]) > int(stale["LOCK_REVISION"])
    stage.run(FENCED, "/report", "new", **fresh)
    late = stage.start(FENCED, "/report", "old", **stale)
    assert late.code() == 1 and late.lines() == ["refused: the lock is lost"] and stage.values("/report") == {"": "new"}
    assert old.code() != 0, "the old holder's command was not stopped"
    assert stage.records(fresh["LOCK_KEY"]), "the old holder released its successor's lock"
    new.stop()
    assert not stage.records(fresh["LOCK_KEY"])
    stage.run(file, "l", stage.path(FENCED), "/report", "last", TTL=LONG)
    assert stage.values("/report") == {"": "last"}


@example(5, EXCLUSIVE)
def holders_of_the_exclusive_lock_never_overlap(stage):
    never_overlap(stage, EXCLUSIVE)


@example(5, ORDERED)
def holders_of_the_ordered_lock_never_overlap(stage):
    never_overlap(stage, ORDERED)


@example(5, EXCLUSIVE, FENCED)
def a_paused_holder_of_the_exclusive_lock_is_fenced(stage):
    paused_holder_is_fenced(stage, EXCLUSIVE)


@example(5, ORDERED, FENCED)
def a_paused_holder_of_the_ordered_lock_is_fenced(stage):
    paused_holder_is_fenced(stage, ORDERED)


@example(5, EXCLUSIVE)
def the_exclusive_lock_outlasts_a_restart_and_not_its_holder(stage):
    gate = stage.gate()
    holder = stage.start(EXCLUSIVE, "l", "sh", "-c", f"{ANNOUNCE}; {gate.command}; echo first >>journal", TTL=LONG)
    fence(holder)
    waiter = stage.start(EXCLUSIVE, "l", "sh", "-c", "echo second >>journal", TTL=LONG)
    stage.watchers(1)
    stage.restart()
    stage.watchers(1)
    gate.open()
    assert holder.code() == 0 and waiter.code() == 0 and stage.journal() == ["first", "second"]
    hold = f"{ANNOUNCE}; exec {stage.gate().command}"
    dead = stage.start(EXCLUSIVE, "l", "sh", "-c", hold, TTL=5)
    fence(dead)
    dead.kill()
    heir = stage.start(EXCLUSIVE, "l", "sh", "-c", hold)
    fence(heir)
    stage.renewed("/locks/l")
    stage.server.end(kill=True)
    assert heir.code() != 0 and heir.lines("^lock lost$")


@example(5, EXCLUSIVE)
def the_exclusive_lock_is_held_although_the_answer_got_lost(stage):
    lost = []

    def passes(data):
        if lost or b'"succeeded"' not in data:
            return True
        lost.append(data)
        return False

    with relay(stage, passes) as endpoint:
        assert stage.run(EXCLUSIVE, "l", "sh", "-c", ANNOUNCE, ENDPOINT=endpoint, TTL=LONG)[-1] == "holds /locks/l 2" and lost


@example(5, ORDERED)
def waiters_get_the_lock_in_order_without_a_herd(stage):
    gate, programs = stage.gate(), []
    for number in range(6):
        programs.append(stage.start(ORDERED, "l", "sh", "-c", f"echo holds; {gate.command}; echo {number} >>journal", TTL=LONG))
        programs[-1].says("waiting for" if number else "holds")
    keys = ["/waiters/l/" + name for name in stage.records("/waiters/l/")]
    stage.watchers(5)
    stage.restart()
    stage.watchers(5)
    programs[2].kill()
    stage.revoke(keys[2])
    assert programs[3].says("waiting for", 2).endswith(keys[1])
    stage.revoke(keys[5])  # Its next heartbeat is far away.
    gate.open()
    assert [program.code() for program in programs] == [0, 0, -9, 0, 0, 1]
    assert stage.journal() == ["0", "1", "3", "4"]
    assert [len(programs[number].lines("waiting for")) for number in (1, 3, 4, 5)] == [1, 2, 1, 1]


@example(5, ELECT)
def the_first_leads_and_a_follower_takes_over(stage):
    first = stage.start(ELECT, "a")
    first.says("^leader")
    assert 0 < stage.node("/election/leader")["ttl"] <= 60
    # With their long TTL, they react in time only if their watches work.
    others = {name: stage.start(ELECT, name, TTL=LONG) for name in "bc"}
    for program in others.values():
        program.says("follower of a")
    assert stage.children("/election/followers") == ["b", "c"]
    stage.restart()
    assert first.stop() == 0
    leader = stage.until("a successor", lambda: stage.node("/election/leader").get("value"))
    [follower] = set(others) - {leader}
    others[leader].says("^leader")
    others[follower].says(f"follower of {leader}")
    assert not others[follower].lines("^leader") and stage.children("/election/followers") == [follower]


@example(5, ELECT)
def a_leader_refreshes_its_key_and_steps_down_after_a_pause(stage):
    old = stage.start(ELECT, "a", TTL=6)
    stage.until("a refresh", lambda: (node := stage.node("/election/leader")) and node["modifiedIndex"] > node["createdIndex"])
    old.says("^leader")
    with old.paused():
        stage.start(ELECT, "b", TTL=LONG).says("^leader")
        key = stage.node("/election/leader")
    old.says("follower of b")
    assert stage.node("/election/leader")["modifiedIndex"] == key["modifiedIndex"] and key["value"] == "b"
    old.stop()
    assert stage.node("/election/leader")["value"] == "b" and stage.children("/election/followers") == []


@example(5, SHARE)
def the_leader_shares_out_work_and_publishes_the_result(stage):
    def add(numbers):
        for number in numbers:
            stage.put(f"/share/parts/{number}", "word " * number)

    def result(count):
        stage.until(f"the sum of {count} parts", lambda: stage.values("/share/result") == {"": str(sum(range(count)))})

    members = {}
    for name in "cab":
        members[name] = stage.start(SHARE, name, TTL=LONG)
        members[name].says("joined")
    add(range(12))
    result(12)
    for part, owner in stage.values("/share/owners/").items():
        members[owner].says(f"wrote .*'counts/{part}'")
    assert set(stage.values("/share/owners/").values()) == set("abc")
    assert [name for name, program in members.items() if program.lines("owners/|result")] == ["c"]
    stage.restart()
    with members["b"].paused():
        add(range(12, 24))
        stage.until("all parts to have owners", lambda: len(stage.values("/share/owners/")) == 24)
        assert set(stage.values("/share/parts/")) - set(stage.values("/share/counts/")), "b has work"
        members["c"].kill()
        stage.revoke("/share/members/c")
        stage.revoke("/share/members/b")
        result(24)
        members["a"].says(re.escape("wrote {'result': '276'}"))
    members["b"].says("joined", 2)
    assert list(stage.records("/share/members/")) == ["a", "b"]


@example(5, SHARE)
def a_leader_that_loses_its_lease_before_its_write_is_refused(stage):
    revoking = True

    def passes(data):
        if revoking and b"/share/owners/" in data and stage.records("/share/members/a"):
            stage.revoke("/share/members/a")
        return True

    stage.put("/share/parts/p", "two words")
    with relay(stage, passes) as endpoint:
        leader = stage.start(SHARE, "a", ENDPOINT=endpoint, TTL=LONG)
        assert leader.says("owners/p").startswith("refused") and not stage.records("/share/owners/")
        revoking = False
        stage.until("the result", lambda: stage.values("/share/result") == {"": "2"})
