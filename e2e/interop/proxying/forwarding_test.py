"""Calls that succeed on a member must also succeed through `grpc-proxy start`."""

import signal
import time

import pytest
from grpc_raw import Connection, field
from proxies import Proxy, addresses, ctl

KV = "/etcdserverpb.KV/"


def connect(proxy):
    return Connection(int(proxy.address.rpartition(":")[2]))


@pytest.mark.parametrize("flags", [[], ["--namespace=prefix/"]])
def test_a_deeply_nested_transaction(work, backend, flags):
    txn = field(2, field(2, field(1, "key")))
    for _ in range(120):
        txn = field(2, field(4, txn))
    with Proxy(work, addresses(backend), *flags) as proxy, connect(proxy) as connection:
        assert connection.unary(KV + "Txn", txn)[:2] == (0, "")


def test_writes_that_a_stopping_member_refuses_are_sent_again(work, backend):
    with Proxy(work, addresses(backend)) as proxy, connect(proxy) as connection:
        for _ in range(6):
            ctl(proxy.address, "put", "key", "value")
        follower = backend.followers()[0]
        with proxy.paused():  # The proxy then reads the puts and the member's GOAWAY in one iteration.
            calls = [connection.open(KV + "Put") for _ in range(6)]
            for call in calls:
                connection.send_message(call, field(1, "key"), end=True)
            follower.send_signal(signal.SIGTERM)
            time.sleep(0.2)
        assert connection.wait(lambda: all(call.over for call in calls))
        assert [call.status() for call in calls] == [(0, "")] * 6
        assert follower.wait() == 0
