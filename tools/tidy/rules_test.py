"""Tests of rules.py."""
from rules import HEADING, findings


def page(*cells):
    return HEADING + "\n\n| area | rule | test |\n|---|---|---|\n" + "\n".join(f"| a | r{i} | {c} |" for i, c in enumerate(cells))


def test_finds():
    rows, found = findings(page("nothing", "`none/x.sh`", "K `Lost`, `Kept`", "`Kept*`; E `TestTheirs*`"),
                           lambda name: False, "TEST(K, KeptForEver)")
    assert 4 == rows
    assert ["r0: no test", "r1: there is no none/x.sh", "r2: there is no test 'Lost'"] == found


def test_accepts_a_valid_page():
    assert (2, []) == findings(page("G", "[flags](flags.md)"), lambda name: True, "")
    assert 1 == len(findings("", None, "")[1])
