#!/usr/bin/env python3
"""pages.py [FOLDER]: what our pages say and link to must be there. Prints what is wrong and a score.

Links to files and headings; a page under docs/ that no other page links to; flags and metrics that no program has; fields and reasons of
the operator that the Kubernetes manual does not have.
Of an installed manual in FOLDER: the links. Tests and other sources that they lead to are in the checkout alone.
"""
import functools
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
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


def lonely(pages: list[pathlib.Path]) -> Iterator[pathlib.Path]:
    linked = {file for page in pages for file, _ in links(page) if file != page}
    yield from (page for page in pages if (ROOT / "docs") in page.parents and page not in linked)


def report(pages: int, wrong: list[str]) -> int:
    for line in wrong:
        print(f"   FAIL  {line}")
    print(f"{pages} passed, {len(wrong)} failed")
    return 1 if wrong else 0


def main() -> int:
    if len(sys.argv) > 1:
        manual = pathlib.Path(sys.argv[1]).resolve()
        installed = sorted(manual.rglob("*.md"))
        return report(len(installed), [*dead_links(installed, manual)] if installed else ["there is no page"])
    import fields  # an installed manual is checked without PyYAML
    import reasons
    tracked = subprocess.run(["git", "-C", str(ROOT), "ls-files", "*.md"], capture_output=True, text=True, check=True).stdout
    pages = [ROOT / name for name in tracked.split() if (ROOT / name).exists()]
    wrong = list(dead_links(pages))
    wrong += [f"{page.relative_to(ROOT)}: no page links to it" for page in lonely(pages)]
    wrong += [*fields.findings(), *reasons.findings()]
    ours = [page for page in pages if (ROOT / "docs") in page.parents or page.parent == ROOT]
    wrong += [f"{page.relative_to(ROOT)} {what}" for page in ours for what in unknown_flags(page)]
    monitored = [page for page in ours if page != ROOT / METRICS_PAGE]
    monitored += [ROOT / "packaging/alerts.yaml", ROOT / "packaging/dashboard.json", *ROOT.glob("charts/fairlead-operator/files/*.*")]
    wrong += [f"{page.relative_to(ROOT)} {what}" for page in monitored for what in unknown_metrics(page)]
    return report(len(pages), wrong)


if __name__ == "__main__":
    sys.exit(main())
