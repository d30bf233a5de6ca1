"""Tests that ccache shares a precompiled header between checkouts only if the header is identical."""

import os
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(small LANGUAGES CXX)
include("{root}/cmake/Fairlead.cmake")
fairlead_library(small SOURCES one.cc)
fairlead_precompile(small one.h)
"""


@pytest.fixture(autouse=True)
def empty_cache(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CCACHE_DIR", str(tmp_path / "cache"))


def build(name, comment, body):
    checkout = pathlib.Path(name)
    checkout.mkdir()
    (checkout / "CMakeLists.txt").write_text(PROJECT.format(root=ROOT))
    (checkout / "CMakePresets.json").write_text((ROOT / "CMakePresets.json").read_text())
    (checkout / "one.h").write_text(f"#pragma once\nstruct One {{}};  // {comment}\n")
    (checkout / "one.cc").write_text(f'#include "one.h"\nint one() {{ return {body}; }}\n')
    for file in checkout.iterdir():
        os.utime(file, (1, 1))  # ccache does not cache files modified in the current second
    for command in (["cmake", "--preset", "release", "-DFAIRLEAD_PRECOMPILE=ON"], ["cmake", "--build", "build"]):
        done = subprocess.run(command, cwd=checkout, text=True, capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr


def hits():
    counters = subprocess.run(["ccache", "--print-stats"], text=True, capture_output=True)
    return int(dict(line.split("\t") for line in counters.stdout.splitlines())["direct_cache_hit"])


def test_cache_is_shared_between_checkouts():
    build("first", "same", 1)
    build("second", "same", 1)
    assert hits() == 2


def test_an_edited_comment_invalidates_the_header():
    build("first", "old comment", 1)
    build("second", "new comment", 2)
