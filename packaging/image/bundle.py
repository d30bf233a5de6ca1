#!/usr/bin/env python3
"""bundle.py ARCHIVE...: joins archives from mkimage.py into multi-architecture images, on standard output. Each keeps its last TAG.

The result is a reproducible tar file of an OCI image layout. It also has the manifest.json that Podman and Docker's classic image store
read. That format has one image for each name, so there TAG is the first architecture in alphabetical order, and others are TAG-ARCH.
"""

import gzip
import hashlib
import io
import json
import sys
import tarfile
from typing import Any

from archive import content
from mkimage import entry

Json = dict[str, Any]
OCI = "application/vnd.oci.image."
INDEX, MANIFEST = OCI + "index.v1+json", OCI + "manifest.v1+json"


def document(media_type: str, **fields: Any) -> bytes:
    return json.dumps({"schemaVersion": 2, "mediaType": media_type, **fields}).encode()


def path_of(descriptor: Json) -> str:
    return "blobs/" + descriptor["digest"].replace(":", "/")


def bundle(paths: list[str]) -> dict[str, bytes]:
    files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}

    def blob(media_type: str, data: bytes) -> Json:
        descriptor = {"mediaType": media_type, "digest": f"sha256:{hashlib.sha256(data).hexdigest()}", "size": len(data)}
        files[path_of(descriptor)] = data
        return descriptor

    images: dict[str, dict[str, Json]] = {}  # by name and architecture
    for path in paths:
        with tarfile.open(path) as archive:
            (image,) = json.loads(content(archive, "manifest.json"))
            config = content(archive, image["Config"])
            layers = [blob(OCI + "layer.v1.tar+gzip", gzip.compress(content(archive, name), 4, mtime=0)) for name in image["Layers"]]
        variants = images.setdefault(image["RepoTags"][-1], {})
        variants[json.loads(config)["architecture"]] = {"config": blob(OCI + "config.v1+json", config), "layers": layers}

    indexes, classic = [], []
    for name, variants in sorted(images.items()):
        manifests = []
        for arch, image in sorted(variants.items()):
            manifests.append(blob(MANIFEST, document(MANIFEST, **image)) | {"platform": {"architecture": arch, "os": "linux"}})
            classic.append(
                {
                    "Config": path_of(image["config"]),
                    "Layers": [path_of(layer) for layer in image["layers"]],
                    "RepoTags": [name if arch == min(variants) else f"{name}-{arch}"],
                }
            )
        names = {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name}
        indexes.append(blob(INDEX, document(INDEX, manifests=manifests)) | {"annotations": names})
    return files | {"index.json": document(INDEX, manifests=indexes), "manifest.json": json.dumps(classic).encode()}


def main() -> None:
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as out:
        for name, data in sorted(bundle(sys.argv[1:]).items()):
            info = entry(name, 0o644)
            info.size = len(data)
            out.addfile(info, io.BytesIO(data))


if __name__ == "__main__":
    main()
