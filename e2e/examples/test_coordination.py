"""Group 4: a console and its workers, a pipeline, a reboot semaphore, subnet leases."""

import re

import pytest
from harness import wait_for
from sandbox import LONG

CONSOLE, WORKER = "coordination/console.sh", "coordination/worker.sh"
PIPELINE, REBOOT, SUBNET = "coordination/pipeline.py", "coordination/reboot.sh", "coordination/subnet.py"


@pytest.mark.example(4, CONSOLE, WORKER)
def test_workers_follow_the_console_and_report(sandbox):
    def progress(name):
        return sandbox.node(f"/tasks/t/workers/{name}/progress").get("value", "")

    def reports(name, pattern):
        return wait_for(f"{name} to report '{pattern}'", lambda: re.match(pattern, progress(name)))[0]

    # With its long TTL, the first worker reacts in time only if its watch works.
    first, second = sandbox.start(WORKER, "t", "a", TTL=LONG), sandbox.start(WORKER, "t", "b", TTL=3)
    reports("a", "pause after 0 steps")
    assert sandbox.run(CONSOLE, "t", "run") == ["new -> run"]
    reports("a", "run after [1-9]")
    reports("b", "run after [1-9]")
    sandbox.crash_server()
    assert sandbox.run(CONSOLE, "t", "pause") == ["run -> pause"]
    paused = reports("a", "pause after [1-9].*")
    second.kill()
    wait_for("the directory of b to expire", lambda: sandbox.children("/tasks/t/workers") == ["a"])
    assert sandbox.run(CONSOLE, "t") == ["/tasks/t/state pause", f"/tasks/t/workers/a/progress {paused}"]
    assert sandbox.start(CONSOLE, "t", "halt").wait() == 2
    sandbox.run(CONSOLE, "t", "stop")
    assert first.wait() == 0 and first.last("") == paused.replace("pause", "stopped")
    assert sandbox.children("/tasks/t/workers") == []
    assert sandbox.run(WORKER, "t", "late") == ["stopped after 0 steps"]


@pytest.mark.example(4, PIPELINE)
def test_a_pipeline_is_cancelled(sandbox):
    step = f"echo began $$; {sandbox.gate().command}; echo ended >>journal"
    pipeline = sandbox.start(PIPELINE, "7", "echo one >>journal", step, "echo three >>journal")
    group = pipeline.wait_for_log("^began").split()[1]
    with sandbox.missed_by(pipeline):
        sandbox.put("/pipelines/7/cancel", "now")
    assert pipeline.wait() == 1 and pipeline.last("") == "step 2 cancelled"
    assert sandbox.spawn(["sh", "-c", f"kill -0 {group}"]).wait() != 0
    again = sandbox.start(PIPELINE, "7", "echo again >>journal")
    assert again.wait() == 1 and again.last("") == "step 1 cancelled"
    assert sandbox.journal() == ["one"]


@pytest.mark.example(4, PIPELINE)
def test_a_confirmation_is_given_refused_cancelled_or_times_out(sandbox):
    def answer(run, text):
        return sandbox.ctl("put", f"/pipelines/{run}/confirm/1", text, "--ignore-lease")

    assert answer("yes", "yes") != 0, "too early"
    runs = {
        run: sandbox.start(
            PIPELINE, run, "confirm", f"echo {run} >>journal", "false", "echo beyond >>journal", TTL=2 if run == "late" else LONG
        )
        for run in ("yes", "no", "cancel", "late")
    }
    for run in "yes", "no", "cancel":
        wait_for("the question", lambda run=run: sandbox.values(f"/pipelines/{run}/") == {"confirm/1": "waiting"})
    assert answer("yes", "yes") == 0 and answer("no", "no") == 0 and sandbox.ctl("put", "/pipelines/cancel/cancel", "now") == 0
    assert [(program.wait(), program.last("")) for program in runs.values()] == [
        (1, "step 3 failed"),
        (1, "step 1 refused"),
        (1, "step 1 cancelled"),
        (1, "step 1 timed out"),
    ]
    assert answer("late", "yes") != 0, "too late"
    assert sandbox.journal() == ["yes"]
    sandbox.run(PIPELINE, "plain", "true")


@pytest.mark.example(4, REBOOT)
def test_one_host_at_a_time_reboots(sandbox):
    def holders():
        return sandbox.values("/reboot/holders")[""].split()

    waiting = {name: sandbox.start(REBOOT, "acquire", name) for name in ("a", "b", "c", "d")}
    while waiting:
        sandbox.wait_for_watchers(len(waiting) - 1)
        wait_for("a host's turn", lambda: any(not program.running() for program in waiting.values()))
        [name] = [name for name, program in waiting.items() if not program.running()]
        assert waiting.pop(name).wait() == 0 and holders() == [name]
        if len(waiting) == 2:  # The holder's process is gone, as in a reboot.
            sandbox.crash_server()
            assert sandbox.run(REBOOT, "acquire", name) == ["acquired"] and sandbox.run(REBOOT, "release", "stranger") == ["released"]
        assert holders() == [name] and all(program.running() for program in waiting.values())
        sandbox.run(REBOOT, "release", name)
    three = [sandbox.start(REBOOT, "acquire", name, SLOTS=2) for name in "xyz"]
    wait_for("two to hold and one to wait", lambda: sorted(program.last("")[:7] for program in three) == ["acquire"] * 2 + ["waiting"])
    assert len(holders()) == 2


@pytest.mark.example(4, SUBNET)
def test_each_host_has_a_subnet_of_its_own(sandbox):
    def host(number, **variables):
        return sandbox.start(SUBNET, "10.244.0.0/22", f"192.0.2.{number}", **variables)

    def subnet(program):
        return program.wait_for_log("^subnet ").split()[1]

    def routes_are_complete():
        for program in hosts.values():
            others = sorted(f"{subnet(other)} via 192.0.2.{number}" for number, other in hosts.items() if other is not program)
            wait_for("all routes", lambda program=program, others=others: program.last("^routes") == "routes: " + ", ".join(others))

    hosts = {number: host(number) for number in range(4)}
    subnets = [subnet(program) for program in hosts.values()]
    assert sorted(subnets) == [f"10.244.{number}.0/24" for number in range(4)]
    assert sandbox.lease("/network/subnets/" + subnets[0])["grantedTTL"] == "86400"
    routes_are_complete()
    fifth = host(4)
    assert fifth.wait() == 1 and fifth.last("") == "no subnet of 10.244.0.0/22 is free"
    sandbox.crash_server()
    sandbox.revoke("/network/subnets/" + subnets[3])
    lost = hosts.pop(3)
    assert lost.wait() == 1 and lost.last("") == "subnet lost"
    hosts[0].kill()
    hosts[0] = host(0)
    assert subnet(hosts[0]) == subnets[0]
    routes_are_complete()
    short = host(5, TTL=9)
    assert subnet(short) == subnets[3]
    sandbox.server.kill()
    assert short.wait() == 1 and short.last("") == "subnet lost"
    assert all(program.running() for program in hosts.values())
