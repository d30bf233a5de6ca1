// Runs the workloads of closed_loop.h over ZooKeeper's client protocol (zookeeper.jute): setData, getData, and sync
// before getData. Each session pipelines requests, like ZooKeeper's asynchronous API. Replies arrive in order.
#include <deque>

#include "base/codec.h"
#include "bench/generator/modes.h"

namespace fairlead::bench {

namespace {

enum class Op : int32_t { kCreate = 1, kGetData = 4, kSetData = 5, kSync = 9 };
constexpr int32_t kSessionTimeoutMs = 40'000;  // sessions are not closed: they expire
constexpr int32_t kAnyVersion = -1, kAllPermissions = 31, kPersistent = 0, kNodeExists = -110;
constexpr size_t kPasswordBytes = 16, kReplyHeaderBytes = 16, kErrorOffset = 12, kPreparedValues = 64;

void put_int(std::string& out, int32_t value) { put_fixed(out, __builtin_bswap32(static_cast<uint32_t>(value))); }
void put_buffer(std::string& out, std::string_view bytes) {
  put_int(out, static_cast<int32_t>(bytes.size()));
  out.append(bytes);
}
int32_t int_at(std::string_view in, size_t offset) {
  return static_cast<int32_t>(__builtin_bswap32(load_fixed<uint32_t>(in.data() + offset)));
}

// State shared by all sessions of a benchmark.
struct Load {
  explicit Load(const Options& given) : options(given), random(given.keys) {
    for (size_t i = 0; i < kPreparedValues; ++i) values.push_back(value_of(i, options.value_bytes));
  }

  const Options& options;
  Op op = Op::kCreate;
  Random random;
  std::vector<std::string> values;
  uint64_t next_key = 0, operations = 0, operations_total = 0;
  Latencies latencies;
  std::string failure;  // The first error, which stops the benchmark.
  size_t sessions_ready = 0;
  int open = 0;
  bool stopping = false;
};

class Session final : public io::StreamHandler {
 public:
  Session(io::World& world, const std::string& endpoint, Load& load)
      : load_(load), stream_(world.net->connect(endpoint)) {
    stream_->set_handler(this);
  }

  // Queues the next operation of the load, if there is one.
  void next() {
    const Options& options = load_.options;
    bool fills = load_.op == Op::kCreate;
    if (load_.stopping || (fills && load_.next_key == options.keys)) return;
    std::string path = key_name(fills ? load_.next_key++ : load_.random.next() % options.keys, options.key_bytes);
    // The server keeps a session's order, so the read need not wait for the reply to the sync.
    if (load_.op == Op::kGetData && options.linearizable) request(Op::kSync, path, false);
    request(load_.op, path, true);
  }
  void create_parent() {
    std::string path = key_name(0, load_.options.key_bytes);
    request(Op::kCreate, path.substr(0, path.rfind('/')), false);
  }
  void flush() {
    if (out_.empty()) return;
    std::string_view rest = out_;
    io::IoResult result = stream_->writev({&rest, 1});
    out_.erase(0, result.bytes);
    if (!result.error.is_ok()) fail(result.error.to_string());
  }

  void on_connected() override {
    std::string connect(4 + 8, '\0');  // protocol version, last zxid seen
    put_int(connect, kSessionTimeoutMs);
    connect.append(8, '\0');  // a new session
    put_buffer(connect, std::string(kPasswordBytes, '\0'));
    connect.push_back('\0');  // not read-only
    put_buffer(out_, connect);
    flush();
  }
  void on_writable() override { flush(); }
  void on_readable() override {
    char buffer[64 * 1024];
    io::IoResult got = stream_->read(buffer);
    if (!got.error.is_ok() || got.eof) return fail(got.eof ? "connection closed" : got.error.to_string());
    in_.append(buffer, got.bytes);
    std::string_view rest = in_;
    while (rest.size() >= 4 && load_.failure.empty()) {
      size_t size = static_cast<uint32_t>(int_at(rest, 0));
      if (size < kReplyHeaderBytes || size > load_.options.value_bytes + 1024) return fail("invalid ZooKeeper reply");
      if (rest.size() < 4 + size) break;
      on_packet(rest.substr(4, size));
      rest.remove_prefix(4 + size);
    }
    in_.erase(0, in_.size() - rest.size());
    flush();
  }

 private:
  struct Pending {
    int32_t xid = 0;
    Op op = Op::kSync;
    bool counted = false;
    int64_t sent = 0;
  };

  void request(Op op, const std::string& path, bool counted) {
    std::string packet;
    put_int(packet, ++xid_);
    put_int(packet, static_cast<int32_t>(op));
    put_buffer(packet, path);
    if (op == Op::kGetData) packet.push_back('\0');  // no watch
    if (op == Op::kSetData || op == Op::kCreate)
      put_buffer(packet, load_.values[load_.random.next() % kPreparedValues]);
    if (op == Op::kSetData) put_int(packet, kAnyVersion);
    if (op == Op::kCreate) {
      put_int(packet, 1);  // entries of the ACL
      put_int(packet, kAllPermissions);
      put_buffer(packet, "world");
      put_buffer(packet, "anyone");
      put_int(packet, kPersistent);
    }
    put_buffer(out_, packet);
    pending_.push_back({xid_, op, counted, monotonic_nanos()});
    ++load_.open;
  }

  void on_packet(std::string_view packet) {
    if (!ready_) {
      if (int_at(packet, 4) <= 0) return fail("the session was refused");  // The field is the session timeout.
      ready_ = true;
      ++load_.sessions_ready;
      return;
    }
    if (pending_.empty() || int_at(packet, 0) != pending_.front().xid) return fail("a reply arrived out of order");
    Pending request = pending_.front();
    pending_.pop_front();
    --load_.open;
    int32_t error = int_at(packet, kErrorOffset);
    if (error != 0 && error != kNodeExists) return fail("ZooKeeper error " + std::to_string(error));
    if (request.op == Op::kGetData && packet.size() < kReplyHeaderBytes + load_.options.value_bytes)
      return fail("ZooKeeper returned a value shorter than --value-bytes");
    if (!request.counted) return;
    ++load_.operations;
    ++load_.operations_total;
    load_.latencies.add(monotonic_nanos() - request.sent);
    next();
  }

  void fail(const std::string& why) {
    if (load_.failure.empty()) load_.failure = why;
    load_.stopping = true;
    stream_->set_handler(nullptr);
  }

  Load& load_;
  std::unique_ptr<io::Stream> stream_;
  std::string in_, out_;
  std::deque<Pending> pending_;
  int32_t xid_ = 0;
  bool ready_ = false;
};

}  // namespace

Result<std::string> run_zookeeper(io::RealWorld& real, const Options& options) {
  if (!options.ca_file.empty() || !options.user.empty())
    return invalid_argument("--cacert and --user are not supported with ZooKeeper");
  io::World world = real.world();
  Load load(options);
  load.op = options.mode == "zookeeper-fill"  ? Op::kCreate
            : options.mode == "zookeeper-put" ? Op::kSetData
                                              : Op::kGetData;
  auto wait = [&](const std::function<bool()>& done, const std::string& what) -> Status {
    RETURN_IF_ERROR(
        run_until(real.loop(), options.timeout_seconds, [&] { return done() || !load.failure.empty(); }, what));
    return load.failure.empty() ? Status() : unavailable(load.failure);
  };
  auto answered = [&] { return load.open == 0; };

  std::vector<std::unique_ptr<Session>> sessions;
  for (int i = 0; i < std::min(options.connections, options.in_flight); ++i)
    sessions.push_back(std::make_unique<Session>(world, address_of(options, static_cast<size_t>(i)), load));
  RETURN_IF_ERROR(wait([&] { return load.sessions_ready == sessions.size(); }, "the sessions"));
  if (load.op == Op::kCreate) {
    sessions[0]->create_parent();
    sessions[0]->flush();
    RETURN_IF_ERROR(wait(answered, "the parent znode"));
  }

  for (int i = 0; i < options.in_flight; ++i) sessions[static_cast<size_t>(i) % sessions.size()]->next();
  for (auto& session : sessions) session->flush();
  Window window;
  if (load.op == Op::kCreate) {
    window.begin(options);
    RETURN_IF_ERROR(wait(answered, "the fill"));
    window.end(options);
  } else {
    window = measure(real.loop(), options, [&] {
      load.operations = 0;
      load.latencies.clear();
    });
  }
  uint64_t operations = load.operations;
  load.stopping = true;
  RETURN_IF_ERROR(wait(answered, "pending responses"));
  Json json;
  put_rates(json, options, "zookeeper", operations, 0, window, load.latencies);
  json.number("operations_total", static_cast<double>(load.operations_total));
  return json.line();
}

}  // namespace fairlead::bench
