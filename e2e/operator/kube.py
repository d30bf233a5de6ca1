"""Runs kubectl. `./dev e2e kube env` provides KUBECONFIG and PATH."""

import json
import subprocess

from harness import CallError, Json


def kubectl(*words: str, stdin: str | Json | None = None, timeout: float = 700) -> str:
    """Returns kubectl's output, or raises CallError with its error message."""
    text = json.dumps(stdin) if isinstance(stdin, dict) else stdin
    run = subprocess.run(["kubectl", *words], input=text, capture_output=True, text=True, timeout=timeout, check=False)
    if run.returncode != 0:
        raise CallError(run.returncode, run.stderr.strip())
    return run.stdout


class Namespace:
    """Objects of one namespace."""

    def __init__(self, name: str) -> None:
        self.name = name

    def __call__(self, *words: str, stdin: str | Json | None = None) -> str:
        return kubectl("--namespace", self.name, *words, stdin=stdin)

    def create(self, body: Json) -> None:
        self("create", "-f", "-", stdin=body)

    def find(self, kind: str, name: str) -> Json | None:
        text = self("get", kind, name, "--ignore-not-found", "-o", "json")
        return json.loads(text) if text else None

    def get(self, kind: str, name: str) -> Json:
        body: Json = json.loads(self("get", kind, name, "-o", "json"))
        return body

    def all(self, kind: str, selector: str = "") -> list[Json]:
        items: list[Json] = json.loads(self("get", kind, "--selector", selector, "-o", "json"))["items"]
        return items

    def patch(self, kind: str, name: str, change: Json) -> None:
        self("patch", kind, name, "--type=merge", "-p", json.dumps(change))


def name_of(body: Json) -> str:
    return str(body["metadata"]["name"])


def uid_of(body: Json) -> str:
    return str(body["metadata"]["uid"])


def condition(body: Json, kind: str) -> Json:
    """Returns the object's condition of this type, or an empty condition."""
    found = (one for one in body.get("status", {}).get("conditions", []) if one["type"] == kind)
    return next(found, {"status": "", "reason": "", "message": ""})


def is_true(body: Json, kind: str) -> bool:
    return bool(condition(body, kind)["status"] == "True")
