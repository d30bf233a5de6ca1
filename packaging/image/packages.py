"""Finds the Debian packages that files are from, on this machine or in a sysroot."""

import dataclasses
import functools
import re
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

HOST = Path("/")
COMMON_LICENSES = Path("/usr/share/common-licenses")
# These files are generated when their package is configured, so dpkg does not list them.
GENERATED = {"/etc/ssl/certs/ca-certificates.crt": "ca-certificates"}
# dpkg adds these fields to the control fields when it installs a package.
DPKG_FIELDS = re.compile(r"^(?:Status|Conffiles):.*\n(?: .*\n)*", re.MULTILINE)


def fields(text: str) -> dict[str, str]:
    """Parses a Debian control file or /etc/os-release."""
    return dict(re.findall(r'^([\w-]+)(?:: |=)"?(.*?)"?$', text, re.MULTILINE))


def source_of(control: dict[str, str]) -> tuple[str, str]:
    """Returns the name and version of the source package."""
    name, _, version = control.get("Source", control["Package"]).partition(" ")
    return name, version.strip("()") or control["Version"]


@dataclasses.dataclass(frozen=True, order=True)
class Package:
    name: str
    control: str
    copyright: Path


def dpkg_query(root: Path, *words: str) -> str:
    # --search fails if any of the names is unknown, so the exit code is ignored.
    return subprocess.run(["dpkg-query", f"--admindir={root / 'var/lib/dpkg'}", *words], capture_output=True, text=True).stdout


@functools.cache
def installed(root: Path, name_and_architecture: str) -> Package:
    name = name_and_architecture.partition(":")[0]
    control = DPKG_FIELDS.sub("", dpkg_query(root, "--status", name_and_architecture))
    return Package(name, control, root / "usr/share/doc" / name / "copyright")


def owners(files: Iterable[Path], sysroots: Sequence[Path] = ()) -> dict[Path, Package]:
    """Returns the package of each file that has one."""
    if not shutil.which("dpkg-query"):
        return {}
    result, remaining = {}, {file: file.resolve() for file in files}
    for root in [*(root.resolve() for root in sysroots), HOST]:
        paths = {file: f"/{remaining.pop(file).relative_to(root)}" for file in list(remaining) if remaining[file].is_relative_to(root)}
        # A package may list a file in /lib that is in /usr/lib.
        names = {name for path in paths.values() for name in (path, path.removeprefix("/usr"))}
        lines = [line.rpartition(": ") for line in dpkg_query(root, "--search", *names).splitlines()]
        found = {name: packages.split(", ")[0] for packages, _, name in lines if "diversion " not in packages} | GENERATED
        for file, path in paths.items():
            if (owner := found.get(path) or found.get(path.removeprefix("/usr"))) and installed(root, owner).control:
                result[file] = installed(root, owner)
    return result


def copy_licenses(packages: Iterable[Package], directory: Path) -> None:
    (directory / COMMON_LICENSES.name).mkdir(parents=True)
    for package in packages:
        shutil.copyfile(package.copyright, directory / f"{package.name}.copyright")
        # Debian's files refer to the long licences instead of quoting them.
        for name in re.findall(r"common-licenses/([\w.-]*\w)", package.copyright.read_text(errors="replace")):
            if (COMMON_LICENSES / name).exists():
                shutil.copyfile(COMMON_LICENSES / name, directory / COMMON_LICENSES.name / name)
