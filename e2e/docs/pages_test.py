"""Checks the links of all Markdown files, and the flags and metrics that the docs mention.

With $MANUAL set, test_links checks the manual that is installed in that directory. Its links to sources refer to the checkout.
"""
import functools
import os
import pathlib
import re
from collections.abc import Iterator

import pytest
from harness import ROOT, run

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
FLAG = re.compile(r"`(?:[^`]* )?--([a-z][a-z0-9-]+)[^`]*`")
METRIC = re.compile(r"\b((?:fairlead|etcd)_[a-z0-9_]+[a-z0-9])\b(?!\*)")
# The docs also mention these flags of other projects' programs.
OTHER_FLAGS = {"etcd-servers", "etcd-servers-overrides", "leasing-prefix", "rm"}
# This page also lists the etcd metrics that Fairlead lacks. e2e/interop/metrics_test.py compares it with etcd.
METRICS_PAGE = "docs/metrics.md"
NO_METRICS = {"fairlead_v2"}  # a bucket name in snapshots


def without_code(text: str) -> str:
    return re.sub(r"^```.*?^```$", "", text, flags=re.S | re.M)


def anchors(text: str) -> set[str]:
    """Returns the anchors that GitHub generates from the headings."""
    found: set[str] = set()
    for heading in re.findall(r"^#+ (.+)$", without_code(text), re.M):
        plain = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading).strip().lower()
        found.add(re.sub(r"[^\w\- ]", "", plain).replace(" ", "-"))
    return found


def links(page: pathlib.Path) -> Iterator[tuple[pathlib.Path, str]]:
    """Yields the target file and anchor of each relative link."""
    for target in LINK.findall(without_code(page.read_text())):
        if re.match(r"[a-z]+:", target):
            continue
        path, _, anchor = target.partition("#")
        yield (page.parent / path).resolve() if path else page, anchor


def is_source(file: pathlib.Path, manual: pathlib.Path) -> bool:
    is_page = file.suffix == ".md" and not file.is_relative_to(manual / "e2e")
    return not is_page and file.is_relative_to(manual) and (ROOT / file.relative_to(manual)).is_file()


def dead_links(pages: list[pathlib.Path], manual: pathlib.Path = ROOT) -> Iterator[str]:
    for page in pages:
        for file, anchor in links(page):
            if not file.exists():
                if not is_source(file, manual):
                    yield f"{page} links to {file}, which does not exist"
            elif anchor and anchor not in anchors(file.read_text()):
                yield f"{page} links to a heading '{anchor}' of {file}, which does not exist"


@functools.cache
def sources(*folders: str) -> str:
    return "\n".join(path.read_text() for folder in folders for path in sorted((ROOT / folder).rglob("*"))
                     if path.suffix in {".cc", ".h", ".sh", ".py"} and not path.name.endswith("_test.cc"))


def unknown_flags(page: pathlib.Path) -> Iterator[str]:
    tables, scripts = sources("server", "ctl"), sources("server", "ctl", "e2e", "tools", "bench", "operator")
    for name in sorted(set(FLAG.findall(without_code(page.read_text()))) - OTHER_FLAGS):
        if f'"{name}"' not in tables and f"--{name}" not in scripts:
            yield f"names the flag --{name}, which no program has"


def unknown_metrics(page: pathlib.Path) -> Iterator[str]:
    folders = "server/api", "server/telemetry", "server/proxy", "server/discovery_service", "operator"
    names = set(re.findall(r'"((?:fairlead|etcd)_\w+)"', sources(*folders)))
    for name in sorted(set(METRIC.findall(page.read_text())) - NO_METRICS):
        if not any(name == known or name.startswith(known if known.endswith("_") else known + "_") for known in names):
            yield f"names the metric {name}, which no program has"


@pytest.fixture(scope="module")
def pages():
    return [ROOT / name for name in run("git", "ls-files", "*.md", cwd=ROOT).stdout.split() if (ROOT / name).exists()]


@pytest.fixture(scope="module")
def user_pages(pages):
    return [page for page in pages if (ROOT / "docs") in page.parents or page.parent == ROOT]


def test_links(request):
    manual = pathlib.Path(os.environ.get("MANUAL", ROOT)).resolve()
    pages = request.getfixturevalue("pages") if manual == ROOT else sorted(manual.rglob("*.md"))
    assert pages
    errors = list(dead_links(pages, manual))
    assert not errors, "\n".join(errors)


def test_every_page_of_the_docs_is_linked(pages):
    linked = {file for page in pages for file, _ in links(page) if file != page}
    assert not [page for page in pages if (ROOT / "docs") in page.parents and page not in linked]


def test_flags_exist(user_pages):
    errors = [f"{page.relative_to(ROOT)} {error}" for page in user_pages for error in unknown_flags(page)]
    assert not errors, "\n".join(errors)


def test_metrics_exist(user_pages):
    files = [page for page in user_pages if page != ROOT / METRICS_PAGE]
    files += [ROOT / "packaging/alerts.yaml", ROOT / "packaging/dashboard.json", *ROOT.glob("charts/fairlead-operator/files/*.*")]
    errors = [f"{file.relative_to(ROOT)} {error}" for file in files for error in unknown_metrics(file)]
    assert not errors, "\n".join(errors)
