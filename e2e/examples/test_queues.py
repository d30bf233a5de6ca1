"""Group 6: a queue, and three conditions for its start."""
from stage import LONG, example

FIFO, COUNT, TASK, NOTIFIED = "queue/fifo.go", "queue/when_count.sh", "queue/when_task.sh", "queue/when_notified.sh"
NOTE = ["sh", "-c", 'echo "$0" >>journal']


def add(stage, *jobs):
    for job in jobs:
        stage.put(f"/queues/q/jobs/{job}", job)


def drained(stage):
    stage.until("an empty queue", lambda: not stage.records("/queues/q/jobs/"))
    return stage.journal()


def worker(stage):
    return [stage.path(FIFO), "q", *NOTE]


@example(6, FIFO)
def jobs_are_taken_in_order_and_once(stage):
    first = ["z", "10", "9", "a/b", "m"]  # not in the order of their names
    add(stage, *first)
    stage.start(FIFO, "q", *NOTE, TTL=LONG)
    assert drained(stage) == first
    for _ in range(3):
        stage.start(FIFO, "q", *NOTE, TTL=LONG)
    stage.watchers(4)
    stage.restart()
    more = [f"job{number}" for number in range(40)]
    add(stage, *more)
    assert sorted(drained(stage)) == sorted(first + more) and not stage.records("/queues/")


@example(6, FIFO)
def the_job_of_a_dead_or_failing_worker_is_done_by_another(stage):
    add(stage, "a", "b")
    dying = stage.start(FIFO, "q", "sh", "-c", f'echo "began $0"; {stage.gate().command}', TTL=LONG)
    dying.says("began a")
    dying.kill()
    stage.start(FIFO, "q", "sh", "-c", '[ -e tried ] || { touch tried; exit 1; }; echo "$0" >>journal', TTL=LONG)
    stage.until("the job that is free", lambda: list(stage.records("/queues/q/jobs/")) == ["a"])
    assert stage.journal() == ["b"]
    stage.revoke("/queues/q/claims/a")
    assert drained(stage) == ["b", "a"]


@example(6, COUNT, FIFO)
def a_queue_starts_when_a_count_is_reached(stage):
    add(stage, "a", "b")
    gate = stage.start(COUNT, "q", "wait", 4, *worker(stage), TTL=LONG)
    gate.says("0 of 4")
    assert [program.code() for program in [stage.start(COUNT, "q", "ready", part) for part in "xyzxy"]] == [0] * 5
    gate.says("3 of 4")
    stage.watchers(1)
    assert stage.records("/queues/q/condition")[""]["version"] == "3" and not stage.journal()
    with stage.missed_by(gate):
        stage.run(COUNT, "q", "ready", "w")
    assert drained(stage) == ["a", "b"]


@example(6, TASK, FIFO)
def a_queue_starts_when_a_given_task_is_present(stage):
    add(stage, "a", "last-but-one")
    gate = stage.start(TASK, "q", "last", *worker(stage), TTL=LONG)
    stage.watchers(1)
    with stage.missed_by(gate):
        add(stage, "b")
    gate.says("waiting for last", 2)
    stage.watchers(1)
    assert not stage.journal()
    with gate.paused():  # The task is added and deleted while the program is disconnected.
        stage.restart()
        add(stage, "last")
        stage.delete("/queues/q/jobs/last")
    assert drained(stage) == ["a", "last-but-one", "b"]
    gate.kill()
    add(stage, "last")
    assert stage.run(TASK, "q", "last", "echo", "at once") == ["at once"]


@example(6, NOTIFIED, FIFO)
def a_queue_starts_when_the_controller_gives_notice(stage):
    add(stage, "a", "b")
    gate = stage.start(NOTIFIED, "q", 7, *worker(stage), TTL=LONG)
    gate.says("notice is for 0")
    stage.put("/queues/q/notice", "6")
    gate.says("notice is for 6")
    stage.restart()
    stage.watchers(1)
    assert not stage.journal()
    assert stage.ctl("put", "/queues/q/notice", "7") == 0
    assert drained(stage) == ["a", "b"]
    assert stage.run(NOTIFIED, "q", 5, "echo", "late") == ["late"]
