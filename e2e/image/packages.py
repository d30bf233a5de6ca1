#!/usr/bin/env python3
"""packages.py ROOT FILE...: lists in an image's file system ROOT the Debian packages that its FILEs are from, as installed here.

Scanners for vulnerabilities read /var/lib/dpkg/status.d where an image has no package manager: a file NAME for each package, with its
control fields, and NAME.md5sums. As only some files of a package are in the image, only these have a sum.
"""
import hashlib
import pathlib
import re
import subprocess
import sys

FOLDER = "var/lib/dpkg/status.d"
# These files are generated when their package is configured, so dpkg does not list them.
GENERATED = {"/etc/ssl/certs/ca-certificates.crt": "ca-certificates"}
# dpkg adds these fields to the control fields when it installs a package.
OF_DPKG = re.compile(r"^(?:Status|Conffiles):.*\n(?: .*\n)*", re.MULTILINE)


def dpkg_query(*words: str) -> str:
    # --search fails if any of the names is unknown, so the exit code is ignored.
    return subprocess.run(["dpkg-query", *words], capture_output=True, text=True, check=False).stdout


def owners(files: list[str]) -> dict[str, str]:
    """Packages by file. A package may have been built with a file in /lib that is in /usr/lib today."""
    real = {file: str(pathlib.Path(file).resolve()) for file in files}
    names = {name for file in real.values() for name in (file, file.removeprefix("/usr"))}
    found = {}
    for line in dpkg_query("--search", *sorted(names)).splitlines():
        package, _, name = line.rpartition(": ")
        if name in names and not package.startswith("diversion "):
            found[name] = package
    result = {}
    for file, path in real.items():
        owner = GENERATED.get(file) or found.get(path) or found.get(path.removeprefix("/usr"))
        if not owner:
            sys.exit(f"{file} is from no Debian package, so no scanner would know it")
        result[file] = owner
    return result


def main() -> None:
    root = pathlib.Path(sys.argv[1]).resolve()
    sums: dict[str, list[str]] = {}
    for file, package in owners(sys.argv[2:]).items():
        path = root / file.lstrip("/")
        inside = (path.parent.resolve() / path.name).relative_to(root)  # not through links such as /lib
        sums.setdefault(package, []).append(f"{hashlib.md5(path.read_bytes()).hexdigest()}  {inside}\n")
    folder = root / FOLDER
    folder.mkdir(parents=True)
    for package, lines in sums.items():
        control = OF_DPKG.sub("", dpkg_query("--status", package))
        name = package.partition(":")[0]
        (folder / name).write_text(control)
        (folder / f"{name}.md5sums").write_text("".join(sorted(lines, key=lambda line: line.split()[1])))


if __name__ == "__main__":
    main()
