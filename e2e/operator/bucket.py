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
    credentials: dict[str, str] = dataclasses.field(default_factory=dict)
    server: Process | None = None

    def rotate_credentials(self) -> None:
        """Starts the server with a new access key. The previous one stops working."""
        if self.server:
            self.server.kill()
        access, key = secrets.token_hex(8), secrets.token_hex(16)
        self.credentials = {"AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": key}
        address, root = urllib.parse.urlparse(self.url), self.folder.parent
        program, env = programs.go_program("versitygw", "versitygw"), {"ROOT_ACCESS_KEY": access, "ROOT_SECRET_KEY": key}
        self.server = Process(root / "versitygw.log", program, "--port", address.netloc, "posix", root, env=env).spawn()
        self.server.wait_until("the S3 server", lambda: is_listening(address.port or 0, str(address.hostname)))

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


def host_address() -> str:
    """Returns the address of this machine at which pods reach the API server."""
    return str(urllib.parse.urlparse(kubectl("config", "view", "--minify", "-o", "jsonpath={.clusters[0].cluster.server}")).hostname)


@contextlib.contextmanager
def bucket() -> Iterator[Bucket]:
    host = host_address()
    with socket.create_server((host, 0)) as probe:
        port = probe.getsockname()[1]
    with tempfile.TemporaryDirectory() as root:
        s3 = Bucket(f"http://{host}:{port}", pathlib.Path(root, "backups"))
        s3.folder.mkdir()
        try:
            s3.rotate_credentials()
            yield s3
        finally:
            if s3.server:
                s3.server.kill()
