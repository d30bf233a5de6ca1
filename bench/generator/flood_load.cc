// Floods a member with --in-flight large reads over --connections. The mode flood-lists reads all keys under --prefix in
// one Range, and flood-watches replays their history in a new watch. Both expect --keys keys with one revision each.
#include <deque>

#include "base/proto_message.h"
#include "base/text.h"
#include "bench/generator/messages.h"
#include "bench/generator/modes.h"

namespace fairlead::bench {
namespace {

struct FloodResult {
  uint64_t keys = 0;  // received, in lists or in events
  std::string failure;
  bool stopping = false;
};

// Makes one large read after the other.
class LargeReader final : public net::ClientCallHandler {
 public:
  LargeReader(const Options& options, net::Client& client, FloodResult& result)
      : options_(options), client_(client), result_(result) {}

  void start() { options_.mode == "flood-lists" ? list() : watch(); }

 private:
  void list() {
    client_.unary("/etcdserverpb.KV/Range", list_request(options_.prefix, prefix_end(options_.prefix), 0, 0),
                  [this](const Status& status, const Bytes&) {
                    if (result_.stopping) return;
                    if (!status.is_ok()) result_.failure = status.to_string();
                    result_.keys += options_.keys;
                    if (status.is_ok()) list();
                  });
  }

  void watch() {
    std::string create, request;
    put_proto_bytes(create, 1, options_.prefix);
    put_proto_bytes(create, 2, prefix_end(options_.prefix));
    put_proto_number(create, 3, 1);  // start_revision
    put_proto_bytes(request, 1, create);
    events_ = 0;
    call_ = &client_.open("/etcdserverpb.Watch/Watch", this);
    call_->send_message(Bytes::take(std::move(request)));
  }

  void on_message(net::ClientCall& call, Bytes message) override {
    constexpr uint32_t kEventsField = 11;
    if (&call != call_) return;
    const uint64_t before = events_;
    for_each_field(message.view(),
                   [this](const ProtoField& field) { events_ += field.number == kEventsField ? 1 : 0; });
    result_.keys += events_ - before;
    if (events_ < options_.keys) return;
    call_ = nullptr;
    call.cancel();
    watch();
  }

  void on_end(net::ClientCall& call, const Status& status) override {
    if (&call == call_ && !result_.stopping) result_.failure = status.to_string();
  }

  const Options& options_;
  net::Client& client_;
  FloodResult& result_;
  net::ClientCall* call_ = nullptr;
  uint64_t events_ = 0;
};

}  // namespace

Result<std::string> run_flood(io::RealWorld& real, const Options& options) {
  ASSIGN_OR_RETURN(io::World world, world_of(real, options));
  FloodResult result;
  std::deque<LargeReader> readers;
  const auto clients = connect_all(world, options);
  for (size_t i = 0; i < static_cast<size_t>(options.in_flight); ++i)
    readers.emplace_back(options, *clients[i % clients.size()], result).start();
  const Window window = measure(real.loop(), options, [&] { result.keys = 0; });
  result.stopping = true;
  if (!result.failure.empty()) return unavailable(result.failure);
  Json json;
  Latencies unmeasured;
  put_rates(json, options, "net", result.keys, 0, window, unmeasured);
  return json.line();
}

}  // namespace fairlead::bench
