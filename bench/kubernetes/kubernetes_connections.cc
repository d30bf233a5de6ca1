#include "bench/kubernetes/kubernetes_connections.h"

#include <algorithm>
#include <utility>

#include "base/proto_message.h"
#include "bench/generator/messages.h"
#include "bench/generator/modes.h"
#include "bench/kubernetes/kubernetes_objects.h"

namespace fairlead::bench {

struct ApiConnections::Request {
  size_t server = 0, type = 0;
  std::string_view path;
  Bytes message;
  Done done;
  Code accepted = Code::kOk;
  int attempts = 0;
};

void ApiConnections::add_server() {
  for (size_t type = 0; type < kResourceTypes; ++type) {
    connections_.push_back({servers_ + type, nullptr});
    dial(connections_.back());
  }
  ++servers_;
}

void ApiConnections::dial(Connection& connection) {
  net::ClientOptions options;
  options.stream_window_bytes = 8 << 20;
  options.connection_window_bytes = 16 << 20;
  options.message_bytes_max = INT32_MAX;
  auto stream = world_.net->connect(address_of(options_, connection.member));
  connection.client = std::make_unique<net::Client>(*world_.loop, std::move(stream), options);
  connection.client->on_broken([this](const Status& status) {
    if (!seen_.failover) seen_.fail("a connection failed: " + status.to_string());
  });
}

size_t ApiConnections::pick_server() {
  const size_t first = restarting_ ? 1 : 0;
  return first + (random_.next() >> 32) % (servers_ - first);
}

net::CallOptions ApiConnections::call_options() {
  // etcd takes 7 s to report a proposal that was lost with the leader. A shorter timeout keeps the trial short.
  const io::Nanos timeout = (seen_.failover ? 2 : 34) * io::kSecond;
  // A real client sends the remaining time, so HPACK cannot reuse the header.
  return {.timeout = timeout - static_cast<io::Nanos>(random_.next() % io::kMillisecond)};
}

void ApiConnections::call(size_t server, size_t type, std::string_view path, std::string request, Done done,
                          Code accepted) {
  ++open_calls_;
  send(std::make_shared<Request>(
      Request{server, type, path, Bytes::take(std::move(request)), std::move(done), accepted}));
}

void ApiConnections::send(const std::shared_ptr<Request>& request) {
  auto done = [this, request](const Status& status, Bytes response) {
    if (!status.is_ok() && status.code() != request->accepted) {
      return retry(status, ++request->attempts, [this, request] { send(request); });
    }
    --open_calls_;
    if (request->done) request->done(response.view());
  };
  client(request->server, request->type).unary(request->path, request->message, std::move(done), call_options());
}

void ApiConnections::get_revision(size_t server, size_t type, std::function<void(int64_t)> done) {
  std::string request;
  put_proto_bytes(request, 1, resource_prefix(type));
  put_proto_number(request, 3, 1);  // limit
  call(server, type, kRangeMethod, std::move(request),
       [done = std::move(done)](std::string_view response) { done(parse_range(response).revision); });
}

void ApiConnections::retry(const Status& error, int attempts, std::function<void()> again) {
  constexpr int kAttemptsMax = 1000;
  if (attempts >= kAttemptsMax || error.code() == Code::kInvalidArgument) {
    return seen_.fail("a request failed: " + error.to_string());
  }
  ++seen_.retries;
  retries_.push_back(std::move(again));
}

void ApiConnections::maintain() {
  const size_t others = std::max<size_t>(1, options_.endpoints.size() - 1);
  for (Connection& connection : connections_) {
    if (!seen_.failover || !connection.client->broken()) continue;
    connection.member += 1 + (random_.next() >> 32) % others;
    dial(connection);
  }
  for (const auto& again : std::exchange(retries_, {})) again();
}

void ApiConnections::begin_restart() {
  restarting_ = true;
  for (size_t type = 0; type < kResourceTypes; ++type) dial(connections_[type]);
}

bool ApiConnections::all_ready() const {
  return std::all_of(connections_.begin(), connections_.end(), [](const Connection& c) { return c.client->ready(); });
}

}  // namespace fairlead::bench
