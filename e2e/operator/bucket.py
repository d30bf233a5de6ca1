"""An S3 server that verifies signatures and is reachable from the nodes."""

import contextlib
import dataclasses
import pathlib
import secrets
import socket
import tempfile
import urllib.parse
from collections.abc import Iterator

from harness import Json, Process, is_listening, programs
from kube import Namespace, kubectl


@dataclasses.dataclass
class Bucket:
    url: str
    folder: pathlib.Path  # holds one file for each object
    credentials: dict[str, str]

    def store(self, here: Namespace, **s3: str) -> Json:
        """Returns a value for spec.backup.store, and creates the Secrets that it refers to."""
        if not here.find("secret", "s3"):
            secret(here, "s3", self.credentials)
            secret(here, "key", {"key": secrets.token_hex(32)})
        return {"s3": {"bucket": "backups", "endpoint": self.url, "credentialsSecret": "s3", **s3}, "encryptionKeySecret": "key"}

    def file_of(self, backup: Json) -> pathlib.Path:
        return self.folder / str(backup["status"]["snapshot"]["location"]).removeprefix("s3://backups/")


def secret(here: Namespace, name: str, entries: dict[str, str]) -> None:
    here.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries})


@contextlib.contextmanager
def bucket() -> Iterator[Bucket]:
    # Pods reach the API server at an address of this machine.
    host = urllib.parse.urlparse(kubectl("config", "view", "--minify", "-o", "jsonpath={.clusters[0].cluster.server}")).hostname
    with socket.create_server((host, 0)) as probe:
        port = probe.getsockname()[1]
    access, key = secrets.token_hex(8), secrets.token_hex(16)
    with tempfile.TemporaryDirectory() as root:
        folder = pathlib.Path(root, "backups")
        folder.mkdir()
        with Process(
            pathlib.Path(root, "versitygw.log"),
            programs.go_program("versitygw", "versitygw"),
            "--port",
            f"{host}:{port}",
            "posix",
            root,
            env={"ROOT_ACCESS_KEY": access, "ROOT_SECRET_KEY": key},
        ).spawn() as server:
            server.wait_until("the S3 server", lambda: is_listening(port, str(host)))
            yield Bucket(f"http://{host}:{port}", folder, {"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": key})
