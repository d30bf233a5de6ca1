"""Captures the console on a cluster with sample data and load: the README's picture, or every page into the given directory."""

import itertools
import math
import sys
import tempfile
import threading
import time
from pathlib import Path

from browser import Browser
from harness import ROOT, Cluster, Member, Process, programs
from sample_data import enable_auth, pod, put_all

POD = "keys?prefix=/registry/pods/default/&key=/registry/pods/default/web-0"
VIEWS = {"overview": "", "keys": POD, "diff": f"{POD}&diff=2", "usage": "usage?prefix=/registry/", "leases": "leases"}


def generate_load(member: Member, stop: threading.Event) -> None:
    for number in itertools.count():
        member.put(f"/registry/leases/node-{number % 40}", "renewed")
        member.get("/app/settings")
        if stop.wait(0.006 + 0.002 * math.sin(time.monotonic() / 6)):
            return


def capture(browser: Browser, file: Path, width: int = 1280) -> None:
    browser.wait_until("the page", lambda: browser.text("h2") and "Loading" not in browser.text())
    browser.resize(width, 760)
    browser.resize(width, max(600, browser.evaluate("document.body.scrollHeight")))
    browser.driver.save_screenshot(str(file))
    print(file)


def capture_pages(browser: Browser, member: Member, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for (scheme, width), (name, view) in itertools.product((("dark", 1024), ("light", 1280)), VIEWS.items()):
        browser.prefer_color_scheme(scheme)
        browser.open(member.url, view)
        capture(browser, directory / f"{name}-{scheme}.png", width)


def capture_login_and_failure(browser: Browser, cluster: Cluster, directory: Path) -> None:
    password = enable_auth(cluster[0])
    browser.open(cluster[0].url, "access")
    capture(browser, directory / "login.png")
    browser.sign_in("root", password)
    browser.wait_for_text("all keys")
    capture(browser, directory / "access.png")
    cluster[1].kill()
    browser.click("Overview")
    browser.wait_for_text("unreachable")
    capture(browser, directory / "failure.png")


def main(work: Path, directory: Path | None) -> None:
    cluster = Cluster(work).start()
    member = cluster[0]
    for kind, count in ("pods", 4200), ("events", 2600), ("configmaps", 1500), ("replicasets", 900), ("services", 400), ("jobs", 250):
        put_all(member, {f"/registry/{kind}/default/web-{number}": pod(f"web-{number}") for number in range(count)})
    member.put("/registry/pods/default/web-0", pod("web-0", "shop:1.5"))
    for command in "lock /locks/migration", "elect /scheduler node-1", "elect /scheduler node-2", "elect /scheduler node-3":
        Process(work / "clients.log", programs.FAIRLEADCTL, *member.client_flags(), *command.split()).spawn()
    stop = threading.Event()
    threading.Thread(target=generate_load, args=(member, stop), daemon=True).start()
    with Browser(work) as browser:
        time.sleep(70)  # fills the charts
        if directory:
            capture_pages(browser, member, directory)
            stop.set()
            capture_login_and_failure(browser, cluster, directory)
        else:
            browser.open(member.url)
            capture(browser, ROOT / "docs/console.png")
            stop.set()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="fairlead-") as temporary:
        try:
            main(Path(temporary), Path(sys.argv[1]) if sys.argv[1:] else None)
        finally:
            for process in Process.instances:
                process.kill()
