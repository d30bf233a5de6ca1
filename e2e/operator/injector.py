"""An admission webhook that acts as OpenShift and a service mesh would: it assigns a user ID and adds a sidecar to every pod."""

import contextlib
import http.server
import json
import pathlib
import tempfile
import threading
from collections.abc import Iterator

from harness import Json, Pki, b64, wait_for
from kube import Namespace, kubectl

SIDECAR = {
    "name": "a-sidecar",
    "image": "localhost/pause:1",
    "imagePullPolicy": "Never",
    "resources": {"limits": {"memory": "32Mi"}, "requests": {"cpu": "1m"}},
    "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
}


def _admit(request: Json, user: int) -> Json:
    context = request["object"]["spec"].get("securityContext", {})
    if context.keys() & {"runAsUser", "runAsGroup", "fsGroup"}:
        return {"uid": request["uid"], "allowed": False, "status": {"code": 403, "message": "the platform assigns the user"}}
    assigned = {"runAsUser": user, "runAsGroup": 0, "fsGroup": user, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
    patch = [
        {"op": "add", "path": "/spec/securityContext", "value": context | assigned},
        {"op": "add", "path": "/spec/containers/0", "value": SIDECAR},
    ]
    return {"uid": request["uid"], "allowed": True, "patchType": "JSONPatch", "patch": b64(json.dumps(patch))}


@contextlib.contextmanager
def injector(here: Namespace, user: int) -> Iterator[None]:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            body = json.dumps(review | {"response": _admit(review.pop("request"), user)}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    with tempfile.TemporaryDirectory() as work, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        certificate = Pki(pathlib.Path(work)).issue("injector")
        server.socket = certificate.context(server=True).wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        webhook = {
            "name": "injector.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}", "caBundle": b64(certificate.ca.read_bytes())},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": here.name}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        }
        here.create(
            {
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "MutatingWebhookConfiguration",
                "metadata": {"name": here.name},
                "webhooks": [webhook],
            }
        )
        try:
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "probe"}, "spec": {"containers": [SIDECAR | {"name": "probe"}]}}
            wait_for("the webhook", lambda: str(user) in here("create", "--dry-run=server", "-o", "json", "-f", "-", stdin=pod))
            yield
        finally:
            kubectl("delete", "mutatingwebhookconfiguration", here.name)
            server.shutdown()
