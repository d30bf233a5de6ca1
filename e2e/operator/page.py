"""Runs the named shell blocks of a page in docs/kubernetes."""

import os
import pathlib
import re
import subprocess

from harness import ROOT
from kube import Namespace


class Page:
    def __init__(
        self, name: str, home: str | pathlib.Path, replacements: dict[str, str] | None = None, env: dict[str, str] | None = None
    ) -> None:
        text = (ROOT / "docs/kubernetes" / name).read_text()
        self.steps = dict(re.findall(r"<!-- step: (\S+) -->\n```sh\n(.*?)```", text, re.DOTALL))
        assert len(self.steps) == text.count("```sh"), "the page has commands without a name"
        self.home, self.replacements, self.done = home, replacements or {}, set[str]()
        self.env = os.environ | {"PATH": f"{ROOT}/build/bin:{os.environ['PATH']}"} | (env or {})

    def run(self, here: Namespace, *names: str) -> None:
        """`here` is the default namespace, except for the plugin."""
        for name in names:
            script = self.steps[name].replace("kubectl fairlead", "command kubectl fairlead")
            for old, new in self.replacements.items():
                script = script.replace(old, new)
            script = f'kubectl() {{ command kubectl --namespace {here.name} "$@"; }}\n{script}'
            run = subprocess.run(
                ["bash", "-euo", "pipefail", "-c", script],
                cwd=self.home,
                env=self.env,
                input="y\n",
                capture_output=True,
                text=True,
                check=False,
            )
            assert run.returncode == 0, f"step {name}: {run.stdout}{run.stderr}"
            self.done.add(name)
