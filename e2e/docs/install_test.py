"""Runs the examples of docs/install.md that need only one machine, and compares the package's settings file with that page."""

from administrator import copy_to
from harness import ROOT, run
from hosts import package
from steps import Page

INSTALL = Page("docs/install.md")


def test_archive(site):
    host = site.host("infra0")
    architecture = run("dpkg", "--print-architecture").stdout.strip()
    (archive,) = package().parent.glob(f"fairlead-*-linux-{architecture}.tar.gz")
    for file in archive, archive.with_name("SHA256SUMS"):
        copy_to(host, file)
    host.run(INSTALL["archive-install"])
    host.run("rm -r fairlead-*/")
    server = host.start(INSTALL["archive-start"])
    server.wait_for_log("ready to serve client requests")
    host.run(INSTALL["archive-put"])


def test_three_members_on_one_machine(shell):
    members = [shell.start(INSTALL["local-member"].replace("n=1", f"n={n}")) for n in (1, 2, 3)]
    for member in members:
        member.wait_for_log("ready to serve client requests")
    shell.retry(INSTALL["local-use"])


def test_the_settings_file_suggests_the_settings_of_the_page():
    suggested = {line.removeprefix("#") for line in (ROOT / "packaging/fairlead.default").read_text().splitlines()}
    assert set(INSTALL["settings"].text.split()) - suggested == {"ETCD_NAME=infra0"}
