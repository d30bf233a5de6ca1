#include "ctl/stream/sources/any_source.h"

#include <future>

#include "ctl/client/outage.h"
#include "proto/fairlead.pb.h"

namespace fairlead::ctl {

using replicator::Answer;
using replicator::ClusterStatus;

namespace {

Answer is_live_source(const ClusterStatus& source, const ClusterStatus& standby, const std::string& endpoint) {
  const uint64_t timeline = replicator::timeline_of(standby);
  const bool has_moved_on = replicator::successor_of(timeline, source) != nullptr;
  if (source.role() != ClusterStatus::PRIMARY) {
    if (!has_moved_on && (source.target() == 0 || source.target() == standby.instance())) return Answer::no("");
    return Answer::unknown(endpoint + " has handed over to another cluster, which may be the primary");
  }
  if (source.gated() && !has_moved_on) return Answer::no("");
  if (source.revision() <= 1 && !source.has_v2_writes() && (standby.revision() > 1 || standby.has_v2_writes()))
    return Answer::no(endpoint + " is an empty primary");
  if (has_moved_on || (replicator::timeline_of(source) == timeline && source.revision() >= standby.revision()))
    return Answer::yes(endpoint);
  return Answer::unknown(endpoint +
                         " accepts writes, but does not show the standby's history. It may have been restored, have "
                         "restarted empty, or be a proxy. Stop it before the promotion");
}

Answer member_accepts_writes(replicator::Environment& env, const ClientOptions& member, const ClusterStatus& standby) {
  constexpr int64_t kElectionMs = 6000, kPauseMs = 200;
  // A member that is distant or busy must not count as lost. A TLS handshake alone takes several round trips.
  constexpr std::chrono::seconds kProbeTimeout{8};
  const std::string& endpoint = member.endpoints.front();
  GrpcConnection connection("source", member);
  AnySource source(env, connection, {.drop_v2 = true});
  const int64_t election_end = env.now_ms() + kElectionMs;
  for (int attempts_with_leader = 0;; env.wait(kPauseMs, nullptr)) {
    const Result<ClusterStatus> status = source.status();
    if (status.is_ok()) return is_live_source(*status, standby, endpoint);
    if (!replicator::is_retryable(status.status())) return Answer::unknown(message_of(status.status()));
    const EndpointState state = probe_endpoints(member, kProbeTimeout).front();
    if (state.kind == EndpointState::kUnreachable) return Answer::no("");
    if (state.kind == EndpointState::kMisconfigured) return Answer::unknown(endpoint + ": " + state.reason);
    // The other members may be replacing a leader that hangs.
    if (state.kind == EndpointState::kHasLeader && ++attempts_with_leader >= 2 && env.now_ms() > election_end)
      return Answer::unknown(endpoint + " has a leader, but does not respond in time");
    if (state.kind != EndpointState::kHasLeader && env.now_ms() > election_end) return Answer::no("");
  }
}

}  // namespace

// Only Fairlead has this call. A gRPC proxy hides it, so the fence of what seems to be etcd is tested with a write.
Result<ClusterStatus> AnySource::status() {
  if (detected_ && keep_kind_) return source_->status();
  Result<ClusterStatus> status = fairlead_.status();
  if (status.is_ok()) {
    source_ = &fairlead_;
    detected_ = true;
  }
  if (status.code() != Code::kUnimplemented) return status;
  if (!detected_ || !is_etcd()) {
    const Status probe =
        connection_.call<fairleadpb::WriteProbeResponse>("/fairleadpb.Probe/Write", fairleadpb::WriteProbeRequest())
            .status();
    if (probe.is_ok()) return status;  // a release without replication
    RETURN_IF_ERROR(probe.code() == Code::kUnimplemented ? etcd_.check_v2() : probe);
    source_ = &etcd_;
    detected_ = true;
  }
  return etcd_.status();
}

Answer accepts_writes(replicator::Environment& env, const ClientOptions& source, const ClusterStatus& standby) {
  std::vector<std::future<Answer>> answers;
  for (const std::string& endpoint : source.endpoints) {
    ClientOptions member = source;
    member.endpoints = {endpoint};
    answers.push_back(std::async(std::launch::async, member_accepts_writes, std::ref(env), member, standby));
  }
  Answer result = Answer::no("");
  for (std::future<Answer>& pending : answers)
    if (const Answer answer = pending.get();
        answer.is_yes() || (result.kind == Answer::kNo && answer != Answer::no("")))
      result = answer;
  return result;
}

}  // namespace fairlead::ctl
