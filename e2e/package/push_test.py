"""Tests ./dev package push against Debian's docker-registry on loopback."""

import json
import re
import secrets

import pytest
from harness import free_port, run
from release import DEBS, NAMES, TAGS, VERSION, push, start_registry


def manifest(repository: str, tag: str = VERSION) -> dict:
    return json.loads(run("skopeo", "inspect", "--raw", "--tls-verify=false", f"docker://{repository}:{tag}").stdout)


def images_of(chart: str, *flags: str) -> set[str]:
    return set(re.findall(r"image(?:: |=)(\S+:\S+)", run("helm", "template", "demo", f"oci://{chart}", *flags).stdout))


def test_charts_default_to_the_pushed_images(work):
    path = f"{start_registry(work)}/team/a"
    assert f"helm install demo oci://{path}/charts/fairlead --plain-http" in push(path, "--plain-http").stdout
    for name, tag in TAGS.items():
        assert [image["platform"]["architecture"] for image in manifest(f"{path}/{name}", tag)["manifests"]] == list(DEBS)
    assert images_of(f"{path}/charts/fairlead-operator", "--plain-http") == {f"{path}/{name}:{VERSION}" for name in NAMES}
    assert images_of(f"{path}/charts/fairlead", "--plain-http", "--set=proxy.enabled=true") == {f"{path}/fairlead:{VERSION}"}


def test_pushing_again_changes_nothing(work):
    registry, results = start_registry(work), []
    for destination in (registry, f"oci://{registry}/"):
        push("--plain-http", destination, "--charts", f"{registry}/helm")
        results.append([manifest(f"{registry}/{path}{name}") for path in ("", "helm/") for name in NAMES])
    assert results[0] == results[1]


def test_tls_and_login(work, pki, monkeypatch):
    certificate, password = pki.issue("registry"), secrets.token_hex()
    run("htpasswd", "-Bic", work / "users", "alice", input=password)
    registry = start_registry(
        work,
        tls={"certificate": str(certificate.cert), "key": str(certificate.key)},
        auth={"htpasswd": {"realm": "test", "path": str(work / "users")}},
    )
    assert "SSL_CERT_FILE" in push(registry, code=1).stderr
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate.ca))
    assert f"docker login {registry}" in push(registry, code=1).stderr
    login = "skopeo", "login", "--username=alice", "--password-stdin", registry
    run(*login, "--authfile", work / "skopeo.json", input=password)
    error = push(registry, code=1, env={"REGISTRY_AUTH_FILE": work / "skopeo.json"}).stderr
    assert f"cannot push {registry}/charts/" in error and "helm registry login" in error
    run(*login, "--authfile", work / "DOCKER_CONFIG/config.json", input=password)  # as `docker login` does
    push(registry)
    assert images_of(f"{registry}/charts/fairlead-operator") == {f"{registry}/{name}:{VERSION}" for name in NAMES}


def test_connection_errors(private_network, work):
    assert "add --plain-http" in push(start_registry(work), code=1).stderr
    assert "is unreachable" in push(f"127.0.0.1:{free_port()}/team", code=1).stderr


@pytest.mark.parametrize(
    "args, message",
    [
        ("", "needs a registry"),
        ("localhost/a --plainhttp", "does not accept '--plainhttp'"),
        ("localhost/a b", "does not accept 'b'"),
        ("localhost/a --charts", "needs a value"),
        ("localhost/a --charts=localhost/a/", "would replace the images"),
        *((name, "not a valid REGISTRY/PATH") for name in ("team", "https://localhost/a", "localhost/A", "localhost/a:1", "localhost//a")),
    ],
)
def test_usage_errors(private_network, args, message):
    assert message in push(*args.split(), code=1).stderr
