"""Group 4: a console and its workers, a pipeline, a reboot semaphore, subnet leases."""
import re

from stage import LONG, example

CONSOLE, WORKER = "coordination/console.sh", "coordination/worker.sh"
PIPELINE, REBOOT, SUBNET = "coordination/pipeline.py", "coordination/reboot.sh", "coordination/subnet.py"


@example(4, CONSOLE, WORKER)
def workers_follow_the_console_and_report(stage):
    def progress(name):
        return stage.node(f"/tasks/t/workers/{name}/progress").get("value", "")

    def reports(name, pattern):
        return stage.until(f"{name} to report '{pattern}'", lambda: re.match(pattern, progress(name)))[0]

    # With its long TTL, the first worker reacts in time only if its watch works.
    first, second = stage.start(WORKER, "t", "a", TTL=LONG), stage.start(WORKER, "t", "b", TTL=3)
    reports("a", "pause after 0 steps")
    assert stage.run(CONSOLE, "t", "run") == ["new -> run"]
    reports("a", "run after [1-9]")
    reports("b", "run after [1-9]")
    stage.restart()
    assert stage.run(CONSOLE, "t", "pause") == ["run -> pause"]
    paused = reports("a", "pause after [1-9].*")
    second.kill()
    stage.until("the directory of b to expire", lambda: stage.children("/tasks/t/workers") == ["a"])
    assert stage.run(CONSOLE, "t") == ["/tasks/t/state pause", f"/tasks/t/workers/a/progress {paused}"]
    assert stage.start(CONSOLE, "t", "halt").code() == 2
    stage.run(CONSOLE, "t", "stop")
    assert first.code() == 0 and first.last("") == paused.replace("pause", "stopped")
    assert stage.children("/tasks/t/workers") == []
    assert stage.run(WORKER, "t", "late") == ["stopped after 0 steps"]


@example(4, PIPELINE)
def a_pipeline_is_cancelled(stage):
    step = f"echo began $$; {stage.gate().command}; echo ended >>journal"
    pipeline = stage.start(PIPELINE, "7", "echo one >>journal", step, "echo three >>journal")
    group = pipeline.says("^began").split()[1]
    with stage.missed_by(pipeline):
        stage.put("/pipelines/7/cancel", "now")
    assert pipeline.code() == 1 and pipeline.last("") == "step 2 cancelled"
    assert stage.spawn(["sh", "-c", f"kill -0 {group}"]).code() != 0
    again = stage.start(PIPELINE, "7", "echo again >>journal")
    assert again.code() == 1 and again.last("") == "step 1 cancelled"
    assert stage.journal() == ["one"]


@example(4, PIPELINE)
def a_confirmation_is_given_refused_cancelled_or_times_out(stage):
    def answer(run, text):
        return stage.ctl("put", f"/pipelines/{run}/confirm/1", text, "--ignore-lease")

    assert answer("yes", "yes") != 0, "too early"
    runs = {run: stage.start(PIPELINE, run, "confirm", f"echo {run} >>journal", "false", "echo beyond >>journal",
                             TTL=2 if run == "late" else LONG) for run in ("yes", "no", "cancel", "late")}
    for run in "yes", "no", "cancel":
        stage.until("the question", lambda run=run: stage.values(f"/pipelines/{run}/") == {"confirm/1": "waiting"})
    assert answer("yes", "yes") == 0 and answer("no", "no") == 0 and stage.ctl("put", "/pipelines/cancel/cancel", "now") == 0
    assert [(program.code(), program.last("")) for program in runs.values()] == [
        (1, "step 3 failed"), (1, "step 1 refused"), (1, "step 1 cancelled"), (1, "step 1 timed out")]
    assert answer("late", "yes") != 0, "too late"
    assert stage.journal() == ["yes"]
    stage.run(PIPELINE, "plain", "true")


@example(4, REBOOT)
def one_host_at_a_time_reboots(stage):
    def holders():
        return stage.values("/reboot/holders")[""].split()

    waiting = {name: stage.start(REBOOT, "acquire", name) for name in ("a", "b", "c", "d")}
    while waiting:
        stage.watchers(len(waiting) - 1)
        stage.until("a host's turn", lambda: any(not program.runs() for program in waiting.values()))
        [name] = [name for name, program in waiting.items() if not program.runs()]
        assert waiting.pop(name).code() == 0 and holders() == [name]
        if len(waiting) == 2:  # The holder's process is gone, as in a reboot.
            stage.restart()
            assert stage.run(REBOOT, "acquire", name) == ["acquired"] and stage.run(REBOOT, "release", "stranger") == ["released"]
        assert holders() == [name] and all(program.runs() for program in waiting.values())
        stage.run(REBOOT, "release", name)
    three = [stage.start(REBOOT, "acquire", name, SLOTS=2) for name in "xyz"]
    stage.until("two to hold and one to wait", lambda: sorted(program.last("")[:7] for program in three) == ["acquire"] * 2 + ["waiting"])
    assert len(holders()) == 2


@example(4, SUBNET)
def each_host_has_a_subnet_of_its_own(stage):
    def host(number, **variables):
        return stage.start(SUBNET, "10.244.0.0/22", f"192.0.2.{number}", **variables)

    def subnet(program):
        return program.says("^subnet ").split()[1]

    def routes_are_complete():
        for program in hosts.values():
            others = sorted(f"{subnet(other)} via 192.0.2.{number}" for number, other in hosts.items() if other is not program)
            stage.until("all routes", lambda program=program, others=others: program.last("^routes") == "routes: " + ", ".join(others))

    hosts = {number: host(number) for number in range(4)}
    subnets = [subnet(program) for program in hosts.values()]
    assert sorted(subnets) == [f"10.244.{number}.0/24" for number in range(4)]
    assert stage.lease("/network/subnets/" + subnets[0])["grantedTTL"] == "86400"
    routes_are_complete()
    fifth = host(4)
    assert fifth.code() == 1 and fifth.last("") == "no subnet of 10.244.0.0/22 is free"
    stage.restart()
    stage.revoke("/network/subnets/" + subnets[3])
    lost = hosts.pop(3)
    assert lost.code() == 1 and lost.last("") == "subnet lost"
    hosts[0].kill()
    hosts[0] = host(0)
    assert subnet(hosts[0]) == subnets[0]
    routes_are_complete()
    short = host(5, TTL=9)
    assert subnet(short) == subnets[3]
    stage.server.end(kill=True)
    assert short.code() == 1 and short.last("") == "subnet lost"
    assert all(program.runs() for program in hosts.values())
