// The connections of all API servers: one for each server and resource type, spread evenly over the members.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bench/generator/options.h"
#include "bench/kubernetes/kubernetes_workload.h"
#include "server/net/client.h"

namespace fairlead::bench {

constexpr std::string_view kRangeMethod = "/etcdserverpb.KV/Range";

class ApiConnections {
 public:
  using Done = std::function<void(std::string_view response)>;

  ApiConnections(io::World world, const Options& options, Observations& seen)
      : world_(world), options_(options), seen_(seen) {}

  void add_server();
  net::Client& client(size_t server, size_t type) { return *connections_[server * kResourceTypes + type].client; }
  // Picks a random API server that is not restarting.
  size_t pick_server();
  net::CallOptions call_options();
  // Sends a request and retries it until it succeeds. `path` must be a literal. The error `accepted` counts as success,
  // because an earlier attempt may have taken effect.
  void call(size_t server, size_t type, std::string_view path, std::string request, Done done = nullptr,
            Code accepted = Code::kOk);
  // Reads the current revision with a linearizable Get.
  void get_revision(size_t server, size_t type, std::function<void(int64_t)> done);
  // Runs `again` in the next maintain(). Fails the run if the error is permanent or there were too many attempts.
  void retry(const Status& error, int attempts, std::function<void()> again);

  // The next three functions destroy clients, so a client's callback must not call them.
  // Moves broken connections to another member and sends the retries.
  void maintain();
  // Replaces the connections of API server 0, which is not picked until end_restart().
  void begin_restart();
  void close() { connections_.clear(); }

  void end_restart() { restarting_ = false; }
  bool restarting() const { return restarting_; }
  bool all_ready() const;
  size_t open_calls() const { return open_calls_; }

 private:
  struct Connection {
    size_t member = 0;
    std::unique_ptr<net::Client> client;
  };
  struct Request;
  void dial(Connection& connection);
  void send(const std::shared_ptr<Request>& request);

  io::World world_;
  const Options& options_;
  size_t servers_ = 0;
  Observations& seen_;
  Random random_{1};
  bool restarting_ = false;
  size_t open_calls_ = 0;
  std::vector<std::function<void()>> retries_;
  std::vector<Connection> connections_;
};

}  // namespace fairlead::bench
