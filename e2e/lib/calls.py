"""HTTP requests, calls to the JSON gateway, and polling."""

import base64
import contextlib
import dataclasses
import http.client
import json
import socket
import ssl
import time
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Any

Json = dict[str, Any]

# The default limit for any wait, in seconds. It is generous because the machine may be busy.
TIMEOUT = 180.0


class CallError(Exception):
    """A server or a command returned an error. `code` is the HTTP status or the exit code."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


def wait_for(what: str, condition: Callable[[], Any], seconds: float = TIMEOUT) -> Any:
    """Polls `condition` and returns its first true value. Retries after I/O errors and CallError, but not after a failed assertion."""
    begin = time.monotonic()
    last: BaseException | None = None
    while True:
        try:
            if value := condition():
                return value
        except (OSError, CallError, http.client.HTTPException) as error:
            last = error
        elapsed = time.monotonic() - begin
        if elapsed > seconds:
            raise AssertionError(f"waited {seconds:.0f} s for {what}" + (f": {last}" if last else ""))
        time.sleep(min(0.25, max(0.05, elapsed / 20)))


def is_listening(port: int, host: str = "127.0.0.1") -> bool:
    with contextlib.suppress(OSError), socket.create_connection((host, port), 5):
        return True
    return False


@dataclasses.dataclass
class Response:
    status: int
    body: bytes
    headers: http.client.HTTPMessage = dataclasses.field(repr=False)

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        return json.loads(self.body)

    def check(self) -> "Response":
        """Raises CallError unless the status is 2xx."""
        if self.status // 100 != 2:
            raise CallError(self.status, self.text)
        return self


def request(
    method: str,
    url: str,
    body: Json | str | bytes | None = None,
    *,
    form: Json | None = None,
    headers: Mapping[str, str] | None = None,
    context: ssl.SSLContext | None = None,
    timeout: float = 30,
) -> Response:
    """Sends one request and returns the response, whatever its status. Uses no proxy and follows no redirect."""
    headers = dict(headers or {})
    if form is not None:
        body = urllib.parse.urlencode(form)
        headers.setdefault("Content-Type", "application/x-www-form-urlencoded")
    elif isinstance(body, dict):
        body = json.dumps(body)
        headers.setdefault("Content-Type", "application/json")
    scheme, address, *_ = urllib.parse.urlsplit(url)
    connection = (
        http.client.HTTPSConnection(address, timeout=timeout, context=context)
        if scheme == "https"
        else http.client.HTTPConnection(address, timeout=timeout)
    )
    with contextlib.closing(connection):
        connection.request(method, url.removeprefix(f"{scheme}://{address}"), body.encode() if isinstance(body, str) else body, headers)
        response = connection.getresponse()
        return Response(response.status, response.read(), response.headers)


def call(
    url: str, method: str, body: Json | None = None, token: str = "", timeout: float = 30, context: ssl.SSLContext | None = None
) -> Json:
    """Calls the JSON gateway, as in call(url, "kv/range", {...}). Raises CallError with the server's message."""
    headers = {"Authorization": token} if token else {}
    response = request("POST", f"{url}/v3/{method}", body or {}, headers=headers, context=context, timeout=timeout)
    if response.status != 200:
        with contextlib.suppress(ValueError, KeyError):
            raise CallError(response.status, response.json()["message"])
    return dict(response.check().json())


def b64(text: str | bytes) -> str:
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def unb64(text: str) -> str:
    return base64.b64decode(text).decode()
