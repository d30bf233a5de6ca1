"""Reads a member's state through its API. For the data of a release, every later build must return the same result."""

import base64
import hashlib
import hmac
import http.client
import json
import pathlib
import sys
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from harness import CallError, Json, b64, call, unb64, wait_for

ALL_KEYS: Json = {"key": b64("\0"), "range_end": b64("\0")}


def root_token(url: str, secret: bytes) -> str:
    """Signs a JWT for root with the secret of --auth-token, so that no password has to be stored."""

    def part(value: Json) -> str:
        return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")

    revision = int(call(url, "auth/status").get("authRevision", 0))
    head = f"{part({'alg': 'HS256', 'typ': 'JWT'})}.{part({'username': 'root', 'revision': revision, 'exp': int(time.time()) + 3600})}"
    sign = base64.urlsafe_b64encode(hmac.new(secret, head.encode(), hashlib.sha256).digest()).decode().rstrip("=")
    return f"{head}.{sign}"


def key_lines(reply: Json) -> list[str]:
    """Formats one line for each key. Long values are replaced by their hash."""
    lines = []
    for kv in reply.get("kvs", []):
        value = base64.b64decode(kv.get("value", ""))
        short = len(value) <= 40 and value.isascii()
        text = value.decode() if short else f"{len(value)} bytes, sha256 {hashlib.sha256(value).hexdigest()[:16]}"
        lines.append(
            f"{unb64(kv['key'])} = {text} created {kv['create_revision']} changed {kv['mod_revision']} "
            f"version {kv['version']} lease {int(kv.get('lease', 0)):x}"
        )
    return lines


def history(url: str, begin: int, end: int, token: str) -> list[str]:
    """Returns the events from revision `begin` to `end`, each with the revision of the previous value."""
    address = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(address.netloc, timeout=60)
    create = {"create_request": {**ALL_KEYS, "start_revision": begin, "prev_kv": True}}
    headers = {"Content-Type": "application/json"} | ({"Authorization": token} if token else {})
    connection.request("POST", "/v3/watch", json.dumps(create), headers)
    reply = connection.getresponse()
    lines: list[str] = []
    revision = 0
    while revision < end:
        message = json.loads(reply.readline())
        if "error" in message or message["result"].get("canceled"):
            raise CallError(0, f"the watch ended: {message}")
        for event in message["result"].get("events", []):
            revision = int(event["kv"]["mod_revision"])
            before = event.get("prev_kv", {}).get("mod_revision", "none")
            lines.append(f"{revision} {event.get('type', 'PUT')} {unb64(event['kv']['key'])} before {before}")
    connection.close()
    return lines


def leases(url: str, token: str) -> Json:
    out: Json = {}
    for lease in call(url, "lease/leases", token=token).get("leases", []):
        reply = call(url, "lease/timetolive", {"ID": lease["ID"], "keys": True}, token)
        assert int(reply["TTL"]) > 0, f"lease {lease['ID']} has expired"
        out[f"{int(lease['ID']):x}"] = {"granted": reply["grantedTTL"], "keys": sorted(unb64(key) for key in reply.get("keys", []))}
    return dict(sorted(out.items()))


def users_and_roles(url: str, token: str) -> Json:
    users, roles = {}, {}
    for name in call(url, "auth/user/list", token=token).get("users", []):
        users[name] = call(url, "auth/user/get", {"name": name}, token).get("roles", [])
    for name in call(url, "auth/role/list", token=token).get("roles", []):
        roles[name] = [
            f"{p.get('permType', 'READ')} {unb64(p.get('key', ''))} {unb64(p.get('range_end', ''))!r}"
            for p in call(url, "auth/role/get", {"role": name}, token).get("perm", [])
        ]
    return {"users": users, "roles": roles, "enabled": call(url, "auth/status").get("enabled", False)}


def content(url: str, token: str = "") -> Json:
    """Returns the state that clients can see, except for values that change with each start."""
    now = call(url, "kv/range", ALL_KEYS, token)
    revision = int(now["header"]["revision"])
    hashed = call(url, "maintenance/hashkv", {"revision": 0}, token)
    compacted = max(int(hashed.get("compact_revision", 0)), 0)  # It is -1 before the first compaction.
    middle = max((compacted + revision) // 2, 1)
    members = call(url, "cluster/member/list", token=token)["members"]
    return {
        "cluster": now["header"]["cluster_id"],
        "revision": revision,
        "compacted": compacted,
        "hash": hashed["hash"],
        "keys": key_lines(now),
        f"keys at {middle}": key_lines(call(url, "kv/range", {**ALL_KEYS, "revision": middle}, token)),
        "history": history(url, compacted + 1, revision, token),
        "leases": leases(url, token),
        "rights": users_and_roles(url, token),
        "members": sorted(f"{m['ID']} {m.get('name', '')} {' '.join(m['peerURLs'])}" for m in members),
        "alarms": call(url, "maintenance/alarm", {"action": "GET"}, token).get("alarms", []),
    }


def same_everywhere(urls: list[str], token: str = "") -> Json:
    """Waits until all members have the same content, and returns it."""

    def agreed() -> Json | None:
        contents = [content(url, token) for url in urls]
        return contents[0] if all(one == contents[0] for one in contents) else None

    found: Json = wait_for("the members to have the same content", agreed)
    return found
