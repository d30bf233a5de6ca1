"""Tests of flags.py."""

from flags import findings

FILES = {"a_test.sh": 'check "works well" x'}


def page(*names, state="works"):
    return "\n".join(f"| `--{name}` | `d\\|e` | {state} | Text. |" for name in names)


def table(**tests):
    return "\n".join(f'{{"Group", "{name}", Kind::kBool, nullptr, "A \\"b\\", c."\n "D.", "{test}"}},' for name, test in tests.items())


def test_finds():
    tables = table(a="", b="none.sh: x", c="a_test.sh: other", d="e2e/conformance: nothing")
    tables += '{"Group", "e", Kind::kBool, nullptr, "The test is omitted."},'
    assert findings(page(*"abcdef"), tables, FILES.get)[1] == [
        "--a: no test",
        "--b: there is no none.sh",
        "--c: a_test.sh has no test 'other'",
        "--d: nothing is not a valid test name",
        "--e: no test",
        "--f: not found in the flag tables",
    ]


def test_accepts_a_valid_page():
    tables = table(a="a_test.sh: works well", b="e2e/conformance: TestX")
    assert findings(page("a", "b"), tables, FILES.get) == (2, [])


def test_a_proxy_flag_needs_its_own_test():
    member = table(a="a_test.sh: works well")
    assert findings(page("a", "a"), member, FILES.get)[1] == ["--a: not found in the flag tables"]
    proxy = '{"a", ValueKind::kBool, proxy_field<&ProxyOptions::a>,\n "text", "a_test.sh: works"},'
    assert findings(page("a", "a"), member + proxy, FILES.get) == (2, [])


def test_counts():
    tests = {f"f{i}": "a_test.sh: works" for i in range(16)}
    found = findings(page(*tests, state="not needed"), table(**tests), FILES.get)[1]
    assert found == ["16 flags are not needed here, and at most 15 may be"]
    assert findings("", "", FILES.get)[1] == ["the page has no rows"]
