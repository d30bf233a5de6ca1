#include "server/state/v2_history.h"

#include <string>

#include "base/check.h"
#include "base/codec.h"
#include "base/planted.h"

namespace fairlead::state::v2 {
namespace {

// etcd matches historical events differently from live ones: hidden nodes are included, and a removed directory matches
// every path that has it as a string prefix.
bool concerns(const Event& event, std::string_view path, bool recursive) {
  if (event.refresh) return false;
  if (event.node.path == path || (recursive && is_below(event.node.path, path))) return true;
  return removes(event.action) && event.node.dir && path.starts_with(event.node.path);
}

}  // namespace

History::Records History::records_of(const mvcc::SideTable& table) {
  Records records;
  table.for_each(mvcc::SideKind::kV2Event, [&](auto id, auto payload) { records.emplace(id, payload); });
  return records;
}

Status History::load(const Records& records) {
  *this = {};
  bool valid = true;
  for (auto it = records.begin(); valid && it != records.end(); ++it) {
    const auto& [id, payload] = *it;
    if (id == kIndexRecordId) {
      Reader in(payload);
      index_ = in.varint();
      valid = in.ok() && in.at_end() && index_ >= kFirstIndex;
      continue;
    }
    const std::optional<Event> event = decode_event(payload);
    valid = event && id == event_record_id(event->index()) && is_valid_path(event->node.path) &&
            (sizes_.empty() ? event->index() > kFirstIndex : event->index() == index_ + 1);
    if (!event || !valid) break;
    index_ = event->index();
    sizes_.push_back(payload.size());
    bytes_ += payload.size();
  }
  return valid ? Status() : data_loss("the v2 history is malformed after index " + std::to_string(index_));
}

void History::add(mvcc::SideTable& records, std::string_view record, mvcc::SidePosition position) {
  if (sizes_.empty()) records.erase(mvcc::SideKind::kV2Event, kIndexRecordId);
  records.enqueue(mvcc::SideKind::kV2Event, event_record_id(++index_), std::string(record), position);
  sizes_.push_back(record.size());
  bytes_ += record.size();
  while (sizes_.size() > kHistoryEventsMax || (bytes_ > kHistoryBytesMax && sizes_.size() > 1)) {
    records.erase(mvcc::SideKind::kV2Event, event_record_id(oldest()));
    bytes_ -= sizes_.front();
    sizes_.pop_front();
  }
}

uint64_t History::start_index() const { return oldest() > kFirstIndex + 1 ? oldest() : kFirstIndex; }

std::optional<Event> History::find(const mvcc::SideTable& records, std::string_view path, bool recursive,
                                   uint64_t from) {
  if (PLANTED(kV2HistoryGap)) ++from;
  std::optional<Event> found;
  records.scan(mvcc::SideKind::kV2Event, event_record_id(from), [&](std::string_view, std::string_view payload) {
    const std::optional<Event> event = decode_event(payload);
    CHECK(event, "failed to decode an event in the v2 history");
    if (concerns(*event, path, recursive)) found = event;
    return !found;
  });
  return found;
}

}  // namespace fairlead::state::v2
