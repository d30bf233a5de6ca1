#!/usr/bin/env python3
"""licenses.py BUILD TREE LIBRARY...: writes the licences of the Debian packages in the release archive to TREE/licenses.

It covers the package of each shared LIBRARY, and the packages compiled into the programs in TREE according to the BUILD directory.
"""
import pathlib
import re
import shutil
import sys

import sbom

COMMON = pathlib.Path("/usr/share/common-licenses")


def main() -> None:
    build, tree = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])
    names = {owner.partition(":")[0] for owner in sbom.owners(sys.argv[3:]).values()}
    for target in {sbom.target_in_archive(file.name) for file in tree.iterdir() if file.is_file() and file.stat().st_mode & 0o100}:
        names |= {control["Package"] for control in sbom.compiled_in_packages(build, target, sbom.DYNAMIC_SOURCES)}
    folder = tree / "licenses"
    (folder / COMMON.name).mkdir(parents=True)
    for name in names:
        text = pathlib.Path("/usr/share/doc", name, "copyright").read_bytes()
        (folder / f"{name}.copyright").write_bytes(text)
        # Debian's files refer to the long licences instead of quoting them.
        for common in re.findall(r"common-licenses/([\w.-]*\w)", text.decode(errors="replace")):
            if (COMMON / common).exists():
                shutil.copyfile(COMMON / common, folder / COMMON.name / common)


if __name__ == "__main__":
    main()
