#include "server/api/admit.h"

#include <algorithm>

#include "base/failpoint.h"
#include "base/text.h"
#include "server/api/waiter.h"
#include "server/io/periodic.h"

namespace fairlead::api {
namespace {

constexpr size_t kStreamsPruneMin = 1024;   // this many, and ended ones are dropped between checks
constexpr int kChecksWithoutLeaderMax = 3;  // election timeouts, as etcd: a stream costs more to open again than a call

// KeepAliveOnce of etcd's Go client fails without a retry if its stream ends before it has sent its request. A stopping
// member therefore serves new keep-alive streams for this long.
constexpr io::Nanos kKeepAliveGrace = io::kSecond;

// etcd's Go client retries KeepAliveOnce only after an error whose message is not one of etcd's.
Status err_stopping() { return unavailable("fairlead: the member is stopping; try another one"); }

}  // namespace

bool is_fenced(const node::Node& node) {
  return state::is_fenced(node.state().alarms(), node.members(), node.state().feature_level(), node.member_id());
}

Status retryable_if_stopping(const node::Node& node, const Status& status) {
  if (status.code() != Code::kUnavailable || !node.draining()) return status;
  return err_stopping();
}

Admission::Admission(const io::World& world, const node::Node& node) : world_(world), node_(node) {}

Admission::~Admission() {
  world_.loop->cancel_timer(timer_);
  world_.loop->cancel_timer(keep_alive_grace_timer_);
}

Status Admission::admit(net::ServerCall& call, const Method& method, const Bytes* request) {
  if (Status s = check_method_allowed(method); !s.is_ok()) return s;
  std::string_view version = call.metadata("client-api-version");
  if (!version.empty() && !is_utf8(version)) return {Code::kInvalidArgument, "etcdserver: invalid client api version"};
  count_client_version(request != nullptr, version);
  bool needs_leader = call.metadata("hasleader") == "true";
  if (needs_leader && !node_.has_leader()) return retryable_if_stopping(node_, node::err_no_leader());
  // A proxy checks the cluster's health with a read, which would succeed although no write can commit.
  if (!call.metadata("fairlead-health-check").empty()) RETURN_IF_ERROR(node_.progress().check_writes());
  if (request && method.duration != Duration::kWait) return {};
  const io::Nanos now = world_.loop->now();
  if (refuses_endless_calls_ && !may_complete(method, now)) return request ? node::err_stopped() : err_stopping();
  if (streams_.size() >= streams_prune_at_) {
    std::erase_if(streams_, [](const OpenStream& stream) { return stream.call->done(); });
    streams_prune_at_ = std::max(kStreamsPruneMin, 2 * streams_.size());
  }
  streams_.push_back({call.ref(), &method, needs_leader && !request, request != nullptr, now});
  if (timer_ == 0) schedule_check();
  return {};
}

Status Admission::check_method_allowed(const Method& method) const {
  FAILPOINT(afterIsMemberExist);
  if (is_fenced(node_) && method.data != Data::kNone) return state::err_fenced();
  const state::Replication& replication = node_.state().replication();
  if (!replication.readable() &&
      (method.data == Data::kKeys || (!replication.has_complete_copy() && method.data == Data::kSnapshot)))
    return replication.rejection();
  if (node_.gated() && method.data == Data::kKeys) RETURN_IF_ERROR(node_.check_gate());
  return method.on_learner == OnLearner::kRejected && node_.is_learner() ? node::err_not_for_learner() : Status();
}

void Admission::count_client_version(bool unary, std::string_view version) {
  if (version.empty()) version = "unknown";
  if (version.size() > kClientVersionBytesMax) version = "other";
  size_t known = 0;
  for (ClientVersion& v : client_versions_) {
    if (v.unary != unary) continue;
    if (v.version == version) {
      ++v.calls;
      return;
    }
    known += v.version != "other";
  }
  if (known >= kClientVersionsMax && version != "other") return count_client_version(unary, "other");
  client_versions_.push_back({unary, std::string(version), 1});
}

void Admission::end_streams(const Status& reason, const std::function<bool(const OpenStream&)>& matches) {
  std::vector<net::CallRef> ended;  // what ends may open others
  std::erase_if(streams_, [&](const OpenStream& stream) {
    if (!matches(stream)) return false;
    ended.push_back(stream.call);
    return true;
  });
  for (net::CallRef& call : ended) call->finish(reason);
}

// A watcher that starts in the future may have seen revisions of another timeline, so all watchers must reconnect.
void Admission::on_role_changed() {
  const state::Replication& replication = node_.state().replication();
  end_streams(replication.readable() ? unavailable("fairlead: the cluster's role or timeline has changed; reconnect")
                                     : replication.rejection(),
              [this](const OpenStream& s) {
                return !s.call->done() && !s.is_wait &&
                       (s.method->data == Data::kKeys || !check_method_allowed(*s.method).is_ok());
              });
}

bool Admission::may_complete(const Method& method, io::Nanos opened) const {
  if (method.duration != Duration::kKeepAlive) return method.duration == Duration::kFinite;
  return keep_alive_grace_timer_ != 0 && world_.loop->now() - opened < kKeepAliveGrace;
}

void Admission::end_endless_streams() {
  end_streams(err_stopping(), [this](const OpenStream& s) {
    return s.call->done() || (!s.is_wait && !may_complete(*s.method, s.opened));
  });
}

void Admission::end_endless_calls() {
  refuses_endless_calls_ = true;
  if (node_.draining()) {  // A removed member cannot renew leases.
    keep_alive_grace_timer_ = world_.loop->add_timer(world_.loop->now() + kKeepAliveGrace, [this] {
      keep_alive_grace_timer_ = 0;
      end_endless_streams();
    });
  }
  end_endless_streams();
  for (const OpenStream& stream : std::vector(streams_))
    if (stream.is_wait) stop_waiter(*stream.call);
}

void Admission::schedule_check() {
  timer_ = world_.loop->add_timer(io::next_period(*world_.loop, node_.config().election_timeout), [this] {
    std::erase_if(streams_, [](const OpenStream& stream) { return stream.call->done(); });
    checks_without_leader_ = node_.has_leader() ? 0 : checks_without_leader_ + 1;
    if (checks_without_leader_ >= kChecksWithoutLeaderMax)
      end_streams(node::err_no_leader(), [](const OpenStream& stream) { return stream.needs_leader; });
    if (is_fenced(node_))
      end_streams(state::err_fenced(),
                  [this](const OpenStream& s) { return !s.is_wait && !check_method_allowed(*s.method).is_ok(); });
    if (!streams_.empty()) return schedule_check();
    timer_ = 0;  // An idle member needs no wakeup for this.
    checks_without_leader_ = 0;
  });
}

}  // namespace fairlead::api
