#!/usr/bin/env python3
"""sbom.py VERSION TIME BUILD ARCHIVE IMAGES...: the bill of materials of a release, in CycloneDX's JSON.

It is made from the release's own files: the ARCHIVE of programs, and archives of container IMAGES, whose lists of Debian packages also
tell what the libraries in ARCHIVE are. BUILD is the tree that the programs were built in: it knows which packages are inside of them, as
static libraries or as headers. TIME is in seconds since 1970; the same input gives the same bytes.
"""
import dataclasses
import datetime
import functools
import hashlib
import json
import pathlib
import re
import subprocess
import sys
import tarfile
import urllib.parse
import uuid
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e/image"))
from archive import Image, content, read_images
from packages import dpkg_query, owners

Json = dict[str, Any]
LIST = "var/lib/dpkg/status.d/"
LICENSES = [{"license": {"id": "Apache-2.0"}}]
# Its headers have constants and structures alone, and its advisories are about the kernel.
NOT_INSIDE = "linux-libc-dev"
STANDALONE = {"fairlead": "standalone/fairlead", "etcd": "standalone/fairlead", "fairleadctl": "standalone/fairleadctl",
              "etcdctl": "standalone/fairleadctl", "etcdutl": "standalone/fairleadctl"}
# The source packages of all that these programs have not inside.
SHARED_OF_STANDALONE = {"glibc", "curl"}


@dataclasses.dataclass
class Part:
    """A file of the release: our programs in it, and the Debian packages that it has files of."""
    component: Json
    programs: dict[str, bytes]
    packages: set[str]  # their purls

    def reference(self, program: str) -> str:
        return f"{self.component['bom-ref']}#{program}"

    def described(self, version: str) -> Json:
        return self.component | {"components": [
            {"type": "application", "bom-ref": self.reference(name), "name": name, "version": version, "hashes": sha256(data),
             "licenses": LICENSES} for name, data in sorted(self.programs.items())]}


def sha256(data: bytes) -> list[Json]:
    return [{"alg": "SHA-256", "content": hashlib.sha256(data).hexdigest()}]


def fields(text: bytes) -> dict[str, str]:
    """Of a control file or of /etc/os-release."""
    return dict(re.findall(r'^([\w-]+)(?:: |=)"?(.*?)"?$', text.decode(), re.MULTILINE))


def quoted(word: str) -> str:
    return urllib.parse.quote(word, safe=":")


def package(control: dict[str, str], distro: str) -> Json:
    name, version = control["Package"], control["Version"]
    purl = f"pkg:deb/debian/{quoted(name)}@{quoted(version)}?arch={control['Architecture']}&distro={distro}"
    if source := re.fullmatch(r"(\S+)(?: \((.*)\))?", control.get("Source", "")):
        # Debian's security advisories are about source packages: without it a scanner would find nothing.
        purl += "&upstream=" + quoted("@".join(filter(None, source.groups())))
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}


def source_of(control: dict[str, str]) -> str:
    return control.get("Source", control["Package"]).partition(" ")[0]


def target_in_archive(name: str) -> str:
    """What the build calls a program of the ARCHIVE."""
    return STANDALONE.get(name, f"bin/{name}")


def inside(build: pathlib.Path, target: str, shared: set[str]) -> list[dict[str, str]]:
    """Control fields of the packages that were compiled into a program. Headers of shared libraries, whose source packages are given,
    are no parts of their own."""
    def ninja(*words: str) -> str:
        return subprocess.run(["ninja", "-C", build, "--quiet", "-t", *words], check=True, capture_output=True, text=True).stdout

    inputs = ninja("inputs", target).splitlines()
    headers = ninja("deps", *(name for name in inputs if name.endswith((".o", ".gch")))).split()
    files = {name for name in [*headers, *inputs] if name.startswith("/usr/include/") or re.fullmatch(r"/usr/lib/.*\.a", name)}
    controls = [fields(dpkg_query("--status", name).encode()) for name in sorted(set(owners(sorted(files)).values()))]
    return [control for control in controls if source_of(control) not in shared and control["Package"] != NOT_INSIDE]


class Packages:
    """Debian packages by their purls, and what they were built from."""

    def __init__(self, distro: str) -> None:
        self.distro = distro
        self.found: dict[str, Json] = {}
        self.sources: dict[str, str] = {}

    def add(self, control: dict[str, str]) -> str:
        described = package(control, self.distro)
        purl = str(described["purl"])
        self.found[purl], self.sources[purl] = described, source_of(control)
        return purl


def parts_of(version: str, archive: pathlib.Path, images: list[Image], packages: Packages) -> list[Part]:
    owner: dict[str, str] = {}  # purls by the names of libraries
    parts = []
    for image in images:
        here = set()
        for name in (name for name in image.files if name.startswith(LIST) and not name.endswith(".md5sums")):
            purl = packages.add(fields(image.files[name]))
            here.add(purl)
            owner |= {pathlib.PurePath(line).name: purl for line in image.files[f"{name}.md5sums"].decode().splitlines()}
        programs = {pathlib.PurePath(name).name: data for name, data in image.files.items() if name.startswith("usr/local/bin/")}
        name = pathlib.PurePath(image.names[0]).name.partition(":")[0]
        parts.append(Part({"type": "container", "bom-ref": f"image:{name}", "name": name, "version": version}, programs, here))
    component = {"type": "file", "bom-ref": archive.name, "name": archive.name, "hashes": sha256(archive.read_bytes())}
    with tarfile.open(archive) as tar:
        files = [member for member in tar if member.isfile()]
        folders = {member: pathlib.PurePath(member.name).parts[1:-1] for member in files}
        programs = {pathlib.PurePath(member.name).name: content(tar, member.name)
                    for member in files if folders[member] == () and member.mode & 0o100}
        libraries = {owner[pathlib.PurePath(member.name).name] for member in files if folders[member] == ("lib",)}
    return [Part(component, programs, libraries), *parts]


def bill(version: str, time: int, build: pathlib.Path, archive: pathlib.Path, images: list[Image]) -> Json:
    system = fields(images[0].files["usr/lib/os-release"])
    packages = Packages(f"{system['ID']}-{system['VERSION_ID']}")
    parts = parts_of(version, archive, images, packages)
    shared = set(packages.sources.values())

    @functools.cache
    def inside_of(target: str) -> list[str]:
        return sorted(map(packages.add, inside(build, target, SHARED_OF_STANDALONE if target in STANDALONE.values() else shared)))

    needs = {"release": [part.component["bom-ref"] for part in parts]}
    for part in parts:
        needs[part.component["bom-ref"]] = sorted(part.packages)
        for name in sorted(part.programs):
            needs[part.reference(name)] = inside_of(target_in_archive(name) if part is parts[0] else f"bin/{name}")
    body: Json = {
        "metadata": {
            "timestamp": datetime.datetime.fromtimestamp(time, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
            "component": {"type": "application", "bom-ref": "release", "name": "fairlead", "version": version, "licenses": LICENSES},
        },
        "components": [part.described(version) for part in parts] + [packages.found[purl] for purl in sorted(packages.found)],
        "dependencies": [{"ref": name, "dependsOn": on} for name, on in needs.items()],
    }
    number = uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(body))
    return {"$schema": "http://cyclonedx.org/schema/bom-1.6.schema.json", "bomFormat": "CycloneDX", "specVersion": "1.6",
            "serialNumber": f"urn:uuid:{number}", "version": 1, **body}


def main() -> None:
    version, time, build, archive, *paths = sys.argv[1:]
    images = [image for path in paths for image in read_images(pathlib.Path(path))]
    print(json.dumps(bill(version, int(time), pathlib.Path(build), pathlib.Path(archive), images), indent=2))


if __name__ == "__main__":
    main()
