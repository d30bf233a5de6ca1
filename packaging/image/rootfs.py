#!/usr/bin/env python3
"""Writes the file system of an image, for ./dev image, ./dev package and the Dockerfile.

It has the programs, their shared libraries, CA certificates and the user nonroot, but no package manager. Only the image for
Bitnami's chart has a shell.
"""

import argparse
import hashlib
import os
import re
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

from packages import HOST, Package, copy_licenses, owners

USER = 65532
BITNAMI_USER = 1001
# What the scripts in packaging/bitnami and the chart use, and what helps to look around.
SHELL_TOOLS = "bash cat chmod chown cp date df du env head id ln ls mkdir mktemp mv realpath rm sleep sync tail timeout touch"
CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
SETTINGS = {
    "/etc/passwd": f"root:x:0:0:root:/:/sbin/nologin\nnonroot:x:{USER}:{USER}:nonroot:/:/sbin/nologin\n",
    "/etc/group": f"root:x:0:\nnonroot:x:{USER}:\n",
    "/etc/nsswitch.conf": "hosts: files dns\n",
}


class FileSystem:
    def __init__(self, out: Path, cpu: str, sysroots: list[Path]) -> None:
        self.out, self.cpu, self.sysroots = out, cpu, sysroots
        self.sources: dict[Path, Path] = {}  # maps third-party files in the image to their originals
        for name in ("bin", "lib", "lib64"):
            self.path(f"/usr/{name}").mkdir()
            self.path(name).symlink_to(f"usr/{name}")

    def path(self, name: str) -> Path:
        """Returns the real location of a path in the image, and creates its parent."""
        path = self.out / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        return path.parent.resolve() / path.name

    def find(self, name: str) -> Path:
        """Returns a file of the image's architecture."""
        for root in self.sysroots or [HOST]:
            for path in (root / name.lstrip("/"), root / name.removeprefix("/usr/").lstrip("/")):
                if path.exists():
                    return path
        sys.exit(f"the image needs {name}, which does not exist")

    def copy(self, source: Path, name: str, mode: int = 0o644) -> None:
        path = self.path(name)
        if path not in self.sources:
            shutil.copyfile(source, path)
            path.chmod(mode)
            self.sources[path] = source

    def add_libraries(self, program: Path, preload: str = "") -> None:
        variables = ["LD_TRACE_LOADED_OBJECTS=1", f"LD_PRELOAD={preload}"]  # as ldd does
        prefix = ["env", *variables]
        if self.cpu:
            # A tool such as bash needs the libraries that were unpacked with it.
            sysroot = next((root for root in self.sysroots if program.is_relative_to(root)), self.sysroots[0])
            prefix = [f"qemu-{self.cpu}", "-L", str(sysroot), "-E", ",".join(variables)]
        trace = subprocess.run([*prefix, str(program), "--help"], capture_output=True, text=True)
        libraries = dict(re.findall(r"^\t([^/\s]+) => (/.*) \(0x", trace.stdout, re.MULTILINE))
        if trace.returncode or "=> not found" in trace.stdout or (preload and preload not in libraries):
            sys.exit(f"a library of {program} is missing:\n{trace.stdout}{trace.stderr}")
        for name, source in libraries.items():
            # The loader always searches the directory of libc. The originals may be elsewhere, such as in a conda environment.
            self.copy(self.find(source), f"{Path(libraries['libc.so.6']).parent}/{name}", 0o755)
        for loader in re.findall(r"^\t(/\S*/ld-linux\S+)", trace.stdout, re.MULTILINE):
            self.copy(self.find(loader), loader, 0o755)

    def add_program(self, program: Path, *aliases: str) -> None:
        path = self.path(f"/usr/local/bin/{program.name}")
        subprocess.run([f"{self.cpu}-linux-gnu-strip" if self.cpu else "strip", "--strip-debug", "-o", path, program], check=True)
        path.chmod(0o755)
        for alias in aliases:
            path.with_name(alias).symlink_to(path.name)
        self.add_libraries(program, preload="libcurl.so.4")  # base/http/curl.cc loads it at run time.

    def add_tool(self, name: str) -> None:
        tool = self.find(f"/usr/bin/{name}")
        self.copy(tool, f"/usr/bin/{name}", 0o755)
        self.add_libraries(tool)

    def add_volume(self, name: str, user: int, group: int, mode: int) -> None:
        self.path(name).mkdir()
        self.path(name).chmod(mode)
        if os.getuid() == 0:  # The Dockerfile copies the owner; mkimage.py sets it.
            os.chown(self.path(name), user, group)

    def add_bitnami_layout(self) -> None:
        for name in SHELL_TOOLS.split():
            self.add_tool(name)
        self.path("/usr/bin/sh").symlink_to("bash")
        scripts = Path(__file__).resolve().parents[1] / "bitnami"
        for script in scripts.rglob("*.sh"):
            path = self.path(f"/opt/bitnami/scripts/{script.relative_to(scripts)}")
            shutil.copyfile(script, path)
            path.chmod(0o755)
        self.path("/opt/bitnami/etcd/bin").symlink_to("../../../usr/local/bin")
        self.path("/opt/bitnami/etcd/conf").mkdir()
        self.add_volume("/bitnami/etcd", BITNAMI_USER, 0, 0o775)  # OpenShift runs it as any user of group 0.

    def add_time_zones(self) -> None:
        zones = Path(os.environ.get("TZDIR", "/usr/share/zoneinfo"))
        for file in zones.rglob("*"):
            zone = str(file.relative_to(zones))
            if not zone[0].isupper():  # tables and variants
                continue
            if file.is_symlink():
                self.path(f"/usr/share/zoneinfo/{zone}").symlink_to(file.readlink())
            elif file.is_file():
                self.copy(file, f"/usr/share/zoneinfo/{zone}")

    def add_system_files(self) -> None:
        bundle = CA_BUNDLE if os.path.exists(CA_BUNDLE) else ssl.get_default_verify_paths().cafile
        self.copy(Path(bundle or sys.exit("no CA certificates were found; set SSL_CERT_FILE")), CA_BUNDLE)
        for name in filter(os.path.exists, ("/usr/lib/os-release", "/etc/debian_version")):  # for vulnerability scanners
            self.copy(Path(name), name)
        self.path("/etc/os-release").symlink_to("../usr/lib/os-release")
        for name, text in SETTINGS.items():
            self.path(name).write_text(text)
        self.path("/tmp").mkdir()
        self.path("/tmp").chmod(0o1777)

    def list_packages(self) -> None:
        """Writes the licences, and the control fields and checksums that scanners read in an image without a package manager."""
        packages = owners(self.sources.values(), self.sysroots)
        sums: dict[Package, str] = {}
        for path, source in sorted(self.sources.items()):
            if package := packages.get(source):
                sums[package] = sums.get(package, "") + f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(self.out)}\n"
            elif os.environ.get("FAIRLEAD_TOOLCHAIN", "apt") == "apt":
                sys.exit(f"{source} is from no Debian package, so vulnerability scanners would miss it")
        for package, text in sums.items():
            self.path(f"/var/lib/dpkg/status.d/{package.name}").write_text(package.control)
            self.path(f"/var/lib/dpkg/status.d/{package.name}.md5sums").write_text(text)
        copy_licenses((package for package in sums if package.copyright.exists()), self.path("/usr/share/doc/fairlead/licenses"))
        shutil.copyfile(Path(__file__).resolve().parents[2] / "LICENSE", self.path("/usr/share/doc/fairlead/LICENSE"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=["server", "operator", "etcd", "bitnami"])
    parser.add_argument("bin", type=Path, help="the directory of the programs")
    parser.add_argument("out", type=Path, help="the directory to replace")
    parser.add_argument("--cpu", default="", help="aarch64 or x86_64, if the programs are not for this machine")
    parser.add_argument("--sysroot", type=Path, action="append", default=[], help="unpacked packages for --cpu, libraries first")
    args = parser.parse_args()

    os.umask(0o022)
    shutil.rmtree(args.out, ignore_errors=True)
    image = FileSystem(args.out.resolve(), args.cpu, args.sysroot)
    if args.kind == "operator":
        image.add_program(args.bin / "fairlead-operator")
        image.add_time_zones()  # for the timeZone of a schedule
    else:
        image.add_program(args.bin / "fairlead", "etcd")
        image.add_program(args.bin / "fairleadctl", "etcdctl", "etcdutl")
    if args.kind == "server":
        image.add_tool("chown")  # for spec.storage.fixPermissions
        image.add_volume("/var/lib/fairlead", USER, USER, 0o700)
    elif args.kind == "etcd":
        for name in ("/var/etcd", "/var/lib/etcd"):
            image.path(name).mkdir()
    elif args.kind == "bitnami":
        image.add_bitnami_layout()
    image.add_system_files()
    image.list_packages()


if __name__ == "__main__":
    main()
