"""Fixtures for the interoperability tests."""

import secrets
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest
from backup_support import Bucket
from harness import Cluster, Member, Pki, programs, run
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
    return SimpleNamespace(
        ca=server.ca,
        server=server,
        client=module_pki.issue("client", names=""),
        nameless=module_pki.issue("nameless", cn="", names="DNS:proxy", usage="clientAuth"),
    )


@pytest.fixture(scope="module")
def links(module_work: Path) -> Path:
    """A directory with a symbolic link to fairleadctl for each name under which it can be installed."""
    directory = module_work / "bin"
    directory.mkdir()
    for name in ("etcdctl", "etcdutl", "fairleadctl"):
        (directory / name).symlink_to(programs.FAIRLEADCTL)
    return directory


@pytest.fixture
def bucket(work: Path) -> Bucket:
    return Bucket(work)


@pytest.fixture(scope="module")
def source(module_work: Path) -> Member:
    """A member whose data compresses to about 10 MB, so that a backup needs a multipart upload."""
    member = Member(module_work, "source").start()
    for i in range(20):
        member.put(f"big{i:02}", secrets.token_hex(500_000))
    return member


@pytest.fixture
def tmpfs(work: Path, private_mounts: None) -> Callable[[str, str], Path]:
    """A function that mounts a tmpfs with the given name and options in `work`. The test runs in a private mount namespace."""

    def mount(name: str, options: str) -> Path:
        (work / name).mkdir()
        run("mount", "-t", "tmpfs", "-o", options, "none", work / name)
        return work / name

    return mount
