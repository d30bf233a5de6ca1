"""Runs the examples of docs/v2.md."""

import secrets

import pytest
from harness import Member, wait_for
from steps import Page

PAGE = Page("docs/v2.md")


@pytest.fixture(autouse=True)
def _member(shell, work):
    Member(work, port=2379).start()
    wait_for("v2 writes", lambda: shell.run("curl -fsS -X PUT http://127.0.0.1:2379/v2/keys/ready"))


def test_keys_and_watches(shell):
    shell.run(PAGE["keys"])
    shell.run(PAGE["watch"])


def test_authentication(shell):
    shell.run(f"ROOT_PASSWORD={secrets.token_hex(8)} ANN_PASSWORD={secrets.token_hex(8)}")
    for step in ("root", "user", "enable"):
        assert "message" not in shell.run(PAGE[step])
    shell.run(PAGE["check"])
