#!/usr/bin/env python3
"""licenses.py BUILD DIRECTORY TARGET...: finds the Debian packages that were compiled into programs, as static libraries or headers.

It writes the licences for the static programs to DIRECTORY, and prints the packages' control fields by target as JSON, for sbom.py.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parent / "image"))
from packages import Package, copy_licenses, fields, owners, source_of

# The kernel's headers have only constants and structures, and their security advisories concern the kernel.
# The code of curl comes from FAIRLEAD_CURL_ARCHIVE or from a shared library.
HEADERS_ONLY = ("linux-libc-dev", "libcurl4-openssl-dev")
NOTICE = """\
The programs are statically linked with the libraries whose licences are in this directory. The server also contains
the JavaScript libraries of its web console, and serves their licences at /ui/licenses.txt.

glibc and libxcrypt are under the GNU LGPL 2.1 (common-licenses/LGPL-2.1). To link the programs with a modified version, install it and
run `./dev package` in Fairlead's source, at the commit that `fairlead --version` prints.

`apt-get source NAME=VERSION` downloads the source of each library:

"""


def compiled_in(build: Path, target: str) -> set[Package]:
    def ninja(*args: str) -> list[str]:
        text = subprocess.run(["ninja", "-C", build, "--quiet", "-t", *args], check=True, capture_output=True, text=True).stdout
        return [line.strip(" '") for line in text.splitlines()]

    cache = dict(re.findall(r"^(\w+):\w+=(.+)$", (build / "CMakeCache.txt").read_text(), re.MULTILINE))
    inputs = ninja("inputs", target)
    headers = {line for line in ninja("deps", *(name for name in inputs if name.endswith((".o", ".gch")))) if "#deps" not in line}
    files = {(build / name).resolve() for name in [*headers, *(name for name in inputs if name.endswith(".a"))]}
    curl = Path(cache["FAIRLEAD_CURL_ARCHIVE"]).resolve()
    found = owners(files, [Path(cache["CMAKE_SYSROOT"])] if "CMAKE_SYSROOT" in cache else [])
    if curl in files:
        found[curl] = Package("curl", curl.with_name("control").read_text(), curl.with_name("copyright"))
    own = {build.resolve(), Path(cache["CMAKE_HOME_DIRECTORY"]).resolve()}
    if unknown := [file for file in files - found.keys() if own.isdisjoint([file, *file.parents])]:
        sys.exit(f"{min(unknown)} is from no Debian package, so the SBOM would be incomplete")
    return {package for package in found.values() if not package.name.startswith(HEADERS_ONLY)}


def main() -> None:
    build, directory = map(Path, sys.argv[1:3])
    packages = {target: sorted(compiled_in(build, target)) for target in sys.argv[3:]}
    static = {package for target in packages if target.startswith("static/") for package in packages[target]}
    copy_licenses(sorted(static), directory)
    sources = {source_of(fields(package.control)) for package in static}
    (directory / "README").write_text(NOTICE + "".join(f"    {name}={version}\n" for name, version in sorted(sources)))
    print(json.dumps({target: [fields(package.control) for package in found] for target, found in packages.items()}))


if __name__ == "__main__":
    main()
