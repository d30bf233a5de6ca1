// A server with real I/O threads. Its clients and handlers run on the test's thread.
#include <gtest/gtest.h>

#include <atomic>
#include <optional>
#include <thread>

#include "server/io/real/thread.h"
#include "server/io/real/world.h"
#include "server/net/client.h"
#include "server/net/gzip.h"
#include "server/net/reactor.h"
#include "server/net/server.h"
#include "server/net/stream_relay.h"
#include "server/net/test_world.h"

namespace fairlead::net {
namespace {

using test::frame;

// Writes what is queued, and keeps what it reads.
struct Socket final : io::StreamHandler {
  explicit Socket(std::unique_ptr<io::Stream> s) : stream(std::move(s)) { stream->set_handler(this); }
  void send(std::string_view bytes) {
    out.append(bytes);
    on_writable();
  }
  void on_writable() override { (void)out.flush(*stream); }
  void on_readable() override {
    const io::IoResult got = stream->read(thread_read_buffer());
    in.append(thread_read_buffer().data(), got.bytes);
    if (!got.eof && got.error.is_ok()) return;
    end = got.error;
    stream->set_handler(nullptr);
  }

  std::unique_ptr<io::Stream> stream;
  OutQueue out;
  std::string in;
  std::optional<Status> end;
};

struct Events {
  std::vector<std::string> messages;
  std::optional<Status> end;
  bool half_closed = false, drained = false;
};

struct ServerSide final : CallHandler {
  explicit ServerSide(Events& e) : events(e) {}
  void on_message(ServerCall& call, Bytes message) override {
    events.messages.push_back(message.to_string());
    if (message.view() == "pause") call.pause_input(true);
  }
  void on_half_close(ServerCall&) override { events.half_closed = true; }
  void on_cancel(ServerCall&, const Status& reason) override { events.end = reason; }
  void on_drained(ServerCall&) override { events.drained = true; }
  Events& events;
};

struct ClientSide final : ClientCallHandler, Events {
  void on_message(ClientCall&, Bytes message) override { messages.push_back(message.to_string()); }
  void on_end(ClientCall&, const Status& status) override { end = status; }
};

std::string raw_field(const std::string& name, const std::string& value) {
  return std::string{'\0', static_cast<char>(name.size())} + name + static_cast<char>(value.size()) + value;
}

std::string raw_call(uint32_t stream, const std::string& method, std::string_view message = "",
                     const std::string& more_fields = "", char compressed = 0) {
  const std::string prefix = {compressed, 0, 0, static_cast<char>(message.size() >> 8),
                              static_cast<char>(message.size())};
  const std::string fields = raw_field(":method", "POST") + raw_field(":path", "/t.S/" + method) +
                             raw_field("content-type", "application/grpc") + more_fields;
  return frame(1, 4, stream, fields) + frame(0, 1, stream, prefix + std::string(message));
}

struct IoThreads : testing::Test {
  IoThreads() {
    for (int i = 0; i < 2; ++i) options.io_threads.push_back(&real->start_io_thread());
    router.set_guard([id = std::this_thread::get_id()](auto&&...) {
      EXPECT_EQ(std::this_thread::get_id(), id);
      return Status();
    });
    router.add_unary("/t.S/Echo", [](CallRef call, Bytes request) { call->reply(request); });
    router.add_unary("/t.S/Large", [this](CallRef call, Bytes) { call->reply(megabyte); });
    router.add_unary("/t.S/Hold", [this](CallRef call, Bytes) { held = std::move(call); });
    router.add_stream("/t.S/Stream", MethodKind::kBidi, [this](ServerCall& call) {
      held = call.ref();
      return std::make_unique<ServerSide>(served);
    });
    router.add_raw("RAW!", [this](std::unique_ptr<io::Stream> stream, std::string first) {
      accepted.emplace(std::move(stream)).in = std::move(first);
    });
  }

  void start() { address = *server.emplace(world, options).listen("127.0.0.1:0", router); }
  Client& connect() {
    return *clients.emplace_back(std::make_unique<Client>(*world.loop, world.net->connect(address), ClientOptions()));
  }
  // An HTTP/2 client that never opens its flow control window.
  std::unique_ptr<Socket> connect_raw() {
    auto socket = std::make_unique<Socket>(world.net->connect(address));
    socket->send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, ""));
    until([&] { return !socket->in.empty(); });
    return socket;
  }
  void until(const std::function<bool()>& condition) {
    const io::Nanos end = world.loop->now_precise() + 180 * io::kSecond;
    while (!condition()) {
      CHECK(world.loop->now() < end, "the condition never became true");
      real->loop().run_turn(5 * io::kMillisecond);
    }
  }
  void until_idle() {
    until([&] { return stats().calls_open + stats().queued_bytes + stats().unread_bytes + stats().buffer_bytes == 0; });
  }
  const ServerStats& stats() { return server->stats(); }
  const MethodStats& stats(const std::string& method) { return router.find("/t.S/" + method)->stats; }

  std::unique_ptr<io::RealWorld> real = io::RealWorld::create({}).value();
  io::World world = real->world();
  const Bytes megabyte = Bytes::copy(std::string(1 << 20, 'm'));
  ServerOptions options;
  Router router;
  Events served;
  ClientSide received;
  CallRef held;
  std::optional<Socket> accepted;
  std::optional<Server> server;
  std::string address;
  std::vector<std::unique_ptr<Client>> clients;
};

TEST_F(IoThreads, CallsAreSpreadOverTheThreadsAndWakeThemOncePerIteration) {
  start();
  for (io::Thread* thread : options.io_threads) EXPECT_EQ(thread->to_event_loop().stats().wakeups, 0u);
  uint64_t good = 0;
  for (int i = 0; i < 4; ++i) connect();
  for (size_t i = 0; i < 4000; ++i) {
    const Bytes request = Bytes::copy(std::to_string(i) + std::string(i % 101 == 0 ? 300'000 : i % 500, 'r'));
    clients[i % 4]->unary("/t.S/Echo", request, [&, request](const Status&, Bytes reply) { good += reply == request; });
  }
  until([&] { return good == 4000; });
  until_idle();
  EXPECT_EQ(stats("Echo").started, good);
  EXPECT_EQ(stats("Echo").handled[0], good);
  EXPECT_EQ(stats().connections_open, 4u);
  for (io::Thread* thread : options.io_threads) {
    EXPECT_GT(thread->to_event_loop().stats().wakeups, 0u);
    EXPECT_LE(thread->to_thread().stats().wakeups, real->loop().turn_stats().turns + 1);
  }
  clients.clear();
  until([&] { return stats().connections_open + stats().connection_bytes == 0; });
}

TEST_F(IoThreads, DeadlinesAndCancellationsReachTheHandler) {
  start();
  auto leaving = connect_raw();
  leaving->send(raw_call(1, "Stream"));
  until([&] { return served.half_closed; });
  leaving.reset();
  until([&] { return served.end.has_value(); });
  EXPECT_EQ(std::exchange(served.end, {})->code(), Code::kCancelled);
  const auto socket = connect_raw();
  socket->send(raw_call(1, "Stream", "", raw_field("grpc-timeout", "10m")));
  until([&] { return served.end.has_value(); });
  EXPECT_EQ(served.end->code(), Code::kDeadlineExceeded);
  held->reply(megabyte);
  until_idle();
}

TEST_F(IoThreads, CompressedAndInvalidRequestsAreCounted) {
  options.message_bytes_max = 100'000;
  start();
  const auto socket = connect_raw();
  const Bytes fits = megabyte.slice(0, 100'000);
  socket->send(raw_call(1, "Echo", gzip({&fits, 1}).view(), raw_field("grpc-encoding", "gzip"), 1));
  socket->send(raw_call(3, "Echo", gzip({&megabyte, 1}).view(), raw_field("grpc-encoding", "gzip"), 1));
  socket->send(raw_call(5, "Echo", "", raw_field("grpc-encoding", "other")));
  socket->send(raw_call(7, "Echo", "", "", 1));
  for (Code code : {Code::kOk, Code::kResourceExhausted, Code::kUnimplemented, Code::kInternal})
    until([&] { return stats("Echo").handled[static_cast<size_t>(code)] == 1; });
  until([&] { return socket->in.find(gzip({&fits, 1}).view()) != std::string::npos; });
  until_idle();
}

TEST_F(IoThreads, APausedCallGetsItsMessagesLaterAndInOrder) {
  start();
  ClientCall& call = connect().open("/t.S/Stream", &received);
  const std::vector<std::string> sent = {"pause", "a", "pause", "b", megabyte.to_string(), "c"};
  for (const std::string& message : sent) call.send_message(Bytes::copy(message));
  call.half_close();
  for (size_t delivered : {1u, 3u}) {
    until([&] { return served.messages.size() >= delivered; });
    EXPECT_EQ(served.messages.size(), delivered);
    EXPECT_FALSE(served.half_closed);
    held->pause_input(false);
  }
  until([&] { return served.half_closed; });
  EXPECT_TRUE(served.messages == sent);
}

TEST_F(IoThreads, TheMessagesOfPausedCallsAreLimited) {
  options.connection_partial_bytes_max = 1000;
  start();
  ClientCall& call = connect().open("/t.S/Stream", &received);
  for (int i = 0; i < 500; ++i) call.send_message(Bytes::literal("pause"));
  until([&] { return received.end.has_value(); });
  EXPECT_EQ(received.end->code(), Code::kResourceExhausted);
  until_idle();
}

TEST_F(IoThreads, QueuedBytesCountAtOnceAndDrainAsTheClientReads) {
  start();
  ClientCall& call = connect().open("/t.S/Stream", &received);
  call.pause_input(true);
  until([&] { return held.get(); });
  for (int i = 0; i < 8; ++i) held->send_message(megabyte);
  EXPECT_EQ(held->queued_bytes(), 8 * (megabyte.size() + 5));
  EXPECT_EQ(stats().queued_bytes, held->queued_bytes());
  until([&] { return held->queued_bytes() < 8 * megabyte.size(); });
  EXPECT_FALSE(served.drained);
  call.pause_input(false);
  until([&] { return served.drained && received.messages.size() == 8 && held->queued_bytes() == 0; });
}

TEST_F(IoThreads, CallsWaitWhileTheirClientDoesNotRead) {
  options.connection_queue_bytes_max = 2'500'000;
  start();
  const auto socket = connect_raw();
  std::string calls, windows = frame(8, 0, 0, "\x10...");
  for (uint32_t id = 1; id < 20; id += 2) {
    calls += raw_call(id, "Large");
    windows += frame(8, 0, id, "\x10...");
  }
  socket->send(calls);
  until([&] { return stats("Large").started == 10 && socket->in.size() > 65'535; });
  EXPECT_EQ(stats("Large").handled[0], 3u);
  EXPECT_GT(stats().unread_bytes, options.connection_queue_bytes_max);
  socket->send(windows);
  until([&] { return socket->in.size() > 10 * megabyte.size(); });
  until_idle();
  EXPECT_EQ(stats("Large").messages_received, 10u);
}

TEST_F(IoThreads, ReadingStopsWhileTheEventLoopIsBlocked) {
  start();
  const auto socket = connect_raw();
  constexpr uint32_t kCalls = 1000;
  for (uint32_t i = 0; i < kCalls; ++i) socket->out.append(raw_call(2 * i + 1, "Hold", std::string(8000, 'x')));
  io::Thread& thread = *options.io_threads[0];
  for (int i = 0; i < 200; ++i) {  // iterations of the I/O thread alone
    socket->on_writable();
    thread.run_and_wait([] {});
  }
  EXPECT_LT(thread.to_event_loop().stats().queued_tasks, 2 * (kReactorInputBytesMax + kReadBufferBytes) / 8000);
  until([&] { return stats("Hold").messages_received == kCalls; });
  EXPECT_GT(stats().reads_throttled, 0u);
}

TEST_F(IoThreads, TheLargestConnectionOfAllThreadsIsClosedWhenMemoryIsExhausted) {
  struct Guard final : MemoryGuard {
    bool admits_connection() override { return true; }
    bool exhausted() override { return server->stats().buffer_bytes > 2'500'000; }
    Server* server = nullptr;
  } guard;
  options.connections_max = 2;
  start();
  guard.server = &*server;
  server->set_memory_guard(&guard);
  const auto small = connect_raw(), large = connect_raw();
  connect();
  until([&] { return stats().connections_refused == 1; });
  small->send(raw_call(1, "Large"));
  large->send(raw_call(1, "Large") + raw_call(3, "Large"));
  until([&] { return large->end && stats().connections_open == 1; });
  EXPECT_EQ(stats().connections_shed, 1u);
  server->set_memory_guard(nullptr);
}

// This takes one kSlowReaderWindow of real time.
TEST_F(IoThreads, ASlowReaderIsDropped) {
  start();
  const auto idle = connect_raw(), slow = connect_raw();
  slow->send(raw_call(1, "Large") + raw_call(3, "Large"));
  until([&] { return server->drop_slow_readers(megabyte.size()) == 1; });
  EXPECT_EQ(stats().unread_bytes, 0u);
  until([&] { return slow->end && stats().connections_open == 1; });
}

TEST_F(IoThreads, DrainWaitsForOpenCalls) {
  start();
  const Metadata metadata = {{"token", "abc"}};
  std::string reply;
  connect().unary("/t.S/Hold", {}, [&](const Status&, Bytes got) { reply = got.view(); }, {.metadata = &metadata});
  until([&] { return held.get(); });
  bool drained = false;
  server->drain([&] { drained = true; });
  until([&] { return clients[0]->broken(); });
  EXPECT_FALSE(drained);
  EXPECT_EQ(held->local_address(), address);
  held->reply(Bytes::copy(held->metadata("token")));
  until([&] { return drained && reply == "abc"; });
}

TEST_F(IoThreads, TheServerMayBeDestroyedUnderLoad) {
  start();
  Client& client = connect();
  client.open("/t.S/Stream", &received);
  for (int i = 0; i < 2000; ++i) client.unary("/t.S/Echo", megabyte.slice(0, 2000), [](auto&&...) {});
  until([&] { return stats("Echo").handled[0] > 0; });
  server.reset();
  EXPECT_EQ(served.end, unavailable("server stopped"));
  held->reply(megabyte);
  until([&] { return received.end.has_value(); });
  EXPECT_EQ(received.end->code(), Code::kUnavailable);
}

TEST_F(IoThreads, ARelayedStreamHasFlowControlAndDeliversItsEndLast) {
  start();
  Socket dialed(relay_connections(*world.loop, *options.io_threads[1], *world.net)->connect(address));
  std::string data = "RAW!";
  dialed.send(data);
  until([&] { return accepted.has_value(); });
  accepted->stream->pause_reading(true);
  while (data.size() < 32 * kRelayWindowBytes) data += std::to_string(data.size()) + std::string(1000, 'x');
  dialed.send(std::string_view(data).substr(4));
  for (int i = 0; i < 200; ++i) {
    for (io::Thread* thread : options.io_threads) thread->run_and_wait([] {});
    real->loop().run_turn(0);
  }
  EXPECT_FALSE(dialed.out.empty());
  accepted->stream->pause_reading(false);
  until([&] { return dialed.out.empty(); });
  dialed.stream->shutdown_write();
  until([&] { return accepted->end == Status(); });
  EXPECT_TRUE(accepted->in == data);
  accepted->send("last");
  accepted.reset();
  until([&] { return dialed.end == Status(); });
  EXPECT_EQ(dialed.in, "last");
}

TEST_F(IoThreads, ARelayedStreamReportsTheErrorsOfItsSocket) {
  const auto relayed_net = relay_connections(*world.loop, *options.io_threads[0], *world.net);
  std::unique_ptr<io::Stream> other_end;
  auto listener = world.net->listen("127.0.0.1:0", [&](auto stream) { other_end = std::move(stream); }).value();
  address = listener->address();
  const auto error_on = [&](io::Net& net) {
    Socket socket(net.connect(address));
    socket.send("closing with unread data resets the connection");
    char byte = 0;
    until([&] { return socket.end || (other_end && other_end->read({&byte, 1}).bytes == 1); });
    other_end.reset();
    until([&] { return socket.end.has_value(); });
    EXPECT_FALSE(socket.end->is_ok());
    return socket.end->to_string();
  };
  EXPECT_EQ(error_on(*relayed_net), error_on(*world.net));
  listener.reset();
  EXPECT_EQ(error_on(*relayed_net), error_on(*world.net));
}

TEST_F(IoThreads, TheEventLoopWaitsForAThreadThatIsBehind) {
  std::atomic<bool> blocked = false, caught_up = false;
  const auto thread = io::start_thread(real->loop(), "test", /*lag_max=*/0);
  io::Mailbox& mailbox = thread->to_thread();
  mailbox.send([&](auto) {
    blocked = true;
    while (mailbox.stats().queued_tasks < 2) std::this_thread::yield();
  });
  until([&] { return blocked.load(); });
  for (int i = 0; i < 2; ++i) {
    mailbox.send([&](auto) { caught_up = true; });
    real->loop().run_turn(0);
    EXPECT_EQ(caught_up, i == 1);
  }
}

TEST(IoThreadCount, FollowsTheCpus) {
  for (auto [cpus, threads] : {std::pair{0.5, 0}, {2, 0}, {2.5, 0}, {3, 1}, {4, 1}, {8, 3}, {128, 4}})
    EXPECT_EQ(io::io_threads_for(cpus), threads) << cpus;
}

}  // namespace
}  // namespace fairlead::net
