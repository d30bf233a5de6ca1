"""Tests of words.py."""

import words


def test_only_complete_words_match():
    assert list(words.check_text("a", "amend it\ngo online\nStart Anew.\n", set())) == ['a:3: instead of "Anew", write: again']


def test_only_old_lines_of_old_files_are_allowed(repo):
    repo.write("old.cc", "// starts anew\n")
    since = repo.commit()
    repo.write("old.cc", "  // starts anew\n// cannot go on\n")
    repo.write("new.cc", "// starts anew\n")
    assert [line.split(": ")[0] for line in words.check(repo.root, since, since)] == ["new.cc:1", "old.cc:2"]
