"""Locations of the programs that tests run. Environment variables override the directories that ./dev uses."""

import functools
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("FAIRLEAD_BIN", ROOT / "build/bin")).absolute()
FAIRLEAD = BIN / "fairlead"
FAIRLEADCTL = BIN / "fairleadctl"
RELEASES = sorted(path.parent.name for path in ROOT.glob("e2e/released/*/promises.txt"))


@functools.cache
def from_dev(script: str) -> Path:
    """Runs functions of ./dev, which build a missing program, and returns the path that they print."""
    prelude = 'root=$0; for name in common setup go release; do . "$root/tools/dev/$name.sh"; done; '
    return Path(subprocess.check_output(["bash", "-ec", prelude + script, ROOT], text=True).strip())


def go_program(module: str, name: str) -> Path:
    """A program of a module in tools/dev/go.sh. The variable is named after the module, such as VERSITYGW_BIN."""
    return Path(os.environ.get(f"{module.upper()}_BIN") or from_dev(f"go_programs {module} >&2; module_dir {module}"), name)


def etcd(name: str = "etcd", version: str = "3.7") -> Path:
    """etcd, etcdctl or etcdutl. The variables are ETCD_BIN for 3.7, ETCD36_BIN, ETCD35_BIN and ETCD34_BIN."""
    if version == "3.4":
        unpack = 'dir=$cache_dir/debian-etcd-3.4; unpack_packages "$dir" etcd-server etcd-client >&2; echo "$dir/usr/bin"'
        return Path(os.environ.get("ETCD34_BIN") or from_dev(unpack), name)
    return go_program({"3.5": "etcd35", "3.6": "etcd36", "3.7": "etcd"}[version], name)


def release(commit: str, name: str = "fairlead") -> Path:
    """A program of an earlier Fairlead release."""
    return from_dev(f"release_programs {commit} {name} >&2; release_bin_dir {commit}") / name
