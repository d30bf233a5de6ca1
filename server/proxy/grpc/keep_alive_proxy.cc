#include "server/proxy/grpc/keep_alive_proxy.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "base/join.h"
#include "proto/rpc.pb.h"
#include "proto/serialize.h"
#include "server/proxy/common/forward.h"
#include "server/proxy/common/member_stream.h"

namespace fairlead::proxy {
namespace {

constexpr const char* kKeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";
constexpr int64_t kGapsPerTtl = 20;

io::Nanos gap_for(int64_t ttl_seconds) {
  constexpr io::Nanos kPerSecond = io::kSecond / kGapsPerTtl;
  return std::clamp<int64_t>(ttl_seconds, 0, kKeepAliveGapMax / kPerSecond) * kPerSecond;
}

}  // namespace

class KeepAliveProxy::Client final : public net::CallHandler {
 public:
  Client(KeepAliveProxy& proxy, net::ServerCall& call);
  ~Client() override { leave(); }

  void on_message(net::ServerCall& call, Bytes bytes) override;
  void on_half_close(net::ServerCall&) override {
    half_closed_ = true;
    if (unanswered_ == 0) finish({});
  }
  void on_cancel(net::ServerCall&, const Status&) override { leave(); }
  void on_drained(net::ServerCall&) override { control_flow(); }

  void answer(const Bytes& response, size_t times) {
    for (size_t i = 0; i < times; ++i) call_.send_message(response);
    unanswered_ -= times;
    if (half_closed_ && unanswered_ == 0) return finish({});
    control_flow();
  }
  void finish(const Status& status) {
    leave();
    call_.finish(status);
  }

 private:
  void leave();
  void control_flow() {
    bool full = unanswered_ >= kKeepAlivesPerClientMax || call_.queued_bytes() > net::kDrainMarkDefaultBytes;
    if (full == std::exchange(paused_, full)) return;
    proxy_.paused_ += full;
    call_.pause_input(full);
  }

  KeepAliveProxy& proxy_;
  net::ServerCall& call_;
  const uint64_t id_;
  std::shared_ptr<Group> group_;  // null after the client has left the group
  size_t unanswered_ = 0;
  bool half_closed_ = false, paused_ = false;
};

// Answering a client can end the group, so every callback holds a reference to it.
class KeepAliveProxy::Group : public std::enable_shared_from_this<Group> {
 public:
  Group(KeepAliveProxy& proxy, net::Metadata metadata)
      : proxy_(proxy), loop_(*proxy.world_.loop), metadata_(std::move(metadata)) {}

  void join(uint64_t id, Client* client) {
    clients_[id] = client;
    if (clients_.size() == 1) open();  // Open it early, because a member without a leader also closes idle streams.
  }

  void leave(uint64_t id) {
    clients_.erase(id);
    if (!clients_.empty()) return;
    close_stream();
    for (auto& [lease_id, lease] : leases_) {
      loop_.cancel_timer(lease.timer);
      proxy_.waiters_ -= lease.sent.size() + lease.next.size();
    }
    leases_.clear();
    in_flight_.clear();
    proxy_.groups_.erase(metadata_);
  }

  void renew(uint64_t client, int64_t id) {
    Lease& lease = leases_[id];
    lease.shared |= lease.last_client != client && clients_.contains(lease.last_client);
    lease.last_client = client;
    if (++lease.next[client] == 1) ++proxy_.waiters_;
    advance(id);
  }

 private:
  using Waiters = std::map<uint64_t, size_t>;  // client -> its requests
  struct Lease {
    Waiters sent;  // the clients waiting for the renewal in flight, if there is one
    Waiters next;
    io::Nanos sent_at = 0;
    io::Nanos gap_end = 0;
    io::TimerId timer = 0;  // at gap_end
    uint64_t last_client = 0;
    bool shared = false;
  };

  void open() {
    waiting_ = proxy_.upstream_.when_ready([this](const Status& status, Upstream::ClientPtr client) {
      auto self = shared_from_this();
      waiting_ = 0;
      if (!status.is_ok()) return fail_all(status);
      stream_ = std::make_unique<MemberStream>(
          loop_, std::move(client), kKeepAlive, metadata_, [this](const Bytes& bytes) { on_answer(bytes); },
          [this](const Status& why) { on_end(why); });
      for (auto at = leases_.begin(); at != leases_.end();) advance((at++)->first);
    });
  }

  void close_stream() {
    stream_.reset();
    if (waiting_) proxy_.upstream_.cancel(std::exchange(waiting_, 0));
    loop_.cancel_timer(std::exchange(timer_, 0));
  }

  // Sends the lease's next renewal, waits until its minimum gap has passed, or drops the lease.
  void advance(int64_t id) {
    Lease& lease = leases_.at(id);
    if (!lease.sent.empty()) return;
    if (loop_.now() < lease.gap_end && (lease.shared || lease.next.empty())) {
      if (lease.timer) return;
      lease.timer = loop_.add_timer(lease.gap_end, [this, id] {
        leases_.at(id).timer = 0;
        advance(id);
      });
      return;
    }
    loop_.cancel_timer(std::exchange(lease.timer, 0));
    if (lease.next.empty()) return void(leases_.erase(id));
    if (!stream_) return;
    lease.sent = std::exchange(lease.next, {});
    lease.sent_at = loop_.now();
    if (in_flight_.empty()) progress_at_ = loop_.now();
    in_flight_.push_back(id);
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(id);
    stream_->send(proto::serialize(request));
    ++proxy_.renewals_;
    if (!timer_) expect_progress();
  }

  void expect_progress() {
    io::Nanos response_timeout = std::min(kKeepAliveTimeoutMin << attempts_, kKeepAliveTimeoutMax);
    timer_ = loop_.add_timer(progress_at_ + response_timeout, [this, since = progress_at_] {
      timer_ = 0;
      if (in_flight_.empty()) return;
      if (progress_at_ != since) return expect_progress();
      on_end(unavailable("etcdserver: request timed out"));
    });
  }

  // Returns the waiters of the oldest renewal, because a member responds in order.
  Waiters take_waiters(int64_t ttl) {
    int64_t id = in_flight_.front();
    in_flight_.pop_front();
    Lease& lease = leases_.at(id);
    Waiters waiters = std::exchange(lease.sent, {});
    proxy_.waiters_ -= waiters.size();
    lease.gap_end = lease.sent_at + gap_for(ttl);
    advance(id);
    return waiters;
  }

  void on_answer(const Bytes& bytes) {
    auto self = shared_from_this();
    etcdserverpb::LeaseKeepAliveResponse response;
    if (!proto::parse(bytes, response).is_ok() || in_flight_.empty() || in_flight_.front() != response.id())
      return on_end(unavailable("the endpoint returned keep-alive responses out of order"));
    attempts_ = 0;
    progress_at_ = loop_.now();
    for (auto [id, times] : take_waiters(response.ttl()))
      if (auto at = clients_.find(id); at != clients_.end()) at->second->answer(bytes, times);
  }

  void on_end(const Status& why) {
    auto self = shared_from_this();
    close_stream();
    Waiters refused;
    if (why.code() == Code::kUnavailable) {
      bool no_leader = why.message() == "etcdserver: no leader" && requires_leader();
      if (no_leader || (!in_flight_.empty() && ++attempts_ >= kKeepAliveAttemptsMax)) return fail_all(why);
    } else if (in_flight_.empty() || why.code() == Code::kUnauthenticated) {
      return fail_all(why);
    } else {
      refused = take_waiters(0);  // A member closes the stream at the first lease that it rejects.
    }
    for (int64_t id : std::exchange(in_flight_, {})) {
      Lease& lease = leases_.at(id);
      for (auto [client, times] : std::exchange(lease.sent, {})) {
        proxy_.waiters_ -= lease.next.count(client);
        lease.next[client] += times;
      }
    }
    ++proxy_.reopened_;
    // Reopen immediately after a rejection, so that rejected leases never delay the others.
    timer_ = loop_.add_timer(loop_.now() + (refused.empty() ? kKeepAliveReopenPause : 0), [this] {
      timer_ = 0;
      open();
    });
    for (auto [id, times] : refused)
      if (auto at = clients_.find(id); at != clients_.end()) at->second->finish(why);
  }

  bool requires_leader() const { return !metadata_.empty() && metadata_.back().first == "hasleader"; }

  void fail_all(const Status& why) {
    while (!clients_.empty()) clients_.begin()->second->finish(why);
  }

  KeepAliveProxy& proxy_;
  io::Loop& loop_;
  const net::Metadata metadata_;
  std::map<uint64_t, Client*> clients_;
  std::map<int64_t, Lease> leases_;
  std::deque<int64_t> in_flight_;
  std::unique_ptr<MemberStream> stream_;
  uint64_t waiting_ = 0;   // for a connection
  io::TimerId timer_ = 0;  // the response timeout, or the delay before reopening the stream
  io::Nanos progress_at_ = 0;
  int attempts_ = 0;  // since the last response
};

KeepAliveProxy::Client::Client(KeepAliveProxy& proxy, net::ServerCall& call)
    : proxy_(proxy), call_(call), id_(++proxy.last_client_) {
  net::Metadata metadata = credentials(call);
  if (call.metadata("hasleader") == "true") metadata.emplace_back("hasleader", "true");
  std::shared_ptr<Group>& group = proxy_.groups_[metadata];
  if (!group) group = std::make_shared<Group>(proxy_, std::move(metadata));
  group_ = group;
  group_->join(id_, this);
}

void KeepAliveProxy::Client::on_message(net::ServerCall&, Bytes bytes) {
  if (!group_) return;
  etcdserverpb::LeaseKeepAliveRequest request;
  if (Status s = proto::parse(bytes, request); !s.is_ok()) return finish(s);
  if (proxy_.waiters_ >= proxy_.waiters_max_) {
    ++proxy_.refused_;
    return finish({Code::kResourceExhausted, "etcdserver: too many requests"});
  }
  ++proxy_.requests_;
  ++unanswered_;
  group_->renew(id_, request.id());
  control_flow();
}

void KeepAliveProxy::Client::leave() {
  if (std::shared_ptr<Group> group = std::exchange(group_, nullptr)) group->leave(id_);
}

KeepAliveProxy::KeepAliveProxy(const io::World& world, Upstream& upstream, size_t waiters_max)
    : world_(world), upstream_(upstream), waiters_max_(waiters_max) {}

KeepAliveProxy::~KeepAliveProxy() = default;

void KeepAliveProxy::add_routes(net::Router& router) {
  router.add_stream(kKeepAlive, net::MethodKind::kBidi,
                    [this](net::ServerCall& call) { return std::make_unique<Client>(*this, call); });
}

void KeepAliveProxy::add_metrics(MetricsText& out) const {
  auto add = [&out](const char* name, const char* type, const char* help, uint64_t value) {
    out.add(name, type, help, static_cast<double>(value));
  };
  add("fairlead_proxy_keepalive_requests_total", "counter", "Keep-alive requests received from clients.", requests_);
  add("fairlead_proxy_keepalive_renewals_total", "counter", "Keep-alive requests sent to the cluster.", renewals_);
  add("fairlead_proxy_keepalive_streams", "gauge", "Keep-alive streams to the cluster.", groups_.size());
  add("fairlead_proxy_keepalive_streams_reopened_total", "counter",
      "Keep-alive streams to the cluster that were reopened after a failure.", reopened_);
  add("fairlead_proxy_keepalive_waiting", "gauge", "Clients waiting for a lease renewal, summed over all renewals.",
      waiters_);
  add("fairlead_proxy_keepalive_paused_total", "counter",
      "Number of times that flow control paused a client's keep-alive stream.", paused_);
  add("fairlead_proxy_keepalive_refused_total", "counter",
      "Keep-alive requests rejected because too many were waiting.", refused_);
}

}  // namespace fairlead::proxy
