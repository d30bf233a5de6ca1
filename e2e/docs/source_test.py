"""The examples of the installation page that build from source."""

import pytest
from harness import ROOT
from podman import docker_shell
from steps import Page

INSTALL = Page("docs/install.md")
BUILD_SECONDS = 1800


def test_install_from_source(shell, work):
    shell.run(f"cd {ROOT}")
    shell.run(INSTALL["source-install"].replace("/tmp/usr", work / "usr"), seconds=BUILD_SECONDS)


@pytest.mark.parametrize("name", ["container-run", "container-compose"])
def test_container(work, name):
    with docker_shell(work) as shell:
        shell.run(INSTALL[name], seconds=BUILD_SECONDS)
