"""Streams of the JSON gateway, whose clients keep the request open."""

import http.client
import json

import pytest
from grpc_raw import DATA, END_STREAM, Connection, frame
from harness import Member, b64, programs, wait_for

ours = pytest.mark.parametrize("server", ["0", "2"], indirect=True)


@pytest.fixture(params=["etcd", "0", "2"])
def server(request, work, certs):
    """etcd, or Fairlead with that number of I/O threads."""
    if request.param == "etcd":
        return Member(work, program=programs.etcd(), tls=certs.server).start()
    return Member(work, tls=certs.server, flags=[f"--fairlead-io-threads={request.param}"]).start()


@pytest.fixture
def connection(server, certs):
    with Connection(server.port, certs.server.context()) as opened:
        yield opened


def open_stream(connection, path, *pieces):
    call = connection.open(path, content_type="application/json")
    for piece in pieces:
        connection.send_data(call, piece.encode())
    return call


def result(connection, call, number):
    assert connection.wait(lambda: call.data.count(b"\n") >= number, 10), call.data
    return json.loads(call.data.splitlines()[number - 1])["result"]


def test_each_keep_alive_is_answered(server, connection):
    server.call("lease/grant", {"ID": 7, "TTL": 100})
    call = open_stream(connection, "/v3/lease/keepalive")
    for number in range(1, 9):  # Together, these requests exceed the limit on a body.
        for piece in '{"ID":', " " * 1_000_000, "7}\n":
            connection.send_data(call, piece.encode())
        assert result(connection, call, number)["TTL"] == "100"
    connection.send(frame(DATA, END_STREAM, call.stream))
    assert connection.wait(lambda: call.over) and call.reset is None


def test_watches_are_added_to_an_open_stream_and_outlast_its_body(server, connection):
    call = open_stream(connection, "/v3/watch")
    for number, key in enumerate("ab", 1):
        connection.send_data(call, json.dumps({"create_request": {"key": b64(key)}}).encode())
        assert result(connection, call, number)["created"]
    connection.send(frame(DATA, END_STREAM, call.stream))
    for number, key in enumerate("ab", 3):
        server.put(key, "value")
        assert result(connection, call, number)["events"][0]["kv"]["key"] == b64(key)


@ours
@pytest.mark.parametrize("start", ['{"create_request":', "not JSON"])
def test_an_endless_request_is_reset(server, connection, start):
    call = open_stream(connection, "/v3/watch", start, " " * 10_000_000)
    assert connection.wait(lambda: call.over) and call.reset is not None
    server.put("key", "value")


@ours
def test_a_client_that_leaves_frees_its_watch(server, connection):
    call = open_stream(connection, "/v3/watch", json.dumps({"create_request": {"key": b64("a")}}), '{"create_')
    assert result(connection, call, 1)["created"]
    connection.close()
    wait_for("the end of the watch", lambda: server.metrics()["etcd_debugging_mvcc_watcher_total"] == 0)


@ours
def test_a_stop_ends_an_open_stream(server, connection):
    call = open_stream(connection, "/v3/watch", json.dumps({"create_request": {"key": b64("a")}}))
    assert result(connection, call, 1)["created"]
    assert server.stop() == 0
    assert connection.wait(lambda: call.over) and b'"error"' in call.data


@pytest.fixture
def http1(server, certs):
    opened = http.client.HTTPSConnection("localhost", server.port, context=certs.server.context(), timeout=10)
    yield opened
    opened.close()


def chunk(text):
    return f"{len(text):x}\r\n{text}\r\n".encode()


def open_chunked(http1, path, first):
    http1.putrequest("POST", path)
    http1.putheader("Transfer-Encoding", "chunked")
    http1.endheaders(chunk(first))
    return http1.getresponse()


@ours
def test_each_keep_alive_is_answered_over_http1(server, http1):
    server.call("lease/grant", {"ID": 7, "TTL": 100})
    response = open_chunked(http1, "/v3/lease/keepalive", '{"ID":7}')
    for _ in range(8):
        assert json.loads(response.readline())["result"]["TTL"] == "100"
        http1.send(chunk('{"ID":' + " " * 1_000_000 + "7}\n"))
    http1.send(chunk(""))
    assert len(response.read().splitlines()) == 1
    http1.request("GET", "/version")
    assert http1.getresponse().status == 200


@ours
@pytest.mark.parametrize("rest", [b"not a chunk\r\n", chunk("[" + " " * 1_000_000) + chunk(" " * 1_000_000) * 9], ids=["bad", "endless"])
def test_a_bad_rest_of_a_chunked_body_ends_the_watch(server, http1, rest):
    response = open_chunked(http1, "/v3/watch", json.dumps({"create_request": {"key": b64("a")}}))
    assert json.loads(response.readline())["result"]["created"]
    with pytest.raises((OSError, http.client.IncompleteRead)):
        http1.send(rest)
        response.read()
    assert server.metrics()["etcd_debugging_mvcc_watcher_total"] == 0
