"""A pytest plugin with the shared fixtures. It also kills leftover processes and attaches their logs to failures."""

import contextlib
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import Cluster, Member, Pki, Process
from namespaces import namespace


def _directory() -> Iterator[Path]:
    """A temporary directory. Unlike tmp_path, it is always removed, and its path is short enough for Unix sockets."""
    path = Path(tempfile.mkdtemp(prefix="fairlead-"))
    yield path
    if not os.environ.get("FAIRLEAD_KEEP"):
        shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def work() -> Iterator[Path]:
    yield from _directory()


@pytest.fixture(scope="module")
def module_work() -> Iterator[Path]:
    yield from _directory()


@pytest.fixture
def pki(work: Path) -> Pki:
    return Pki(work / "pki")


@pytest.fixture(scope="module")
def module_pki(module_work: Path) -> Pki:
    return Pki(module_work / "pki")


@pytest.fixture
def member(work: Path) -> Member:
    return Member(work).start()


@pytest.fixture(scope="module")
def module_member(module_work: Path) -> Member:
    return Member(module_work).start()


@pytest.fixture
def cluster(work: Path) -> Cluster:
    return Cluster(work).start()


@pytest.fixture(scope="module")
def module_cluster(module_work: Path) -> Cluster:
    return Cluster(module_work).start()


@pytest.fixture
def private_network() -> Iterator[None]:
    with namespace("net"):
        yield


@pytest.fixture(scope="module")
def module_private_network() -> Iterator[None]:
    with namespace("net"):
        yield


@pytest.fixture
def private_mounts(work: Path) -> Iterator[None]:
    """Depends on `work` so that mounts in that directory disappear before it is removed."""
    with namespace("mnt"):
        yield


@pytest.fixture(scope="session")
def short(pytestconfig: pytest.Config) -> bool:
    return bool(pytestconfig.getoption("short"))


def pytest_configure() -> None:
    # Fixtures must also be torn down after SIGTERM.
    with contextlib.suppress(ValueError):  # An xdist worker may not run on the main thread.
        signal.signal(signal.SIGTERM, signal.default_int_handler)


def pytest_collectstart(collector: pytest.Collector) -> None:
    """Lets a test import the modules of its own directory even if another suite has modules with the same names."""
    if isinstance(collector, pytest.Module):
        for path in collector.path.parent.glob("*.py"):
            loaded = Path(getattr(sys.modules.get(path.stem), "__file__", None) or path)
            if loaded != path and loaded.is_relative_to(collector.config.rootpath) and loaded.parent != Path(__file__).parent:
                del sys.modules[path.stem]


_owners: dict[Process, object] = {}


def _own_new_processes(owner: Any) -> Iterator[None]:
    """Kills the processes that are created during a hook when `owner`, a test or a fixture, is torn down."""

    def kill() -> None:
        for process in reversed([process for process in _owners if _owners[process] is owner]):
            del _owners[process]
            Process.instances.remove(process)
            process.kill()

    owner.addfinalizer(kill)
    existing = set(Process.instances)
    yield
    for process in Process.instances:
        if process not in existing:
            _owners.setdefault(process, owner)


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef: object) -> Iterator[None]:
    yield from _own_new_processes(fixturedef)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    yield from _own_new_processes(item)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any, None]:
    report = (yield).get_result()
    if report.failed:
        for path in dict.fromkeys(process.log_path for process in Process.instances[-12:]):
            if path.is_file():
                lines = path.read_text(errors="replace").splitlines()[-20:]
                report.sections.append((f"end of {path}", "\n".join(line[:400] for line in lines)))
                if directory := os.environ.get("FAIRLEAD_KEEP_LOGS"):
                    os.makedirs(directory, exist_ok=True)
                    shutil.copy(path, directory)
