"""Reads the examples of a page, and runs them as an administrator would type them. README.md describes the marks."""

import dataclasses
import itertools
import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path

from harness import ROOT, CommandError, Process, run, wait_for

SECONDS_MAX = 300
HEADING_OR_BLOCK = re.compile(
    r"^#+ [^\n]*$"
    r"|^(?: *<!-- (?:step: (?P<name>[\w-]+)|tested by (?P<by>\S+)) -->\n)?"
    r"(?P<indent> *)```(?P<language>\w*)\n(?P<text>.*?)^(?P=indent)```$",
    re.DOTALL | re.MULTILINE,
)


@dataclasses.dataclass(frozen=True)
class Step:
    """A code block, and the lines that the page shows as its output."""

    name: str
    text: str
    output: tuple[str, ...] = ()

    def replace(self, old: str, new: object) -> "Step":
        """Fills in what the reader has to adapt, such as a member ID, in the commands and in their output."""
        assert old in self.text, f"{self.name} does not contain {old!r}"
        return Step(self.name, self.text.replace(old, str(new)), tuple(line.replace(old, str(new)) for line in self.output))

    def missing_line(self, output: str) -> str | None:
        """Returns the first expected line that is missing or out of order. In such a line, `...` matches any text."""
        lines = (" ".join(line.split()) for line in output.splitlines())
        for expected in filter(str.strip, self.output):
            pattern = re.compile(".*".join(map(re.escape, " ".join(expected.split()).split("..."))))
            if expected.strip() != "..." and not any(map(pattern.fullmatch, lines)):
                return expected
        return None


class Page:
    """The steps of a Markdown file, by name."""

    def __init__(self, path: str | Path) -> None:
        self.steps: dict[str, Step] = {}
        self.tested_by: list[str] = []
        self.unmarked: list[str] = []
        awaiting_output = None
        source = (ROOT / path).read_text()
        for match in HEADING_OR_BLOCK.finditer(source):
            text = re.sub(f"(?m)^{match['indent'] or ''}", "", match["text"] or "")
            if name := match["name"]:
                assert name not in self.steps, f"{path} has two steps named {name}"
                self.steps[name] = Step(f"step {name} of {path}", text)
            elif match["by"]:
                self.tested_by.append(match["by"])
            elif match["language"] == "sh":
                self.unmarked.append(text)
            elif match["language"] == "text" and awaiting_output:
                self.steps[awaiting_output] = dataclasses.replace(self.steps[awaiting_output], output=tuple(text.splitlines()))
            awaiting_output = name if match["language"] == "sh" else None
        marks = len(re.findall(r"(?m)^ *<!-- (step|tested)", source))
        assert marks == len(self.steps) + len(self.tested_by), f"{path} has a mark that is unknown, or not directly above a block"

    def __getitem__(self, name: str) -> Step:
        return self.steps[name]


# Each command runs in a new bash. This prelude restores the variables, functions and directory of the previous one.
PRELUDE = r"""
_inherited=$(compgen -v)
_save() {
  { export -p; declare -f; printf 'cd %q\n' "$PWD"
    for _name in $(compgen -v | grep -vxF "$_inherited" | grep -vE '^(_|BASH|FUNCNAME|PIPESTATUS)'); do declare -p "$_name"; done
  } >"$_state.new" && mv "$_state.new" "$_state"
}
if [ -e "$_state" ]; then . "$_state"; fi
"""


class Shell:
    """A terminal. Variables and the working directory carry over from one command to the next, and any failed command is an error.

    `enter` is the command that runs a program on the shell's machine, and `state` is a file on that machine.
    """

    _numbers = itertools.count(1)

    def __init__(self, logs: Path, enter: Sequence[object], state: str | Path, env: Mapping[str, object] | None = None) -> None:
        self.logs, self.enter, self.state, self.env = logs, enter, state, env

    def _command(self, text: str, save: bool) -> list[object]:
        script = f"_state={shlex.quote(str(self.state))}{PRELUDE}{'trap _save EXIT' if save else ''}\nset -eu -o pipefail\n{text}"
        return [*self.enter, "bash", "-c", script]

    def run(self, step: Step | str, code: int | None = 0, stdin: str | None = None, seconds: float = SECONDS_MAX) -> str:
        """Runs a step or a command, checks its exit code and the output that the page shows, and returns the output."""
        step = Step(step, step) if isinstance(step, str) else step
        # A file rather than a pipe, which a daemon that the step starts would keep open.
        log = self.logs / f"command-{next(self._numbers)}.log"
        with log.open("w") as file:
            result = run(*self._command(step.text, True), code=None, env=self.env, input=stdin, timeout=seconds, stdout=file, stderr=file)
        output = log.read_text(errors="replace")
        if code is not None and result.returncode != code:
            raise CommandError(result.returncode, f"{step.name} exited with {result.returncode}, not {code}:\n{output[-4000:]}")
        if (missing := step.missing_line(output)) is not None:
            raise CommandError(result.returncode, f"{step.name} did not print {missing!r} in its place:\n{output[-4000:]}")
        return output

    def retry(self, step: Step | str, code: int | None = 0, seconds: float = 120) -> str:
        """Repeats a step until it succeeds. Use it only where the page tells the reader to wait or to repeat the command."""
        return str(wait_for(getattr(step, "name", str(step)), lambda: [self.run(step, code)], seconds)[0])

    def start(self, step: Step | str) -> Process:
        """Starts a step that keeps running, as if in a second terminal. stop() sends SIGTERM to it and waits."""
        text = step if isinstance(step, str) else step.text
        # With this trap, bash outlives the signal until its command has exited, and then returns that command's exit code.
        command = self._command(f"trap : TERM INT\n{text}", False)
        return Process(self.logs / f"terminal-{next(self._numbers)}.log", *command, env=self.env, group=True).spawn()
