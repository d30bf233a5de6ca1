"""Values and users for the console's tests and screenshots."""

import secrets

from harness import Cluster, Member, b64


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, *parts: str | bytes) -> bytes:
    body = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return varint(number << 3 | 2) + varint(len(body)) + body


def kubernetes_object(kind: str, name: str, body: bytes) -> bytes:
    labels = field(11, field(1, "app"), field(2, "shop"))
    metadata = field(1, field(1, name), field(2), field(3, "default"), field(8, b"\x08", varint(1_790_000_000)), labels)
    return b"k8s\0" + field(1, field(1, "v1"), field(2, kind)) + field(2, metadata, body)


def pod(name: str, image: str = "shop:1.4") -> bytes:
    limits = field(8, field(1, field(1, "memory"), field(2, field(1, "256Mi"))))
    spec = field(2, field(2, field(1, "web"), field(2, image), limits), field(10, "node-1"))
    return kubernetes_object("Pod", name, spec + field(3, field(1, "Running")))


def put_all(member: Member, values: dict[str, bytes]) -> None:
    puts = [{"request_put": {"key": b64(key), "value": b64(value)}} for key, value in values.items()]
    for first in range(0, len(puts), 100):
        member.call("kv/txn", {"success": puts[first : first + 100]})


def enable_auth(cluster: Cluster | Member) -> str:
    """Adds root, and the user app, who may write /app/ and read /shared/. Returns the password of both."""
    password = secrets.token_hex(8)
    for command in (
        f"user add root:{password}",
        f"user add app:{password}",
        "role add team",
        "user grant-role app team",
        "role grant-permission team readwrite /app/ --prefix",
        "role grant-permission team read /shared/ --prefix",
        "user grant-role root root",
        "auth enable",
    ):
        cluster.ctl("--command-timeout=60s", *command.split())
    return password
