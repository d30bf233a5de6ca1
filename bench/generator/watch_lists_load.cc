// Measures watch and point-read latency on a connection that also runs large lists, as kube-apiserver's does. It keeps
// --in-flight lists of --page keys running, and triggers an event and a point read every few milliseconds.
#include "bench/generator/messages.h"
#include "bench/generator/modes.h"

namespace fairlead::bench {

namespace {

constexpr std::string_view kPut = "/etcdserverpb.KV/Put", kRange = "/etcdserverpb.KV/Range";
constexpr std::string_view kWatch = "/etcdserverpb.Watch/Watch";
constexpr std::string_view kKey = "/beside-the-lists";
constexpr int64_t kPause = 10'000'000;  // between an event and the next put

class WatchListsLoad final : public net::ClientCallHandler {
 public:
  WatchListsLoad(io::RealLoop& loop, const Options& options)
      : loop_(loop), keys_(options.page > 0 ? static_cast<uint64_t>(options.page) : options.keys) {
    std::string end = options.prefix;
    end.back() = static_cast<char>(end.back() + 1);
    list_ = list_request(options.prefix, end, options.page, 0);
  }
  ~WatchListsLoad() override { loop_.cancel_timer(timer_); }

  void watch(net::Client& client) {
    client_ = &client;
    client.open(kWatch, this).send_message(watch_create_request(kKey));
  }
  void start(int lists_at_a_time, net::Client& writer) {
    writer_ = &writer;
    for (int i = 0; i < lists_at_a_time; ++i) list();
    put();
  }
  // Records the elapsed time of a pending event, so that an event that never arrives still counts.
  void end() {
    if (put_sent_ != 0) events.add(monotonic_nanos() - put_sent_);
    stopping_ = true;
  }

  bool created = false;
  uint64_t lists = 0, bytes = 0;
  Latencies events, reads;
  std::string failure;

 private:
  void list() {
    client_->unary(kRange, list_, [this](const Status& status, Bytes reply) {
      if (stopping_) return;
      if (!status.is_ok()) return fail("list", status);
      if (list_bytes_ == 0 && parse_range(reply.view()).keys == keys_) list_bytes_ = reply.size();
      if (list_bytes_ == 0 || reply.size() < list_bytes_)
        return fail("list", internal_error("keys are missing; run the fill mode first"));
      ++lists;
      bytes += reply.size();
      list();
    });
  }
  void put() {
    put_sent_ = monotonic_nanos();
    writer_->unary(kPut, put_request(kKey, "v"), [this](const Status& status, Bytes) {
      if (!status.is_ok() && !stopping_) fail("put", status);
    });
    client_->unary(kRange, range_request(kKey, true), [this, sent = put_sent_](const Status& status, Bytes) {
      if (!status.is_ok() && !stopping_) return fail("read", status);
      reads.add(monotonic_nanos() - sent);
    });
  }
  void on_message(net::ClientCall&, Bytes message) override {
    if (bytes_field(message.view(), 11).empty()) {
      created = true;
      return;
    }
    events.add(monotonic_nanos() - std::exchange(put_sent_, 0));
    if (!stopping_) timer_ = loop_.add_timer(loop_.now() + kPause, [this] { put(); });
  }
  void on_end(net::ClientCall&, const Status& status) override {
    if (!stopping_) fail("watch", status);
  }
  void fail(const char* what, const Status& status) { failure = std::string(what) + ": " + status.to_string(); }

  io::RealLoop& loop_;
  net::Client *client_ = nullptr, *writer_ = nullptr;
  Bytes list_;
  const uint64_t keys_;    // keys per list
  size_t list_bytes_ = 0;  // response size, set after one response was validated
  int64_t put_sent_ = 0;   // 0 if no event is pending
  io::TimerId timer_ = 0;
  bool stopping_ = false;
};

}  // namespace

Result<std::string> run_watch_lists(io::RealWorld& real, const Options& given) {
  Options options = given;
  options.connections = 2;
  options.in_flight = std::max(options.in_flight, 2);
  ASSIGN_OR_RETURN(io::World world, world_of(real, options));
  WatchListsLoad load(real.loop(), options);
  auto clients = connect_all(world, options);
  load.watch(*clients[0]);
  RETURN_IF_ERROR(run_until(
      real.loop(), options.timeout_seconds, [&] { return load.created || !load.failure.empty(); }, "the watch"));
  load.start(options.in_flight, *clients[1]);
  uint64_t lists = 0, bytes = 0;
  Window window = measure(real.loop(), options, [&] {
    lists = load.lists;
    bytes = load.bytes;
    load.events.clear();
    load.reads.clear();
  });
  lists = load.lists - lists;
  bytes = load.bytes - bytes;
  load.end();
  if (!load.failure.empty()) return unavailable(load.failure);
  if (lists == 0) return unavailable("no list request completed");
  Json json;
  put_rates(json, options, "net", load.events.size(), 0, window, load.events);
  json.number("slowest_ms", load.events.quantile_ms(1))
      .number("read_p50_ms", load.reads.quantile_ms(0.5))
      .number("read_p99_ms", load.reads.quantile_ms(0.99))
      .number("lists_rate", static_cast<double>(lists) / window.seconds())
      .number("bytes_per_second", static_cast<double>(bytes) / window.seconds());
  return json.line();
}

}  // namespace fairlead::bench
