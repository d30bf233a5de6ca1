"""Checks the links of all Markdown files, the form of the manual's examples, and the flags, metrics and commits that it mentions.

With $MANUAL set, test_links checks the manual that is installed in that directory. Its links to sources refer to the checkout.
"""

import functools
import os
import pathlib
import re
from collections.abc import Iterator

import pytest
from harness import ROOT, run
from steps import Page

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
FLAG = re.compile(r"`(?:[^`]* )?--([a-z][a-z0-9-]+)[^`]*`")
METRIC = re.compile(r"\b((?:fairlead|etcd)_[a-z0-9_]+[a-z0-9])\b(?!\*)")
# The docs also mention these flags of other projects' programs.
OTHER_FLAGS = {"etcd-servers", "etcd-servers-overrides", "leasing-prefix", "no-block", "rm"}
# fairleadctl composes the names of these flags at run time, so a search of the sources does not find them.
COMPOSED_FLAGS = {f"{side}-{name}" for side in ("from", "to") for name in ("cacert", "cert", "key", "user")}
# This page also lists the etcd metrics that Fairlead lacks. e2e/interop/observability/metrics_test.py compares it with etcd.
METRICS_PAGE = "docs/metrics.md"
NO_METRICS = {"fairlead_v2", "fairlead_long_test"}  # a bucket name in snapshots, and a CMake function
# Every shell block of these pages must be tested.
FULLY_TESTED = {"README.md"} | {
    f"docs/{name}.md"
    for name in ("install", "security", "users", "backup", "recovery", "upgrade", "migrate", "guide/tour", "guide/data-model")
}
SCAFFOLDING = re.compile(r"\./dev build >|\bkill %|\bwait %|^ *until .*|^ *sleep .*|\|\| true| &$", re.MULTILINE)
# An abbreviated or full hash with a digit and a letter. Member and lease IDs are longer than the first and shorter than the second.
COMMIT = re.compile(r"(?<![\w-])(?!ed25519)(?=[a-f]*\d)(?=\d*[a-f])(?:[0-9a-f]{7,12}|[0-9a-f]{40})\b")


def without_code(text: str) -> str:
    return re.sub(r"^ *```.*?^ *```$", "", text, flags=re.S | re.M)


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
    is_page = file.suffix == ".md" and not any(file.is_relative_to(manual / name) for name in ("e2e", "bench"))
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
    return "\n".join(
        path.read_text()
        for folder in folders
        for path in sorted((ROOT / folder).rglob("*"))
        if path.suffix in {".cc", ".h", ".sh", ".py"} and not path.name.endswith("_test.cc")
    )


def unknown_flags(page: pathlib.Path) -> Iterator[str]:
    tables, scripts = sources("server", "ctl"), sources("server", "ctl", "e2e", "tools", "bench", "operator")
    for name in sorted(set(FLAG.findall(without_code(page.read_text()))) - OTHER_FLAGS - COMPOSED_FLAGS):
        if f'"{name}"' not in tables and f"--{name}" not in scripts:
            yield f"names the flag --{name}, which no program has"


def unknown_metrics(page: pathlib.Path) -> Iterator[str]:
    folders = "server/api", "server/telemetry", "server/limits", "server/proxy", "server/discovery_service", "operator", "ctl/backup"
    names = set(re.findall(r'"((?:fairlead|etcd)_\w+)"', sources(*folders)))
    for name in sorted(set(METRIC.findall(page.read_text())) - NO_METRICS):
        if not any(name == known or name.startswith(known if known.endswith("_") else known + "_") for known in names):
            yield f"names the metric {name}, which no program has"


def docs_except(*names: str) -> list[pathlib.Path]:
    docs = ROOT / "docs"
    return [page for page in sorted(docs.rglob("*.md")) if not any(page.is_relative_to(docs / name) for name in names)]


def commits(text: str) -> list[str]:
    """Returns the commit hashes in the text. URLs may pin another project's file to a commit."""
    return COMMIT.findall(re.sub(r"https?://[^\s)]+", "", text))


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


def test_the_pages_that_warnings_name_exist():
    targets = re.findall(r'"(docs/[^"#]+)#?([^"]*)"', (ROOT / "server/diagnosis/manual.cc").read_text())
    assert targets
    assert not [(page, anchor) for page, anchor in targets if anchor not in {"", *anchors((ROOT / page).read_text())}]


def test_every_page_of_the_docs_is_linked(pages):
    linked = {file for page in pages for file, _ in links(page) if file != page}
    assert not [page for page in pages if (ROOT / "docs") in page.parents and page not in linked]


def test_the_index_lists_every_page():
    for index in (ROOT / "docs" / name / "README.md" for name in ("", "formats", "decisions")):
        expected = docs_except("formats", "decisions") if index.parent.name == "docs" else index.parent.glob("*.md")
        missing = set(expected) - {index} - {file for file, _ in links(index)}
        assert not missing, f"{index} does not list {sorted(page.name for page in missing)}"


def test_a_test_names_every_step(user_pages):
    """Steps of the Kubernetes pages run in e2e/operator, and the others here."""
    files = [*ROOT.glob("e2e/docs/*.py"), *ROOT.glob("e2e/operator/*.py"), *ROOT.glob("e2e/local/*.py")]
    tests, errors = {file: file.read_text() for file in files}, []
    for path in user_pages:
        page = Page(path)
        names = f'"{path.relative_to(ROOT)}"', *([f'"{path.name}"'] if path.parent.name == "kubernetes" else [])
        imports = [f"from {file.stem} import" for file, text in tests.items() if names[0] in text]
        code = "".join(text for text in tests.values() if any(name in text for name in (*names, *imports)))
        errors += [f"{names[0]}: no test runs the step {step}" for step in page.steps if f'"{step}"' not in code]
        errors += [f"{names[0]}: there is no {file}" for file in page.tested_by if not (ROOT / file).exists()]
        if str(path.relative_to(ROOT)) in FULLY_TESTED:
            errors += [f"{names[0]}: no test runs {text.splitlines()[0]!r}" for text in page.unmarked]
    assert not errors, "\n".join(errors)


def test_examples_have_no_test_scaffolding(user_pages):
    errors = []
    for path in user_pages:
        page = Page(path)
        commands = "".join([*page.unmarked, *(step.text for step in page.steps.values())])
        errors += [f"{path.relative_to(ROOT)}: {match[0]}" for match in SCAFFOLDING.finditer(commands)]
    assert not errors, "show what an administrator types, and let the test supply the rest:\n" + "\n".join(errors)


def test_only_the_upgrade_page_names_earlier_releases():
    pages = docs_except("upgrade.md", "performance", "kubernetes/comparison.md")  # The last one has versions of other projects.
    assert not [page for page in pages if re.search(r"(?<![\d.v])0\.[12]\.0\b", page.read_text())]


def test_commit_hashes_are_recognized():
    assert commits(f"release 0aa57c2, `2119c7e-dirty`, {'a1' * 20}.") == ["0aa57c2", "2119c7e", "a1" * 20]
    assert not commits("1572864 defaced ed25519 member 8e9e05c52164694d /tmp/local-5d1c07aa https://example.com/blob/0aa57c2/x")


def test_only_formats_name_commits():
    errors = [f"{page.relative_to(ROOT)}: {commit}" for page in docs_except("formats") for commit in commits(page.read_text())]
    assert not errors, "name a version and feature level instead of a commit:\n" + "\n".join(errors)


def test_flags_exist(user_pages):
    errors = [f"{page.relative_to(ROOT)} {error}" for page in user_pages for error in unknown_flags(page)]
    assert not errors, "\n".join(errors)


def test_metrics_exist(user_pages):
    files = [page for page in user_pages if page != ROOT / METRICS_PAGE]
    files += [ROOT / "packaging/alerts.yaml", ROOT / "packaging/dashboard.json", *ROOT.glob("charts/fairlead-operator/files/*.*")]
    errors = [f"{file.relative_to(ROOT)} {error}" for file in files for error in unknown_metrics(file)]
    assert not errors, "\n".join(errors)
