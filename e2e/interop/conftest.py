"""Fixtures for the interoperability tests."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from harness import Cluster, Member, Pki
from pairs import KINDS, start_pair


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rewrite-metrics", action="store_true", help="regenerate the table of fairlead_* metrics in docs/metrics.md")


@pytest.fixture(params=KINDS)
def kind(request: pytest.FixtureRequest) -> str:
    """Runs a test once for etcd and once for Fairlead."""
    return str(request.param)


@pytest.fixture
def servers(work: Path) -> list[Member]:
    """An etcd member and a Fairlead member, in that order."""
    return start_pair(work)


@pytest.fixture(scope="module")
def module_servers(module_work: Path) -> list[Member]:
    return start_pair(module_work)


@pytest.fixture
def backend(module_cluster: Cluster) -> Cluster:
    """The module's cluster. Members that an earlier test killed are restarted."""
    return module_cluster.start()


@pytest.fixture(scope="module")
def certs(module_pki: Pki) -> SimpleNamespace:
    """Certificates from one CA. `nameless` has no Common Name, as etcd requires of a proxy's client certificate."""
    server = module_pki.issue("server")
    return SimpleNamespace(ca=server.ca, server=server, client=module_pki.issue("client", names=""),
                           nameless=module_pki.issue("nameless", cn="", names="DNS:proxy", usage="clientAuth"))
