#include "server/sim/site_clients.h"

#include "ctl/replication/standby/switchover.h"
#include "server/mvcc/mix.h"

namespace fairlead::sim {
namespace {

constexpr int64_t kLeases = 6;

// Hashes the keys before `end`. Their values are covered by HashKV.
uint64_t hash_keys(const mvcc::Keyspace& keyspace, std::string_view end, bool mod_revisions) {
  mvcc::RangeResult range;
  std::vector<mvcc::Position> missing;
  CHECK(keyspace.range({.key = "a", .range_end = end, .keys_only = true}, {}, range, missing).is_ok() &&
        missing.empty());
  uint64_t hash = 0;
  for (const mvcc::KeyValue& kv : range.kvs.items) {
    hash = mvcc::mix_bytes(hash, kv.key);
    for (const int64_t number : {kv.create_revision, kv.version, mod_revisions ? kv.mod_revision : 0})
      hash = mvcc::mix(hash, static_cast<uint64_t>(number));
  }
  for (int64_t lease = 1; lease <= kLeases; ++lease)
    for (const std::string& key : keyspace.lease_keys(lease)) hash = mvcc::mix_bytes(hash + lease, key);
  return hash;
}

// Between consistent points, a standby may lack versions that keep-versions has dropped, so those keys are left out.
uint64_t hash_content(const mvcc::Keyspace& keyspace) { return hash_keys(keyspace, "trimmed", false); }

state::Caller root_if_needed(const node::Node& node) {
  const state::Auth& auth = node.state().auth();
  return auth.enabled() ? state::Caller{"root", auth.revision(), state::Caller::Kind::kSimpleToken} : state::Caller();
}

}  // namespace

void SiteClients::send_request(Site& site) {
  site.cluster().in_turn(prng_.below(kMembers), [this, &site](node::Node& node) {
    if (node.published()) request(node, site.cluster().now());
  });
}

void SiteClients::request(node::Node& node, io::Nanos now) {
  const auto ignore = [](const Status&, const mvcc::ApplyResult*) {};
  const std::string key = "key" + std::to_string(prng_.below(30));
  const std::string trimmed = "trimmed" + std::to_string(prng_.below(2));
  const int64_t lease = prng_.between(1, kLeases);
  const uint64_t dice = prng_.below(100);
  if (dice < 25) return put(node, key, prng_.chance(0.3) ? lease : 0, {});
  if (dice < 33) return put(node, "permanent" + std::to_string(puts_), 0, {});
  if (dice < 41)
    return put(node, trimmed, 0, prng_.chance(0.1) ? std::optional<uint16_t>(prng_.below(4)) : std::nullopt);
  if (dice < 42)
    return node.propose(root_if_needed(node), mvcc::DeleteRangeRequest{prng_.chance(0.5) ? trimmed : key, ""}, ignore);
  if (dice < 47)
    return node.propose(root_if_needed(node), mvcc::DeleteRangeRequest{key, prng_.chance(0.2) ? "kez" : ""}, ignore);
  if (dice < 48)
    return node.propose(root_if_needed(node),
                        mvcc::CompactRequest{std::max<int64_t>(1, node.keyspace().revision() - prng_.between(0, 5))},
                        ignore);
  if (dice < 54) return node.lessor().grant(lease, prng_.between(2, 4), ignore);
  if (dice < 66) return change_metadata(node);
  if (dice < 80) {
    return node.lessor().keep_alive(root_if_needed(node), lease, [this, lease, now](const Status& status, int64_t ttl) {
      if (status.is_ok() && ttl > 0) lease_holds_[lease] = std::max(lease_holds_[lease], now + ttl * io::kSecond);
    });
  }
  node.reads().range(root_if_needed(node), Bytes(), {.key = "key0", .range_end = ""},
                     [this, before = newest_](const Status& status, const mvcc::RangeResult* range) {
                       if (status.is_ok() && range->revision < before && one_primary_)
                         fail_("a linearizable read missed an acknowledged write");
                     });
}

void SiteClients::put(node::Node& node, const std::string& key, int64_t lease, std::optional<uint16_t> keep_versions) {
  const std::string value = std::to_string(++puts_) + std::string(prng_.below(400), 'x');
  node.propose(root_if_needed(node),
               mvcc::PutRequest{.key = key, .value = value, .lease = lease, .keep_versions = keep_versions},
               [this, key, before = newest_](const Status& status, const mvcc::ApplyResult* result) {
                 ++(status.is_ok() ? counters_->ops_ok : counters_->ops_failed);
                 if (!status.is_ok()) return;
                 if (result->revision <= before && one_primary_)
                   fail_("revision " + std::to_string(result->revision) + " was used twice");
                 newest_ = std::max(newest_, result->revision);
                 if (key.starts_with("permanent")) permanent_[key] = result->revision;
               });
}

void SiteClients::change_metadata(node::Node& node) {
  const std::string name = std::to_string(prng_.below(3));
  if (prng_.chance(0.4)) {
    using Kind = state::AuthChange::Kind;
    constexpr std::array kKinds = {Kind::kUserAdd, Kind::kUserDelete, Kind::kUserGrant, Kind::kRoleAdd,
                                   Kind::kRoleDelete};
    state::AuthChange change;
    change.kind = kKinds[prng_.below(kKinds.size())];
    change.name = change.role = name;
    return node.users().change(root_if_needed(node), change, [](const Status&, Index) {});
  }
  const std::string path = "/1/" + name + (prng_.chance(0.7) ? "/" + std::to_string(prng_.below(3)) : "");
  state::v2::Command command;
  command.method = prng_.chance(0.7) ? state::v2::Method::kPut : state::v2::Method::kDelete;
  command.path = command.value = path;
  command.recursive = true;
  if (prng_.chance(0.2)) command.ttl_ns = 2 * io::kSecond;
  node.v2().write(command, [](const state::v2::Outcome&) {});
}

void SiteClients::check_state(const node::Node& node, io::Nanos now) {
  const state::Replication& replication = node.state().replication();
  const state::Replication::Standby& standby = replication.standby;
  const mvcc::Keyspace& keyspace = node.keyspace();
  if (replication.timelines.empty()) return;
  for (const mvcc::Keyspace::LeaseInfo& lease : keyspace.leases())
    if (lease.ttl > mvcc::kUnknownLeaseTtl) fail_("a lease has a TTL of " + std::to_string(lease.ttl) + " seconds");
  if (standby.complete_revision != 0 && keyspace.compact_revision() > standby.complete_revision)
    fail_("a standby has compacted its only complete copy");
  const uint64_t hash = hash_keys(keyspace, "z", true) ^ node.state().copied_metadata_hash();
  if (replication.role == state::ClusterRole::kStandby) {
    const auto source = source_states_.find({replication.timeline(), standby.source_index});
    if (standby.consistent && source != source_states_.end() && source->second != hash)
      fail_("a standby differs from its source at a consistent point, at revision " +
            std::to_string(keyspace.revision()));
    return;
  }
  source_states_[{replication.timeline(), node.applied().value}] = hash;
  if (replication.timelines.back().forced) return check_forced_promotion(node);
  source_keys_[keyspace.revision()] = hash_content(keyspace);
  if (!one_primary_ || !replication.primary()) return;
  for (const auto& [lease, until] : lease_holds_)
    if (now + 2 * io::kMillisecond < until && !keyspace.lease(lease))
      fail_("a lease expired while its holder relied on it");
}

void SiteClients::check_forced_promotion(const node::Node& node) {
  const mvcc::Keyspace& keyspace = node.keyspace();
  if (keyspace.compact_revision() < replicator::kRevisionBumpDefault)
    fail_("a forced promotion can reuse the revisions of lost writes");
  if (std::exchange(promotion_checked_, true)) return;
  const auto source = source_keys_.extract(node.state().replication().timelines.back().branch_revision);
  if (source && keyspace.revision() == keyspace.compact_revision() && newest_ < keyspace.revision() &&
      source.mapped() != hash_content(keyspace))
    fail_("after a forced promotion, the keys are not those of the reported revision");
}

void SiteClients::check_no_write_lost(const node::Node& primary) {
  const state::Timeline& timeline = primary.state().replication().timelines.back();
  for (const auto& [key, revision] : permanent_) {
    const bool lost =
        timeline.forced && revision > timeline.branch_revision && revision < replicator::kRevisionBumpDefault;
    const std::optional<mvcc::Position> found = primary.keyspace().position_at(key, primary.keyspace().revision());
    if (found.value_or(mvcc::Position()).main != (lost ? 0 : revision))
      fail_("the primary has the wrong revision of " + key);
  }
}

}  // namespace fairlead::sim
