#include "server/node/corruption_checker.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/codec.h"
#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {
namespace {

constexpr int64_t kPausePerHash = 200;  // pause as a multiple of the last check's duration: 0.5% of a core
constexpr io::Nanos kHashTimeout = 600 * io::kSecond;  // hashing a large store is slow

// A standby's revision can go back, when it is seeded again.
bool is_standby(const Replica& replica) { return replica.state().replication().role == state::ClusterRole::kStandby; }

std::string encode_hash(const HashReply& reply) {
  std::string out;
  put_fixed(out, reply.kv.hash);
  put_fixed(out, reply.kv.compact_revision);
  put_fixed(out, reply.kv.hash_revision);
  put_fixed(out, reply.revision);
  return out;
}

bool decode_hash(std::string_view in, HashReply& out) {
  Reader r(in);
  out.kv.hash = r.fixed<uint32_t>();
  out.kv.compact_revision = r.fixed<int64_t>();
  out.kv.hash_revision = r.fixed<int64_t>();
  out.revision = r.fixed<int64_t>();
  return r.ok() && r.at_end();
}

}  // namespace

void CorruptionChecker::start() {
  peer_calls_.set_handler(kCallV2Hash, std::bind_front(&CorruptionChecker::on_v2_hash_request, this));
  schedule(replica_.config.corrupt_check_interval, &CorruptionChecker::periodic_check);
  if (replica_.config.compact_hash_check)
    schedule(replica_.config.compact_hash_check_interval, &CorruptionChecker::compact_check);
}

// Runs one check of each kind at a time. The pause grows with the data size, to bound CPU use.
void CorruptionChecker::schedule(io::Nanos interval, Check check) {
  if (interval <= 0 || replica_.stopping) return;
  const bool import_checked = replica_.config.import.ends_hash_check && !import_.is_recent();
  if (import_checked && check == &CorruptionChecker::periodic_check) return;
  const io::Nanos took = std::exchange(replica_.stats.hash_check_time, 0);
  replica_.after(std::max(interval, kPausePerHash * took), [this, interval, check] {
    replica_.stats.hash_check_time = 0;
    (this->*check)([this, interval, check] { schedule(interval, check); });
  });
}

void CorruptionChecker::on_peer_call(const PeerCall& call, std::string_view payload) {
  Reader in(payload);
  auto revision = in.fixed<int64_t>();
  if (!in.ok()) return;
  if (!hasher_.comparable()) return peer_calls_.reply(call, unavailable("the standby is catching up"), {});
  const auto send_hash = [this, call](int64_t at) {
    hasher_.hash_kv(PLANTED(kHashOfOtherRevision) ? 0 : at, [this, call](const Status& status, const HashReply& reply) {
      peer_calls_.reply(call, status, status.is_ok() ? encode_hash(reply) : std::string());
    });
  };
  if (revision <= replica_.keyspace().revision() || call.from != replica_.raft->leader()) return send_hash(revision);
  // After the barrier, this member has applied all that the leader had. If it still lacks the revision, it has lost
  // writes, which the hash of its own revision shows.
  barrier_.wait([this, send_hash, revision](const Status& status) {
    const bool lacks_writes = status.is_ok() && revision > replica_.keyspace().revision() && !is_standby(replica_);
    send_hash(lacks_writes ? 0 : revision);
  });
}

// Compares at the leader's current revision. A follower that cannot reach it in time is skipped until a later check.
void CorruptionChecker::periodic_check(std::function<void()> on_finished) {
  if (!replica_.raft->is_leader()) return on_finished();
  if (!hasher_.comparable()) return on_finished();
  // Entries of etcd's time may still be unapplied until this leader has applied one of its own.
  if (import_.is_recent() && replica_.state().applied_term() != replica_.raft->term()) return on_finished();
  hasher_.hash_kv(0, [this, on_finished](const Status& status, const HashReply& local) {
    if (!status.is_ok()) return on_finished();
    request_hashes(local.kv.hash_revision, [this, on_finished, local](const std::vector<PeerHash>& peers) {
      ++replica_.stats.hash_checks;
      const uint64_t mismatches = replica_.stats.hash_mismatches;
      compare_hashes(local.kv, peers);
      const bool all_compared = were_all_compared(local.kv, peers);
      auto finish = [this, on_finished, mismatches, all_compared] {
        if (all_compared && replica_.stats.hash_mismatches == mismatches) import_.on_hashes_equal();
        on_finished();
      };
      compare_compactions(peers, [this, finish] { v2_check(finish); });
    });
  });
}

// Learners are not asked for their hashes, so the check after an import continues until they are promoted.
bool CorruptionChecker::were_all_compared(const storage::HashKv& local, const std::vector<PeerHash>& peers) const {
  const auto compared = [&](const PeerHash& p) {
    return p.status.is_ok() && p.reply.kv.compact_revision == local.compact_revision;
  };
  return peers.size() + 1 == replica_.state().members().size() && std::ranges::all_of(peers, compared);
}

// Compares at the compact revision, which every member has regardless of replication lag.
void CorruptionChecker::compact_check(std::function<void()> on_finished) {
  int64_t revision = replica_.keyspace().compact_revision();
  if (!replica_.raft->is_leader() || revision <= 0 || revision == compact_hash_checked_) return on_finished();
  if (!hasher_.comparable()) return on_finished();
  hasher_.hash_kv(revision, [this, on_finished, revision](const Status& status, const HashReply& local) {
    if (!status.is_ok()) return on_finished();
    request_hashes(revision, [this, on_finished, revision, local](const std::vector<PeerHash>& peers) {
      ++replica_.stats.hash_checks;
      bool all = std::all_of(peers.begin(), peers.end(), [&](const PeerHash& p) {
        return p.status.is_ok() && p.reply.kv.compact_revision == local.kv.compact_revision;
      });
      if (all) compact_hash_checked_ = revision;
      compare_hashes(local.kv, peers);
      on_finished();
    });
  });
}

void CorruptionChecker::initial_check(io::Nanos deadline, std::function<void()> passed) {
  size_t connected = 0, peers = 0;
  for (const auto& [id, peer] : replica_.transport->stats()) {
    ++peers;
    connected += peer.connected;
  }
  if (connected < peers && replica_.now() < deadline) {
    replica_.after(replica_.config.heartbeat_interval, [this, deadline, passed] {
      if (!replica_.stopping) initial_check(deadline, passed);
    });
    return;
  }
  if (!hasher_.comparable()) return passed();
  hasher_.hash_kv(0, [this, passed](const Status& status, const HashReply& local) {
    if (replica_.stopping) return;
    if (!status.is_ok()) return replica_.fatal(status);
    request_hashes(local.kv.hash_revision, [this, local, passed](const std::vector<PeerHash>& all) {
      if (replica_.stopping) return;
      size_t compared = 0;
      for (const PeerHash& p : all) {
        if (!p.status.is_ok() || p.reply.kv.compact_revision != local.kv.compact_revision) continue;
        ++compared;
        if (p.reply.kv.hash == local.kv.hash) continue;
        return replica_.fatal(data_loss("found data inconsistency with peers: at revision " +
                                        std::to_string(local.kv.hash_revision) +
                                        " the data of this member differs from that of "
                                        "member " +
                                        std::to_string(p.id.value) + ": remove the corrupt member and add it again"));
      }
      replica_.logger().info("initial corruption checking passed", {{"peers-compared", compared}});
      passed();
    });
  });
}

void CorruptionChecker::request_hashes(int64_t revision, PeerHashesDone done) {
  auto all = std::make_shared<std::vector<PeerHash>>();
  auto left = std::make_shared<size_t>(1);  // one for this call itself
  auto finish = [all, left, done = std::move(done)] {
    if (--*left == 0) done(*all);
  };
  std::string payload;
  put_fixed(payload, revision);
  for (const auto& [id, member] : replica_.state().members()) {
    if (id == replica_.id() || member.is_learner) continue;
    ++*left;
    size_t at = all->size();
    all->push_back({id, unavailable("no response"), {}});
    peer_calls_.call(id, kCallHashKv, payload, kHashTimeout,
                     [all, at, finish](const Status& status, std::string_view reply) {
                       PeerHash& p = (*all)[at];
                       p.status = status;
                       if (status.is_ok() && !decode_hash(reply, p.reply))
                         p.status = internal_error("malformed response");
                       finish();
                     });
  }
  replica_.post(finish);
}

void CorruptionChecker::compare_hashes(const storage::HashKv& local, const std::vector<PeerHash>& peers) {
  Groups groups;
  groups[local.hash].push_back(replica_.id());
  size_t members = 1;
  for (const PeerHash& p : peers) {
    ++members;
    if (p.status.is_ok() && p.reply.kv.compact_revision == local.compact_revision)
      groups[p.reply.kv.hash].push_back(p.id);
  }
  if (groups.size() == 1) return;
  for (const auto& [hash, ids] : groups)
    for (MemberId id : ids)
      replica_.logger().error("found a hash mismatch between members", {{"member-id", hex(id.value)},
                                                                        {"name", replica_.name_of(id)},
                                                                        {"hash", hash},
                                                                        {"revision", local.hash_revision},
                                                                        {"compact-revision", local.compact_revision}});
  raise_for_minority(groups, members);
}

void CorruptionChecker::v2_check(std::function<void()> on_finished) {
  v2_.propose_hash([this, on_finished = std::move(on_finished)](std::optional<V2Store::Hash> local) {
    if (!local) return on_finished();
    const std::vector<MemberId> voters = replica_.state().configuration().voters;
    auto groups = std::make_shared<Groups>(Groups{{local->hash, {replica_.id()}}});
    auto left = std::make_shared<size_t>(1);  // one for this call itself
    auto finish = [this, groups, left, members = voters.size(), on_finished] {
      if (--*left > 0) return;
      if (groups->size() == 1) return on_finished();
      for (const auto& [hash, ids] : *groups)
        for (MemberId id : ids)
          replica_.logger().error("found a v2 store hash mismatch between members",
                                  {{"member-id", hex(id.value)}, {"name", replica_.name_of(id)}, {"hash", hex(hash)}});
      raise_for_minority(*groups, members);
      on_finished();
    };
    std::string payload;
    put_fixed(payload, local->entry.value);
    for (MemberId id : voters) {
      if (id == replica_.id()) continue;
      ++*left;
      peer_calls_.call(id, kCallV2Hash, payload, replica_.config.request_timeout(),
                       [groups, id, finish](const Status& status, std::string_view reply) {
                         if (status.is_ok() && reply.size() == sizeof(uint64_t))
                           (*groups)[load_fixed<uint64_t>(reply.data())].push_back(id);
                         finish();
                       });
    }
    replica_.post(finish);
  });
}

// After the barrier the hash command has been applied, unless a snapshot skipped it.
void CorruptionChecker::on_v2_hash_request(const PeerCall& call, std::string_view payload) {
  if (payload.size() != sizeof(uint64_t)) return;
  barrier_.wait([this, call, entry = Index(load_fixed<uint64_t>(payload.data()))](const Status&) {
    const std::optional<uint64_t> hash = v2_.hash_at(entry);
    std::string reply;
    if (hash) put_fixed(reply, *hash);
    peer_calls_.reply(call, hash ? Status() : unavailable("no v2 hash at that index"), reply);
  });
}

void CorruptionChecker::raise_for_minority(const Groups& groups, size_t members) {
  ++replica_.stats.hash_mismatches;
  auto quorum =
      std::find_if(groups.begin(), groups.end(), [&](const auto& g) { return g.second.size() >= members / 2 + 1; });
  if (quorum == groups.end()) return raise_corrupt(MemberId());
  for (const auto& [hash, ids] : groups)
    if (hash != quorum->first)
      for (MemberId id : ids) raise_corrupt(id);
}

// No member may be ahead of the leader. However, followers can apply entries before a new or busy leader does. The
// leader therefore compares after a read barrier, when it has applied everything that the responses reflect.
void CorruptionChecker::compare_compactions(std::vector<PeerHash> peers, std::function<void()> on_finished) {
  barrier_.wait([this, peers = std::move(peers), on_finished = std::move(on_finished)](const Status& status) {
    if (!status.is_ok() || !replica_.raft->is_leader()) return on_finished();
    const int64_t revision = replica_.keyspace().revision();
    Groups groups{{static_cast<uint64_t>(revision), {replica_.id()}}};
    for (const PeerHash& p : peers) {
      if (!p.status.is_ok()) continue;
      if (p.reply.kv.compact_revision > replica_.keyspace().compact_revision()) raise_corrupt(p.id);
      groups[static_cast<uint64_t>(std::max(revision, p.reply.revision))].push_back(p.id);
    }
    if (groups.size() > 1 && !is_standby(replica_)) {
      replica_.logger().error("found a member with a higher revision than the leader's", {{"revision", revision}});
      raise_for_minority(groups, peers.size() + 1);
    }
    on_finished();
  });
}

void CorruptionChecker::raise_corrupt(MemberId member) {
  state::Alarm one{member, state::AlarmType::kCorrupt};
  if (!replica_.state().alarms().all().contains(one))
    alarms_.change(state::AlarmAction::kActivate, one, [](const Status&, const std::vector<state::Alarm>&) {});
}

}  // namespace fairlead::node
