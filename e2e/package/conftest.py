from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def no_logins(work: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps the tests from reading or changing the user's registry logins."""
    for name in ("DOCKER_CONFIG", "HELM_CONFIG_HOME", "HELM_CACHE_HOME", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME"):
        (work / name).mkdir()
        monkeypatch.setenv(name, str(work / name))
    for name in ("REGISTRY_AUTH_FILE", "HELM_REGISTRY_CONFIG"):
        monkeypatch.delenv(name, raising=False)
