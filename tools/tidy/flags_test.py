"""Tests of flags.py."""
from flags import findings

FILES = {"a_test.sh": 'check "works well" x'}


def page(*rows):
    return "\n".join(f"| `--{name}` | `d\\|e` | {state} | text | {test} |" for name, state, test in rows)


def test_finds():
    _, found = findings(page(("a", "works", ""), ("b", "works", "none.sh: x"), ("c", "works", "a_test.sh: other"),
                             ("d", "works", "e2e/conformance: nothing")), FILES.get)
    assert ["--a: no test", "--b: there is no none.sh", "--c: a_test.sh has no test 'other'",
                      "--d: nothing is not a valid test name"] == found


def test_accepts_a_valid_page():
    rows, found = findings(page(("a", "works", "a_test.sh: works well"), ("b", "works", "e2e/conformance: TestX")), FILES.get)
    assert (2, []) == (rows, found)


def test_counts():
    many = [(f"f{i}", "not needed", "a_test.sh: works") for i in range(16)]
    assert "16 flags are not needed here, and at most 15 may be" in findings(page(*many), FILES.get)[1]
    assert ["the page has no rows"] == findings("", FILES.get)[1]
