"""A minimal CMake project with a copy of ./dev, and commands that run in it as a user other than root."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from harness import ROOT

USER = os.getuid() or 65534
# These tests must not install another conda environment, so they use the active one as a system toolchain.
USES_APT = os.environ.get("FAIRLEAD_TOOLCHAIN", "apt") == "apt"
TOOLCHAIN = {"PATH": os.defpath} if USES_APT else {"PATH": os.environ["PATH"], "FAIRLEAD_TOOLCHAIN": "system", "FAIRLEAD_PYTHON": "python3"}
# The tier and the command of each part of ./dev nightly.
PARTS = {
    name: (tier, command)
    for name, tier, command in re.findall(r'^  "([\w-]+) +(daily|release) +\S+ +(.*)"$', (ROOT / "tools/dev/parts.sh").read_text(), re.M)
}
PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(small LANGUAGES CXX)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(FAIRLEAD_UNITY ON)
find_package(Threads)
include(cmake/Fairlead.cmake)
fairlead_binary(small SOURCES src/main.cc src/code.cc)
"""


def create_project(tree: Path) -> Path:
    for name in ("tools/dev", "cmake", "packaging/image", "e2e/lib", "e2e/quickstart"):
        shutil.copytree(ROOT / name, tree / name)
    for name in ("dev", "CMakePresets.json", "pytest.ini", "conftest.py"):
        shutil.copy(ROOT / name, tree)
    (tree / "src").mkdir()
    (tree / "CMakeLists.txt").write_text(PROJECT)
    (tree / "src/main.cc").write_text("int code();\nint main() { return code(); }\n")
    (tree / "src/code.cc").write_text("int code() { return 7; }\n")
    for path in (tree, *tree.rglob("*")):
        os.chown(path, USER, -1)
    return tree


def run(tree: Path, script: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["bash", "-ec", script],
        cwd=tree,
        user=USER,
        capture_output=True,
        text=True,
        timeout=600,
        env={"HOME": str(tree), "TMPDIR": str(tree), "root": str(tree), **TOOLCHAIN},
    )


def error_of(tree: Path, script: str) -> str:
    result = run(tree, script)
    assert result.returncode != 0, result
    return result.stderr
