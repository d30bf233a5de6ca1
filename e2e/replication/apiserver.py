"""A kube-apiserver without the rest of Kubernetes."""

import secrets
from pathlib import Path

from harness import Json, Pki, Process, Response, free_port, programs, request

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


class ApiServer(Process):
    """Starts at once. `flags` must name its store."""

    def __init__(self, work: Path, pki: Pki, name: str, *flags: str) -> None:
        self.tls, self.token, port = pki.issue(f"apiserver-{name}"), secrets.token_hex(16), free_port()
        self.url = f"https://127.0.0.1:{port}"
        (work / f"{name}.tokens").write_text(f"{self.token},admin,1,system:masters\n")
        super().__init__(
            work / f"apiserver-{name}.log",
            programs.go_program("kubernetes", "kube-apiserver"),
            # After a compaction, any reconnection makes the watches of unchanged resources list again.
            "--etcd-compaction-interval=0",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={port}",
            "--endpoint-reconciler-type=none",
            f"--tls-cert-file={self.tls.cert}",
            f"--tls-private-key-file={self.tls.key}",
            f"--token-auth-file={work / f'{name}.tokens'}",
            f"--service-account-key-file={self.tls.cert}",
            f"--service-account-signing-key-file={self.tls.key}",
            "--service-account-issuer=test",
            "--service-cluster-ip-range=10.0.0.0/24",
            *flags,
        )
        self.spawn()

    def call(self, method: str, path: str, body: Json | None = None) -> Response:
        return request(method, self.url + path, body, headers={"Authorization": f"Bearer {self.token}"}, context=self.tls.context()).check()

    def ready(self) -> None:
        self.wait_until("kube-apiserver", lambda: self.call("GET", "/readyz"))
