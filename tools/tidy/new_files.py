#!/usr/bin/env python3
"""Lints the source files added after a given commit: `new_files.py clang-tidy|ruff|mypy`.

ruff and mypy must be installed for this interpreter (./dev tidy provides them). The last output line is the number of files, and the
exit code is 1 if there are findings. Passing clang-tidy results are stored in --cache under a hash of their inputs, so repeated runs
are fast, even in another clone.
"""

import argparse
import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
HERE = pathlib.Path(__file__).resolve().parent
SINCE = "0aa57c2"
INCLUDE = re.compile(rb'^\s*#\s*include\s+"([^"]+)"', re.MULTILINE)


def git(root: pathlib.Path, *args: str) -> str:
    return subprocess.run(["git", "-C", str(root), *args], check=True, capture_output=True, text=True).stdout


def new_files(root: pathlib.Path, since: str) -> list[str]:
    """Returns the files in the work tree, committed or not, that did not exist at `since` under any name."""
    if subprocess.run(["git", "-C", str(root), "cat-file", "-e", since + "^{commit}"], capture_output=True, check=False).returncode != 0:
        sys.exit(f"cannot determine which files are new: commit {since} is not in this clone; run git fetch --unshallow")
    # Untracked files always count as new; rename detection does not apply to them.
    added = git(root, "diff", "-z", "--no-ext-diff", "-M", "--diff-filter=A", "--name-only", since).split("\0")
    untracked = git(root, "ls-files", "-z", "-o", "--exclude-standard").split("\0")
    # A file that was moved and later rewritten is no longer similar to its original, so renames are also followed commit by commit.
    old = set(git(root, "ls-tree", "-rz", "--name-only", since).split("\0"))
    for line in git(root, "log", "--reverse", "-M", "--diff-filter=R", "--name-status", "--format=", f"{since}..").splitlines():
        _, source, target = line.split("\t")
        if source in old:
            old.add(target)
    return sorted(name for name in {*added, *untracked} - old if name and (root / name).is_file())


class LintCache:
    """Records files that passed a linter, keyed by a hash of the file, the project headers that it includes, and the rules."""

    def __init__(self, root: pathlib.Path, folder: pathlib.Path, rules: bytes) -> None:
        self.root, self.folder, self.rules = root, folder, rules
        folder.mkdir(parents=True, exist_ok=True)

    def stamp(self, name: str) -> pathlib.Path:
        seen: dict[str, bytes] = {}
        waiting = [name]
        while waiting:
            path = waiting.pop()
            if path in seen:
                continue
            # For a generated header, hash its .proto source.
            source = self.root / re.sub(r"(\.grpc)?\.pb\.h$", ".proto", path)
            seen[path] = source.read_bytes() if source.is_file() else b""
            for found in INCLUDE.findall(seen[path]):
                header = found.decode()
                waiting.append(header if "/" in header else os.path.join(os.path.dirname(path), header))
        digest = hashlib.sha256(self.rules)
        for path in sorted(seen):
            digest.update(path.encode() + b"\0" + hashlib.sha256(seen[path]).digest())
        return self.folder / digest.hexdigest()[:32]


def includes_of(path: pathlib.Path) -> set[str]:
    return {found.decode() for found in INCLUDE.findall(path.read_bytes())}


def included_headers(files: list[str], root: pathlib.Path) -> set[str]:
    """Returns the headers that a listed source includes, directly or through listed headers. They need no separate run."""
    headers = {name for name in files if name.endswith(".h")}
    included: set[str] = set()
    waiting = [name for name in files if name.endswith(".cc")]
    while waiting:
        found = (includes_of(root / waiting.pop()) & headers) - included
        included |= found
        waiting += found
    return included


def batches(files: list[str], build: pathlib.Path) -> list[list[str]]:
    """Groups the files as the unity build in `build` does, so the files of a group have different local names."""
    rest, groups = set(files), []
    for unit in sorted(build.glob("**/*.unity/*.cc")):
        if group := includes_of(unit) & rest:
            groups.append(sorted(group))
            rest -= group
    return groups + [[name] for name in sorted(rest)]


def clang_tidy(files: list[str], build: pathlib.Path, cache: pathlib.Path, jobs: int) -> Iterator[str]:
    """Most of the time goes into the same library headers, so related files are first checked as one.

    If that has a finding, they are checked separately, which also gives the right file names and line numbers.
    """
    program = "clang-tidy-22"
    headers = included_headers(files, ROOT)
    header_filter = "^(.*/)?(" + "|".join(map(re.escape, sorted(headers))) + ")$" if headers else "^$"
    version = subprocess.run([program, "--version"], check=True, capture_output=True).stdout
    clean = LintCache(ROOT, cache, version + (ROOT / ".clang-tidy").read_bytes())
    stamps = {name: clean.stamp(name) for name in files if name not in headers}
    commands = {entry["file"]: entry["command"] for entry in json.loads((build / "compile_commands.json").read_text())}

    def run(*args: str) -> str:
        options = "--quiet", "--config-file=.clang-tidy", f"--header-filter={header_filter}", "--extra-arg=-Wno-everything"
        done = subprocess.run(
            [program, *options, f"--extra-arg=-isystem{build / 'generated'}", *args],  # The checks skip system headers.
            cwd=ROOT,
            env={**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864"},  # saves page faults
            capture_output=True,
            text=True,
            check=False,
        )
        return "" if done.returncode == 0 else done.stdout.strip() or f"{args[0]}: {done.stderr.strip()}"

    def pass_together(names: list[str]) -> bool:
        if len(names) < 2 or not (command := commands.get(str(ROOT / names[0]))):
            return False
        # The files are concatenated instead of included, because some checks look only at the main file.
        with tempfile.NamedTemporaryFile(suffix=".cc", buffering=0) as unit:
            unit.write(b"\n".join((ROOT / name).read_bytes() for name in names))
            return not run(unit.name, "--", *shlex.split(command.rpartition(" -o ")[0])[1:])

    def check(names: list[str]) -> str:
        findings = {} if pass_together(names) else {name: run(name, "-p", str(build)) for name in names}
        for name in names:
            if not findings.get(name):
                stamps[name].touch()
        return "\n".join(filter(None, findings.values()))

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        yield from filter(None, pool.map(check, batches([name for name, stamp in stamps.items() if not stamp.exists()], ROOT / "build")))


def ruff(files: list[str]) -> list[str]:
    run = subprocess.run(
        [
            sys.executable,
            "-m",
            "ruff",
            "check",
            "--config",
            str(HERE / "ruff.toml"),
            "--no-cache",
            "--quiet",
            "--output-format",
            "concise",
            *files,
        ],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    return [] if run.returncode == 0 else [(run.stdout + run.stderr).strip()]


def is_test(name: str) -> bool:
    return re.search(r"(^|/)test_[^/]*$|_test\.py$", name) is not None


def mypy(files: list[str], build: pathlib.Path) -> list[str]:
    """Runs mypy once per directory, because modules in different directories may have the same name."""
    findings = []
    for folder in sorted({os.path.dirname(name) for name in files}):
        here = [name for name in files if os.path.dirname(name) == folder]
        modules = os.pathsep.join(str(ROOT / path) for path in dict.fromkeys(["e2e/lib", "e2e/interop/support", folder]))
        run = subprocess.run(
            [
                sys.executable,
                "-m",
                "mypy",
                "--config-file",
                str(HERE / "mypy.ini"),
                "--cache-dir",
                str(build / "tidy/mypy"),
                "--no-error-summary",
                *here,
            ],
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=False,
            env={**os.environ, "MYPYPATH": modules},
        )
        if run.returncode != 0:
            findings.append((run.stdout + run.stderr).strip())
    return findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("linter", choices=["clang-tidy", "ruff", "mypy"])
    parser.add_argument("--since", default=SINCE, help="skip files that existed at this commit")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/lint", help="build directory of the lint preset")
    parser.add_argument("--cache", type=pathlib.Path, default=ROOT / "build/tidy", help="cache directory for clang-tidy results")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args()
    files = new_files(ROOT, options.since)
    if options.linter == "clang-tidy":
        files = [name for name in files if name.endswith((".h", ".cc"))]
        findings: Iterable[str] = clang_tidy(files, options.build, options.cache, options.jobs) if files else []
    else:
        files = [name for name in files if name.endswith(".py")]
        if options.linter == "ruff":
            findings = ruff(files) if files else []
        else:
            files = [name for name in files if not is_test(name)]
            findings = mypy(files, options.build) if files else []
    code = 0
    for text in findings:
        print(text, flush=True)
        code = 1
    print(f"{len(files)} new files")
    return code


if __name__ == "__main__":
    sys.exit(main())
