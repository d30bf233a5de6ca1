#include "server/node/quotas.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/crc32c.h"
#include "base/quota.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kLogInterval = 10 * io::kSecond;
constexpr size_t kSpareWritesMax = 1024;
constexpr size_t kLoggedPrefixBytes = 512;
// kube-apiserver writes this key before it compacts, so rejecting it would prevent the way out.
constexpr std::string_view kCompactionKey = "compact_rev_key";

template <typename Rules>
std::vector<std::string> patterns_of(const Rules& rules) {
  std::vector<std::string> patterns;
  patterns.reserve(rules.size());
  for (const QuotaRule& rule : rules) patterns.push_back(rule.pattern);
  return patterns;
}

template <typename Demands>
auto& demand_for(Demands& demands, mvcc::PrefixUsage::Prefix* prefix) {
  for (auto& demand : demands)
    if (demand.prefix == prefix) return demand;
  return demands.emplace_back(typename Demands::value_type{{}, prefix, prefix->second.deletions});
}

}  // namespace

void Quotas::set_rules(std::vector<QuotaRule> rules) {
  next_rules_ = std::move(rules);
  if (next_rules_.empty()) {
    for (Write& write : pending_) write.demands.clear();
    usage_.reset();
    next_usage_.reset();
    rules_.clear();
    return track_usage();
  }
  if (!next_usage_ && usage_ && usage_->patterns() == patterns_of(next_rules_)) return activate(std::move(next_rules_));
  start_count();
}

// The counts of the previous state are used until the new ones are complete.
void Quotas::on_state_replaced() {
  if (!next_usage_) next_rules_.assign(rules_.begin(), rules_.end());
  usage_is_outdated_ = true;
  if (!next_rules_.empty()) start_count();
}

void Quotas::start_count() {
  next_usage_ = std::make_unique<mvcc::PrefixUsage>(patterns_of(next_rules_));
  track_usage();
  replica_.schedule_iteration();
}

bool Quotas::continue_count(size_t keys_max) {
  if (replica_.keyspace().unloaded()) return false;
  replica_.keyspace().count_usage(*next_usage_, keys_max);
  if (!next_usage_->is_complete()) return true;
  move_reservations(*next_usage_);
  usage_ = std::move(next_usage_);
  usage_is_outdated_ = false;
  track_usage();
  activate(std::move(next_rules_));
  return false;
}

void Quotas::track_usage() {
  std::vector<mvcc::PrefixUsage*> usages;
  if (usage_ && !usage_is_outdated_) usages.push_back(usage_.get());
  if (next_usage_) usages.push_back(next_usage_.get());
  replica_.keyspace().track_usage(std::move(usages));
}

void Quotas::activate(std::vector<QuotaRule> rules) {
  std::map<std::string, uint64_t> exceeded;
  for (const Rule& rule : std::exchange(rules_, {})) exceeded[rule.pattern] = rule.exceeded;
  for (QuotaRule& rule : rules) {
    const uint64_t count = exceeded[rule.pattern];
    rules_.push_back({std::move(rule), count});
  }
}

void Quotas::for_each_prefix(const Visitor& visit) const {
  if (!usage_) return;
  for (const auto& [prefix, usage] : usage_->prefixes()) visit(prefix, usage);
  for (size_t i = 0; i < rules_.size(); ++i)
    if (const std::string& pattern = rules_[i].pattern;
        pattern.find('*') == std::string::npos && !usage_->prefixes().contains(pattern))
      visit(pattern, {.pattern = i});
}

void Quotas::for_each_prefix_of(std::string_view key, const Visitor& visit) const {
  if (!usage_) return;
  for (const mvcc::PrefixUsage::Match match : std::vector(usage_->matches(key))) {
    const std::string prefix(key.substr(0, match.prefix_size));
    const auto used = usage_->prefixes().find(prefix);
    visit(prefix, used != usage_->prefixes().end() ? used->second : mvcc::PrefixUsage::Usage{.pattern = match.pattern});
  }
}

double Quotas::total_bytes_limit() const {
  double total = 0;
  for_each_prefix([&](const std::string& prefix, const mvcc::PrefixUsage::Usage& usage) {
    const auto is_outer_limit = [&](const mvcc::PrefixUsage::Match& match) {
      return match.prefix_size < prefix.size() && rules_[match.pattern].bytes != INT64_MAX;
    };
    if (rules_[usage.pattern].bytes != INT64_MAX && std::ranges::none_of(usage_->matches(prefix), is_outer_limit))
      total += static_cast<double>(rules_[usage.pattern].bytes);
  });
  return total;
}

bool Quotas::check(const state::Caller& caller, const mvcc::Command& command, ApplyDone& done) {
  const state::State& state = replica_.state();
  if (!state.replication().primary() || gate_.is_closed()) return true;
  if (spare_.empty()) spare_.emplace_back();
  const auto write = spare_.begin();
  Demands& demands = write->demands;
  reserve(command, Lookup::kOnlyForKeyQuotas, *write);
  if (demands.empty()) return true;
  // A write that will be denied must neither reveal nor reserve another user's quota.
  if (state.auth().enabled() && !state.auth().check(state.identity(caller), command, state.keyspace()).is_ok()) {
    release(*write);
    return true;
  }
  if (std::ranges::any_of(demands, [this](const Demand& demand) {
        const mvcc::PrefixUsage::Usage& usage = demand.prefix->second;
        return usage.bytes + usage.reserved.bytes > rules_[usage.pattern].bytes;
      })) {
    release(*write);
    reserve(command, Lookup::kAlways, *write);
  }

  for (const Demand& demand : demands) {
    if (!exceeds_quota(demand) || !rules_[demand.prefix->second.pattern].enforced) continue;
    ++replica_.stats.proposals_failed;
    replica_.post([this, prefix = demand.prefix->first, done = std::move(done)] {
      exceeded_prefix_ = prefix;
      done(state::err_no_space().with_reason(kReasonPrefixQuota), nullptr);
      exceeded_prefix_.clear();
    });
    release(*write);
    return false;
  }
  pending_.splice(pending_.end(), spare_, write);
  write->done = std::exchange(done, [this, write](const Status& status, const mvcc::ApplyResult* result) {
    release(*write);
    const ApplyDone original = std::exchange(write->done, nullptr);
    spare_.splice(spare_.begin(), pending_, write);
    if (spare_.size() > kSpareWritesMax) spare_.pop_back();
    original(status, result);
  });
  return true;
}

void Quotas::reserve(const mvcc::Command& command, Lookup lookup, Write& write) {
  reserving_ = &write;
  Demands& demands = write.demands;
  if (const auto* put = std::get_if<mvcc::PutRequest>(&command)) add_demands(*put, lookup, demands);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&command)) add_demands(*txn, lookup, demands);
  for (const Demand& demand : demands) demand.prefix->second.reserved.add(demand);
}

void Quotas::release(Write& write) {
  for (const Demand& demand : write.demands) usage_->release(*demand.prefix, demand, demand.deletions);
  for (const auto& [sum, bytes] : write.values) *sum -= bytes;
  write.demands.clear();
  write.values.clear();
}

// A reservation is dropped if the new rules do not have its prefix.
void Quotas::move_reservations(mvcc::PrefixUsage& to) {
  for (Write& write : pending_) {
    for (const Demand& old : std::exchange(write.demands, {})) {
      for (mvcc::PrefixUsage::Prefix* prefix : to.prefixes_of(old.prefix->first)) {
        if (prefix->first != old.prefix->first) {
          to.release(*prefix, {}, 0);
          continue;
        }
        write.demands.emplace_back(old).prefix = prefix;
        prefix->second.reserved.add(old);
        prefix->second.deletions = old.prefix->second.deletions;
        prefix->second.earlier_updates = old.prefix->second.earlier_updates;
        prefix->second.recreations = old.prefix->second.recreations;
      }
    }
  }
}

void Quotas::add_demands(const mvcc::PutRequest& put, Lookup lookup, Demands& demands) {
  if (put.key == kCompactionKey) return;
  const auto& prefixes = usage_->prefixes_of(put.key);
  if (prefixes.empty()) return;
  int64_t& pending_value = value_bytes_[crc32c(put.key) % value_bytes_.size()];
  pending_value += reserving_->values.emplace_back(&pending_value, std::ssize(put.value)).second;
  const auto limits_keys = [this](const auto* prefix) { return rules_[prefix->second.pattern].keys != INT64_MAX; };
  int64_t bytes = std::ssize(put.key) + std::ssize(put.value) + kRevisionBytes;
  bool is_new = false;
  if (lookup == Lookup::kAlways || put.ignore_value || std::ranges::any_of(prefixes, limits_keys)) {
    const mvcc::Keyspace& keyspace = replica_.state().keyspace();
    const std::optional<mvcc::Position> current = keyspace.position_at(put.key, keyspace.revision());
    if (put.ignore_value && current)
      bytes = std::max(bytes, static_cast<int64_t>(keyspace.record_bytes(put.key, *current)));
    is_new = !current;
  }
  for (mvcc::PrefixUsage::Prefix* prefix : prefixes) {
    Demand& demand = demand_for(demands, prefix);
    demand.bytes += bytes + (put.ignore_value ? std::min(pending_value, prefix->second.reserved.bytes) : 0);
    ++(is_new ? demand.new_keys : demand.updates);
  }
}

void Quotas::add_demands(const std::vector<mvcc::RequestOp>& ops, Lookup lookup, Demands& demands) {
  for (const mvcc::RequestOp& op : ops) {
    if (const auto* put = std::get_if<mvcc::PutRequest>(&op.op)) add_demands(*put, lookup, demands);
    if (const auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) add_demands(*nested, lookup, demands);
  }
}

// It is not known yet which branch will run, so each prefix must have room for either.
void Quotas::add_demands(const mvcc::TxnRequest& txn, Lookup lookup, Demands& demands) {
  Demands larger, other;
  add_demands(txn.failure, lookup, other);
  if (other.empty()) return add_demands(txn.success, lookup, demands);
  add_demands(txn.success, lookup, larger);
  for (const Demand& one : other) {
    Demand& demand = demand_for(larger, one.prefix);
    demand.bytes = std::max(demand.bytes, one.bytes);
    demand.new_keys = std::max(demand.new_keys, one.new_keys);
    demand.updates = std::max(demand.updates, one.updates);
  }
  for (const Demand& one : larger) demand_for(demands, one.prefix).add(one);
}

// The demand must be reserved already.
bool Quotas::exceeds_quota(const Demand& demand) {
  const auto& [prefix, usage] = *demand.prefix;
  const int64_t bytes = usage.bytes + usage.reserved.bytes,
                keys = usage.keys + usage.reserved.new_keys + usage.recreations;
  Rule& rule = rules_[usage.pattern];
  const bool too_many_keys = demand.new_keys > 0 && keys > rule.keys;
  if (!too_many_keys && least_quota_for(bytes, demand.new_keys > 0) <= rule.bytes) return false;

  ++rule.exceeded;
  if (replica_.now() < rule.next_log) return true;
  rule.next_log = replica_.now() + kLogInterval;
  replica_.logger().warn(
      rule.enforced ? "rejected a write because its prefix has reached its quota"
                    : "accepted a write above the quota of its prefix, because the mode is report",
      {{"prefix", std::string_view(prefix).substr(0, kLoggedPrefixBytes)},
       {"quota", rule.pattern},
       {too_many_keys ? "used-keys" : "used-bytes", too_many_keys ? keys - demand.new_keys : bytes - demand.bytes},
       {too_many_keys ? "quota-keys" : "quota-bytes", too_many_keys ? rule.keys : rule.bytes}});
  return true;
}

}  // namespace fairlead::node
