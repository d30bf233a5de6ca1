#include "server/state/batch.h"

#include "base/codec.h"
#include "server/mvcc/history_limits.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/slots.h"
#include "server/state/auth.h"
#include "server/state/v2_history.h"

namespace fairlead::state {
namespace {

using mvcc::SideKind;

constexpr uint64_t kBatchFormat = 1;

Status invalid_batch(std::string_view reason) { return invalid_argument("invalid batch: " + std::string(reason)); }

bool is_valid(const mvcc::KeyRecord& r) {
  if (r.key.empty() || r.position.sub < 0 || r.position.sub > INT32_MAX) return false;
  if (r.flags == mvcc::kFlagTombstone) return r.create == 0 && r.version == 0 && r.lease == 0 && r.value.empty();
  return r.flags == 0 && r.create >= 1 && r.create <= r.position.main && r.version >= 1;
}

bool is_valid(const mvcc::SideRecord& r) {
  if ((kind_bit(r.kind) & kAllMetadataKinds) == 0) return false;
  if (r.kind == SideKind::kLease && (r.id.size() != sizeof(int64_t) || mvcc::lease_of_record(r.id) == 0)) return false;
  if (r.flags != 0) return r.flags == mvcc::kFlagTombstone;
  Reader in(r.payload);
  User user;
  Role role;
  switch (r.kind) {
    case SideKind::kLease: {
      const int64_t ttl = unzigzag(in.varint());
      return ttl >= 1 && ttl <= mvcc::kLeaseTtlMax;
    }
    case SideKind::kAuth:
      in.fixed<uint8_t>();
      in.varint();
      return in.ok() && r.id.empty();
    case SideKind::kUser:
      return decode_user(r.payload, user) && user.name == r.id;
    case SideKind::kRole:
      return decode_role(r.payload, role) && role.name == r.id;
    case SideKind::kV2Node:
      return v2::is_valid_path(r.id) && !v2::is_root(r.id) && v2::decode_node(r.id, r.payload);
    case SideKind::kHistoryLimit:
      return mvcc::decode_history_limit(r.payload).is_ok();
    default:
      return true;
  }
}

Result<uint64_t> v2_index_after(const MetadataChanges& changes, const mvcc::SideTable& current) {
  v2::History::Records events = v2::History::records_of(current);
  for (auto it = changes.lower_bound({SideKind::kV2Event, ""});
       it != changes.end() && it->first.first == SideKind::kV2Event; ++it) {
    events.erase(it->first.second);
    if (const auto& payload = it->second) events.emplace(it->first.second, *payload);
  }
  v2::History history;
  if (const Status status = history.load(events); !status.is_ok()) return invalid_batch(status.message());
  return history.index();
}

std::optional<v2::Node> v2_node_after(const MetadataChanges& changes, const mvcc::SideTable& current,
                                      std::string_view path) {
  if (const auto it = changes.find({SideKind::kV2Node, std::string(path)}); it != changes.end()) {
    const auto& payload = it->second;
    return payload ? v2::decode_node(path, *payload) : std::nullopt;
  }
  const std::string* payload = current.find(SideKind::kV2Node, path);
  return payload != nullptr ? v2::decode_node(path, *payload) : std::nullopt;
}

bool fits_v2_tree(const MetadataChanges& changes, const mvcc::SideTable& current, const std::string& path,
                  uint64_t index) {
  if (const std::optional<v2::Node> node = v2_node_after(changes, current, path)) {
    const std::optional<v2::Node> parent = v2_node_after(changes, current, v2::parent_of(path));
    if (node->modified_index > index || !(parent ? parent->dir : v2::is_root(v2::parent_of(path)))) return false;
    if (node->dir) return true;
  }
  bool orphan = false;
  current.scan(SideKind::kV2Node, path + "/", [&](std::string_view below, std::string_view) {
    if (!v2::is_below(below, path)) return false;
    orphan = v2_node_after(changes, current, below).has_value();
    return !orphan;
  });
  return !orphan;
}

}  // namespace

std::string encode_batch(const Batch& b) {
  std::string out;
  put_varints(out, kBatchFormat, b.revision, b.compact_revision, b.base_revision, b.source_index, b.replaced_kinds);
  put_lengthed(out, b.metadata);
  put_lengthed(out, b.records);
  return out;
}

Result<Batch> decode_batch(std::string_view bytes) {
  Reader in(bytes);
  if (in.varint() != kBatchFormat) return invalid_batch("unsupported format; upgrade the cluster");
  Batch b;
  in.varints(b.revision, b.compact_revision, b.base_revision, b.source_index, b.replaced_kinds);
  b.metadata = in.lengthed();
  b.records = in.lengthed();
  if (!in.ok() || !in.at_end()) return invalid_batch("wrong length");
  return b;
}

void append_metadata(std::string& out, SideKind kind, std::string_view id, std::optional<std::string_view> payload) {
  mvcc::append_side_record(out, {{}, payload ? uint8_t{0} : mvcc::kFlagTombstone, kind, id, payload.value_or("")});
}

std::string encode_batch_entry(const BatchEntry& e) {
  std::string out;
  put_varints(out, e.replicator, e.sequence, e.more, e.source_revision, e.source_time_ms);
  out.append(e.bytes);
  return out;
}

std::optional<BatchEntry> decode_batch_entry(std::string_view payload) {
  Reader in(payload);
  BatchEntry e;
  in.varints(e.replicator, e.sequence, e.more, e.source_revision, e.source_time_ms);
  e.bytes = in.rest();
  return in.ok() ? std::optional(e) : std::nullopt;
}

Result<std::vector<mvcc::KeyRecord>> checked_records(const Batch& batch, const mvcc::Keyspace& keyspace) {
  if (batch.revision < keyspace.revision() || batch.revision >= mvcc::kRevisionMax ||
      batch.compact_revision > batch.revision)
    return invalid_batch("revision out of range");
  std::vector<mvcc::KeyRecord> records;
  mvcc::Position last{keyspace.revision(), INT64_MAX};
  for (std::string_view in = batch.records; !in.empty();) {
    const Result<mvcc::KeyRecord> record = mvcc::decode_key_record(in);
    if (!record.is_ok() || !is_valid(*record)) return invalid_batch("malformed key record");
    if (record->position <= last || record->position.main > batch.revision)
      return invalid_batch("records out of order");
    last = record->position;
    records.push_back(*record);
  }
  return records;
}

Result<MetadataChanges> checked_metadata(const Batch& batch, const mvcc::SideTable& current, uint64_t v2_index) {
  MetadataChanges changes;
  for (const SideKind kind : kMetadataKinds) {
    if ((batch.replaced_kinds & kind_bit(kind)) == 0) continue;
    current.for_each(kind, [&](std::string_view id, std::string_view) {
      changes.try_emplace(changes.end(), {kind, std::string(id)});
    });
  }
  uint64_t kinds = batch.replaced_kinds;
  for (std::string_view in = batch.metadata; !in.empty();) {
    const Result<mvcc::SideRecord> record = mvcc::decode_side_record(in);
    if (!record.is_ok() || !is_valid(*record)) return invalid_batch("malformed metadata record");
    changes[{record->kind, std::string(record->id)}] =
        record->flags == 0 ? std::optional(record->payload) : std::nullopt;
    kinds |= kind_bit(record->kind);
  }
  if ((kinds & kV2Kinds) == 0) return changes;
  ASSIGN_OR_RETURN(const uint64_t index, v2_index_after(changes, current));
  if (index < v2_index && (batch.replaced_kinds & kind_bit(SideKind::kV2Node)) == 0)
    return invalid_batch("the v2 index decreases");
  for (const auto& [key, payload] : changes)
    if (key.first == SideKind::kV2Node && !fits_v2_tree(changes, current, key.second, index))
      return invalid_batch("a v2 node has no parent directory, or is newer than the v2 index");
  return changes;
}

}  // namespace fairlead::state
