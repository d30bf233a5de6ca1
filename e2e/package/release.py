"""The release in build/package, and a registry to push it to."""

import json
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from harness import ROOT, Json, Process, free_port, run

RELEASE = ROOT / "build/package"
DEBS = {deb.stem.split("_")[2]: deb for deb in sorted(RELEASE.glob("*.deb"))}
CPUS = {"amd64": "x86_64", "arm64": "aarch64"}
NATIVE = next(arch for arch, cpu in CPUS.items() if cpu == os.uname().machine)
assert NATIVE in DEBS, "run ./dev package first"
VERSION = DEBS[NATIVE].stem.split("_")[1]
IMAGES = RELEASE / f"fairlead-{VERSION}-images.tar.gz"
NAMES = "fairlead", "fairlead-operator"  # of images and charts
ETCD_VERSION = (ROOT / "base/version.h").read_text().partition('kEtcdVersion = "')[2].partition('"')[0]
TAGS = dict.fromkeys((*NAMES, "fairlead-bitnami"), VERSION) | {"etcd": f"{ETCD_VERSION}-fairlead.{VERSION}"}  # of all images


def unpack_archive(directory: Path, arch: str = NATIVE) -> Path:
    name = f"fairlead-{VERSION}-linux-{arch}"
    run("tar", "-C", directory, "-xzf", RELEASE / f"{name}.tar.gz")
    return directory / name


def start_registry(work: Path, *, address: str = "", prefix: Sequence[str] = (), tls: Json | None = None, auth: Json | None = None) -> str:
    """Returns its address. Registries with the same `work` have the same contents."""
    address = address or f"127.0.0.1:{free_port()}"
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(work / "registry")}},
        "http": {"addr": address, "tls": tls or {}},
        "auth": auth or {},
    }
    (work / "registry.yaml").write_text(json.dumps(config))
    Process(work / "registry.log", *prefix, "docker-registry", "serve", work / "registry.yaml").spawn().wait_for_log("listening on")
    return address


def push(*args: str, **options: Any) -> subprocess.CompletedProcess[str]:
    return run(ROOT / "dev", "package", "push", *args, timeout=300, **options)
