"""Habits of HTTP clients that etcd's gateway accepts."""

import secrets
import socket

import pytest
from grpc_raw import Connection
from harness import Member, b64, programs


@pytest.fixture
def program(kind):
    return programs.etcd() if kind == "etcd" else programs.FAIRLEAD


@pytest.mark.parametrize("header", ["Grpc-Metadata-Token", "Grpc-Metadata-Authorization"])
def test_a_token_in_a_metadata_header(work, program, header):
    member, password = Member(work, program=program).start(), secrets.token_hex()
    member.ctl("user", "add", f"root:{password}")
    member.ctl("auth", "enable")
    token = member.call("auth/authenticate", {"name": "root", "password": password})["token"]
    assert member.request("POST", "/v3/kv/put", {"key": b64("a")}, headers={header: token}).status == 200
    assert member.request("POST", "/v3/kv/put", {"key": b64("a")}, headers={header: "wrong"}).status == 401


def test_a_client_that_waits_before_its_body_over_http2(work, program, certs):
    member = Member(work, program=program, tls=certs.server).start()
    with Connection(member.port, certs.server.context()) as connection:
        call = connection.open("/v3/maintenance/status", [("expect", "100-continue")], content_type="application/json")
        assert connection.wait(lambda: call.headers, 10) and call.headers[":status"] == "100"
        connection.send_data(call, b"{}", end=True)
        assert connection.wait(lambda: call.over) and call.trailers[":status"] == "200"


def test_an_extra_line_break_after_a_body(work, program):
    member = Member(work, program=program).start()
    with socket.create_connection(("127.0.0.1", member.port), 10) as connection:
        connection.sendall(b"POST /v3/maintenance/status HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}\r\n")
        connection.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        assert connection.makefile("rb").read().count(b"HTTP/1.1 200") == 2
