#include "server/import/v2_records.h"

#include <string>
#include <vector>

#include "base/codec.h"

namespace fairlead::import {
namespace {

namespace v2 = state::v2;
using mvcc::SideKind;

std::string silent_event(uint64_t index) {
  v2::Event event;
  event.action = v2::Action::kUpdate;
  event.refresh = true;
  event.node = {v2::kAuthRoot, {}, true, 0, 0, index};
  return v2::encode_event(event);
}

}  // namespace

V2Records::V2Records() : keyspace_(std::make_unique<mvcc::Keyspace>()) {
  const Status loaded = check();
  CHECK(loaded.is_ok(), "loading an empty v2 tree must succeed");
}

Result<V2Records> V2Records::copy_of(const mvcc::SideTable& table) {
  V2Records out;
  RETURN_IF_ERROR(for_each_v2_record(table, [&](SideKind kind, std::string_view id, std::string_view payload) {
    out.add(kind, id, payload);
    return Status();
  }));
  RETURN_IF_ERROR(out.check());
  return out;
}

void V2Records::add(SideKind kind, std::string_view id, std::string_view payload) {
  keyspace_->side().load({{++writes_, 0}, 0, kind, id, payload});
}

void V2Records::add_silent_event(uint64_t index) {
  add(SideKind::kV2Event, v2::event_record_id(index), silent_event(index));
}

void V2Records::restart_history(uint64_t index) {
  erase(SideKind::kV2Event, {});
  std::string payload;
  put_varint(payload, index);
  add(SideKind::kV2Event, v2::kIndexRecordId, payload);
}

void V2Records::drop_users() { erase(SideKind::kV2Node, v2::kAuthRoot); }

void V2Records::erase(SideKind kind, std::string_view prefix) {
  std::vector<std::string> ids;
  table().scan(kind, prefix, [&](std::string_view id, std::string_view) {
    if (id.starts_with(prefix)) ids.emplace_back(id);
    return id.starts_with(prefix);
  });
  for (const std::string& id : ids) keyspace_->side().erase(kind, id);
}

Status V2Records::check() {
  RETURN_IF_ERROR(tree_.load(*keyspace_));
  return tree_.index() <= kV2IndexMax ? Status() : data_loss("the index of the v2 store is out of range");
}

void V2Records::apply(const v2::Command& command, v2::Outcome& out) { tree_.apply(command, Index{++writes_}, out); }

Status V2Records::skip_to(uint64_t index) {
  if (index <= tree_.index()) return {};
  v2::History history = tree_.history();
  while (history.index() < index) history.add(keyspace_->side(), silent_event(history.index() + 1), {++writes_, 0});
  return check();
}

Status for_each_v2_record(const mvcc::SideTable& table,
                          const std::function<Status(SideKind, std::string_view id, std::string_view payload)>& f) {
  for (const SideKind kind : {SideKind::kV2Node, SideKind::kV2Event}) {
    Status status;
    table.scan(kind, {}, [&](std::string_view id, std::string_view payload) {
      status = f(kind, id, payload);
      return status.is_ok();
    });
    RETURN_IF_ERROR(status);
  }
  return {};
}

}  // namespace fairlead::import
