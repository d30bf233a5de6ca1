"""Follows the tour, with one Shell for each of its terminals."""

import re
import signal

from harness import wait_for
from steps import Page, Shell, Step


def interrupt(*processes):
    """Presses Ctrl-C in each terminal."""
    for process in processes:
        process.stop(signal.SIGINT)


def test_tour(shell, work):
    directory = work / "tour"
    page = {
        name: step.replace("/tmp/tour", directory) if "/tmp/tour" in step.text else step
        for name, step in Page("docs/guide/tour.md").steps.items()
    }
    client = shell
    client.run("export ETCDCTL_COMMAND_TIMEOUT=60s")
    a, b, c = (Shell(work, shell.enter, work / f"terminal-{name}", shell.env) for name in "abc")

    server = a.start(page["start"])
    client.retry(page["health"])
    for name in "write", "history", "transaction":
        client.run(page[name])

    watch = b.start(page["watch"])
    watch.wait_for_log("^11$")
    client.run(page["delete"])
    events = Step("events", "", tuple(page["events"].text.splitlines()))
    watch.wait_until("the events", lambda: events.missing_line(watch.log()) is None)
    interrupt(watch)

    example_id = "694d77aa9e38260f"
    granted = client.run(page["grant"].text)
    lease = granted.split()[1]
    assert page["grant"].missing_line(granted.replace(lease, example_id)) is None
    assert client.run(page["revoke"].replace(example_id, lease)).endswith("revoked\n")

    holder = b.start(page["hold"])
    holder.wait_for_log("^/locks/report/")
    waiter = client.start(page["contend"])
    wait_for("the second client to queue", lambda: len(client.run("fairleadctl get --prefix /locks/ --keys-only").split()) == 2)
    assert "I have the lock" not in waiter.log()
    interrupt(holder)
    assert waiter.wait() == 0
    assert page["contend"].missing_line(waiter.log()) is None

    interrupt(server)
    m1, m2, m3 = a.start(page["m1"]), b.start(page["m2"]), c.start(page["m3"])
    client.retry(page["status"])
    interrupt(m1)
    client.retry(page["degraded"], code=1)
    m1 = a.start(page["m1"])
    client.retry(page["caught-up"])
    interrupt(m1, m2, m3)

    client.run(page["certificate"])
    # start() does not keep a step's variables, but the reader's terminal does.
    a.run("\n".join(re.findall("(?m)^export .*", page["start-tls"].text)))
    server = a.start(page["start-tls"])
    client.retry(page["get-tls"])
    client.run(page["users"], code=1)

    client.run(page["save"])
    interrupt(server)
    server = a.start(page["restore"])
    client.retry(page["restored"])
    interrupt(server)

    operator = b.start(page["operator"])
    operator.wait_for_log("KUBECONFIG=")
    client.run(page["apply"])
    wait_for("the file with the client's variables", (directory / "kube/clients/demo.default.env").exists)
    client.run(page["delete-pods"])
    client.retry(page["survived"])

    interrupt(operator)
    client.run(page["clean-up"])
