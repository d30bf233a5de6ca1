#!/usr/bin/env python3
"""sbom.py VERSION TIME BUILD ARCHIVE IMAGES...: prints the software bill of materials (SBOM) of a release as CycloneDX JSON.

The inputs are the release ARCHIVE and the archives of the container IMAGES. The images' dpkg databases also identify the libraries in
ARCHIVE. The BUILD directory identifies the packages that were compiled in as static libraries or headers. TIME is a Unix timestamp.
The output is reproducible.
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
DPKG_STATUS_DIR = "var/lib/dpkg/status.d/"
LICENSES = [{"license": {"id": "Apache-2.0"}}]
# This package contains only constants and structures, and its security advisories concern the kernel.
KERNEL_HEADERS = "linux-libc-dev"
STANDALONE = {"fairlead": "standalone/fairlead", "etcd": "standalone/fairlead", "fairleadctl": "standalone/fairleadctl",
              "etcdctl": "standalone/fairleadctl", "etcdutl": "standalone/fairleadctl"}
# The standalone programs load the libraries of these source packages dynamically.
DYNAMIC_SOURCES = {"glibc", "curl"}


@dataclasses.dataclass
class Artifact:
    """A release artifact, with the Fairlead programs and Debian packages that it contains."""
    component: Json
    programs: dict[str, bytes]
    packages: set[str]  # package URLs (purls)

    def reference(self, program: str) -> str:
        return f"{self.component['bom-ref']}#{program}"

    def to_component(self, version: str) -> Json:
        return self.component | {"components": [
            {"type": "application", "bom-ref": self.reference(name), "name": name, "version": version, "hashes": sha256(data),
             "licenses": LICENSES} for name, data in sorted(self.programs.items())]}


def sha256(data: bytes) -> list[Json]:
    return [{"alg": "SHA-256", "content": hashlib.sha256(data).hexdigest()}]


def fields(text: bytes) -> dict[str, str]:
    """Parses a Debian control file or /etc/os-release."""
    return dict(re.findall(r'^([\w-]+)(?:: |=)"?(.*?)"?$', text.decode(), re.MULTILINE))


def quoted(word: str) -> str:
    return urllib.parse.quote(word, safe=":")


def package(control: dict[str, str], distro: str) -> Json:
    name, version = control["Package"], control["Version"]
    purl = f"pkg:deb/debian/{quoted(name)}@{quoted(version)}?arch={control['Architecture']}&distro={distro}"
    if source := re.fullmatch(r"(\S+)(?: \((.*)\))?", control.get("Source", "")):
        # Scanners need the source package, because Debian's security advisories refer to it.
        purl += "&upstream=" + quoted("@".join(filter(None, source.groups())))
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}


def source_of(control: dict[str, str]) -> str:
    return control.get("Source", control["Package"]).partition(" ")[0]


def target_in_archive(name: str) -> str:
    """Returns the build target of a program in the release archive."""
    return STANDALONE.get(name, f"bin/{name}")


def compiled_in_packages(build: pathlib.Path, target: str, shared: set[str]) -> list[dict[str, str]]:
    """Returns the control fields of the packages compiled into a program, except those built from the `shared` source packages."""
    def ninja(*args: str) -> str:
        return subprocess.run(["ninja", "-C", build, "--quiet", "-t", *args], check=True, capture_output=True, text=True).stdout

    inputs = ninja("inputs", target).splitlines()
    headers = ninja("deps", *(name for name in inputs if name.endswith((".o", ".gch")))).split()
    files = {name for name in [*headers, *inputs] if name.startswith("/usr/include/") or re.fullmatch(r"/usr/lib/.*\.a", name)}
    controls = [fields(dpkg_query("--status", name).encode()) for name in sorted(set(owners(sorted(files)).values()))]
    return [control for control in controls if source_of(control) not in shared and control["Package"] != KERNEL_HEADERS]


class Packages:
    """Indexes Debian packages and their source packages by purl."""

    def __init__(self, distro: str) -> None:
        self.distro = distro
        self.found: dict[str, Json] = {}
        self.sources: dict[str, str] = {}

    def add(self, control: dict[str, str]) -> str:
        component = package(control, self.distro)
        purl = str(component["purl"])
        self.found[purl], self.sources[purl] = component, source_of(control)
        return purl


def read_artifacts(version: str, archive: pathlib.Path, images: list[Image], packages: Packages) -> list[Artifact]:
    owner: dict[str, str] = {}  # maps library file names to purls
    parts = []
    for image in images:
        purls = set()
        for name in (name for name in image.files if name.startswith(DPKG_STATUS_DIR) and not name.endswith(".md5sums")):
            purl = packages.add(fields(image.files[name]))
            purls.add(purl)
            owner |= {pathlib.PurePath(line).name: purl for line in image.files[f"{name}.md5sums"].decode().splitlines()}
        programs = {pathlib.PurePath(name).name: data for name, data in image.files.items() if name.startswith("usr/local/bin/")}
        name = pathlib.PurePath(image.names[0]).name.partition(":")[0]
        parts.append(Artifact({"type": "container", "bom-ref": f"image:{name}", "name": name, "version": version}, programs, purls))
    component = {"type": "file", "bom-ref": archive.name, "name": archive.name, "hashes": sha256(archive.read_bytes())}
    with tarfile.open(archive) as tar:
        files = [member for member in tar if member.isfile()]
        folders = {member: pathlib.PurePath(member.name).parts[1:-1] for member in files}
        programs = {pathlib.PurePath(member.name).name: content(tar, member.name)
                    for member in files if folders[member] == () and member.mode & 0o100}
        libraries = {owner[pathlib.PurePath(member.name).name] for member in files if folders[member] == ("lib",)}
    return [Artifact(component, programs, libraries), *parts]


def build_sbom(version: str, time: int, build: pathlib.Path, archive: pathlib.Path, images: list[Image]) -> Json:
    system = fields(images[0].files["usr/lib/os-release"])
    packages = Packages(f"{system['ID']}-{system['VERSION_ID']}")
    parts = read_artifacts(version, archive, images, packages)
    shared = set(packages.sources.values())

    @functools.cache
    def compiled_in_purls(target: str) -> list[str]:
        return sorted(map(packages.add, compiled_in_packages(build, target, DYNAMIC_SOURCES if target in STANDALONE.values() else shared)))

    needs = {"release": [part.component["bom-ref"] for part in parts]}
    for part in parts:
        needs[part.component["bom-ref"]] = sorted(part.packages)
        for name in sorted(part.programs):
            needs[part.reference(name)] = compiled_in_purls(target_in_archive(name) if part is parts[0] else f"bin/{name}")
    body: Json = {
        "metadata": {
            "timestamp": datetime.datetime.fromtimestamp(time, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
            "component": {"type": "application", "bom-ref": "release", "name": "fairlead", "version": version, "licenses": LICENSES},
        },
        "components": [part.to_component(version) for part in parts] + [packages.found[purl] for purl in sorted(packages.found)],
        "dependencies": [{"ref": name, "dependsOn": on} for name, on in needs.items()],
    }
    number = uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(body))
    return {"$schema": "http://cyclonedx.org/schema/bom-1.6.schema.json", "bomFormat": "CycloneDX", "specVersion": "1.6",
            "serialNumber": f"urn:uuid:{number}", "version": 1, **body}


def main() -> None:
    version, time, build, archive, *paths = sys.argv[1:]
    images = [image for path in paths for image in read_images(pathlib.Path(path))]
    print(json.dumps(build_sbom(version, int(time), pathlib.Path(build), pathlib.Path(archive), images), indent=2))


if __name__ == "__main__":
    main()
