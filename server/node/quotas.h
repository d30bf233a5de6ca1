// Enforces quotas by prefix on the writes that this member receives. Like the global quota (space_monitor.h), it uses
// only this member's settings, state and pending writes. It raises no alarm.
#pragma once

#include <array>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/mvcc/prefix_usage.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"
#include "server/node/serving_gate.h"

namespace fairlead::node {

constexpr std::string_view kReasonPrefixQuota = "PREFIX_QUOTA_EXCEEDED";

struct QuotaRule {
  std::string pattern;        // see mvcc/prefix_usage.h
  int64_t bytes = INT64_MAX;  // INT64_MAX means no limit
  int64_t keys = INT64_MAX;
  bool enforced = true;  // Otherwise writes above the quota are only counted and logged.
};

class Quotas {
 public:
  struct Rule : QuotaRule {
    uint64_t exceeded = 0;  // writes
    io::Nanos next_log = 0;
  };
  using Visitor = std::function<void(const std::string& prefix, const mvcc::PrefixUsage::Usage& usage)>;

  Quotas(Replica& replica, const ServingGate& gate) : replica_(replica), gate_(gate) {}

  // The previous rules stay in force until the keys have been counted for the new ones.
  void set_rules(std::vector<QuotaRule> rules);
  // Counts up to `keys_max` keys for new rules or a new state. Returns true if more remain.
  bool count_some(size_t keys_max) { return next_usage_ != nullptr && continue_count(keys_max); }
  void on_state_replaced();

  // Returns true if the command may be proposed, and then its cost is reserved until `done` runs. Otherwise it takes
  // `done`, which later receives "database space exceeded".
  bool admit(const state::Caller& caller, const mvcc::Command& command, ApplyDone& done) {
    return rules_.empty() || check(caller, command, done);
  }
  // The prefix whose quota was exceeded. It is valid only while the callback of a rejected write runs.
  const std::string& exceeded_prefix() const { return exceeded_prefix_; }

  const std::vector<Rule>& rules() const { return rules_; }
  // Visits each prefix that has data or a rule of its own, in any order. Usage::pattern is an index into rules().
  void for_each_prefix(const Visitor& visit) const;
  void for_each_prefix_of(std::string_view key, const Visitor& visit) const;  // also those without data
  // Returns the sum of the quotas of those prefixes. One that lies within another does not count.
  double total_bytes_limit() const;

 private:
  struct Demand : mvcc::PrefixUsage::Reservation {
    mvcc::PrefixUsage::Prefix* prefix = nullptr;  // an entry of usage_
    uint64_t deletions = 0;                       // of the prefix, when this was reserved
  };
  using Demands = std::vector<Demand>;  // one for each prefix
  struct Write {
    Demands demands;
    std::vector<std::pair<int64_t*, int64_t>> values;  // what it has added to value_bytes_
    ApplyDone done;
  };
  // Looking a key up is the most expensive step, and is needless for a prefix that is below a quota on bytes alone.
  enum class Lookup : uint8_t { kOnlyForKeyQuotas, kAlways };

  void start_count();
  bool continue_count(size_t keys_max);
  void track_usage();
  void activate(std::vector<QuotaRule> rules);

  bool check(const state::Caller& caller, const mvcc::Command& command, ApplyDone& done);
  void reserve(const mvcc::Command& command, Lookup lookup, Write& write);
  void release(Write& write);
  void move_reservations(mvcc::PrefixUsage& to);
  void add_demands(const mvcc::PutRequest& put, Lookup lookup, Demands& demands);
  void add_demands(const mvcc::TxnRequest& txn, Lookup lookup, Demands& demands);
  void add_demands(const std::vector<mvcc::RequestOp>& ops, Lookup lookup, Demands& demands);
  bool exceeds_quota(const Demand& demand);

  Replica& replica_;
  const ServingGate& gate_;
  std::vector<Rule> rules_;
  std::unique_ptr<mvcc::PrefixUsage> usage_;  // null without rules
  bool usage_is_outdated_ = false;            // It was counted before a snapshot replaced the state.
  std::vector<QuotaRule> next_rules_;
  std::unique_ptr<mvcc::PrefixUsage> next_usage_;  // null unless a count is in progress
  std::list<Write> pending_;                       // this member's unapplied writes, whose demands are reserved
  std::list<Write> spare_;                         // kept for reuse, so that a write needs no allocation
  Write* reserving_ = nullptr;                     // set during reserve()
  // The sizes of the pending values, summed by a hash of their key. A put with ignore_value may keep one of them.
  std::array<int64_t, 1024> value_bytes_{};
  std::string exceeded_prefix_;
};

}  // namespace fairlead::node
