// The rules of RFC 9113, tested with hand-made frames. bad_input_test.cc has the limits against floods.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "server/net/h2_headers.h"
#include "server/net/h2_session.h"
#include "server/net/server.h"
#include "server/net/test_frames.h"

namespace fairlead::net::test {
namespace {

std::string setting(h2::Setting id, uint32_t value) { return frame(kSettings, 0, 0, encode_setting(id, value)); }
std::string initial_window(uint32_t bytes) { return setting(h2::Setting::kInitialWindowSize, bytes); }
std::string window_update(uint32_t stream, uint32_t bytes) { return frame(kWindowUpdate, 0, stream, number(bytes)); }
std::string open_stream(uint32_t id) { return frame(kHeaders, kEndHeaders, id, grpc_headers("/t.S/Paused")); }
std::string ask_for(uint32_t stream, size_t bytes) { return whole_call(stream, "/t.S/Fill", std::to_string(bytes)); }
std::string repeated(const std::string& text, size_t count) {
  std::string out;
  while (count-- > 0) out += text;
  return out;
}

struct Response {
  std::string data;
  std::map<std::string, std::string> fields;
};

struct Http2 : testing::Test {
  Http2() {
    world.loop = &loop;
    router.add_unary("/t.S/Fill", [](CallRef call, Bytes size) {
      call->reply(Bytes::take(std::string(std::stoul(size.to_string()), 'x')));
    });
    router.add_unary("/t.S/Fail", [](CallRef call, Bytes text) {
      call->set_error_metadata("text", text.to_string());
      call->finish(not_found(text.to_string()).with_reason("TEST"));
    });
    router.add_stream("/t.S/Paused", MethodKind::kBidi, [](ServerCall& call) {
      call.pause_input(true);
      return std::make_unique<CallHandler>();
    });
  }

  void connect(const ServerOptions& options = {}) {
    peer.reset();
    server.emplace(world, options);
    auto [near, far] = make_pipe(loop, 1 << 20);
    server->serve(std::move(far), router);
    peer.emplace(std::move(near));
  }
  void send(const std::string& bytes) {
    peer->send(bytes);
    loop.settle();
  }
  bool has_received(const std::string& bytes) const { return peer->received.find(bytes) != std::string::npos; }
  std::map<uint32_t, Response> responses() const {
    std::map<uint32_t, Response> all;
    h2::FrameReader reader;
    h2::HeaderDecoder decoder;
    const std::string bytes = std::string(kPreface) + peer->received;
    std::string_view rest = bytes;
    for (h2::Frame one; reader.next(rest, one);) {
      if (one.type == h2::Type::kData) all[one.stream].data += one.payload;
      if (one.type != h2::Type::kHeaders) continue;
      EXPECT_TRUE(
          decoder.decode(one.payload, [&](auto name, auto value) { all[one.stream].fields.emplace(name, value); }));
    }
    EXPECT_EQ(reader.error(), h2::Error::kNone);
    return all;
  }

  TestLoop loop;
  io::World world;
  Router router;
  std::optional<Server> server;
  std::optional<RawPeer> peer;
};

TEST_F(Http2, ViolationsEndTheConnectionWithTheirErrorCode) {
  const std::string open = open_stream(1), ended = open + frame(kData, kEndStream, 1, "x");
  const std::string unfinished = frame(kHeaders, 0, 1, "");
  const std::map<h2::Error, std::vector<std::string>> violations = {
      {h2::Error::kProtocol,
       {open_stream(0),
        open_stream(2),
        frame(kData, 0, 0, "x"),
        frame(kData, 0, 1, "x"),
        window_update(1, 1),
        window_update(0, 0),
        open + window_update(1, 0),
        frame(kReset, 0, 0, number(0)),
        frame(kSettings, 0, 1, ""),
        frame(kPing, 0, 1, "12345678"),
        frame(kGoAway, 0, 1, "12345678"),
        frame(kPriority, 0, 0, "12345"),
        frame(5, kEndHeaders, 1, number(2)),
        frame(kContinuation, kEndHeaders, 1, ""),
        frame(kContinuation, 0, 0, ""),
        unfinished + frame(kContinuation, kEndHeaders, 3, ""),
        unfinished + frame(0x40, 0, 1, ""),
        open + frame(kData, h2::kPadded, 1, "\2x"),
        setting(h2::Setting::kEnablePush, 2),
        setting(h2::Setting::kMaxFrameSize, 16383),
        setting(h2::Setting::kMaxFrameSize, 1 << 24)}},
      {h2::Error::kFrameSize,
       {open + frame(kData, 0, 1, std::string(16385, 'x')), open + frame(kData, h2::kPadded, 1, ""),
        frame(kHeaders, h2::kHasPriority, 1, "1234"), frame(kSettings, 0, 0, "12345"),
        frame(kSettings, kAck, 0, "123456"), frame(kPing, 0, 0, "1234567"), frame(kReset, 0, 1, "123"),
        frame(kWindowUpdate, 0, 0, "123"), frame(kGoAway, 0, 0, "1234567"), frame(kPriority, 0, 1, "1234")}},
      {h2::Error::kFlowControl,
       {window_update(0, INT32_MAX), open + window_update(1, INT32_MAX), initial_window(1U << 31),
        open + window_update(1, 1) + initial_window(INT32_MAX),
        open + repeated(frame(kData, 0, 1, std::string(16384, 'x')), 17)}},
      {h2::Error::kStreamClosed, {ended + frame(kData, 0, 1, "x"), ended + open}},
      {h2::Error::kCompression,
       {frame(kHeaders, kEndHeaders, 1, "\x80"), frame(kHeaders, kEndHeaders, 1, "\xbe"),
        frame(kHeaders, kEndHeaders, 1, "\x83\x20"), frame(kHeaders, kEndHeaders, 1, "\x40\5a")}},
      {h2::Error::kEnhanceYourCalm, {unfinished + repeated(frame(kContinuation, 0, 1, ""), 9)}},
  };
  for (const auto& [error, inputs] : violations) {
    for (size_t i = 0; i < inputs.size(); ++i) {
      connect();
      send(kHello + inputs[i]);
      EXPECT_EQ(goaway_code(peer->received), static_cast<int>(error)) << "input " << i;
      EXPECT_TRUE(peer->closed);
      EXPECT_EQ(server->stats().calls_open, 0U);
    }
  }
}

TEST_F(Http2, PaddingPrioritiesContinuationsAndUnknownFramesMayArriveInAnyPieces) {
  const std::string block = grpc_headers("/t.S/Fill");
  const std::string input =
      kHello + frame(0xEE, 0xFF, 0, "unknown") + frame(kPriority, 0, 9, number(0) + "w") +
      frame(kHeaders, h2::kPadded | h2::kHasPriority, 1, "\2" + number(0) + "w" + block.substr(0, 9) + "pp") +
      frame(kContinuation, 0, 1, "") + frame(kContinuation, kEndHeaders, 1, block.substr(9)) +
      frame(kData, h2::kPadded, 1, "\1" + message("3") + "p") +
      frame(kHeaders, kEndHeaders | kEndStream, 1, hpack({{"a", "trailer"}}));
  for (size_t piece = 1; piece <= input.size(); ++piece) {
    connect();
    for (size_t at = 0; at < input.size(); at += piece) send(input.substr(at, piece));
    EXPECT_EQ(responses()[1].data, message("xxx")) << piece;
  }
}

TEST_F(Http2, ShortReadsSpreadABurstOverSeveralIterations) {
  constexpr uint32_t kCalls = 600;
  for (const bool short_reads : {false, true}) {
    connect();
    server->set_short_reads(short_reads);
    send(kHello + ask_for(1, 1));
    for (uint32_t i = 1; i < kCalls; ++i) peer->send(ask_for(1 + 2 * i, 1));
    loop.turn();
    EXPECT_EQ(server->stats().calls_total < kCalls / 2, short_reads);
    loop.settle();
    EXPECT_EQ(responses().size(), kCalls);
  }
}

TEST_F(Http2, DataUsesTheWindowsFullyAndNeverExceedsThem) {
  for (uint32_t seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    connect();
    int64_t connection = h2::kDefaultWindow, initial = 0;
    std::map<uint32_t, int64_t> sizes, granted, sent;
    send(kHello + initial_window(0));
    for (int step = 0; step < 150; ++step) {
      const auto amount = static_cast<uint32_t>(1 + random() % (random() % 2 ? 100 : 60'000));
      const auto choice = sizes.empty() ? 0 : random() % 8;
      const auto stream = static_cast<uint32_t>(1 + 2 * (choice == 0 ? sizes.size() : random() % sizes.size()));
      if (choice == 0) {
        sizes[stream] = amount + kMessageHeaderBytes;
        send(ask_for(stream, amount));
      } else if (choice == 1) {
        initial = amount / 4;
        send(initial_window(amount / 4));
      } else {
        (choice == 2 ? connection : granted[stream]) += amount;
        send(window_update(choice == 2 ? 0 : stream, amount));
      }
      bool waits_for_connection = false;
      const std::map<uint32_t, Response> all = responses();
      ASSERT_EQ(all.size(), sizes.size()) << "headers need no window";
      for (const auto& [id, response] : all) {
        const int64_t size = std::ssize(response.data);
        ASSERT_LE(size, std::max(sent[id], initial + granted[id]));
        ASSERT_EQ(response.fields.contains("grpc-status"), size == sizes[id]);
        waits_for_connection |= size < std::min(sizes[id], initial + granted[id]);
        connection -= size - std::exchange(sent[id], size);
      }
      ASSERT_TRUE(waits_for_connection ? connection == 0 : connection >= 0) << seed;
    }
  }
}

TEST_F(Http2, ALongErrorNeedsNoWindowAndIsSplitIntoFrames) {
  connect();
  send(kHello + ask_for(1, 100'000));
  send(whole_call(3, "/t.S/Fail", std::string(12'000, '%')));
  EXPECT_EQ(responses()[3].fields["grpc-message"], repeated("%25", 12'000));
  EXPECT_GT(responses()[3].fields["grpc-status-details-bin"].size(), h2::kPayloadBytesMax);
}

TEST_F(Http2, StreamsAfterTheFinalGoawayAreNotServed) {
  connect();
  send(kHello + open_stream(1));
  server->close_connections_gracefully();
  send(ask_for(3, 1) + frame(kPing, kAck, 0, "draining") + ask_for(5, 1));
  EXPECT_TRUE(has_received(frame(kGoAway, 0, 0, number(3) + number(0))));
  EXPECT_TRUE(responses().contains(3) && !responses().contains(5) && !peer->closed);
  send(frame(kReset, 0, 1, number(8)));
  EXPECT_TRUE(peer->closed);
}

TEST_F(Http2, CompressedHeadersCountWithTheirFullSize) {
  connect({.connection_partial_bytes_max = 400'000});
  std::string indexed = hpack({{"x-large", std::string(4000, 'x')}});
  indexed[0] = 0x40;  // adds the field to the table, from which one byte repeats it
  send(kHello + frame(kHeaders, kEndHeaders, 1, grpc_headers("/t.S/Paused") + indexed));
  for (const uint32_t id : {3, 5, 7})
    send(frame(kHeaders, kEndHeaders, id, grpc_headers("/t.S/Paused") + std::string(15, '\xbe')));
  EXPECT_EQ(reset_code(peer->received, 7), static_cast<int>(h2::Error::kRefusedStream));
  EXPECT_GT(server->stats().buffer_bytes, 120'000U);
  send(frame(kReset, 0, 5, number(8)));
  send(ask_for(9, 1));
  EXPECT_EQ(responses()[9].data, message("x"));
}

TEST_F(Http2, UnreadAcknowledgementsAreBounded) {
  connect({.control_frames_per_second_max = 0, .ping_min_interval = 0});
  peer->stop_reading();
  send(kHello);
  for (int i = 0; i < 100; ++i) send(repeated(frame(kPing, 0, 0, "12345678"), 1000));
  EXPECT_EQ(server->stats().goaways_calm, 1U);
  EXPECT_LT(server->stats().buffer_bytes, 2 * kControlBytesMax);
}

TEST_F(Http2, TheBandwidthPingOfGrpcGoWaitsOnlyWhileLittleDataFlows) {
  const std::string payload = {2, 4, 16, 16, 9, 14, 7, 7};
  const std::string ping = frame(kPing, 0, 0, payload), ack = frame(kPing, kAck, 0, payload);
  connect({.ping_min_interval = 0});
  send(kHello + repeated(ping, 10));
  EXPECT_TRUE(std::exchange(peer->received, {}).ends_with(repeated(ack, 10)));
  send(ping + ask_for(1, 100));
  EXPECT_FALSE(has_received(ack));
  loop.advance(2 * kSweepInterval);
  EXPECT_TRUE(has_received(ack));

  peer->received.clear();
  send(ping + ask_for(3, 40'000));
  EXPECT_TRUE(peer->received.starts_with(ack));
  peer->received.clear();
  send(ping);
  EXPECT_EQ(peer->received, ack);
  send(frame(kPing, 0, 0, "12345678"));
  EXPECT_TRUE(peer->received.ends_with(frame(kPing, kAck, 0, "12345678")));
}

}  // namespace
}  // namespace fairlead::net::test
