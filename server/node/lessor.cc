#include "server/node/lessor.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "base/codec.h"
#include "base/failpoint.h"
#include "base/planted.h"
#include "server/mvcc/errors.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kLeaseTick = 500 * io::kMillisecond;  // etcd's expiry scan interval
constexpr size_t kRevokesPerTick = mvcc::kRevokesDueMax / 2;
constexpr io::Nanos kRevokingRetry = 50 * io::kMillisecond;
constexpr io::Nanos kLeaderRetry = 50 * io::kMillisecond;
constexpr size_t kCheckpointsPerEntryMax = 1000;  // as in etcd; one entry per tick
constexpr size_t kCheckpointBytesMax = 32;        // encoded size of one lease checkpoint
constexpr std::string_view kFirstKey("\0", 1);
constexpr std::string_view kToTheEnd("\0", 1);

std::string encode_ttl(const LeaseTimeToLive& t) {
  std::string out;
  put_varint(out, zigzag(t.ttl));
  put_varint(out, zigzag(t.granted_ttl));
  put_varint(out, t.keys.size());
  for (const std::string& key : t.keys) put_lengthed(out, key);
  return out;
}

}  // namespace

void Lessor::start() {
  for (CallKind kind : {kCallKeepAlive, kCallTimeToLive})
    peer_calls_.set_handler(kind, std::bind_front(&Lessor::on_peer_call, this));
  tick();
}

void Lessor::grant(int64_t id, int64_t ttl, ApplyDone done, CallActive active) {
  mvcc::LeaseGrantRequest request{id, ttl};
  if (Status s = mvcc::check(request); !s.is_ok()) {
    replica_.post([done = std::move(done), s] { done(s, nullptr); });
    return;
  }
  while (request.id == 0) request.id = static_cast<int64_t>(replica_.world.random->next() & INT64_MAX);
  request.ttl = mvcc::granted_ttl(ttl, mvcc::min_ttl(replica_.config.election_timeout / io::kMillisecond));
  space_.admit(state::Caller(), request, std::move(done), std::move(active));
}

// Keeps the leader's lease timers in sync with the replicated leases.
void Lessor::on_applied(const mvcc::Command& command, const mvcc::ApplyResult& result) {
  if (!result.status.is_ok()) {
    // Drop the timer even if the revoked lease no longer exists.
    if (const auto* revoke = std::get_if<mvcc::LeaseRevokeRequest>(&command)) clock_.revoked(revoke->id);
    return;
  }
  if (const auto* grant = std::get_if<mvcc::LeaseGrantRequest>(&command)) {
    clock_.granted(grant->id, grant->ttl, now_ms());
    ++replica_.stats.leases_granted;
    replica_.stats.lease_ttl.observe(static_cast<double>(grant->ttl));
  } else if (const auto* revoke = std::get_if<mvcc::LeaseRevokeRequest>(&command)) {
    clock_.revoked(revoke->id);
    ++replica_.stats.leases_revoked;
  } else if (const auto* checkpoint = std::get_if<mvcc::LeaseCheckpointRequest>(&command)) {
    for (const auto& item : checkpoint->items) clock_.checkpointed(item.id, item.remaining_ttl, now_ms());
  }
}

void Lessor::on_state_loaded() {
  clock_.clear();
  if (!replica_.state().replication().primary()) return;
  clock_.set_checkpoints(replica_.config.lease_checkpoints,
                         replica_.config.lease_checkpoint_interval / io::kMillisecond);
  for (const mvcc::Keyspace::LeaseInfo& lease : replica_.keyspace().leases()) {
    clock_.granted(lease.id, lease.ttl, now_ms());
    clock_.checkpointed(lease.id, lease.remaining_ttl, now_ms());
  }
}

// A renewal that waits here would reach the new leader too late, if this member has handed over because it is slow.
void Lessor::demote() {
  clock_.demote();
  for (auto& [id, waiting] : renewing_)
    if (waiting) replica_.post([done = std::exchange(waiting, nullptr)] { done(err_leader_changed(), 0); });
}

// Only a primary cluster has lease timers.
void Lessor::on_role_changed() {
  clock_.demote();
  on_state_loaded();
}

// A new leader starts its lease timers once an entry of its own term is applied. Only then has it seen all entries of
// earlier leaders, especially renewals that cleared a lease checkpoint. Until then nothing expires and renewals wait.
void Lessor::maybe_promote(const raft::SoftState& soft) {
  if (clock_.is_primary() || soft.role != raft::Role::kLeader || replica_.state().applied_term() != soft.term) return;
  // The extension covers renewals that the previous leader may still answer: see keep_alive_on_leader().
  // After a switchover, that leader may belong to the other cluster.
  // After an import it may be an etcd leader, which renews leases for up to two election timeouts without a quorum.
  const int64_t timeouts = import_.is_recent() ? 2 : 1;
  const int64_t extension = std::max(timeouts * replica_.config.election_timeout / io::kMillisecond,
                                     replica_.state().replication().source_election_timeout_ms);
  clock_.promote(now_ms(), PLANTED(kLeaseNotExtended) ? 0 : extension);
}

void Lessor::tick() {
  if (replica_.stopped) return;
  replica_.after_about(kLeaseTick, [this] { tick(); });
  if (!replica_.raft->is_leader() || !clock_.is_primary() || replica_.stopping || gate_.is_closed()) return;
  if (const int64_t next = clock_.next_due_ms(); next < 0 || next > now_ms()) return;
  if (PLANTED(kCheckpointWithoutQuorum)) checkpoint_due();
  // The renewals may be missing only because this process was paused or cut off. Those that queued up meanwhile arrive
  // before the leader is confirmed, and a deposed leader neither revokes nor shortens a lease. The timers keep running
  // during a pause, because otherwise dead clients would hold their locks for longer.
  barrier_.confirm_leader([this](const Status& status) {
    if (!status.is_ok()) return;
    replica_.post([this] {
      if (!replica_.raft->is_leader() || replica_.stopping) return;
      if (!PLANTED(kRenewalNotAwaited))
        for (const auto& [id, waiting] : renewing_) clock_.postpone(id, now_ms());
      revoke_due();
      checkpoint_due();
    });
  });
}

void Lessor::revoke_due() {
  for (const int64_t id : clock_.due(now_ms(), kRevokesPerTick)) {
    ++replica_.stats.leases_expired;
    proposals_.propose_command(state::Caller::cluster(), mvcc::LeaseRevokeRequest{id}, OnFollower::kFail,
                               [this, id](const Status& status, const mvcc::ApplyResult*) {
                                 // After a timeout the revocation may still commit. The lease stays in the revoking
                                 // state and is retried later.
                                 if (!status.is_ok() && status != err_timeout()) clock_.revoke_failed(id, now_ms());
                               });
  }
}

void Lessor::checkpoint_due() {
  const auto due = clock_.to_checkpoint(now_ms(), std::clamp(replica_.config.request_bytes_max / kCheckpointBytesMax,
                                                             size_t{1}, kCheckpointsPerEntryMax));
  replica_.stats.lease_checkpoints += due.size();
  checkpoint(due, {});
}

// Replicates the remaining TTLs of leases. A value of 0 clears a lease's checkpoint.
void Lessor::checkpoint(const std::vector<std::pair<int64_t, int64_t>>& remaining, Done done) {
  if (remaining.empty()) return;
  mvcc::LeaseCheckpointRequest request;
  for (const auto& [id, left] : remaining) request.items.push_back({id, left});
  // Only log order proves that no checkpoint is outstanding: a failed proposal may still commit, and a later checkpoint
  // may follow this entry.
  auto applied = [this, total = clock_.checkpoints_total(), done = std::move(done)](const Status& status,
                                                                                    const mvcc::ApplyResult*) {
    if (status.is_ok()) clock_.settle_checkpoints(total);
    if (done) done(status);
  };
  proposals_.propose_command(state::Caller::cluster(), request, OnFollower::kFail, std::move(applied));
}

void Lessor::keep_alive(const state::Caller& caller, int64_t id, KeepAliveDone done) {
  if (!replica_.state().auth().enabled() || caller.kind == state::Caller::Kind::kCluster)
    return keep_alive(id, std::move(done));
  auto check = [this, caller, id]() -> Status {
    if (!replica_.state().auth().enabled()) return {};
    if (caller.anonymous()) return mvcc::err_user_empty();
    const state::Identity who = replica_.state().identity(caller);
    // Only an admin's permission does not depend on the lease's keys. Others are checked again after the barrier.
    if (replica_.keyspace().unloaded() && !replica_.state().auth().check_admin(who).is_ok())
      return err_leader_changed();
    return replica_.state().auth().check_lease_write(who, id, replica_.keyspace());
  };
  barrier_.authorize(check, [this, id, done = std::move(done)](const Status& status) {
    if (!status.is_ok()) return done(status, 0);
    keep_alive(id, done);
  });
}

void Lessor::keep_alive(int64_t id, KeepAliveDone done) {
  keep_alive_until(id, replica_.now() + replica_.config.request_timeout(), std::move(done));
}

bool Lessor::should_retry(const Status& status, io::Nanos deadline) const {
  if (status.is_ok() || replica_.stopping || replica_.now() >= deadline) return false;
  return status == err_no_leader() || status == err_leader_changed() || status == err_connection_lost();
}

// Renewals are idempotent, so they are retried as soon as a new leader is known. This lets a lease survive a failover.
void Lessor::keep_alive_until(int64_t id, io::Nanos deadline, KeepAliveDone respond) {
  auto done = [this, id, deadline, respond = std::move(respond)](const Status& status, int64_t ttl) {
    if (!should_retry(status, deadline)) return respond(status, ttl);
    replica_.after(kLeaderRetry, [this, id, deadline, respond] { keep_alive_until(id, deadline, respond); });
  };
  if (replica_.raft->is_leader()) return keep_alive_on_leader(id, std::move(done));
  if (PLANTED(kFollowerRenews) && replica_.keyspace().lease(id))
    return replica_.post([done, ttl = replica_.keyspace().lease(id)->ttl] { done(Status(), ttl); });
  std::string payload;
  put_varint(payload, zigzag(id));
  peer_calls_.call_leader(kCallKeepAlive, payload,
                          [done = std::move(done)](const Status& status, std::string_view reply) {
                            if (!status.is_ok()) return done(status, 0);
                            Reader in(reply);
                            done(Status(), unzigzag(in.varint()));
                          });
}

// One read barrier serves all keepalives of an iteration. It proves that no other leader was elected before `asked`,
// but one may be elected immediately afterwards. That leader restarts every lease with its TTL plus an election
// timeout, which covers a renewal answered up to an election timeout after `asked`. After that, the caller must retry.
void Lessor::keep_alive_on_leader(int64_t id, KeepAliveDone respond) {
  const auto waiting = renewing_.emplace(renewing_.end(), id, std::move(respond));
  barrier_.wait([this, id, waiting, asked = replica_.now()](const Status& status) {
    const KeepAliveDone done = std::move(waiting->second);
    renewing_.erase(waiting);
    if (!done) return;
    if (status.is_ok() && is_recent(asked)) return renew(id, done);
    // The client has asked in time, and will ask again.
    if (!PLANTED(kRenewalNotAwaited)) clock_.postpone(id, now_ms());
    if (!status.is_ok()) return done(status, 0);
    // Applying was slow. A second barrier would be just as late, but only the proof of leadership has to be recent.
    barrier_.confirm_leader([this, id, again = replica_.now(), done](const Status& confirmed) {
      if (!confirmed.is_ok()) return done(confirmed, 0);
      is_recent(again) ? renew(id, done) : done(err_leader_changed(), 0);
    });
  });
}

void Lessor::renew(int64_t id, const KeepAliveDone& done) {
  if (Status s = replica_.state().replication().check_primary(); !s.is_ok())
    return PLANTED(kDemotedRenews) ? done(Status(), 2) : done(s, 0);
  FAILPOINT(beforeCheckpointInLeaseRenew);
  mvcc::LeaseClock::Renewal renewal = clock_.renew(id, now_ms());
  switch (renewal.state) {
    case mvcc::LeaseClock::Renewal::State::kRenewed:
      ++replica_.stats.leases_renewed;
      return done(Status(), renewal.ttl);
    case mvcc::LeaseClock::Renewal::State::kNotFound:
      return done(Status(), 0);
    case mvcc::LeaseClock::Renewal::State::kNotLeader:
      return done(err_leader_changed(), 0);
    case mvcc::LeaseClock::Renewal::State::kCheckpointed: {
      const auto waiting = renewing_.emplace(renewing_.end(), id, done);
      return checkpoint({{id, 0}}, [this, id, waiting](const Status& taken_back) {
        const KeepAliveDone respond = std::move(waiting->second);
        renewing_.erase(waiting);
        if (respond) taken_back.is_ok() ? keep_alive_on_leader(id, respond) : respond(taken_back, 0);
      });
    }
    case mvcc::LeaseClock::Renewal::State::kRevoking:
      break;
  }
  // The revocation has been proposed. Wait for its outcome, which takes a few seconds at most.
  replica_.after(kRevokingRetry, [this, id, done] { keep_alive_on_leader(id, done); });
}

// The caller needs read permission for all of the lease's keys. The response itself is checked, because it may contain
// keys that this member has not applied yet.
void Lessor::time_to_live(const state::Caller& caller, int64_t id, bool keys, TimeToLiveDone done) {
  if (!keys) return time_to_live(id, keys, std::move(done));
  time_to_live(id, keys, [this, caller, done = std::move(done)](const Status& status, const LeaseTimeToLive* t) {
    if (!status.is_ok() || !replica_.state().auth().enabled()) return done(status, t);
    auto respond = std::make_shared<LeaseTimeToLive>(*t);
    auto check = [this, caller, respond]() -> Status {
      if (replica_.state().check_admin(caller).is_ok() && !caller.anonymous()) return {};
      for (const std::string& key : respond->keys) RETURN_IF_ERROR(replica_.state().check_read(caller, key, {}));
      return {};
    };
    barrier_.authorize(check, [respond, done](const Status& s) { done(s, s.is_ok() ? respond.get() : nullptr); });
  });
}

// The TTL comes from the leader. The keys could exceed the size limit of a peer call, so they are read locally after
// the leader responds.
void Lessor::time_to_live(int64_t id, bool keys, TimeToLiveDone done) {
  time_to_live_until(id, keys, replica_.now() + replica_.config.request_timeout(), std::move(done));
}

void Lessor::time_to_live_until(int64_t id, bool keys, io::Nanos deadline, TimeToLiveDone respond) {
  TimeToLiveDone done = [this, id, keys, deadline, respond = std::move(respond)](const Status& status,
                                                                                 const LeaseTimeToLive* lease) {
    // As on etcd, the call outlasts an ordinary election, but reports a lost quorum before its deadline.
    const io::Nanos waited = replica_.config.request_timeout() - (deadline - replica_.now());
    const bool leader_expected =
        replica_.has_leader() || replica_.raft->failover().active() || waited < 3 * replica_.config.election_timeout;
    if (!leader_expected || !should_retry(status, deadline)) return respond(status, lease);
    replica_.after(kLeaderRetry,
                   [this, id, keys, deadline, respond] { time_to_live_until(id, keys, deadline, respond); });
  };
  if (replica_.raft->is_leader()) return time_to_live_on_leader(id, keys, std::move(done));
  std::string payload;
  put_varint(payload, zigzag(id));
  put_varint(payload, false);  // without keys
  peer_calls_.call_leader(kCallTimeToLive, payload,
                          [this, id, keys, done = std::move(done)](const Status& status, std::string_view reply) {
                            if (!status.is_ok()) return done(status, nullptr);
                            Reader in(reply);
                            LeaseTimeToLive out;
                            out.id = id;
                            out.ttl = unzigzag(in.varint());
                            out.granted_ttl = unzigzag(in.varint());
                            if (!in.ok()) return done(internal_error("a reply from the leader is malformed"), nullptr);
                            if (!keys || out.ttl < 0) return done(Status(), &out);
                            barrier_.wait([this, out, done](const Status& here) mutable {
                              if (here.is_ok()) out.keys = replica_.keyspace().lease_keys(out.id);
                              done(here, here.is_ok() ? &out : nullptr);
                            });
                          });
}

void Lessor::time_to_live_on_leader(int64_t id, bool keys, TimeToLiveDone done) {
  barrier_.wait([this, id, keys, done = std::move(done)](const Status& status) {
    if (!status.is_ok()) return done(status, nullptr);
    if (!replica_.raft->is_leader()) return done(err_leader_changed(), nullptr);
    FAILPOINT(beforeLookupWhenLeaseTimeToLive);
    LeaseTimeToLive out;
    out.id = id;
    if (std::optional<mvcc::Keyspace::LeaseInfo> lease = replica_.keyspace().lease(id)) {
      out.ttl = replica_.state().replication().primary() ? clock_.remaining_ttl(id, now_ms()) : lease->ttl;
      out.granted_ttl = lease->ttl;
      if (keys) out.keys = replica_.keyspace().lease_keys(id);
    }
    done(Status(), &out);
  });
}

void Lessor::list(const state::Caller& caller, ListDone done) {
  barrier_.wait([this, caller, done = std::move(done)](const Status& status) {
    if (!status.is_ok()) return done(status, nullptr);
    std::vector<int64_t> ids = clock_.by_expiry();
    if (!replica_.state().replication().primary())
      for (const mvcc::Keyspace::LeaseInfo& lease : replica_.keyspace().leases()) ids.push_back(lease.id);
    const Status permitted = check_list(caller, ids);
    done(permitted, permitted.is_ok() ? &ids : nullptr);
  });
}

Status Lessor::check_list(const state::Caller& caller, const std::vector<int64_t>& ids) const {
  const state::State& now = replica_.state();
  if (!now.auth().enabled()) return {};
  if (caller.anonymous()) return mvcc::err_user_empty();
  if (now.check_admin(caller).is_ok() || now.check_read(caller, kFirstKey, kToTheEnd).is_ok()) return {};
  for (int64_t id : ids) RETURN_IF_ERROR(now.auth().check_lease_read(now.identity(caller), id, now.keyspace()));
  return {};
}

void Lessor::on_peer_call(const PeerCall& call, std::string_view payload) {
  Reader in(payload);
  const int64_t id = unzigzag(in.varint());
  const bool keys = call.kind == kCallTimeToLive && in.varint() != 0;
  if (!in.ok()) return;
  if (!replica_.raft->is_leader()) return peer_calls_.reply(call, err_leader_changed(), {});
  if (call.kind == kCallKeepAlive) {
    FAILPOINT(beforeServeHTTPLeaseRenew);
    return keep_alive_on_leader(id, [this, call](const Status& status, int64_t ttl) {
      std::string reply;
      put_varint(reply, zigzag(ttl));
      peer_calls_.reply(call, status, reply);
    });
  }
  FAILPOINT(beforeLookupWhenForwardLeaseTimeToLive);
  time_to_live_on_leader(id, keys, [this, call](const Status& status, const LeaseTimeToLive* ttl) {
    peer_calls_.reply(call, status, ttl ? encode_ttl(*ttl) : std::string());
  });
}

}  // namespace fairlead::node
