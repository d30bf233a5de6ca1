"""Runs the examples that explain the data model and its extension, keep-versions."""

from steps import Page


def test_data_model(shell):
    page = Page("docs/guide/data-model.md")
    shell.start(page["start"])
    shell.retry("export ETCDCTL_COMMAND_TIMEOUT=60s; fairleadctl endpoint health")

    assert "cherry" not in shell.run(page["range"])
    shell.run(page["revisions"])
    shell.run(page["compaction"], code=1)
    shell.run(page["transaction"])
    assert shell.run(page["transaction"].text).split() == ["FAILURE", "/fruit/apple", "ripe"]

    watch = shell.start(page["watch"])
    watch.wait_until("the events", lambda: page["watch"].missing_line(watch.log()) is None)
    watch.stop()

    example_id = "694d77aa9e38260f"
    granted = shell.run(page["grant"].text)
    lease = granted.split()[1]
    assert page["grant"].missing_line(granted.replace(lease, example_id)) is None
    shell.run(page["keep-alive"].replace(example_id, lease))

    for name in "lock", "serializable", "gateway-put", "gateway-range", "v2":
        shell.run(page[name])
    assert shell.run("fairleadctl get /message") == ""


def test_keep_versions(shell):
    page = Page("docs/keep-versions.md")
    shell.start("fairlead")
    shell.retry("export ETCDCTL_COMMAND_TIMEOUT=60s; fairleadctl endpoint health")

    shell.run(page["limit"])
    shell.run(page["write"])
    shell.run(page["read"], code=1)

    shell.run(page["remove"])
    shell.run("fairleadctl put heartbeat fourth; fairleadctl put heartbeat fifth")
    assert shell.run("fairleadctl get heartbeat --rev 5 --print-value-only") == "third\n"
