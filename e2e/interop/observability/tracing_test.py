"""tracing_test.py: --enable-distributed-tracing: the reference etcd and ours hand their traces to a real collector side
(gRPC's own server), after the same calls; names, kinds, parents and attributes of the spans must be the same.
"""

import contextlib
import threading
import time
from concurrent import futures

import grpc
import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from harness import ROOT, TIMEOUT, Member, free_port, run, wait_for
from pairs import KINDS, server_program

TRACE = "0af7651916cd43dd8448eb211c80319c"
PARENT = "b7ad6b7169203331"


@pytest.fixture(scope="module")
def message(module_work):
    """The protocol's messages, from proto/: name -> class."""
    files = ["proto/otlp.proto", "proto/kv.proto", "proto/auth.proto", "proto/rpc.proto"]
    run("protoc", "-I", ROOT, "--include_imports", f"--descriptor_set_out={module_work}/set", *files)
    pool = descriptor_pool.DescriptorPool()
    with open(f"{module_work}/set", "rb") as f:
        for one in descriptor_pb2.FileDescriptorSet.FromString(f.read()).file:
            pool.Add(one)
    make = getattr(message_factory, "GetMessageClass", None) or message_factory.MessageFactory(pool).GetPrototype
    return lambda name: make(pool.FindMessageTypeByName(name))


class Collector:
    """Takes what comes; gRPC's own server, with the service's name and nothing generated."""

    def __init__(self, port, message):
        self.request, self.reply = message("fairlead.otlp.ExportTraceServiceRequest"), message("fairlead.otlp.ExportTraceServiceResponse")
        self.lock, self.spans, self.resources = threading.Lock(), [], []
        self.server = grpc.server(futures.ThreadPoolExecutor(4))
        method = grpc.unary_unary_rpc_method_handler(self.take, request_deserializer=self.request.FromString,
                                                     response_serializer=lambda m: m.SerializeToString())
        self.server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(
            "opentelemetry.proto.collector.trace.v1.TraceService", {"Export": method}),))
        self.server.add_insecure_port(f"127.0.0.1:{port}")
        self.server.start()

    def take(self, request, _):
        with self.lock:
            for resource in request.resource_spans:
                self.resources.append(attributes(resource.resource.attributes))
                for scope in resource.scope_spans:
                    self.spans.extend(scope.spans)
        return self.reply()

    def all(self):
        with self.lock:
            return list(self.spans)

    def close(self):
        self.server.stop(None)


def attributes(pairs):
    out = {}
    for p in pairs:
        kind = p.value.WhichOneof("value")
        out[p.key] = getattr(p.value, kind) if kind else None
    return out


def calls(channel, message, metadata):
    """What every client does, one call of each that has a span inside; returns the number of spans that are expected."""
    def m(name, **fields):
        return message("etcdserverpb." + name)(**fields)

    def unary(path, request, reply, fails=False):
        call = channel.unary_unary(path, request_serializer=lambda r: r.SerializeToString(), response_deserializer=m(reply).FromString)
        try:
            answer = call(request, metadata=metadata, timeout=TIMEOUT)
            assert not fails, path
            return answer
        except grpc.RpcError:
            assert fails, path
            return None

    def stream(path, reply, requests, answers):
        call = channel.stream_stream(path, request_serializer=lambda r: r.SerializeToString(), response_deserializer=m(reply).FromString)
        more = threading.Event()

        def send():
            yield from requests
            more.wait(TIMEOUT)
        run = call(send(), metadata=metadata, timeout=TIMEOUT)
        for _ in range(answers):
            next(run)
        return run, more

    kv, lease = "/etcdserverpb.KV/", "/etcdserverpb.Lease/"
    put = m("PutRequest", key=b"k", value=b"v")
    unary(kv + "Put", put, "PutResponse")
    unary(kv + "Put", m("PutRequest", key=b"", value=b"v"), "PutResponse", fails=True)
    unary(kv + "Range", m("RangeRequest", key=b"k", range_end=b"l", limit=5, serializable=True), "RangeResponse")
    unary(kv + "Range", m("RangeRequest", key=b"k", count_only=True, keys_only=True), "RangeResponse")
    unary(kv + "Range", m("RangeRequest", key=b"k", revision=1000), "RangeResponse", fails=True)
    txn = m("TxnRequest")
    txn.compare.add(key=b"c", target=3, value=b"x")
    txn.success.add().request_put.CopyFrom(m("PutRequest", key=b"s", value=b"1", lease=0))
    txn.failure.add().request_range.CopyFrom(m("RangeRequest", key=b"f"))
    unary(kv + "Txn", txn, "TxnResponse")
    read = m("TxnRequest")
    read.success.add().request_range.CopyFrom(m("RangeRequest", key=b"r"))
    unary(kv + "Txn", read, "TxnResponse")
    unary(kv + "DeleteRange", m("DeleteRangeRequest", key=b"d", range_end=b"e"), "DeleteRangeResponse")
    unary(kv + "Compact", m("CompactionRequest", revision=2), "CompactionResponse")
    unary(kv + "Compact", m("CompactionRequest", revision=2000), "CompactionResponse", fails=True)
    ranges = channel.unary_stream(kv + "RangeStream", request_serializer=lambda r: r.SerializeToString(),
                                  response_deserializer=lambda b: b)
    assert list(ranges(m("RangeRequest", key=b"k"), metadata=metadata, timeout=TIMEOUT))
    unary(lease + "LeaseGrant", m("LeaseGrantRequest", ID=77, TTL=100), "LeaseGrantResponse")
    keep, done = stream(lease + "LeaseKeepAlive", "LeaseKeepAliveResponse", [m("LeaseKeepAliveRequest", ID=77)] * 2, 2)
    done.set()
    list(keep)
    unary(lease + "LeaseRevoke", m("LeaseRevokeRequest", ID=77), "LeaseRevokeResponse")
    unary(lease + "LeaseRevoke", m("LeaseRevokeRequest", ID=78), "LeaseRevokeResponse", fails=True)
    unary("/etcdserverpb.Cluster/MemberList", m("MemberListRequest"), "MemberListResponse")
    unary("/etcdserverpb.Maintenance/Status", m("StatusRequest"), "StatusResponse")
    watch = m("WatchRequest")
    watch.create_request.CopyFrom(m("WatchCreateRequest", key=b"w", range_end=b"\0", prev_kv=True, progress_notify=True, fragment=True))
    run, done = stream("/etcdserverpb.Watch/Watch", "WatchResponse", [watch], 1)
    run.cancel()
    done.set()
    return 20 + 18  # calls, and the steps inside of them


PORTS = ("server.port",)


def shape(spans):
    """What is to be the same: names, kinds, place in the tree, attributes, status; one line a span, sorted."""
    by_id = {s.span_id: s for s in spans}
    out = []
    for s in spans:
        parent = by_id.get(s.parent_span_id)
        where = parent.name if parent else s.parent_span_id.hex()
        a = attributes(s.attributes)
        for key in PORTS:
            if key in a:
                a[key] = "port"
        if s.name == "etcdserverpb.Watch/Watch":  # cancelled: when the server hears of it is a race
            a.pop("rpc.response.status_code", None)
        out.append(f"{s.name} kind={s.kind} trace={s.trace_id.hex()} parent={where} flags={s.flags:x} status={s.status.code} {sorted(a.items())}")
    return sorted(out)


@contextlib.contextmanager
def traced(work, kind, port, *flags):
    """Yields a member that exports to `port`, and a channel to it. The graceful stop flushes the remaining spans."""
    member = Member(work, kind, program=server_program(kind), flags=flags)
    member.spawn("--enable-distributed-tracing", "--distributed-tracing-address", f"127.0.0.1:{port}")
    member.wait_for_log("ready to serve client requests")  # A health check would add spans.
    with grpc.insecure_channel(member.address) as channel:
        grpc.channel_ready_future(channel).result(TIMEOUT)
        yield member, channel
    member.stop()


def test_the_same_spans(work, message):
    """The caller's trace is followed: the same spans from both."""
    seen = {}
    flags = ("--distributed-tracing-service-name", "svc", "--distributed-tracing-instance-id", "i1")
    for name in KINDS:
        port = free_port()
        with contextlib.closing(Collector(port, message)) as collector, traced(work, name, port, *flags) as (_, channel):
            calls(channel, message, [("traceparent", f"00-{TRACE}-{PARENT}-01")])
            seen_at, count = time.time(), -1
            while time.time() - seen_at < 12:  # batches leave every 5 seconds
                if len(collector.all()) != count:
                    count, seen_at = len(collector.all()), time.time()
                time.sleep(0.2)
        seen[name] = shape(collector.all())
        assert all(r == {"service.name": "svc", "service.instance.id": "i1"} for r in collector.resources), collector.resources
    assert len(seen["etcd"]) > 30, seen["etcd"]
    missing = [s for s in seen["etcd"] if s not in seen["fairlead"]]
    extra = [s for s in seen["fairlead"] if s not in seen["etcd"]]
    assert seen["etcd"] == seen["fairlead"], "only etcd:\n  " + "\n  ".join(missing) + "\nonly fairlead:\n  " + "\n  ".join(extra)


@pytest.mark.parametrize("rate, low, high", [("0", 0, 0), ("1000000", 400, 400), ("500000", 80, 320)])
def test_sampling(work, kind, message, rate, low, high):
    """Without a caller's trace: none at rate 0, all at a million, a part between; a caller who does not sample is obeyed."""
    port = free_port()
    with contextlib.closing(Collector(port, message)) as collector:
        with traced(work, kind, port, "--distributed-tracing-sampling-rate", rate) as (_, channel):
            get = channel.unary_unary("/etcdserverpb.KV/Range", request_serializer=lambda r: r.SerializeToString(),
                                      response_deserializer=lambda b: b)
            request = message("etcdserverpb.RangeRequest")(key=b"k", serializable=True)
            for _ in range(200):
                get(request, timeout=TIMEOUT)
            get(request, timeout=TIMEOUT, metadata=[("traceparent", f"00-{TRACE}-{PARENT}-00")])
        time.sleep(0.5)
    spans = collector.all()
    ours = [s for s in spans if s.trace_id.hex() != TRACE and s.name in ("range", "etcdserverpb.KV/Range")]
    assert low <= len(ours) <= high
    assert not [s for s in spans if s.trace_id.hex() == TRACE]


def test_unavailable_collector(work, message):
    """Ours: a collector that is not there costs nothing but spans; its return is noticed."""
    port = free_port()
    with traced(work, "fairlead", port, "--distributed-tracing-sampling-rate", "1000000") as (member, channel):
        put = channel.unary_unary("/etcdserverpb.KV/Put", request_serializer=lambda r: r.SerializeToString(),
                                  response_deserializer=lambda b: b)
        for i in range(100):
            put(message("etcdserverpb.PutRequest")(key=b"k%d" % i, value=b"v"), timeout=TIMEOUT)
        member.wait_for_log("failed to export traces to the collector")
        with contextlib.closing(Collector(port, message)) as collector:
            wait_for("spans", lambda: len([s for s in collector.all() if s.name == "put"]) == 100)


@pytest.mark.parametrize("rate", ["-1", "1000001"])
def test_invalid_sampling_rate(work, kind, rate):
    """A rate that is none stops the start, where tracing is on."""
    member = Member(work, program=server_program(kind)).spawn("--enable-distributed-tracing", "--distributed-tracing-sampling-rate", rate)
    assert member.wait() != 0 and "tracing sampling rate must be" in member.log()
