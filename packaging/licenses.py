#!/usr/bin/env python3
"""licenses.py BUILD TREE LIBRARY...: writes TREE/licenses, the licences of the Debian packages that the release archive has parts of.

These are the packages of the shared LIBRARYs, and those that were compiled into the programs of TREE, which BUILD knows.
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
        names |= {control["Package"] for control in sbom.inside(build, target, sbom.SHARED_OF_STANDALONE)}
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
