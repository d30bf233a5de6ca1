"""Group 6: a queue, and three conditions for its start."""

import pytest
from harness import wait_for
from sandbox import LONG

FIFO, COUNT, TASK, NOTIFIED = "queue/fifo.go", "queue/when_count.sh", "queue/when_task.sh", "queue/when_notified.sh"
NOTE = ["sh", "-c", 'echo "$0" >>journal']


def add(sandbox, *jobs):
    for job in jobs:
        sandbox.put(f"/queues/q/jobs/{job}", job)


def drained(sandbox):
    wait_for("an empty queue", lambda: not sandbox.records("/queues/q/jobs/"))
    return sandbox.journal()


def worker(sandbox):
    return [sandbox.path(FIFO), "q", *NOTE]


@pytest.mark.example(6, FIFO)
def test_jobs_are_taken_in_order_and_once(sandbox):
    first = ["z", "10", "9", "a/b", "m"]  # not in the order of their names
    add(sandbox, *first)
    sandbox.start(FIFO, "q", *NOTE, TTL=LONG)
    assert drained(sandbox) == first
    for _ in range(3):
        sandbox.start(FIFO, "q", *NOTE, TTL=LONG)
    sandbox.wait_for_watchers(4)
    sandbox.crash_server()
    more = [f"job{number}" for number in range(40)]
    add(sandbox, *more)
    assert sorted(drained(sandbox)) == sorted(first + more) and not sandbox.records("/queues/")


@pytest.mark.example(6, FIFO)
def test_the_job_of_a_dead_or_failing_worker_is_done_by_another(sandbox):
    add(sandbox, "a", "b")
    dying = sandbox.start(FIFO, "q", "sh", "-c", f'echo "began $0"; {sandbox.gate().command}', TTL=LONG)
    dying.wait_for_log("began a")
    dying.kill()
    sandbox.start(FIFO, "q", "sh", "-c", '[ -e tried ] || { touch tried; exit 1; }; echo "$0" >>journal', TTL=LONG)
    wait_for("the job that is free", lambda: list(sandbox.records("/queues/q/jobs/")) == ["a"])
    assert sandbox.journal() == ["b"]
    sandbox.revoke("/queues/q/claims/a")
    assert drained(sandbox) == ["b", "a"]


@pytest.mark.example(6, COUNT, FIFO)
def test_a_queue_starts_when_a_count_is_reached(sandbox):
    add(sandbox, "a", "b")
    gate = sandbox.start(COUNT, "q", "wait", 4, *worker(sandbox), TTL=LONG)
    gate.wait_for_log("0 of 4")
    assert [program.wait() for program in [sandbox.start(COUNT, "q", "ready", part) for part in "xyzxy"]] == [0] * 5
    gate.wait_for_log("3 of 4")
    sandbox.wait_for_watchers(1)
    assert sandbox.records("/queues/q/condition")[""]["version"] == "3" and not sandbox.journal()
    with sandbox.missed_by(gate):
        sandbox.run(COUNT, "q", "ready", "w")
    assert drained(sandbox) == ["a", "b"]


@pytest.mark.example(6, TASK, FIFO)
def test_a_queue_starts_when_a_given_task_is_present(sandbox):
    add(sandbox, "a", "last-but-one")
    gate = sandbox.start(TASK, "q", "last", *worker(sandbox), TTL=LONG)
    sandbox.wait_for_watchers(1)
    with sandbox.missed_by(gate):
        add(sandbox, "b")
    gate.wait_for_log("waiting for last", 2)
    sandbox.wait_for_watchers(1)
    assert not sandbox.journal()
    with gate.paused():  # The task is added and deleted while the program is disconnected.
        sandbox.crash_server()
        add(sandbox, "last")
        sandbox.delete("/queues/q/jobs/last")
    assert drained(sandbox) == ["a", "last-but-one", "b"]
    gate.kill()
    add(sandbox, "last")
    assert sandbox.run(TASK, "q", "last", "echo", "at once") == ["at once"]


@pytest.mark.example(6, NOTIFIED, FIFO)
def test_a_queue_starts_when_the_controller_gives_notice(sandbox):
    add(sandbox, "a", "b")
    gate = sandbox.start(NOTIFIED, "q", 7, *worker(sandbox), TTL=LONG)
    gate.wait_for_log("notice is for 0")
    sandbox.put("/queues/q/notice", "6")
    gate.wait_for_log("notice is for 6")
    sandbox.crash_server()
    sandbox.wait_for_watchers(1)
    assert not sandbox.journal()
    assert sandbox.ctl("put", "/queues/q/notice", "7") == 0
    assert drained(sandbox) == ["a", "b"]
    assert sandbox.run(NOTIFIED, "q", 5, "echo", "late") == ["late"]
