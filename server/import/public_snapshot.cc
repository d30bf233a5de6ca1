#include "server/import/public_snapshot.h"

#include <algorithm>
#include <limits>

#include "base/codec.h"
#include "server/import/ancestry.h"
#include "server/import/limit_list.h"
#include "server/mvcc/history_limits.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/proto_encode.h"
#include "server/state/alarm.h"
#include "server/state/membership.h"
#include "server/state/replication.h"
#include "server/state/version.h"

namespace fairlead::import {
namespace {

// Side state, and what a compaction has not reached: both from the segments.
class Loader final : public mvcc::IndexLoader {
 public:
  // `limits` get the create revisions of their keys.
  explicit Loader(int64_t compact_revision, LimitList* limits = nullptr)
      : compact_revision_(compact_revision), limits_(limits) {}

  void add_key(std::string_view key, std::span<const mvcc::RecordMeta> revisions) override {
    if (limits_ != nullptr && !revisions.empty()) {
      if (const auto it = limits_->find(key); it != limits_->end()) it->second.create = revisions.back().create;
    }
    for (size_t i = 0; i < revisions.size(); ++i) {
      int64_t next = i + 1 < revisions.size() ? revisions[i + 1].position.main : std::numeric_limits<int64_t>::max();
      if (mvcc::compacted_away(revisions[i].position.main, revisions[i].tombstone(), next, compact_revision_))
        unreadable.push_back(revisions[i].position);
    }
  }
  // The record with the later position counts; they come in order of position.
  void add_side(const mvcc::SideRecord& r) override {
    if (is_v2_record(r.kind))
      ++v2_records;
    else
      side[{r.kind, std::string(r.id)}] = {r.position, std::string(r.payload)};
  }

  const std::string* node_record(std::string_view id) const {
    const auto it = side.find({mvcc::SideKind::kNode, std::string(id)});
    return it == side.end() ? nullptr : &it->second.second;
  }

  uint64_t v2_records = 0;
  std::vector<mvcc::Position> unreadable;
  std::map<std::pair<mvcc::SideKind, std::string>, std::pair<mvcc::SidePosition, std::string>> side;

 private:
  int64_t compact_revision_;
  LimitList* limits_;
};

// Returns the highest floor.
Result<int64_t> read_limits(const Loader& loader, LimitList& limits) {
  int64_t floor = 0;
  for (const auto& [id, record] : loader.side) {
    if (id.first != mvcc::SideKind::kHistoryLimit) continue;
    ASSIGN_OR_RETURN(const mvcc::HistoryLimit limit, mvcc::decode_history_limit(record.second));
    if (limit.keep > 0) limits.emplace(id.second, ListedLimit{limit.keep, 0});
    floor = std::max(floor, limit.floor);
  }
  return floor;
}

// A standby that is being seeded again keeps its previous copy, and that copy's metadata, until the new one is complete.
Result<int64_t> complete_revision(const Loader& loader, int64_t revision, int64_t compact_revision) {
  const std::string* record = loader.node_record(state::kReplicationRecordId);
  if (record == nullptr) return revision;
  ASSIGN_OR_RETURN(const state::Replication replication, state::decode_replication(*record));
  if (!replication.standby.seeding) return revision;
  if (replication.standby.complete_revision < std::max<int64_t>(compact_revision, 1)) return replication.rejection();
  return replication.standby.complete_revision;
}

// A checkpoint is left out, because the lease may be renewed after this copy was made. Without its feature gate, etcd
// would even use the remaining TTL for every later renewal.
void add_lease(const mvcc::SideRecord& record, bolt::EtcdState& out) {
  if (record.id.size() != sizeof(int64_t)) return;
  Reader in(record.payload);
  bolt::EtcdLease lease;
  lease.id = mvcc::lease_of_record(record.id);
  lease.ttl = unzigzag(in.varint());
  if (in.ok()) out.leases.push_back(lease);
}

void add_cluster(const state::ClusterConfig& config, bolt::EtcdState& out) {
  for (MemberId id : config.raft.voters) out.voters.push_back(id.value);
  for (MemberId id : config.raft.learners) out.learners.push_back(id.value);
  for (const auto& [id, m] : config.members)
    out.members.push_back({id.value, m.name, m.peer_urls, m.client_urls, m.is_learner});
  for (MemberId id : config.removed) out.removed.push_back(id.value);
}

}  // namespace

void add_side_record(const mvcc::SideRecord& record, bolt::EtcdState& out) {
  switch (record.kind) {
    case mvcc::SideKind::kLease:
      return add_lease(record, out);
    case mvcc::SideKind::kAuth: {
      Reader in(record.payload);
      out.auth_enabled = in.fixed<uint8_t>() != 0;
      out.auth_revision = in.varint();
      return;
    }
    case mvcc::SideKind::kUser:
      out.users.emplace(record.id, record.payload);
      return;
    case mvcc::SideKind::kRole:
      out.roles.emplace(record.id, record.payload);
      return;
    case mvcc::SideKind::kAlarm:
      if (std::optional<state::Alarm> alarm = state::parse_alarm_record_id(record.id))
        out.alarms.push_back({alarm->member.value, static_cast<uint32_t>(alarm->type)});
      return;
    case mvcc::SideKind::kNode:
      if (record.id == state::kVersionRecordId) {
        if (Result<state::ClusterVersion> v = state::decode_cluster_version(record.payload); v.is_ok()) {
          out.cluster_version = v->version;
          out.storage_version = v->version;
          out.downgrade_known = v->downgrade_known;
          out.downgrade_enabled = v->downgrade_enabled();
          out.downgrade_target = v->downgrade_target;
        }
      }
      return;
    default:
      return;
  }
}

PublicSnapshot::PublicSnapshot(io::Disk& disk, std::string dir, storage::PinnedState state)
    : reader_(disk, std::move(dir), std::move(state.pin)), compacted_(state.compacted) {}

Status PublicSnapshot::load_state() {
  const storage::SharedManifest& manifest = reader_.manifest();
  Loader loader(manifest.compact_revision);
  RETURN_IF_ERROR(reader_.load(loader, !compacted_ && manifest.compact_revision > 0));
  for (const auto& [key, value] : loader.side)
    add_side_record({value.first, 0, key.first, key.second, value.second}, state_);
  unreadable_ = std::move(loader.unreadable);
  state_.compact_revision = manifest.compact_revision;
  // etcd knows no floors, and would take a dropped revision for a key that was not there.
  LimitList limits;
  ASSIGN_OR_RETURN(const int64_t floor, read_limits(loader, limits));
  if (floor > 0) state_.compact_revision = std::max(floor, manifest.compact_revision);
  if (!limits.empty() || state_.compact_revision != manifest.compact_revision) {
    Loader at_floor(state_.compact_revision, &limits);
    RETURN_IF_ERROR(reader_.load(at_floor, true));
    unreadable_ = std::move(at_floor.unreadable);
  }
  add_limit_list(limits, state_);
  std::sort(unreadable_.begin(), unreadable_.end());
  ASSIGN_OR_RETURN(state::ClusterConfig config, state::decode_cluster_config(manifest.config));
  add_cluster(config, state_);
  state_.consistent_index = manifest.applied.value;
  state_.term = manifest.applied_term.value;
  v2_ = V2BucketWriter(loader.v2_records);
  state_.fairlead["format"] = loader.v2_records > 0 ? kFormatWithV2 : kFormatPlain;
  ASSIGN_OR_RETURN(revision_, complete_revision(loader, manifest.revision, state_.compact_revision));
  if (const std::string* record = loader.node_record(state::kAncestryRecordId)) {
    ASSIGN_OR_RETURN(const state::Provenance provenance, state::decode_provenance(*record));
    add_ancestry(provenance.ancestry, revision_, state_);
  }
  state_.fairlead["feature_level"] = std::to_string(manifest.feature_level);
  return {};
}

void PublicSnapshot::write_key(bolt::Writer& writer, const mvcc::KeyRecord& record) {
  char key[bolt::kRevisionKeyBytesMax];
  size_t key_bytes = bolt::store_revision_key(key, {record.position.main, record.position.sub, record.tombstone()});
  mvcc::KeyValue kv{record.key, {}, 0, 0, 0, 0};  // of a deletion, etcd stores the key and nothing else
  if (!record.tombstone()) kv = mvcc::to_key_value(record);
  writer.add({key, key_bytes}, mvcc::key_value_size(kv), [&](char* room) { mvcc::store_key_value(room, kv); });
}

Status PublicSnapshot::write_some(bolt::Writer& writer, size_t bytes) {
  if (step_ == Step::kBegin) {
    reader_.rewind();
    unreadable_at_ = 0;
    bolt::write_buckets_before_key(writer, state_);
    step_ = Step::kV2;
  }
  if (step_ == Step::kV2) {
    ASSIGN_OR_RETURN(const bool complete, v2_.write_some(reader_, writer, bytes));
    if (!complete) return {};
    writer.begin_bucket(bolt::kKeyBucket);
    step_ = Step::kKeys;
  }
  for (size_t done = 0; done < bytes && step_ == Step::kKeys;) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord* record, reader_.next());
    if (record == nullptr) {
      writer.end_bucket();
      bolt::write_buckets_after_key(writer, state_);
      step_ = Step::kDone;
      break;
    }
    done += record->key.size() + record->value.size() + sizeof(*record);
    while (unreadable_at_ < unreadable_.size() && unreadable_[unreadable_at_] < record->position) ++unreadable_at_;
    if (unreadable_at_ < unreadable_.size() && unreadable_[unreadable_at_] == record->position) continue;
    if (record->position.main <= revision_) write_key(writer, *record);
  }
  return {};
}

Result<bool> PublicSnapshot::prepare() {
  if (step_ == Step::kState) {
    RETURN_IF_ERROR(load_state());
    writer_ = std::make_unique<bolt::Writer>();
    step_ = Step::kBegin;
    return false;
  }
  RETURN_IF_ERROR(write_some(*writer_, kSnapshotCountBytes));
  if (step_ != Step::kDone) return false;
  layout_ = writer_->finish();
  writer_ = std::make_unique<bolt::Writer>(layout_, &out_);
  step_ = Step::kBegin;
  return true;
}

Result<Bytes> PublicSnapshot::next() {
  while (out_.size() < kSnapshotPieceBytes && writer_) {
    RETURN_IF_ERROR(write_some(*writer_, kSnapshotPieceBytes));
    if (step_ != Step::kDone) continue;
    writer_->finish();
    writer_.reset();
  }
  hash_.add(out_);
  Bytes piece = Bytes::take(std::move(out_));
  out_ = {};
  out_.reserve(kSnapshotPieceBytes * 2);
  return piece;
}

}  // namespace fairlead::import
