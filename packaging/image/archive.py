"""Reads container images from archives such as `docker save` writes; mkimage.py writes them."""

import dataclasses
import io
import json
import pathlib
import tarfile


@dataclasses.dataclass
class Image:
    names: list[str]  # REPOSITORY:TAG
    architecture: str
    files: dict[str, bytes]  # regular files only, by path without the leading /


def content(archive: tarfile.TarFile, name: str | tarfile.TarInfo) -> bytes:
    file = archive.extractfile(name)
    assert file, name
    return file.read()


def read_images(path: pathlib.Path) -> list[Image]:
    """Reads all images of a plain or compressed archive."""
    images = []
    with tarfile.open(path) as archive:
        for entry in json.loads(content(archive, "manifest.json")):
            files = {}
            for layer in entry["Layers"]:
                with tarfile.open(fileobj=io.BytesIO(content(archive, layer))) as tar:
                    files.update({member.name: content(tar, member) for member in tar if member.isfile()})
            images.append(Image(entry["RepoTags"], json.loads(content(archive, entry["Config"]))["architecture"], files))
    return images
