"""Runs the examples of docs/discovery.md and its reference page."""

import os
import secrets

import pytest
from addresses import MEMBERS, add_addresses, start_members
from harness import Process, is_listening, run, wait_for
from hosts import ADDRESSES
from steps import Page, Shell

PAGE = Page("docs/discovery.md")
REFERENCE = Page("docs/reference/discovery.md")


@pytest.fixture
def form_cluster(shell, work):
    """Returns a function that runs a step on the three machines, and checks that they form one cluster."""
    add_addresses(*MEMBERS)

    def form(step):
        for name in MEMBERS:
            terminal = Shell(work, shell.enter, work / f"terminal-{name}", shell.env)
            terminal.run(PAGE["own-settings"].replace("infra0", name).replace("10.0.1.10", ADDRESSES[name]))
            terminal.start(step)
        wait_for("three started members", lambda: shell.run(PAGE["check"]).count(", started, infra") == 3)

    return form


@pytest.fixture
def token(shell):
    """Starts the discovery service, and creates a token."""
    add_addresses("admin")
    shell.start(PAGE["service"])
    return shell.retry(PAGE["new-url"]).rpartition("/")[2]


def test_static_list(form_cluster):
    form_cluster(PAGE["static"])


def test_srv_records(form_cluster, private_mounts, work):
    (work / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    run("mount", "--bind", work / "resolv.conf", "/etc/resolv.conf")
    records = [f"--host-record={name}.example.com,{ADDRESSES[name]}" for name in MEMBERS]
    for line in PAGE["srv-records"].text.splitlines():
        service, _, _, _, priority, weight, port, target = (word.rstrip(".") for word in line.split())
        records.append(f"--srv-host={service},{target},{port},{priority},{weight}")
    options = "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/"
    dnsmasq = Process(work / "dnsmasq.log", "dnsmasq", *options, *records, env={"PATH": os.environ["PATH"] + ":/usr/sbin"})
    dnsmasq.spawn().wait_until("the name server", lambda: is_listening(53))
    form_cluster(PAGE["srv"])


def test_discovery_url_and_administration(shell, form_cluster, token):
    form_cluster(PAGE["url"].replace("TOKEN", token))
    registered = PAGE["registered"].replace("TOKEN", token)
    assert shell.run(registered).count("=http://10.0.1.1") == 3
    assert '"action":"delete"' in shell.run(PAGE["administer"].replace("TOKEN", token))
    shell.run("fairleadctl snapshot status tokens.db")
    assert "infra0" not in shell.run(registered)


def test_token_in_another_cluster(shell, form_cluster, work):
    start_members(work, ("west0",))
    token = secrets.token_hex(8)
    shell.run(PAGE["new-token"].replace("TOKEN", token))
    form_cluster(PAGE["token"].replace("TOKEN", token))


def test_token_of_the_service(form_cluster, token):
    form_cluster(PAGE["token"].replace("TOKEN", token).replace("10.0.2.10:2379", "10.0.1.5:8087"))


def test_v2_directory(shell, form_cluster, work):
    start_members(work, ("west0",))
    token = secrets.token_hex(8)
    wait_for("the size key", lambda: '"action":"set"' in shell.run(REFERENCE["directory"].replace("TOKEN", token)))
    form_cluster(f"fairlead --discovery http://10.0.2.10:2379/v2/keys/discovery/{token}")
