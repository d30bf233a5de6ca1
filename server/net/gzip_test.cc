// Tests gRPC calls from a client that has enabled gzip compression.
#include "server/net/gzip.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include "server/net/server.h"
#include "server/net/test_world.h"

namespace fairlead::net {
namespace {

using test::frame;
using test::make_pipe;
using test::RawPeer;
using test::TestLoop;

enum : uint8_t { kData = 0, kHeaders = 1, kSettings = 4, kWindowUpdate = 8 };
enum : uint8_t { kEndStream = 1, kEndHeaders = 4 };

std::string number(size_t value) {
  std::string out;
  for (int shift : {24, 16, 8, 0}) out.push_back(static_cast<char>(value >> shift));
  return out;
}
std::string message(std::string_view body, bool compressed) {
  return static_cast<char>(compressed) + number(body.size()) + std::string(body);
}
std::string packed(std::string_view text) {
  Bytes part = Bytes::copy(text);
  return gzip({&part, 1}).to_string();
}

// The data received on one stream.
struct Answer {
  std::map<std::string, std::string> headers;
  std::string data;
  Result<std::string> text(size_t* wire_bytes = nullptr) const {  // decodes the first message
    if (data.size() < 5) return not_found("no message");
    if (wire_bytes) *wire_bytes = data.size();
    if (data[0] == 0) return data.substr(5);
    auto out = gunzip(std::string_view(data).substr(5), 64 << 20);
    if (!out.is_ok()) return out.status();
    return out->to_string();
  }
};

struct HeldWorkers final : io::Workers {
  void run(std::function<void()> work, std::function<void()> done) override { jobs.emplace_back(work, done); }
  std::vector<std::pair<std::function<void()>, std::function<void()>>> jobs;
};

struct CompressedCalls : testing::Test {
  CompressedCalls() {
    world.loop = &loop;
    world.workers = &workers;
    ServerOptions options;
    options.message_bytes_max = 100'000;
    server.emplace(world, options);
    router.add_unary("/t.S/Echo", [](CallRef call, const Bytes& request) { call->reply(request); });
    router.add_unary("/t.S/Large", [](CallRef call, const Bytes&) {
      call->reply({Bytes::copy(std::string(2 << 20, 'a')), Bytes::copy(std::string(1 << 20, 'b'))});
    });
    struct Echo final : CallHandler {
      void on_message(ServerCall& call, Bytes m) override { call.send_message(m); }
      void on_half_close(ServerCall& call) override { call.finish(Status()); }
    };
    router.add_stream("/t.S/Stream", MethodKind::kBidi, [](ServerCall&) { return std::make_unique<Echo>(); });
  }
  Answer call(const std::string& path, const std::string& encoding, const std::string& messages) {
    auto [near, far] = make_pipe(loop, 16 << 20);
    server->serve(std::move(far), router);
    RawPeer peer(std::move(near));
    std::string fields;
    auto add = [&](std::string_view name, std::string_view value) {
      fields += '\0' + std::string(1, static_cast<char>(name.size())) + std::string(name) +
                static_cast<char>(value.size()) + std::string(value);
    };
    add(":method", "POST");
    add(":scheme", "http");
    add(":path", path);
    add("content-type", "application/grpc");
    if (!encoding.empty()) add("grpc-encoding", encoding);
    std::string window = number(8 << 20);
    peer.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(kSettings, 0, 0, std::string("\0\4", 2) + window) +
              frame(kWindowUpdate, 0, 0, window) + frame(kHeaders, kEndHeaders, 1, fields) +
              frame(kData, kEndStream, 1, messages));
    loop.settle();
    if (leaves) peer.hang_up();
    loop.settle();
    for (auto& [work, done] : std::exchange(workers.jobs, {})) {
      EXPECT_EQ(server->stats().queued_bytes > 0, !leaves) << "what is packed counts as waiting";
      work();
      done();
      ++packed_by_workers;
    }
    loop.settle();
    return read(peer.received);
  }
  static Answer read(std::string_view received) {
    Answer out;
    nghttp2_hd_inflater* inflater = nullptr;
    CHECK(nghttp2_hd_inflate_new(&inflater) == 0);
    while (received.size() >= 9) {
      auto byte = [&](size_t i) { return size_t{static_cast<uint8_t>(received[i])}; };
      size_t size = byte(0) << 16 | byte(1) << 8 | byte(2);
      std::string_view body = received.substr(9, size);
      if (received[3] == kData) out.data += body;
      while (received[3] == kHeaders && !body.empty()) {
        nghttp2_nv field;
        int flags = 0;
        ssize_t n = nghttp2_hd_inflate_hd2(inflater, &field, &flags, reinterpret_cast<const uint8_t*>(body.data()),
                                           body.size(), 1);
        CHECK(n >= 0);
        body.remove_prefix(static_cast<size_t>(n));
        if (flags & NGHTTP2_HD_INFLATE_EMIT)
          out.headers[{reinterpret_cast<char*>(field.name), field.namelen}] = {reinterpret_cast<char*>(field.value),
                                                                               field.valuelen};
        if (flags & NGHTTP2_HD_INFLATE_FINAL) nghttp2_hd_inflate_end_headers(inflater);
      }
      received.remove_prefix(std::min(received.size(), 9 + size));
    }
    nghttp2_hd_inflate_del(inflater);
    return out;
  }

  TestLoop loop;
  HeldWorkers workers;
  io::World world;
  Router router;
  std::optional<Server> server;
  bool leaves = false;  // the client disconnects before the response
  int packed_by_workers = 0;
};

// As in grpc-go, the response uses the request's compression.
TEST_F(CompressedCalls, GetCompressedResponses) {
  for (const char* path : {"/t.S/Echo", "/t.S/Stream"}) {
    Answer answer = call(path, "gzip", message(packed("hello"), true));
    EXPECT_EQ(answer.headers["grpc-status"], "0") << answer.headers["grpc-message"];
    EXPECT_EQ(answer.headers["grpc-encoding"], "gzip");
    EXPECT_EQ(*answer.text(), "hello");
    EXPECT_EQ(answer.data[0], 1);
    answer = call(path, "gzip", message("plain all the same", false));
    EXPECT_EQ(*answer.text(), "plain all the same");
    answer = call(path, "", message("hello", false));
    EXPECT_FALSE(answer.headers.contains("grpc-encoding"));
    EXPECT_EQ(answer.data, message("hello", false));
  }
}

TEST_F(CompressedCalls, LargeResponsesAreCompressed) {
  size_t wire_bytes = 0;
  Answer answer = call("/t.S/Large", "gzip", message(packed("x"), true));
  EXPECT_TRUE(*answer.text(&wire_bytes) == std::string(2 << 20, 'a') + std::string(1 << 20, 'b'));
  EXPECT_LT(wire_bytes, 100'000u);
  EXPECT_EQ(answer.headers["grpc-status"], "0");
  EXPECT_EQ(packed_by_workers, 1);
  EXPECT_EQ(server->stats().queued_bytes, 0u);
  leaves = true;
  call("/t.S/Large", "gzip", message(packed("x"), true));
  EXPECT_EQ(packed_by_workers, 2);
  EXPECT_EQ(server->stats().queued_bytes, 0u);
  EXPECT_EQ(server->stats().calls_open, 0u);
}

TEST_F(CompressedCalls, NeverUnpackBeyondTheLimit) {
  Answer answer = call("/t.S/Echo", "gzip", message(packed(std::string(100'000, 'x')), true));
  EXPECT_EQ(answer.headers["grpc-status"], "0");
  answer = call("/t.S/Echo", "gzip", message(packed(std::string(100'001, 'x')), true));
  EXPECT_EQ(answer.headers["grpc-status"], "8");
  EXPECT_NE(answer.headers["grpc-message"].find("after decompression larger than max"), std::string::npos);
  EXPECT_EQ(call("/t.S/Echo", "gzip", message("no gzip", true)).headers["grpc-status"], "13");
}

TEST_F(CompressedCalls, UnknownEncodingsAreRefusedByName) {
  Answer answer = call("/t.S/Echo", "snappy", message("x", true));
  EXPECT_EQ(answer.headers["grpc-status"], "12");
  EXPECT_EQ(answer.headers["grpc-message"], "grpc: Decompressor is not installed for grpc-encoding \"snappy\"");
  EXPECT_EQ(answer.headers["grpc-accept-encoding"], "gzip");
  EXPECT_EQ(call("/t.S/Echo", "identity", message("x", true)).headers["grpc-status"], "13");
}

}  // namespace
}  // namespace fairlead::net
