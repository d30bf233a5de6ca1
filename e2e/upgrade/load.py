"""Clients that write, read, watch and hold a lease while members restart, and record the responses."""

import base64
import hashlib
import http.client
import itertools
import json
import random
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator

from harness import CallError, Json, b64, call, unb64, wait_for
from history import UNKNOWN, Event, Read, Record, Write, now

CALL_SECONDS = 5.0  # After this timeout the outcome of a write is unknown.
PAUSE = 0.01  # Each client pauses between calls, which keeps the record small on a fast machine.
LEASE_SECONDS = 120
ERRORS = (OSError, CallError, http.client.HTTPException, ValueError)


def summary(encoded: str) -> str:
    """Decodes a value. A large one, which may be binary, is replaced with its hash, as in e2e/writer/watch.go."""
    value = base64.b64decode(encoded)
    return hashlib.sha256(value).hexdigest() if len(value) > 1024 else value.decode()


def event_of(message: Json) -> Event:
    kv = message["kv"]
    deleted = message.get("type") == "DELETE"
    return Event(
        int(kv["mod_revision"]),
        unb64(kv["key"]),
        None if deleted else summary(kv.get("value", "")),
        int(message.get("prev_kv", {}).get("mod_revision", 0)),
    )


def watch(url: str, begin: int) -> Iterator[list[Event]]:
    """Watches all keys from revision `begin` and yields the events of each message. Fails when the member exits."""
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=20)
    try:
        create = {"create_request": {"key": b64("\0"), "range_end": b64("\0"), "start_revision": begin, "prev_kv": True}}
        connection.request("POST", "/v3/watch", json.dumps(create), {"Content-Type": "application/json"})
        reply = connection.getresponse()
        while line := reply.readline():
            message = json.loads(line)
            if "error" in message or message["result"].get("canceled"):
                raise CallError(0, f"the watch was canceled: {message}")
            yield [event_of(event) for event in message["result"].get("events", [])]
    finally:
        connection.close()


def whole_history(url: str) -> list[Event]:
    last = int(call(url, "kv/range", {"key": b64("/none")})["header"]["revision"])
    events: list[Event] = []
    for more in watch(url, 1):
        events += more
        if events and events[-1].revision >= last:
            break
    return events


class Load:
    def __init__(self, urls: list[str], writers: int = 4, readers: int = 3) -> None:
        self.urls, self.record = urls, Record()
        self.keys = [f"/load/{writer}/{i}" for writer in range(writers) for i in range(4)]
        self._stopping = threading.Event()
        self.lease = int(call(urls[0], "lease/grant", {"TTL": LEASE_SECONDS})["ID"])
        call(urls[0], "kv/put", {"key": b64("/leased"), "value": b64("held"), "lease": self.lease})
        self.renewed, self.gap = now(), 0.0
        self._clients = [self._thread(self._write, writer) for writer in range(writers)]
        self._clients += [self._thread(self._read, reader) for reader in range(readers)]
        self._clients.append(self._thread(self._renew))
        self._watched = threading.Event()
        self._watchers = [self._thread(self._watch, url) for url in urls]

    def _thread(self, body: Callable[..., None], *arguments: object) -> threading.Thread:
        thread = threading.Thread(target=body, args=arguments, daemon=True)
        thread.start()
        return thread

    def _write(self, writer: int) -> None:
        """Writes unique values to this writer's keys. Occasionally writes two keys at once or deletes one."""
        rng = random.Random(writer)
        own = self.keys[writer * 4 : writer * 4 + 4]
        for number in itertools.count():
            if self._stopping.wait(PAUSE):
                return
            url, value = rng.choice(self.urls), f"{writer}:{number}"
            keys = rng.sample(own, 2) if number % 10 == 0 else [rng.choice(own)]
            if number % 17 == 16:
                self._delete(url, keys[0])
                continue
            begin, revision = now(), UNKNOWN
            puts = [{"request_put": {"key": b64(key), "value": b64(value)}} for key in keys]
            try:
                revision = int(call(url, "kv/txn", {"success": puts}, timeout=CALL_SECONDS)["header"]["revision"])
            except ERRORS:
                self._stopping.wait(0.1)
            for key in keys:
                self.record.add(Write(begin, now(), key, value, revision))

    def _delete(self, url: str, key: str) -> None:
        begin = now()
        try:
            reply = call(url, "kv/deleterange", {"key": b64(key)}, timeout=CALL_SECONDS)
        except ERRORS:
            return self.record.add(Write(begin, now(), key, None, UNKNOWN))
        revision = int(reply["header"]["revision"])
        deleted = int(reply.get("deleted", 0)) > 0  # Deleting a missing key counts as a read.
        self.record.add((Write if deleted else Read)(begin, now(), key, None, revision))

    def _read(self, reader: int) -> None:
        rng = random.Random(100 + reader)
        while not self._stopping.wait(PAUSE):
            key, begin = rng.choice(self.keys), now()
            try:
                reply = call(rng.choice(self.urls), "kv/range", {"key": b64(key)}, timeout=CALL_SECONDS)
            except ERRORS:
                self._stopping.wait(0.1)
                continue
            found = reply.get("kvs", [])
            value = unb64(found[0].get("value", "")) if found else None
            self.record.add(Read(begin, now(), key, value, int(reply["header"]["revision"])))

    def _renew(self) -> None:
        for url in itertools.cycle(self.urls):
            if self._stopping.wait(1):
                return
            try:
                reply = call(url, "lease/keepalive", {"ID": self.lease}, timeout=CALL_SECONDS)
                alive = int(reply["result"].get("TTL", 0)) > 0
            except ERRORS:
                continue
            if alive:
                self.gap, self.renewed = max(self.gap, now() - self.renewed), now()

    def _watch(self, url: str) -> None:
        """Watches for the entire run, resuming after the last received event."""
        events = self.record.watches[url] = []
        while not self._watched.is_set():
            try:
                for more in watch(url, events[-1].revision + 1 if events else 1):
                    events += more
                    if self._watched.is_set():
                        return
            except ERRORS:
                time.sleep(0.2)

    def wait_for_writes(self, writes: int = 100) -> None:
        before = self.record.acknowledged()
        wait_for("more acknowledged writes", lambda: self.record.acknowledged() >= before + writes)

    def close(self) -> None:
        self._stopping.set()
        self._watched.set()

    def finish(self) -> list[Event]:
        """Stops the clients, waits until the watchers have caught up, and returns the complete history."""
        self._stopping.set()
        for thread in self._clients:
            thread.join()
        history = whole_history(self.urls[0])
        last = history[-1].revision
        wait_for(
            "the watchers to see the last event",
            lambda: all(events and events[-1].revision >= last for events in self.record.watches.values()),
        )
        self._watched.set()
        return history
