"""Tests the file selection and the result cache of new_files.py."""

import json

import new_files
import pytest

BODY = "".join(f"line {i} of a file that is long enough to be known again\n" for i in range(20))


@pytest.fixture
def since(repo):
    repo.write("old.cc", "int a;\n")
    repo.write("renamed.cc", BODY)
    repo.write(".gitignore", "build/\n")
    return repo.commit()


def test_a_moved_file_stays_old_when_it_is_rewritten(repo, since):
    repo.git("mv", "renamed.cc", "elsewhere.cc")
    repo.commit()
    repo.write("elsewhere.cc", "int rewritten;\n")
    repo.commit()
    assert new_files.new_files(repo.root, since) == []


def test_committed_staged_and_untracked_files_are_new(repo, since):
    repo.write("committed.cc", "int b;\n")
    repo.commit()
    repo.write("staged.py", "x = 1\n")
    repo.git("add", "staged.py")
    repo.write("dir/loose with a blank.h", "int c;\n")
    repo.write("build/made.cc", "int d;\n")
    assert new_files.new_files(repo.root, since) == ["committed.cc", "dir/loose with a blank.h", "staged.py"]


def test_changed_renamed_and_deleted_files_are_not(repo, since):
    repo.write("old.cc", "int changed;\n")
    repo.git("mv", "renamed.cc", "elsewhere.cc")
    repo.write("gone.cc", "int e;\n")
    repo.commit()
    (repo.root / "gone.cc").unlink()
    assert new_files.new_files(repo.root, since) == []


def test_shallow_clone_reports_the_fix(repo):
    with pytest.raises(SystemExit, match="git fetch --unshallow"):
        new_files.new_files(repo.root, "0123456789")


def test_cache_key_covers_all_inputs(repo):
    repo.write("a.cc", '#include "dir/a.h"\n#include "proto/kv.pb.h"\n')
    repo.write("dir/a.h", '#include "dir/b.h"\n')
    repo.write("dir/b.h", "int f;\n")
    repo.write("proto/kv.proto", "message A {}\n")

    def stamp(rules=b"rules"):
        return new_files.LintCache(repo.root, repo.root / "build/tidy", rules).stamp("a.cc")

    before = stamp()
    assert before == stamp()
    assert before != stamp(b"other rules")
    for name in ("a.cc", "dir/a.h", "dir/b.h", "proto/kv.proto"):
        with (repo.root / name).open("a") as file:
            file.write("// more\n")
        assert before != stamp(), name
        before = stamp()


def test_clang_is_not_given_the_precompiled_headers_of_gcc():
    commands = (new_files.ROOT / "build/lint/compile_commands.json").read_text()
    assert "cmake_pch" not in commands
    assert "/server/node/lessor.cc" in commands


def test_a_header_is_read_with_a_source_that_includes_it(repo):
    repo.write("a/a.h", "int a;\n")
    repo.write("a/b.h", "int b;\n")
    repo.write("a/a.cc", '#include "a/a.h"\n')
    assert new_files.included_headers(["a/a.h", "a/b.h", "a/a.cc"], repo.root) == {"a/a.h"}


def test_a_finding_in_a_batch_names_its_file_and_is_not_cached(repo, monkeypatch):
    repo.write(".clang-tidy", (new_files.ROOT / ".clang-tidy").read_text())
    monkeypatch.setattr(new_files, "ROOT", repo.root)
    repo.write("a/good.cc", "namespace n { int f(); }\n")
    repo.write("a/bad.cc", "namespace n { int g(); }\nusing n::g;\n")
    repo.write("build/a/a.unity/good.cc", '#include "a/good.cc"\n#include "a/bad.cc"\n')
    files, build = ["a/bad.cc", "a/good.cc"], repo.root / "build"
    entries = [{"directory": str(repo.root), "file": str(repo.root / name), "command": f"c++ -o a.o -c {name}"} for name in files]
    repo.write("build/compile_commands.json", json.dumps(entries))
    assert new_files.batches([*files, "b.cc"], build) == [files, ["b.cc"]]
    for _ in range(2):
        (finding,) = new_files.clang_tidy(files, build, build / "cache", 1)
        assert "a/bad.cc:2:" in finding and "misc-unused-using-decls" in finding


def test_tests_are_recognized_by_their_names():
    assert new_files.is_test("e2e/x/a_test.py") and new_files.is_test("test_a.py")
    assert not new_files.is_test("e2e/x/latest.py")
