#!/usr/bin/env python3
"""sbom.py VERSION TIME RELEASE WORK: prints the software bill of materials (SBOM) of the directory RELEASE as CycloneDX JSON.

The images list the packages of their shared libraries. WORK/ARCH/packages.json, from licenses.py, lists those that were compiled in.
TIME is a Unix timestamp. The output is reproducible.
"""

import datetime
import hashlib
import json
import re
import sys
import tarfile
import urllib.parse
import uuid
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parent / "image"))
from archive import Image, content, read_images
from packages import fields, source_of

Json = dict[str, Any]
Controls = list[dict[str, str]]
DPKG_STATUS_DIR = "var/lib/dpkg/status.d/"
CONSOLE_LOCK_FILE = Path(__file__).resolve().parents[1] / "server/console/web/package-lock.json"
LICENSES = [{"license": {"id": "Apache-2.0"}}]
ALIASES = {"etcd": "fairlead", "etcdctl": "fairleadctl", "etcdutl": "fairleadctl"}


def sha256(data: bytes) -> list[Json]:
    return [{"alg": "SHA-256", "content": hashlib.sha256(data).hexdigest()}]


def quoted(word: str) -> str:
    return urllib.parse.quote(word, safe=":")


class Sbom:
    def __init__(self, version: str, system: dict[str, str]) -> None:
        self.version, self.system = version, system
        self.components: dict[str, Json] = {}
        self.dependencies: dict[str, list[str]] = {"release": []}

    def add_package(self, control: dict[str, str]) -> str:
        """Returns the package URL."""
        name, version, vendor = control["Package"], control["Version"], self.system["ID"]
        distro = f"{vendor}-{self.system.get('VERSION_ID', 'unstable')}"
        purl = f"pkg:deb/{vendor}/{quoted(name)}@{quoted(version)}?arch={control['Architecture']}&distro={distro}"
        if source := re.fullmatch(r"(\S+)(?: \((.*)\))?", control.get("Source", "")):
            # Scanners need the source package, because Debian's security advisories refer to it.
            purl += "&upstream=" + quoted("@".join(filter(None, source.groups())))
        self.components[purl] = {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}
        return purl

    def add_console_packages(self) -> list[str]:
        """Returns the package URLs of the libraries that are bundled into the server."""
        purls = []
        for path, package in json.loads(CONSOLE_LOCK_FILE.read_text())["packages"].items():
            name = path.rpartition("node_modules/")[2]
            if name and not package.get("dev") and "esbuild" not in name:
                purls.append(purl := f"pkg:npm/{name}@{package['version']}")
                self.components[purl] = {
                    "type": "library",
                    "bom-ref": purl,
                    "name": name,
                    "version": package["version"],
                    "purl": purl,
                    "licenses": [{"expression": package["license"]}],
                }
        return purls

    def add_artifact(self, reference: str, component: Json, shared: Controls, programs: dict[str, tuple[bytes, Controls]]) -> None:
        self.components[reference] = component | {"bom-ref": reference, "components": []}
        self.dependencies["release"].append(reference)
        self.dependencies[reference] = sorted(map(self.add_package, shared))
        shared_sources = {source_of(control)[0] for control in shared}
        for name, (data, compiled_in) in sorted(programs.items()):
            self.components[reference]["components"].append(
                {
                    "type": "application",
                    "bom-ref": f"{reference}#{name}",
                    "name": name,
                    "version": self.version,
                    "hashes": sha256(data),
                    "licenses": LICENSES,
                }
            )
            self.dependencies[f"{reference}#{name}"] = sorted(
                {self.add_package(control) for control in compiled_in if source_of(control)[0] not in shared_sources}
            )
            if ALIASES.get(name, name) == "fairlead":
                self.dependencies[f"{reference}#{name}"] += self.add_console_packages()

    def add_file(self, file: Path, programs: dict[str, bytes], compiled_in: dict[str, Controls]) -> None:
        self.add_artifact(
            file.name,
            {"type": "file", "name": file.name, "hashes": sha256(file.read_bytes())},
            [],
            {name: (data, compiled_in[f"static/{ALIASES.get(name, name)}"]) for name, data in programs.items()},
        )

    def add_image(self, image: Image, compiled_in: dict[str, Controls]) -> None:
        name = Path(image.names[0]).name.partition(":")[0]
        shared = [
            fields(data.decode())
            for path, data in image.files.items()
            if path.startswith(DPKG_STATUS_DIR) and not path.endswith(".md5sums")
        ]
        programs = {
            Path(path).name: (data, compiled_in[path.removeprefix("usr/local/")])
            for path, data in image.files.items()
            if path.startswith("usr/local/bin/")
        }
        component = {"type": "container", "name": name, "version": self.version}
        self.add_artifact(f"image:{name}:{image.architecture}", component, shared, programs)

    def to_json(self, time: int) -> Json:
        release = {"type": "application", "bom-ref": "release", "name": "fairlead", "version": self.version, "licenses": LICENSES}
        body = {
            "metadata": {"timestamp": f"{datetime.datetime.fromtimestamp(time, datetime.UTC):%Y-%m-%dT%H:%M:%SZ}", "component": release},
            "components": [self.components[reference] for reference in sorted(self.components)],
            "dependencies": [{"ref": name, "dependsOn": on} for name, on in self.dependencies.items()],
        }
        return {
            "$schema": "http://cyclonedx.org/schema/bom-1.6.schema.json",
            "bomFormat": "CycloneDX",
            "specVersion": "1.6",
            "serialNumber": uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(body)).urn,
            "version": 1,
            **body,
        }


def main() -> None:
    version, time, release, work = sys.argv[1:]
    images = read_images(Path(release, f"fairlead-{version}-images.tar.gz"))
    sbom = Sbom(version, fields(images[0].files["usr/lib/os-release"].decode()))
    compiled_in = {image.architecture: json.loads(Path(work, image.architecture, "packages.json").read_text()) for image in images}
    for image in images:
        sbom.add_image(image, compiled_in[image.architecture])
    for arch, packages in compiled_in.items():
        for archive in (*Path(release).glob(f"etcd-v*-linux-{arch}-*.tar.gz"), Path(release, f"fairlead-{version}-linux-{arch}.tar.gz")):
            with tarfile.open(archive) as tar:
                programs = {
                    Path(member.name).name: content(tar, member)
                    for member in tar
                    if member.isfile() and member.mode & 0o100 and member.name.count("/") == 1
                }
            sbom.add_file(archive, programs, packages)
        without_aliases = {name: data for name, data in programs.items() if name not in ALIASES}
        sbom.add_file(Path(release, f"fairlead_{version}_{arch}.deb"), without_aliases, packages)
    for chart in sorted(Path(release).glob("*.tgz")):
        sbom.add_file(chart, {}, {})
    print(json.dumps(sbom.to_json(int(time)), indent=2))


if __name__ == "__main__":
    main()
