#include "ctl/stream/sources/stop_monitor.h"

#include <algorithm>
#include <climits>
#include <set>
#include <thread>

#include "base/join.h"
#include "base/text.h"
#include "ctl/client/address.h"
#include "ctl/client/http_get.h"

namespace fairlead::ctl {

using replicator::Answer;

// An empty watch stream keeps the connection open for as long as the server serves streams, also while it shuts down.
class StopMonitor::HeldConnection {
 public:
  explicit HeldConnection(std::shared_ptr<grpc::Channel> channel)
      : channel_(std::move(channel)), reader_([this] {
          const auto stream = pb::Watch::NewStub(channel_)->Watch(&context_);
          for (pb::WatchResponse response; stream->Read(&response);) continue;
          std::ignore = stream->Finish();
          ended_ = true;
        }) {}
  ~HeldConnection() { context_.TryCancel(); }
  HeldConnection(const HeldConnection&) = delete;
  HeldConnection& operator=(const HeldConnection&) = delete;

  // A learner rejects the stream, but keeps the connection.
  bool open() const { return !ended_ || channel_->GetState(false) == GRPC_CHANNEL_READY; }

 private:
  const std::shared_ptr<grpc::Channel> channel_;
  grpc::ClientContext context_;
  std::atomic<bool> ended_ = false;
  std::jthread reader_;
};

// Without keepalives, only the server can close a connection. No data is sent on it, so its certificate does not matter.
StopMonitor::StopMonitor(ClientOptions options) : options_(std::move(options)) {
  options_.keepalive_time_nanos = int64_t{INT_MAX} * 1'000'000;
  options_.tls.skip_verify = true;
}

StopMonitor::~StopMonitor() = default;

// Returns whether a connection is open now.
bool StopMonitor::connect(const std::string& url, Address& address) const {
  if (address.held && address.held->open()) return true;
  const std::chrono::nanoseconds timeout(options_.dial_timeout_nanos);
  const http::Response response = http_get(url, "/version", options_.tls, timeout);
  address.error.clear();
  if (response.os_error == ECONNREFUSED || response.os_error == ENOENT) return false;
  address.error = response.ok() ? "it does not serve gRPC" : response.error_text;
  if (!response.sent && response.error != http::Error::kOther) return false;
  std::shared_ptr<grpc::Channel> channel = open_channel(options_, url, true);
  if (!channel->WaitForConnected(std::chrono::system_clock::now() + timeout)) return false;
  address.error.clear();
  address.held = std::make_unique<HeldConnection>(std::move(channel));
  return true;
}

Answer StopMonitor::watch(const pb::MemberListResponse& list, bool fenced) {
  std::vector<std::string> obstacles, awaited;
  const auto observe = [&](const std::string& url, const std::string& label) {
    Address& address = addresses_[url];
    if (address.label.empty()) address.label = label + " at " + parse_address(url, false).text();
    if (connect(url, address)) return true;
    address.was_down = address.was_down || (!fenced && address.error.empty());
    if (!address.error.empty()) obstacles.push_back(address.label + " cannot be reached (" + address.error + ")");
    return false;
  };
  std::set<std::string> urls;
  size_t voters = 0, connected_voters = 0;
  for (const pb::Member& member : list.members()) {
    // A member that has never started has no data, and cannot join once the others have stopped.
    if (list.header().cluster_id() == 0 || (member.name().empty() && member.clienturls().empty())) continue;
    const std::string label = "member " + go_quote(member.name());
    bool connected = false, distinct = false;
    for (const std::string& url : member.clienturls()) {
      distinct = urls.insert(url).second || distinct;
      connected = observe(url, label) || connected;
    }
    if (!distinct) obstacles.push_back(label + " advertises no client URL of its own");
    if (connected) awaited.push_back(go_quote(member.name()));
    voters += member.islearner() ? 0 : 1;
    connected_voters += connected && !member.islearner() ? 1 : 0;
  }
  for (const std::string& endpoint : options_.endpoints) observe(endpoint, "the endpoint");
  if (list.header().cluster_id() == 0)
    obstacles.emplace_back("the endpoint is a gRPC proxy, which hides the members");
  else if (obstacles.empty() && connected_voters <= voters / 2)  // etcd has a quorum, so some of those must be running
    obstacles.emplace_back("the client URLs that the members advertise refuse connections from here");
  obstacle_ = join(obstacles, "; ");
  return obstacles.empty() ? Answer::yes(join(awaited, ", ")) : Answer::unknown(obstacle_);
}

Answer StopMonitor::stopped() {
  std::set<std::string> running, doubts;
  for (const auto& [url, address] : addresses_)
    if (address.held && address.held->open()) running.insert(address.label);
  if (!obstacle_.empty()) return Answer::unknown(obstacle_);
  if (!running.empty()) return Answer::no("still running: " + join(running, ", "));
  for (auto& [url, address] : addresses_) {
    if (connect(url, address)) return Answer::no("still running: " + address.label);
    if (!address.error.empty())
      doubts.insert(address.label + " cannot be reached, but does not refuse connections either");
    else if (!address.held && !address.was_down)
      doubts.insert(address.label + " has refused connections only since the fence, as a load balancer would");
  }
  return doubts.empty() ? Answer::yes() : Answer::unknown(join(doubts, "; "));
}

}  // namespace fairlead::ctl
