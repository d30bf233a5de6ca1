"""A headless Chromium for the web console. It needs Selenium, so harness.py does not import it."""

import os
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Self

from harness import Process, free_port, is_listening, wait_for
from selenium import webdriver
from selenium.common.exceptions import WebDriverException

FLAGS = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
)


class Browser:
    def __init__(self, work: Path, prefix: Sequence[str] = ()) -> None:
        port = free_port()
        self.process = Process(work / "chromedriver.log", *prefix, "chromedriver", f"--port={port}", group=True, env={"TMPDIR": str(work)})
        self.process.spawn().wait_until("chromedriver", lambda: is_listening(port))
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        for flag in (*FLAGS, *(["--no-sandbox"] if os.geteuid() == 0 else [])):
            options.add_argument(flag)
        self.driver = webdriver.Remote(f"http://127.0.0.1:{port}", options=options)
        self.driver.command_executor._commands["cdp"] = "POST", "/session/$sessionId/goog/cdp/execute"
        self.resize(1024, 768)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self.process:
            self.driver.quit()

    def devtools(self, command: str, **params: object) -> None:
        self.driver.execute("cdp", {"cmd": command, "params": params})

    def resize(self, width: int, height: int) -> None:
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def prefer_color_scheme(self, name: str) -> None:
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": name}])

    def open(self, url: str, view: str = "") -> None:
        self.driver.get("about:blank")
        self.driver.get(f"{url}/ui/#/{view}")

    def evaluate(self, expression: str, *args: object) -> Any:
        return self.driver.execute_script(f"return {expression}", *args)

    def text(self, selector: str = "body") -> str:
        return str(self.evaluate("[...document.querySelectorAll(arguments[0])].map((e) => e.innerText).join('\\n')", selector))

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        def attempt() -> object:
            try:
                return condition()
            except WebDriverException:  # The page is being rendered.
                return False

        try:
            wait_for(what, attempt)
        except AssertionError as error:
            raise AssertionError(f"{error}; the page shows:\n{self.text()}") from None

    def wait_for_text(self, *texts: str, within: str = "body") -> None:
        self.wait_until(repr(texts), lambda: all(text in self.text(within) for text in texts))

    def click(self, label: str) -> None:
        path = f"//*[self::a or self::button or self::summary][normalize-space()='{label}' or *='{label}']"
        self.wait_until(f"a click on {label}", lambda: self.driver.find_element("xpath", path).click() is None)

    def fill(self, selector: str, text: str) -> None:
        keys = webdriver.Keys.CONTROL, "a", webdriver.Keys.NULL, text
        self.wait_until(selector, lambda: self.driver.find_element("css selector", selector).send_keys(*keys) is None)

    def press(self, *keys: str) -> None:
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def sign_in(self, user: str, password: str) -> None:
        self.fill("[name=user]", user)
        self.fill("[name=password]", password + "\n")

    def errors(self) -> list[str]:
        """Returns the script errors and policy violations since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE" and entry["source"] != "network"]
