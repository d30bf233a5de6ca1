"""The images in $IMAGE_DIR list their Debian packages, in the versions that are installed on this machine.

The test identifies a file's package by Debian's checksums, independently of packages.py. If $AS_INSTALLED is not empty, a file that was
modified on this machine causes only a warning. That is acceptable for a test run, but not for a release.
"""

import hashlib
import os
import pathlib
import re
import subprocess

import pytest
from archive import read_images
from harness import ROOT

LIST = "var/lib/dpkg/status.d/"
FROM_DEBIAN = re.compile(r"\.so(\.[0-9.]+)?$|^usr/bin/")


def md5(data):
    return hashlib.md5(data).hexdigest()


def installed(package, architecture):
    """Returns the installed version and the package's files by checksum."""
    version = subprocess.run(
        ["dpkg-query", "-W", "-f", "${Version}", f"{package}:{architecture}"], check=True, capture_output=True, text=True
    )
    info = pathlib.Path("/var/lib/dpkg/info")
    file = next(file for file in (info / f"{package}:{architecture}.md5sums", info / f"{package}.md5sums") if file.exists())
    return version.stdout, dict(line.split(maxsplit=1) for line in file.read_text().splitlines())


def changed_here(sums):
    """Returns the current checksums of the libraries and programs that were modified after installation."""
    paths = [pathlib.Path("/", name) for name in sums.values() if FROM_DEBIAN.search(name)]
    return {md5(path.read_bytes()) for path in paths if path.is_file()} - sums.keys()


def findings(files, as_installed):
    owner, changed = {}, {}
    for name, data in files.items():
        if not name.startswith(LIST) or name.endswith(".md5sums"):
            continue
        fields = dict(re.findall(r"^([\w-]+): (.*)$", data.decode(), re.MULTILINE))
        package = fields["Package"]
        version, sums = installed(package, fields["Architecture"])
        if name != LIST + package or fields["Version"] != version:
            yield f"{name} is about {package} {fields['Version']}, and {version} is installed"
        owner |= dict.fromkeys(sums, package)
        changed |= dict.fromkeys(changed_here(sums), package)
        listed = [line.split() for line in files[f"{name}.md5sums"].decode().splitlines()]
        if not listed:
            yield f"{package} is listed without a file"
        yield from (f"{package}: {file} has a different checksum" for digest, file in listed if md5(files.get(file, b"")) != digest)
    libraries = [name for name in files if FROM_DEBIAN.search(name)]
    if not libraries:
        yield "there is no library"
    for name in libraries:
        package = owner.get(md5(files[name]))
        if not package and (package := changed.get(md5(files[name]))):
            text = f"{name} was changed on this machine: see dpkg --verify {package}"
            if as_installed:
                print(f"warning: {text}")
            else:
                yield text
        if not package:
            yield f"{name} is from no listed package"
        elif name not in files[f"{LIST}{package}.md5sums"].decode():
            yield f"{name} is not among the files of {package}"


@pytest.mark.parametrize(
    "name", ["fairlead", "fairlead-operator", *(pytest.param(name, marks=pytest.mark.long) for name in ("etcd", "fairlead-bitnami"))]
)
def test_image_lists_its_packages(name):
    for image in read_images(ROOT / os.environ.get("IMAGE_DIR", "build/images") / f"{name}.tar"):
        errors = list(findings(image.files, bool(os.environ.get("AS_INSTALLED"))))
        assert not errors, "\n".join(errors)
