#include "server/console/scans.h"

#include <algorithm>

namespace fairlead::console {
namespace {

char separator_of(const std::string& requested) { return requested.empty() ? '/' : requested.front(); }

// Returns the folder directly below the prefix that contains the key, or "". A leading separator does not end a folder.
std::string_view folder_of(std::string_view key, size_t prefix_size, char separator) {
  const size_t end = key.find(separator, std::max<size_t>(prefix_size, 1));
  return key.substr(0, end == std::string_view::npos ? 0 : end + 1);
}

void add_to_group(fairleadpb::KeyGroup& group, const mvcc::IndexedKey& key, uint64_t history_bytes = 0) {
  group.set_history_bytes(group.history_bytes() + history_bytes);
  group.set_keys(group.keys() + (key.live ? 1 : 0));
  group.set_bytes(group.bytes() + key.bytes);
  group.set_revisions(group.revisions() + key.revisions);
  group.set_writes(group.writes() + key.writes);
}

}  // namespace

ListScan::ListScan(const fairleadpb::ListRequest& request)
    : cursor_(request.prefix()),
      prefix_size_(request.prefix().size()),
      separator_(separator_of(request.separator())),
      search_(lower_case(request.contains())),
      includes_deleted_(request.include_deleted() && !search_.empty()),
      lease_(request.lease()) {
  cursor_.next = std::max(cursor_.next, request.from());
}

bool ListScan::matches(const mvcc::IndexedKey& key) {
  if ((!key.live && !includes_deleted_) || (lease_ != 0 && key.lease != lease_)) return false;
  if (search_.empty()) return true;
  lowered_ = key.key;  // Unlike lower_case(), this does not allocate for each key.
  for (char& c : lowered_) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
  return lowered_.find(search_) != std::string::npos;
}

bool ListScan::step(const KeyView& view) {
  std::string folder;
  view.step(cursor_, [&](const mvcc::IndexedKey& key) {
    if (!matches(key)) return true;
    if (response.entries_size() == kEntriesMax || bytes_ >= kPageBytes) {
      response.set_next(std::string(key.key));
      return false;
    }
    if (search_.empty() && lease_ == 0) folder = folder_of(key.key, prefix_size_, separator_);
    fairleadpb::KeyGroup& entry = *response.add_entries();
    entry.set_folder(!folder.empty());
    entry.set_key(entry.folder() ? folder : std::string(key.key));
    bytes_ += entry.key().size();
    if (entry.folder())
      entry.set_keys(view.count(folder));
    else
      add_to_group(entry, key);
    return !entry.folder();
  });
  if (!folder.empty()) cursor_.next = prefix_end(folder);
  return cursor_.done || !response.next().empty();
}

UsageScan::UsageScan(const fairleadpb::UsageRequest& request, int64_t writes_after)
    : cursor_(request.prefix()),
      prefix_size_(request.prefix().size()),
      limit_(request.limit() == 0 ? kGroupsDefault : std::min<size_t>(request.limit(), kGroupsMax)),
      separator_(separator_of(request.separator())),
      order_(request.order()) {
  cursor_.writes_after = writes_after;
}

bool UsageScan::step(const KeyView& view) {
  fairleadpb::KeyGroup& total = *response.mutable_total();
  view.step(cursor_, [&](const mvcc::IndexedKey& key) {
    if (!group_.folder() || !key.key.starts_with(group_.key())) {
      close_group();
      const std::string_view name = key.key.substr(0, kNameBytesMax),
                             folder = folder_of(name, prefix_size_, separator_);
      group_.mutable_key()->assign(folder.empty() ? name : folder);
      group_.set_folder(!folder.empty() || name.size() < key.key.size());
    }
    const uint64_t history_bytes = view.history_bytes(key);
    add_to_group(group_, key, history_bytes);
    add_to_group(total, key, history_bytes);
    return true;
  });
  if (!cursor_.done) return false;
  close_group();
  for (auto& [size, group] : largest_) *response.add_groups() = std::move(group);
  return true;
}

void UsageScan::close_group() {
  const uint64_t size = order_ == fairleadpb::UsageRequest::KEYS     ? group_.keys()
                        : order_ == fairleadpb::UsageRequest::WRITES ? group_.writes()
                                                                     : group_.bytes() + group_.history_bytes();
  if (group_.revisions() > 0 && (largest_.size() < limit_ || size > largest_.rbegin()->first))
    largest_.emplace(size, group_);
  if (largest_.size() > limit_) largest_.erase(std::prev(largest_.end()));
  group_.Clear();
}

ChangesScan::ChangesScan(const fairleadpb::ChangesRequest& request)
    : cursor_(request.prefix()),
      after_revision_(request.after_revision() > 0 ? std::min(request.after_revision(), INT64_MAX - 1) : INT64_MAX - 1),
      after_key_(request.after_key()) {
  cursor_.writes_after = 0;
}

// Once a change has not fitted into the page, only newer ones are of interest, because the keys come in order.
bool ChangesScan::step(const KeyView& view) {
  view.step(cursor_, [&](const mvcc::IndexedKey& key) {
    if (key.writes == 0) return true;
    const int64_t before = after_revision_ + (key.key > after_key_ ? 1 : 0);
    for (const auto& [revision, deleted] : view.changes(key.key, before, kChangesMax + 1)) {
      if (revision <= excluded_revision_) break;
      if (newest_.emplace(Order{-revision, key.key}, deleted).second) key_bytes_ += key.key.size();
      while (newest_.size() > kChangesMax || (newest_.size() > 1 && key_bytes_ > ListScan::kPageBytes)) {
        const Order oldest = newest_.extract(std::prev(newest_.end())).key();
        key_bytes_ -= oldest.second.size();
        excluded_revision_ = -oldest.first;
      }
    }
    return true;
  });
  cursor_.writes_after = excluded_revision_;
  if (!cursor_.done) return false;
  response.set_more(excluded_revision_ > 0);
  for (const auto& [order, deleted] : newest_) {
    auto* change = response.add_changes();
    change->set_revision(-order.first);
    change->set_key(order.second);
    change->set_deleted(deleted);
  }
  return true;
}

LeaseScan::LeaseScan(const fairleadpb::LeasesRequest& request)
    : cursor_(request.prefix()),
      prefix_size_(request.prefix().size()),
      from_(request.from() == 0 ? INT64_MIN : request.from()) {}

bool LeaseScan::step(const KeyView& view) {
  view.step(cursor_, [&](const mvcc::IndexedKey& key) {
    if (key.lease == 0) return true;
    if (auto* lease = add_lease(key.lease)) {
      lease->set_key_count(lease->key_count() + 1);
      if (lease->keys_size() < kKeysMax) lease->add_keys(std::string(key.key.substr(0, kNameBytesMax)));
    }
    add_candidate(view, key);
    return true;
  });
  if (!cursor_.done) return false;
  if (prefix_size_ == 0)
    for (const int64_t id : view.lease_ids(from_, kLeasesMax + 1)) add_lease(id);
  if (leases_.size() > kLeasesMax) response.set_next(leases_.extract(std::prev(leases_.end())).key());
  for (auto& [id, lease] : leases_) *response.add_leases() = std::move(lease);
  for (auto& [name, lock] : locks_) *response.add_locks() = std::move(lock);
  return true;
}

fairleadpb::LeasesResponse::Lease* LeaseScan::add_lease(int64_t id) {
  if (id < from_ || (leases_.size() > kLeasesMax && id > leases_.rbegin()->first)) return nullptr;
  auto* lease = &leases_[id];
  lease->set_id(id);
  if (leases_.size() > kLeasesMax + 1) leases_.erase(std::prev(leases_.end()));
  return lease;
}

void LeaseScan::add_candidate(const KeyView& view, const mvcc::IndexedKey& key) {
  const size_t slash = key.key.rfind('/');
  if (slash > kNameBytesMax || parse_integer<int64_t>(key.key.substr(slash + 1), 16) != key.lease) return;
  const std::string name(key.key.substr(0, slash));
  // A part of the queue would show a waiter as the holder.
  if (prefix_size_ > slash + 1 || !view.may_read_all(name + "/")) return;
  if (locks_.size() == kLocksMax && !locks_.contains(name)) return response.set_more_locks(true);
  auto& lock = locks_[name];
  lock.set_name(name);
  lock.set_candidate_count(lock.candidate_count() + 1);
  auto& queue = *lock.mutable_candidates();
  auto* candidate = queue.Add();
  candidate->set_lease(key.lease);
  candidate->set_value(view.short_value(key));
  candidate->set_create_revision(key.create_revision);
  for (int i = queue.size() - 1; i > 0 && queue[i - 1].create_revision() > key.create_revision; --i)
    queue.SwapElements(i - 1, i);
  if (queue.size() > kCandidatesMax) queue.RemoveLast();
}

}  // namespace fairlead::console
