"""Runs the examples of docs/proxies.md and docs/leasing.md."""

import re

from addresses import MEMBERS, start_members
from harness import Pki, is_listening, wait_for
from hosts import ADDRESSES
from steps import Page

PROXIES = Page("docs/proxies.md")
LEASING = Page("docs/leasing.md")


def start_proxy(shell, step, port=23790):
    proxy = shell.start(step)
    proxy.wait_until("the proxy", lambda: is_listening(port))
    return proxy


def test_gateway(shell, work):
    members = start_members(work)
    start_proxy(shell, PROXIES["gateway"])
    shell.retry(PROXIES["check-gateway"])
    members[0].kill()
    for _ in members:
        shell.retry(PROXIES["check-gateway"])


def test_grpc_proxy(shell, work):
    start_members(work)
    start_proxy(shell, PROXIES["grpc-proxy"])
    shell.retry(PROXIES["check-grpc-proxy"])


def test_grpc_proxy_with_tls(shell, work):
    pki = Pki(work / "pki")
    certificate = pki.issue("member", names=",".join(f"IP:{ADDRESSES[name]}" for name in MEMBERS))
    pki.issue("proxy", cn="", organization="proxies")
    members = start_members(work, tls=certificate, flags=certificate.client_auth_flags())
    start_proxy(shell, PROXIES["grpc-proxy-tls"].replace("/etc/fairlead/pki", pki.directory))
    shell.retry("fairleadctl --endpoints http://127.0.0.1:23790 put color blue")
    assert members[0].get("team-a/color") == "blue"


def test_proxy_mode(shell, work):
    members = start_members(work)
    proxy = start_proxy(shell, PROXIES["proxy"], 2379)
    shell.retry(PROXIES["check-proxy"])
    assert members[0].get("color") == "blue"
    proxy.stop()
    start_proxy(shell, PROXIES["proxy"].replace("--proxy on", "--advertise-client-urls http://127.0.0.1:2379"), 2379)
    shell.retry("fairleadctl --endpoints http://127.0.0.1:2379 put color green")
    assert members[0].get("color") == "green"


def test_leasing(shell, work):
    members = start_members(work)
    start_proxy(shell, LEASING["start"])
    shell.retry(LEASING["write"])

    def is_cached():
        output = shell.run(LEASING["read"])
        return "blue" in output and "leasing_keys 1\n" in output and re.search(r"hits_total [1-9]", output)

    wait_for("a cache hit", is_cached)
    assert members[0].get("_owners/color") is not None
