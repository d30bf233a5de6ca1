#!/usr/bin/env python3
"""Lists the C++ and Python files that are not formatted, or formats them with --write.

It covers the same files as the linters (see new_files.py). ruff must be installed for this interpreter; ./dev provides it.
"""

import argparse
import concurrent.futures
import hashlib
import os
import pathlib
import subprocess
import sys

import new_files

# Versions of clang-format disagree on some lines, so every machine must use the same one.
CLANG_FORMAT = "clang-format-22"


def formatted(path: pathlib.Path) -> bytes:
    if path.suffix == ".py":
        config = new_files.HERE / "ruff.toml"
        command = [sys.executable, "-m", "ruff", "format", "--no-cache", f"--config={config}", f"--stdin-filename={path}"]
    else:
        command = [CLANG_FORMAT, f"--style=file:{new_files.ROOT / '.clang-format'}", f"--assume-filename={path}"]
    return subprocess.run(command, input=path.read_bytes(), stdout=subprocess.PIPE, check=True).stdout


def fingerprints(root: pathlib.Path, names: list[str]) -> dict[str, str]:
    """Returns a hash of everything that decides how each file is formatted."""
    settings = subprocess.check_output([CLANG_FORMAT, "--version"]) + subprocess.check_output([sys.executable, "-m", "ruff", "--version"])
    settings += (new_files.ROOT / ".clang-format").read_bytes() + (new_files.HERE / "ruff.toml").read_bytes()
    return {name: hashlib.sha256(settings + name.encode() + b"\0" + (root / name).read_bytes()).hexdigest() for name in names}


def changes(root: pathlib.Path, since: str, cache: pathlib.Path | None) -> dict[str, bytes]:
    """Returns the formatted content of each covered file that differs from it. `cache` lists the files that passed last time."""
    hashes = fingerprints(root, [name for name in new_files.new_files(root, since) if name.endswith((".h", ".cc", ".py"))])
    passed = set(cache.read_text().split()) if cache and cache.exists() else set()
    names = [name for name in hashes if hashes[name] not in passed]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        contents = pool.map(formatted, [root / name for name in names])
        found = {name: content for name, content in zip(names, contents, strict=True) if content != (root / name).read_bytes()}
    if cache:
        cache.write_text("\n".join(hashes[name] for name in hashes if name not in found))
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="rewrite the files instead of listing them")
    parser.add_argument("--root", type=pathlib.Path, default=new_files.ROOT, help="the repository")
    parser.add_argument("--since", default=new_files.SINCE, help="skip files that existed at this commit")
    parser.add_argument("--cache", type=pathlib.Path, help="a file that records which files are formatted")
    options = parser.parse_args()
    found = changes(options.root, options.since, options.cache)
    for name, content in found.items():
        if options.write:
            (options.root / name).write_bytes(content)
        print(f"{name}: {'formatted' if options.write else 'not formatted; run ./dev fmt'}")
    print(f"{len(found)} files {'changed' if options.write else 'need formatting'}")
    return 1 if found and not options.write else 0


if __name__ == "__main__":
    sys.exit(main())
