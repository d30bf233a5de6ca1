#include "server/node/quotas.h"

#include <algorithm>
#include <utility>

namespace fairlead::node {
namespace {

constexpr int64_t kRevisionBytes = 32;  // what the keyspace counts for a revision, besides its key and value
constexpr io::Nanos kLogInterval = 10 * io::kSecond;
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
auto& demand_for(Demands& demands, std::string_view prefix, size_t rule) {
  for (auto& demand : demands)
    if (demand.prefix == prefix) return demand;
  return demands.emplace_back(typename Demands::value_type{{}, std::string(prefix), rule});
}

}  // namespace

void Quotas::set_rules(std::vector<QuotaRule> rules) {
  next_rules_ = std::move(rules);
  if (next_rules_.empty()) {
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

bool Quotas::check(const state::Caller& caller, const mvcc::Command& command, ApplyDone& done) {
  Demands demands;
  if (const auto* put = std::get_if<mvcc::PutRequest>(&command)) add_demands(*put, demands);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&command)) add_demands(*txn, demands);
  const state::State& state = replica_.state();
  if (demands.empty() || !state.replication().primary() || replica_.gated) return true;
  // A write that will be denied must neither reveal nor reserve another user's quota.
  if (state.auth().enabled() && !state.auth().check(state.identity(caller), command, state.keyspace()).is_ok())
    return true;

  for (Demand& demand : demands) {
    if (!exceeds_quota(demand) || !rules_[demand.rule].enforced) continue;
    ++replica_.stats.proposals_failed;
    replica_.post([this, prefix = std::move(demand.prefix), done = std::move(done)] {
      exceeded_prefix_ = prefix;
      done(state::err_no_space().with_reason(kReasonPrefixQuota), nullptr);
      exceeded_prefix_.clear();
    });
    return false;
  }
  add_pending(demands, 1);
  done = [this, demands = std::move(demands), done = std::move(done)](const Status& status,
                                                                      const mvcc::ApplyResult* result) {
    add_pending(demands, -1);
    done(status, result);
  };
  return true;
}

void Quotas::add_demands(const mvcc::PutRequest& put, Demands& demands) const {
  const std::vector<mvcc::PrefixUsage::Match>& matches = usage_->matches(put.key);
  if (matches.empty() || put.key == kCompactionKey) return;
  const mvcc::Keyspace& keyspace = replica_.state().keyspace();
  const std::optional<mvcc::Position> current = keyspace.position_at(put.key, keyspace.revision());
  const int64_t bytes = put.ignore_value && current ? static_cast<int64_t>(keyspace.record_bytes(put.key, *current))
                                                    : std::ssize(put.key) + std::ssize(put.value) + kRevisionBytes;
  for (const auto& [prefix_size, rule] : matches) {
    Demand& demand = demand_for(demands, put.key.substr(0, prefix_size), rule);
    demand.bytes += bytes;
    demand.keys += current ? 0 : 1;
  }
}

// It is not known yet which branch will run, so each prefix must have room for either.
void Quotas::add_demands(const mvcc::TxnRequest& txn, Demands& demands) const {
  Demands larger, other;
  for (const auto& [ops, out] : {std::pair{&txn.success, &larger}, std::pair{&txn.failure, &other}}) {
    for (const mvcc::RequestOp& op : *ops) {
      if (const auto* put = std::get_if<mvcc::PutRequest>(&op.op)) add_demands(*put, *out);
      if (const auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) add_demands(*nested, *out);
    }
  }
  for (const Demand& one : other) {
    Demand& demand = demand_for(larger, one.prefix, one.rule);
    demand.bytes = std::max(demand.bytes, one.bytes);
    demand.keys = std::max(demand.keys, one.keys);
  }
  if (demands.empty()) return demands.swap(larger);
  for (const Demand& one : larger) {
    Demand& demand = demand_for(demands, one.prefix, one.rule);
    demand.bytes += one.bytes;
    demand.keys += one.keys;
  }
}

// Updates may exceed the quota by a quarter, because Kubernetes must update an object with finalizers to delete it.
bool Quotas::exceeds_quota(const Demand& demand) {
  Amount used;
  if (const auto stored = usage_->prefixes().find(demand.prefix); stored != usage_->prefixes().end())
    used = {stored->second.bytes, stored->second.keys};
  if (const auto pending = pending_.find(demand.prefix); pending != pending_.end())
    used = {used.bytes + pending->second.bytes, used.keys + pending->second.keys};
  Rule& rule = rules_[demand.rule];
  const bool too_many_keys = demand.keys > 0 && used.keys + demand.keys > rule.keys;
  if (!too_many_keys && used.bytes + demand.bytes - (demand.keys > 0 ? 0 : rule.bytes / 4) <= rule.bytes) return false;

  ++rule.exceeded;
  if (replica_.now() < rule.next_log) return true;
  rule.next_log = replica_.now() + kLogInterval;
  replica_.logger().warn(rule.enforced ? "rejected a write because its prefix has reached its quota"
                                       : "accepted a write above the quota of its prefix, because the mode is report",
                         {{"prefix", std::string_view(demand.prefix).substr(0, kLoggedPrefixBytes)},
                          {"quota", rule.pattern},
                          {too_many_keys ? "used-keys" : "used-bytes", too_many_keys ? used.keys : used.bytes},
                          {too_many_keys ? "quota-keys" : "quota-bytes", too_many_keys ? rule.keys : rule.bytes}});
  return true;
}

void Quotas::add_pending(const Demands& demands, int sign) {
  for (const Demand& demand : demands) {
    const auto entry = pending_.try_emplace(demand.prefix).first;
    entry->second.keys += sign * demand.keys;
    entry->second.bytes += sign * demand.bytes;
    if (entry->second.bytes == 0) pending_.erase(entry);
  }
}

}  // namespace fairlead::node
