#!/usr/bin/env python3
"""What ccache keeps of a precompiled header serves every checkout with that header, and no other."""
import os
import pathlib
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(small LANGUAGES CXX)
include("{root}/cmake/Fairlead.cmake")
fairlead_library(small SOURCES one.cc)
fairlead_precompile(small one.h)
"""


class PrecompileTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.environment = {**os.environ, "CCACHE_DIR": str(self.folder / "cache")}

    def build(self, name, comment, body):
        checkout = self.folder / name
        checkout.mkdir()
        (checkout / "CMakeLists.txt").write_text(PROJECT.format(root=ROOT))
        (checkout / "CMakePresets.json").write_text((ROOT / "CMakePresets.json").read_text())
        (checkout / "one.h").write_text(f"#pragma once\nstruct One {{}};  // {comment}\n")
        (checkout / "one.cc").write_text(f'#include "one.h"\nint one() {{ return {body}; }}\n')
        for file in checkout.iterdir():
            os.utime(file, (1, 1))  # ccache does not trust a file of this very second
        for command in (["cmake", "--preset", "release", "-DFAIRLEAD_PRECOMPILE=ON"], ["cmake", "--build", "build"]):
            done = subprocess.run(command, cwd=checkout, env=self.environment, text=True, capture_output=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def hits(self):
        counters = subprocess.run(["ccache", "--print-stats"], env=self.environment, text=True, capture_output=True)
        return int(dict(line.split("\t") for line in counters.stdout.splitlines())["direct_cache_hit"])

    def test_a_checkout_takes_what_another_one_compiled(self):
        self.build("first", "same", 1)
        self.build("second", "same", 1)
        self.assertEqual(self.hits(), 2)

    def test_an_edited_comment_is_another_header(self):
        self.build("first", "old comment", 1)
        self.build("second", "new comment", 2)


if __name__ == "__main__":
    unittest.main()
