#include "server/console/key_view.h"

#include <algorithm>

namespace fairlead::console {
namespace {

bool is_before(std::string_view key, std::string_view range_end) {
  return range_end == std::string_view("\0", 1) || key < range_end;
}

void leave_range(Cursor& cursor, const std::string& end) {
  cursor.done = end == cursor.end;
  cursor.next = end;
}

}  // namespace

std::string KeyView::enter_range(Cursor& cursor) const {
  std::string end = cursor.end;
  if (readable_ != nullptr) {
    const state::KeyRanges::Interval* range = readable_->first_from(cursor.next);
    cursor.done = range == nullptr;
    if (range == nullptr) return end;
    cursor.next = std::max(cursor.next, range->from);
    if (!range->open && is_before(range->to, end)) end = range->to;
  }
  cursor.done = !is_before(cursor.next, cursor.end);
  return end;
}

void KeyView::step(Cursor& cursor, const mvcc::IndexReader::Visitor& visit) const {
  constexpr size_t kBytesPerUnit = 128;
  const std::string end = enter_range(cursor);
  if (cursor.done) return;
  std::optional<std::string> stopped_at;
  size_t work = 0;
  mvcc::IndexReader(keyspace_).scan(cursor.next, end, cursor.writes_after, [&](const mvcc::IndexedKey& key) {
    if (work >= kKeysPerStep || !visit(key)) stopped_at = key.key;
    work += 1 + (key.key.size() + key.revisions) / kBytesPerUnit;
    return !stopped_at;
  });
  if (!stopped_at) return leave_range(cursor, end);
  cursor.next = std::move(*stopped_at);
}

uint64_t KeyView::count(const std::string& prefix) const {
  uint64_t keys = 0;
  for (Cursor cursor(prefix); !cursor.done;) {
    const std::string end = enter_range(cursor);
    if (cursor.done) break;
    keys += keyspace_.count(cursor.next, end);
    leave_range(cursor, end);
  }
  return keys;
}

std::string KeyView::short_value(const mvcc::IndexedKey& key) const {
  constexpr size_t kValueBytesMax = 128;
  if (key.bytes > key.key.size() + kValueBytesMax) return "";
  const auto position = keyspace_.position_at(key.key, keyspace_.revision());
  const auto record = position ? keyspace_.memory_record(key.key, *position) : std::nullopt;
  return record ? std::string(record->value) : "";
}

std::vector<mvcc::IndexReader::Version> KeyView::changes(std::string_view key, int64_t before, size_t limit) const {
  const mvcc::IndexReader index(keyspace_);
  auto versions = index.history(key, before, limit);
  if (!versions.empty() && versions.back().revision <= index.compact_revision(key)) versions.pop_back();
  return versions;
}

bool KeyView::may_read_all(const std::string& prefix) const {
  return readable_ == nullptr || readable_->contains(prefix, prefix_end(prefix));
}

std::vector<int64_t> KeyView::lease_ids(int64_t from, size_t limit) const {
  return readable_ == nullptr ? mvcc::IndexReader(keyspace_).lease_ids(from, limit) : std::vector<int64_t>();
}

}  // namespace fairlead::console
