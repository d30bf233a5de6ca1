#!/usr/bin/env python3
"""manual.py DIRECTORY: copies the manual, the pages that it links to and the examples in the repository's layout, so that links work.

A link to a file that is not copied, such as a test, becomes text with that file's path.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CONTENTS = [
    "*.md",
    "LICENSE",
    "docs/**/*",
    "examples/**/*",
    "manifests/README.md",
    "manifests/argocd/*",
    "manifests/samples/**/*",
    "charts/*/README.md",
    "charts/*/values.yaml",
    "packaging/*.yaml",
    "packaging/*.json",
    "packaging/*.default",
]
CODE_OR_LINK = re.compile(r"^ *```.*?^ *```$|\[(?P<text>[^\]]*)\]\((?![a-z]+:)(?P<path>[^)\s#]+)[^)\s]*\)", re.DOTALL | re.MULTILINE)


def target_of(page: Path, link: re.Match[str]) -> Path:
    return (page.parent / (link["path"] or page.name)).resolve()


def contents() -> set[Path]:
    files = {file for pattern in CONTENTS for file in ROOT.glob(pattern) if file.is_file()}
    if (ROOT / ".git").exists() and shutil.which("git"):
        untracked = subprocess.run(["git", "ls-files", "-z", "--others", ":!build"], cwd=ROOT, capture_output=True, text=True).stdout
        files -= {ROOT / name for name in untracked.split("\0")}
    pages = [file for file in files if file.suffix == ".md"]
    while pages:
        page = pages.pop()
        for target in {target_of(page, link) for link in CODE_OR_LINK.finditer(page.read_text(encoding="utf-8"))} - files:
            if target.suffix == ".md" and target.is_relative_to(ROOT) and target.exists():
                files.add(target)
                pages.append(target)
    return files


def without_source_links(page: Path, copied: set[Path]) -> str:
    def replace(match: re.Match[str]) -> str:
        target = target_of(page, match)
        if target in copied or not target.is_relative_to(ROOT):
            return match[0]
        name = str(target.relative_to(ROOT))
        return match["text"] if name in match["text"] else f"{match['text']} (`{name}` in the source)"

    return CODE_OR_LINK.sub(replace, page.read_text(encoding="utf-8"))


def main() -> None:
    files = contents()
    copied = files | {parent for file in files for parent in file.parents}
    for file in files:
        copy = sys.argv[1] / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(without_source_links(file, copied).encode() if file.suffix == ".md" else file.read_bytes())


if __name__ == "__main__":
    main()
