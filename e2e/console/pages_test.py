"""Every page of the web console in Chromium, on a cluster of three members."""

import pytest
from browser import Browser
from harness import Cluster, Member, Process, b64, programs, wait_for
from sample_data import enable_auth, field, kubernetes_object, pod, put_all
from selenium.webdriver import Keys

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def browser(module_work):
    with Browser(module_work) as started:
        yield started


@pytest.fixture
def page(browser):
    yield browser
    assert not browser.errors()
    assert browser.evaluate("document.documentElement.scrollWidth") <= 1024


@pytest.fixture
def cluster(work):
    return Cluster(work, flags=["--bcrypt-cost=4", "--election-timeout=3000"]).start()


@pytest.fixture
def member(cluster):
    return cluster.followers()[0]


def spawn_ctl(work, member, *args):
    return Process(work / f"{args[-1]}.log", programs.FAIRLEADCTL, *member.client_flags(), *args).spawn()


def test_empty_pages_in_both_color_schemes(page, member):
    page.driver.get(member.url)
    page.wait_for_text("3 of 3", "leader", "follower", "Requests per second", "Disk sync", "Quota")
    for name, text in ("Keys", "No keys here"), ("Usage", "No watcher"), ("Leases and locks", "No leases"), ("Access", "is disabled"):
        page.click(name)
        page.wait_for_text(text)
    colors = set()
    for scheme in "dark", "light":
        page.prefer_color_scheme(scheme)
        colors.add(page.evaluate("getComputedStyle(document.body).backgroundColor"))
    assert len(colors) == 2
    for view, text in ("typo", "Page not found"), ("keys?key=%&rev=x&lease=y", "invalid revision"), ("leases?from=x", "Cannot load"):
        page.open(member.url, view)
        page.wait_for_text(text)


def test_the_leader_is_killed_and_then_the_other_members(page, cluster, member):
    member.put("key", "still readable")
    page.open(member.url)
    page.wait_for_text("3 of 3")
    leader = cluster.leader()
    leader.kill()
    page.wait_for_text("needs attention", f"{leader.name}: is unreachable", "one more failure loses the quorum", "What to do")
    page.wait_for_text("leader", within="table")
    next(other for other in cluster.running() if other is not member).kill()
    page.wait_for_text("has lost its quorum", "writes fail")
    page.open(member.url, "keys?key=key")
    page.wait_for_text("still readable", "has no leader")
    member.kill()
    page.wait_for_text("Disconnected", "still readable")
    cluster.start()
    member.put("key", "recovered")
    page.wait_until("the reconnection", lambda: "recovered" in page.text() and "Disconnected" not in page.text())


def test_a_standby_shows_its_role_and_is_read_only(page, work, member):
    source = Member(work).start()
    source.put("key", "copied")
    Process(work / "replicate.log", programs.FAIRLEADCTL, "replicate", f"--from={source.url}", f"--to={member.url}").spawn()
    page.open(member.url)
    page.wait_for_text("standby", "Replication lag")
    page.open(member.url, "keys?key=key")
    page.wait_for_text("copied", "read-only")
    assert "New key" not in page.text()


def test_paging_and_search_by_keyboard(page, member):
    put_all(member, {f"/many/Key{number:03}": b"value %d" % number for number in range(150)})
    page.open(member.url, "keys")
    page.wait_for_text("150 keys")
    page.click("/many/")
    page.click("Next page")
    page.wait_for_text("Key100", "Key149")
    assert "Key099" not in page.text()
    page.press("/", "key0")
    member.put("/many/new", "")
    page.wait_for_text("new", within=".list")
    page.press("4", Keys.ENTER)
    page.wait_for_text("Key040")
    page.press(Keys.DOWN, Keys.DOWN, Keys.ENTER)
    page.wait_for_text("value 41")
    page.driver.refresh()
    page.wait_for_text("value 41", "Key049")


def test_markup_and_invalid_utf8_stay_text(page, work, member):
    key, value = MARKUP.encode() + b"\xff\0&#%41\\x41\xc3\xa9", MARKUP.encode() + b"\xfe\r\n\\x41"
    member.put(key, value)
    member.ctl("role", "add", MARKUP)
    spawn_ctl(work, member, "elect", MARKUP, MARKUP)
    for view in "usage", "leases", "access", "keys":
        page.open(member.url, view)
        page.wait_for_text(MARKUP)
        assert page.evaluate("document.querySelector('main img')") is None
    page.click(MARKUP + r"\xff\x00&#%41\x5cx41é")
    page.wait_for_text("3c 69 6d 67")
    page.click("Text")
    page.wait_for_text(MARKUP + r"\xfe")
    page.click("Edit")
    page.wait_for_text("Edit key")
    page.driver.find_element("tag name", "textarea").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, r"\x80")
    page.click("Review")
    page.click("Confirm edit")
    page.wait_for_text("version 2")
    assert member.call("kv/range", {"key": b64(key)})["kvs"][0]["value"] == b64(value + b"\x80")


def test_formats_and_masked_secrets(page, member):
    secret = kubernetes_object("Secret", "s", field(2, field(1, "word"), field(2, "hidden text")))
    put_all(member, {"json": b'{"id":9007199254740993,"a":["x, y"]}', "pod": pod("web"), "broken": pod("web")[:-3], "secret": secret})
    for view, text in (
        ("json", '"id": 9007199254740993,\n  "a": [\n    "x, y"'),
        ("json&format=YAML", "id: 9007199254740993"),
        ("pod", "image: shop:1.4"),
        ("pod", "memory: 256Mi"),
        ("pod", "2026-09-21T14:13:20Z"),
        ("broken", "6b 38 73 00"),
    ):
        page.open(member.url, f"keys?key={view}")
        page.wait_for_text(text)
    member.put("secret", "replaced")
    page.open(member.url, "keys?key=secret&diff=2&format=Text")
    page.wait_for_text("Secret is hidden")
    assert "hidden text" not in page.driver.page_source
    page.click("Reveal")
    page.wait_for_text("hidden text")


def test_create_diff_delete_and_revert(page, member):
    page.open(member.url, "keys")
    page.click("New key")
    page.fill("[name=key]", "a/b")
    page.fill("textarea", "first")
    page.press(Keys.ESCAPE)
    page.wait_for_text("unsaved changes")
    page.click("Review")
    page.click("Confirm create")
    page.wait_for_text("version 1")
    member.put("other", "")
    member.put("a/b", "second")
    member.ctl("compaction", 3)
    page.click("previous")
    page.wait_for_text("-first", "+second")
    page.click("Delete")
    page.wait_for_text("Confirm delete")
    assert member.get("a/b") == "second"
    page.click("Confirm delete")
    page.wait_for_text("does not exist")
    for label in "2", "Restore this revision", "Confirm restore":
        page.click(label)
    wait_for("the revert", lambda: member.get("a/b") == "first")


def test_undoing_a_change_keeps_later_ones(page, member):
    for value in '{"a":1,"b":1}', '{"a":2,"b":1}', '{"a":2,"b":2}':
        member.put("key", value)
    page.open(member.url, "keys?key=key&rev=3&diff=2")
    page.click("Undo this change")
    cluster = f"cluster {int(member.status()['header']['cluster_id']):x}"
    page.wait_for_text(cluster, member.url, within="dialog")
    assert cluster in page.driver.title and cluster in page.text("header")
    page.click("Confirm undo")
    wait_for("the write", lambda: member.get("key") == '{"a":1,"b":2}')


@pytest.mark.parametrize(
    ("before", "typed", "stored"),
    [("a\r\n", "a\nD:\\x86\\bin", "a\r\nD:\\x86\\bin"), ('{"a":1}', '{\n "a": 12345678901234567890}', '{"a":12345678901234567890}')],
)
def test_editing_keeps_line_endings_and_compact_json(page, member, before, typed, stored):
    member.put("key", before)
    page.open(member.url, "keys?key=key")
    page.click("Edit")
    page.evaluate("document.querySelector('dialog [type=checkbox]')?.click()")
    page.wait_for_text("Value, stored with")
    page.fill("textarea", typed)
    page.click("Review")
    page.click("Confirm edit")
    wait_for("the write", lambda: member.get("key") == stored)


def test_separators_deleted_keys_and_copying(page, member):
    put_all(member, {"app:one": b"1", "app:two": b"2", "app:gone": b""})
    member.ctl("del", "app:gone")
    page.open(member.url, "keys?search=gone&deleted=1&key=app:one")
    page.wait_for_text("app:gone", "deleted", within=".list")
    page.click("Copy")
    page.wait_for_text("Copied", "Download")
    page.open(member.url, "keys")
    page.wait_for_text("app:two")
    page.driver.find_element("css selector", "[aria-label=Separator] [value=':']").click()
    page.wait_for_text("2 keys", within=".list")


def test_signing_in_without_a_quorum(page, cluster, member):
    password = enable_auth(member)
    for other in cluster:
        if other is not member:
            other.kill()
    wait_for("the loss of the leader", lambda: not member.metrics()["etcd_server_has_leader"])
    page.open(member.url)
    page.sign_in("root", password)
    page.wait_for_text("has lost its quorum")
    page.click("Keys")
    page.wait_for_text("needs a quorum")


def test_a_concurrent_edit_is_not_overwritten_and_the_lease_stays(page, member):
    member.call("lease/grant", {"ID": 7, "TTL": 3600})
    member.put("key", "original")
    page.open(member.url, "keys?key=key")
    page.click("Edit")
    page.fill("textarea", "mine")
    member.ctl("put", "key", "concurrent", "--lease=7")
    page.wait_for_text("concurrent")
    page.click("Review")
    page.click("Confirm edit")
    page.wait_for_text("changed in the meantime", "-concurrent", "+mine", within="dialog")
    assert member.get("key") == "concurrent"
    page.click("Confirm edit")
    page.wait_for_text("version 3", "lease 7")
    assert member.get("key") == "mine"


def test_a_draft_survives_navigation_and_a_first_login(page, member):
    member.put("key", "original")
    page.open(member.url, "keys")
    page.click("key")
    page.click("Edit")
    page.fill("textarea", "draft")
    page.press(Keys.TAB, Keys.TAB, Keys.ENTER, Keys.ENTER)
    page.driver.back()
    assert member.get("key") == "original"
    page.sign_in("root", enable_auth(member))
    page.wait_for_text("Sign out")
    page.click("Review")
    page.click("Confirm edit")
    page.wait_for_text("version 2", "draft")


def test_usage_and_activity(page, work, member):
    watcher = spawn_ctl(work, member, "watch", "--prefix", "/big/", "--rev=1")
    put_all(member, {"/big/a/1": b"v" * 3064, "/big/b": b"v" * 1018, "/small/1": b""})
    page.open(member.url, "usage")
    page.wait_for_text("/big/\t4 KiB\t2")
    page.click("/big/")
    page.wait_for_text("a/\n3 KiB", "b\n1 KiB", within=".treemap")
    page.wait_until("a hot key", lambda: member.put("/hot", "") and "/hot" in page.text(".halves"))
    page.wait_for_text("127.0.0.1", within=".halves")
    page.wait_for_text("raft ")
    watcher.wait_for_log("/big/b")
    with watcher.paused():
        for _ in range(30):
            member.put("/big/b", "v" * 1_000_000)
        page.wait_for_text("Revisions behind")


def test_an_election_passes_to_the_waiter(page, work, member):
    first = spawn_ctl(work, member, "elect", "job", "first")
    first.wait_for_log("first")
    spawn_ctl(work, member, "elect", "job", "second")
    page.open(member.url, "leases")
    page.wait_for_text("first", "s of 60 s", within="td:nth-child(2)")
    page.wait_for_text("second", within="td:nth-child(3)")
    first.stop()
    page.wait_for_text("second", within="td:nth-child(2)")


def test_only_a_user_who_may_write_is_offered_a_new_key(page, member):
    password = enable_auth(member)
    page.open(member.url, "keys")
    page.sign_in("app", password)
    page.wait_for_text("New key")
    member.ctl(f"--user=root:{password}", "role", "revoke-permission", "team", "/app/", "--prefix")
    page.wait_for_text("read-only")
    assert "New key" not in page.text()


def test_a_restricted_user_and_an_expired_session(page, member):
    for lease in 0xABC, 0xDEF:
        member.call("lease/grant", {"ID": lease, "TTL": 3600})
    for key, lease in ("/app/a", "0"), ("/shared/b", "abc"), ("/private/c", "abc"), ("/private/def", "def"):
        member.ctl("put", key, "v", f"--lease={lease}")
    password = enable_auth(member)
    page.open(member.url)
    page.sign_in("app", "wrong")
    page.wait_for_text("Cannot sign in")
    page.sign_in("app", password)
    page.wait_for_text("3 of 3")
    assert "Quota" not in page.text()
    for view, text in (
        ("keys", "/shared/"),
        ("keys?search=c", "No matching keys"),
        ("usage", "Total\t17 B\t2"),
        ("leases", "abc"),
        ("access", "/app/ (prefix)"),
        ("keys?key=/shared/b", "read-only"),
        ("keys?key=/other", "Permission denied"),
    ):
        page.open(member.url, view)
        page.wait_for_text(text)
        assert "private" not in page.text() and "def" not in page.text()

    page.open(member.url, "keys?key=/app/a")
    page.click("Edit")
    page.fill("textarea", "draft")
    member.ctl(f"--user=root:{password}", "user", "passwd", "app", "--interactive=false", input=f"{password}2\n")
    page.wait_for_text("session has expired")
    page.sign_in("app", f"{password}2")
    page.click("Review")
    page.click("Confirm edit")
    page.wait_for_text("version 2", "draft")
    page.click("Sign out")
    page.sign_in("root", password)
    page.click("Access")
    page.wait_for_text("all keys", "/shared/ (prefix)")


def test_recent_changes_name_their_authors_and_can_be_undone(page, work):
    (work / "limits.yaml").write_text("quotas: [{prefix: '*/', keys: 100}]")
    member = Member(work, flags=[f"--fairlead-audit-log={work / 'audit.log'}", f"--fairlead-limits-file={work / 'limits.yaml'}"]).start()
    member.call("kv/txn", {"success": [{"request_put": {"key": b64(f"app/{i:02}")}} for i in range(60)]})
    member.put(f"app/{MARKUP}", "kept")
    member.call("kv/deleterange", {"key": b64(f"app/{MARKUP}")})
    page.open(member.url, "keys?prefix=app/")
    page.click("Changes")
    page.wait_for_text("delete", MARKUP, "by an anonymous client from 127.0.0.1", "47", within=".details")
    page.click("Next page")
    page.wait_for_text("48", "59", "First page", within=".details")
    page.click("First page")
    page.wait_for_text(MARKUP, within=".details")
    for label in "Review or undo", "Undo this change", "Confirm undo":
        page.click(label)
    wait_for("the key", lambda: member.get(f"app/{MARKUP}") == "kept")
    page.open(member.url, "usage")
    page.wait_for_text("Quotas", "61 of 100")


def test_the_audit_page_filters_and_pages(page, work):
    member = Member(work, flags=[f"--fairlead-audit-log={work / 'audit.log'}"]).start()
    member.put(f"first/{MARKUP}", "")
    for i in range(60):
        member.put(f"app/{i:02}", "")
    member.ctl("del", "first/", "--prefix")
    page.open(member.url, "audit")
    page.wait_for_text("first/ (prefix)", "app/59", "The log of default reaches back to")
    page.click("Next page")
    page.wait_for_text(MARKUP, "app/00", "First page")
    page.fill("[name=prefix]", "first/\n")
    page.wait_until("two lines", lambda: len(page.text("tbody tr").split("KV/")) == 3)
    page.fill("[name=user]", "nobody\n")
    page.wait_for_text("No line was found")
