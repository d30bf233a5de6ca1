"""Runs the shell blocks of the README and the manual. Blocks that share a shell form one test."""

import itertools

import blocks
import pytest
from harness import ROOT, programs

# These pages may use etcd's own programs, as a migration does.
WITH_ETCD = [ROOT / "README.md", *(ROOT / f"docs/{name}.md" for name in ("install", "migrate", "recovery", "users"))]
GUIDE = sorted(ROOT.glob("docs/guide/*.md"))
# Only these pages may have untested blocks.
PARTLY_TESTED = [
    ROOT / f"docs/{name}.md"
    for name in ("backup", "configure", "console", "continuous-backup", "disaster-recovery", "security", "fairleadctl", "keep-versions")
]
SHELLS = {page: blocks.blocks_of(page.read_text(), every=page not in PARTLY_TESTED) for page in WITH_ETCD + GUIDE + PARTLY_TESTED}


def test_pages_have_tested_blocks():
    assert not [page for page in WITH_ETCD + PARTLY_TESTED if not SHELLS[page]]
    assert any(SHELLS[page] for page in GUIDE)


@pytest.mark.parametrize(
    "page, shell, docker",
    [
        pytest.param(page, *shell, id=f"{page.relative_to(ROOT)}-{number}")
        for page in SHELLS
        for number, shell in enumerate(SHELLS[page], 1)
    ],
)
def test_blocks(monkeypatch, record_property, page, shell, docker):
    if page in WITH_ETCD:
        monkeypatch.setenv("PATH", str(programs.etcd().parent), prepend=":")
    results = itertools.zip_longest(shell, blocks.check(shell, docker), fillvalue="not reached")
    errors = [f"{commands.splitlines()[0]} ...: {error}" for (commands, _), error in results if error]
    assert not errors, "\n".join(errors)
    record_property("blocks", len(shell))
