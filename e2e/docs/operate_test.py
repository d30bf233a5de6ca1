"""Runs the examples of the pages on configuration, sizing, monitoring, troubleshooting, debugging and the console."""

import json
import re
import secrets
import struct

import pytest
from harness import Pki, run, wait_for
from steps import Page

ADDRESSES = "10.0.1.10", "10.0.1.11", "10.0.1.12"
PKI = "/etc/fairlead/pki"


@pytest.fixture
def pki(shell, work):
    """Gives this machine the members' addresses, and the shell the administrator's variables. Returns the certificates' directory."""
    for address in ADDRESSES:
        run("ip", "address", "add", f"{address}/32", "dev", "lo")
    pki = Pki(work / "pki")
    pki.issue("member", cn="fairlead-member", names=",".join(f"IP:{address}" for address in ("127.0.0.1", *ADDRESSES)))
    root = pki.issue("root")
    shell.run(f"export ETCDCTL_CACERT={root.ca} ETCDCTL_CERT={root.cert} ETCDCTL_KEY={root.key}")
    shell.run(f"export ETCDCTL_ENDPOINTS=https://{ADDRESSES[0]}:2379 ETCDCTL_COMMAND_TIMEOUT=60s")
    return pki.directory


def start_member(shell, pki, variables=""):
    """Starts infra0 as a cluster of one, with mutual TLS and authentication."""
    url = f"https://{ADDRESSES[0]}:2379"
    shell.start(
        f"{variables.strip()} fairlead --name infra0 --listen-client-urls {url} --advertise-client-urls {url} --client-cert-auth"
        f" --cert-file {pki}/member.crt --key-file {pki}/member.key --trusted-ca-file {pki}/ca.crt"
    )
    shell.retry("fairleadctl endpoint health")
    shell.run("fairleadctl user add root --no-password; fairleadctl user grant-role root root; fairleadctl auth enable")


def test_change_a_setting(site):
    page = Page("docs/configure.md")
    host = site.host("infra0")
    host.run("apt-get install -y ./fairlead_*.deb")
    host.write("/etc/default/fairlead", page["settings"], append=True)
    host.run(page["restart"])
    host.retry(page["check"])


def test_configuration_file(shell, work, pki):
    page = Page("docs/configure.md")
    for number, address in enumerate(ADDRESSES):
        settings = page["file"].replace(PKI, pki).replace("/var/lib/fairlead/data", work / f"data{number}")
        settings = settings.replace("name: infra0", f"name: infra{number}").replace(f": https://{ADDRESSES[0]}", f": https://{address}")
        file = work / f"infra{number}.yml"
        file.write_text(settings.text)
        shell.start(page["start"].replace("/etc/fairlead/fairlead.yml", file))
    wait_for("a healthy cluster", lambda: shell.run("fairleadctl endpoint health --cluster").count("is healthy") == 3)


def test_clear_nospace(shell):
    page = Page("docs/sizing.md")
    server = shell.start("fairlead --quota-backend-bytes 2000000 --fairlead-auto-disarm-delay 0")
    shell.retry("export ETCDCTL_COMMAND_TIMEOUT=60s; fairleadctl endpoint health")
    wait_for("a full quota", lambda: "database space exceeded" in shell.run("printf %0200000d 1 | fairleadctl put key", code=None))

    shell.retry(page["alarm"])
    server.wait_for_log("the storage quota is reached: raising alarm NOSPACE")
    revision = re.fullmatch(r'"Revision" : (\d+)\n', shell.run(page["revision"].text))[1]
    shell.run(page["compact"].replace("48213", revision))
    shell.retry(page["disarm"])
    shell.run("fairleadctl put key value")


def test_monitoring(shell, pki):
    page = Page("docs/monitoring.md")
    start_member(shell, pki, page["setting"].text)
    shell.run(page["metrics"])
    shell.run(page["ready"])


def test_troubleshooting(shell, pki):
    start_member(shell, pki)
    # On a busy machine, doctor may find the disk too slow and exit with 1.
    output = shell.run(Page("docs/troubleshooting.md")["diagnose"], code=None)
    assert "The cluster is fine." in output
    assert "certificates" in output


def test_debugging(shell, work, pki):
    page = Page("docs/debugging.md")
    start_member(shell, pki, "ETCD_ENABLE_PPROF=true ETCD_FAIRLEAD_CERTIFICATE_SIGN_IN=true")
    shell.run("fairleadctl put greeting hello")

    requests = page["requests"].replace(PKI, pki).replace("curl", "curl --silent")
    assert "greeting" in shell.run(requests)

    change = page["log-level"].replace(PKI, pki).replace("curl", "curl --silent")
    shell.run(change)
    assert json.loads(shell.run(change.replace("""-X PUT -d '{"Level":"debug"}'""", ""))) == {"Level": "debug"}

    shell.run(page["profile"].replace(PKI, pki).replace("seconds=10", "seconds=1"))
    # The fourth word of the header is the sampling period in microseconds.
    assert struct.unpack_from("4Q", (work / "home/cpu.pprof").read_bytes()) == (0, 3, 0, 10_000)


def test_console(shell, pki):
    page = Page("docs/console.md")
    start_member(shell, pki)
    shell.run(page["usage"])

    password = secrets.token_hex(8)
    shell.run(page["export"].replace(PKI, pki).replace("-export", f"-export -passout pass:{password}"))
    assert "<html" in shell.run(
        f"curl -sS --cacert {pki}/ca.crt --cert-type P12 --cert root.p12:{password} https://{ADDRESSES[0]}:2379/ui/"
    )
