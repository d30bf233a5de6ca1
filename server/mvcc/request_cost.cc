#include "server/mvcc/request_cost.h"

#include <algorithm>

#include "server/mvcc/impl.h"
#include "server/mvcc/range.h"

namespace fairlead::mvcc {
namespace {

constexpr size_t kFewKeys = 4;
constexpr uint64_t kCompareBatchBytes = 2 << 20;

// Visits the compares, ranges, puts and deletes of both branches and all levels.
template <typename Txn, typename Visit>
void for_each_part(Txn& txn, const Visit& visit) {
  for (auto& compare : txn.compares) visit(compare);
  for (auto* ops : {&txn.success, &txn.failure}) {
    for (auto& op : *ops) {
      if (auto* range = std::get_if<RangeRequest>(&op.op)) visit(*range);
      if (auto* put = std::get_if<PutRequest>(&op.op)) visit(*put);
      if (auto* del = std::get_if<DeleteRangeRequest>(&op.op)) visit(*del);
      if (auto* nested = std::get_if<TxnRequest>(&op.op)) for_each_part(*nested, visit);
    }
  }
}

size_t keys_in(std::string_view range_end) { return range_end.empty() ? 1 : kFewKeys + 1; }
size_t keys_read(const Compare& c) { return c.target == CompareTarget::kValue ? keys_in(c.range_end) : 0; }
size_t keys_read(const RangeRequest& r) { return r.count_only ? 0 : keys_in(r.range_end); }
size_t keys_read(const PutRequest& r) { return r.prev_kv || r.ignore_value ? 1 : 0; }
size_t keys_read(const DeleteRangeRequest& r) { return r.prev_kv ? keys_in(r.range_end) : 0; }

ReadScope scope_of(size_t keys) {
  if (keys == 0) return ReadScope::kNothing;
  return keys <= kFewKeys ? ReadScope::kFewKeys : ReadScope::kManyKeys;
}

void omit_keys(Compare&) {}
void omit_keys(PutRequest& r) { r.prev_kv = false; }
void omit_keys(DeleteRangeRequest& r) { r.prev_kv = false; }
void omit_keys(RangeRequest& r) { r.count_only = true; }

// Builds a compare with a constant result, using the fact that versions are never negative.
Compare constant_compare(std::string_view key, bool holds) {
  return {holds ? CompareResult::kNotEqual : CompareResult::kEqual, CompareTarget::kVersion, key, {}, -1, {}};
}

// Visits the slots of an interval, deleted keys too, until `visit` returns false.
template <typename Visit>
void for_each_slot(const KeyspaceImpl& index, const Interval& interval, const Visit& visit) {
  if (interval.kind != Interval::Kind::kOne) {
    index.for_each_key(interval, [&](SlotId id, bool) { return visit(id); });
  } else if (const SlotId id = index.find(interval.from); id != kNoSlot) {
    visit(id);
  }
}

}  // namespace

ReadScope read_scope(const TxnRequest& txn) {
  size_t keys = 0;
  for_each_part(txn, [&](const auto& part) { keys += keys_read(part); });
  return scope_of(keys);
}

ReadScope read_scope(const Command& command) {
  if (const auto* put = std::get_if<PutRequest>(&command)) return scope_of(keys_read(*put));
  if (const auto* del = std::get_if<DeleteRangeRequest>(&command)) return scope_of(keys_read(*del));
  const auto* txn = std::get_if<TxnRequest>(&command);
  return txn ? read_scope(*txn) : ReadScope::kNothing;
}

void omit_response(Command& command) {
  if (auto* put = std::get_if<PutRequest>(&command)) omit_keys(*put);
  if (auto* del = std::get_if<DeleteRangeRequest>(&command)) omit_keys(*del);
  if (auto* txn = std::get_if<TxnRequest>(&command)) for_each_part(*txn, [](auto& part) { omit_keys(part); });
}

class ResponseEstimate {
 public:
  ResponseEstimate(const Keyspace& keyspace, const ResponseLimit& limit) : index_(*keyspace.impl_), limit_(limit) {}

  std::optional<uint64_t> of(const TxnRequest& txn, const ColdRecords& values) {
    for (const Compare& c : txn.compares)
      if (keys_read(c) > 0) add_range({.key = c.key, .range_end = c.range_end});
    if (!fits()) return std::nullopt;
    std::vector<Position> missing;
    index_.evaluate(txn, values, missing, path_);
    if (missing.empty()) add_branch(txn);
    return fits() ? std::optional(bytes_) : std::nullopt;
  }

  uint64_t rewritten(const std::vector<RequestOp>& ops) const {
    uint64_t bytes = 0;
    for (const RequestOp& op : ops) {
      if (const auto* nested = std::get_if<TxnRequest>(&op.op))
        bytes += std::max(rewritten(nested->success), rewritten(nested->failure));
      const auto* put = std::get_if<PutRequest>(&op.op);
      const SlotId id = put && put->ignore_value ? index_.find(put->key) : kNoSlot;
      if (id != kNoSlot) bytes += index_.slots_[id].value_size;
    }
    return bytes;
  }

 private:
  bool fits() const { return bytes_ <= limit_.bytes_max && bytes_ - largest_ <= limit_.extra_bytes_max; }

  void add_branch(const TxnRequest& txn) {
    for (const RequestOp& op : path_[path_at_++] ? txn.success : txn.failure) {
      if (const auto* put = std::get_if<PutRequest>(&op.op)) {
        if (put->prev_kv) add_range({.key = put->key, .range_end = {}});
        written_ += sizeof(KeyValue) + put->key.size();
      } else if (const auto* del = std::get_if<DeleteRangeRequest>(&op.op)) {
        if (del->prev_kv) add_range({.key = del->key, .range_end = del->range_end});
        deleted_ += index_.count_newest(Interval(del->key, del->range_end));
      } else if (const auto* range = std::get_if<RangeRequest>(&op.op)) {
        if (range->count_only || !index_.check_readable(*range).is_ok()) continue;
        add_range(widened(*range, deleted_));
        if (!range->range_end.empty()) bytes_ += written_;
      } else if (const auto* nested = std::get_if<TxnRequest>(&op.op)) {
        add_branch(*nested);
      }
    }
  }

  void add_range(const RangeRequest& r) {
    const uint64_t before = bytes_;
    const int64_t revision = r.revision > 0 ? r.revision : index_.revision_;
    const bool with_value = !r.keys_only || r.sort_target == SortTarget::kValue;
    int64_t keys_left = r.limit > 0 && !needs_whole(r) ? r.limit : INT64_MAX;
    for_each_slot(index_, Interval(r.key, r.range_end), [&](SlotId id) {
      const uint64_t size = size_at(index_.slots_[id], revision, with_value);
      if (size == 0) return true;
      bytes_ += sizeof(KeyValue) + size;
      largest_ = std::max(largest_, bytes_ - before);
      return fits() && --keys_left > 0;
    });
  }

  // Returns 0 if the key does not exist at the revision. An older revision is always read with its value.
  uint64_t size_at(const Slot& slot, int64_t revision, bool with_value) const {
    const std::optional<Position> position = index_.position_at(slot, revision);
    if (!position) return 0;
    if (slot.main() <= revision) return index_.slots_.key(slot).size() + (with_value ? slot.value_size : 0);
    return index_.logical_size_at(slot, *position);
  }

  const KeyspaceImpl& index_;
  const ResponseLimit limit_;
  KeyspaceImpl::Path path_;
  size_t path_at_ = 0;
  uint64_t bytes_ = 0, largest_ = 0;
  uint64_t written_ = 0;  // bytes that earlier puts may add to a range
  uint64_t deleted_ = 0;  // keys
};

std::optional<uint64_t> response_bytes(const Keyspace& keyspace, const TxnRequest& txn, const ColdRecords& values,
                                       const ResponseLimit& limit) {
  return ResponseEstimate(keyspace, limit).of(txn, values);
}

uint64_t rewritten_bytes(const Keyspace& keyspace, const TxnRequest& txn) {
  const ResponseEstimate estimate(keyspace, {});
  return std::max(estimate.rewritten(txn.success), estimate.rewritten(txn.failure));
}

// All compares see the state before the transaction, so those of a branch can be decided before the branch is known.
std::vector<Position> CompareScan::resolve(const Keyspace& keyspace, TxnRequest& txn, const ColdRecords& values) {
  std::vector<Position> missing;
  size_t next = 0;
  for_each_part(txn, [&]<typename Part>(Part& part) {
    if constexpr (std::is_same_v<Part, Compare>) {
      if (part.target != CompareTarget::kValue || !missing.empty()) return;
      if (next == results_.size()) missing = scan(*keyspace.impl_, part, values);
      if (missing.empty()) part = constant_compare(part.key, results_[next++]);
    }
  });
  std::sort(missing.begin(), missing.end());
  return missing;
}

std::vector<Position> CompareScan::scan(const KeyspaceImpl& index, const Compare& compare, const ColdRecords& values) {
  const std::string from = std::exchange(next_key_, {});
  std::vector<Position> missing;
  uint64_t bytes = 0;
  bool holds = false;  // a range without keys has no value to compare with
  for_each_slot(index, Interval(from.empty() ? compare.key : from, compare.range_end), [&](SlotId id) {
    const Slot& slot = index.slots_[id];
    if (slot.tombstone()) return true;
    const std::optional<KeyValue> kv = index.value_at(slot, kNewest, true, values, missing);
    if (kv && missing.empty()) return holds = compare_holds(compare, *kv);
    if (next_key_.empty()) next_key_ = index.slots_.key(slot).to_string();
    bytes += sizeof(ColdRecords::Entry) + index.logical_size(slot);
    return bytes < kCompareBatchBytes;
  });
  if (missing.empty()) results_.push_back(holds);
  return missing;
}

}  // namespace fairlead::mvcc
