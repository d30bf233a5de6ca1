#include "server/import/directory.h"

#include <algorithm>

#include "base/codec.h"
#include "base/crc32c.h"
#include "server/import/ancestry.h"
#include "server/import/placeholder.h"
#include "server/import/v2_bucket.h"
#include "server/mvcc/history_limits.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/mix.h"
#include "server/state/alarm.h"
#include "server/state/feature_level.h"
#include "server/state/version.h"
#include "server/storage/log_format.h"

namespace fairlead::import {
namespace {

constexpr uint64_t kSegmentBytesMax = 64 << 20;
constexpr size_t kDanglingMax = 1'000'000;
constexpr uint64_t kLogSegment = 1;  // number of the log's first segment
constexpr uint64_t kLogBatch = 1;

Status bad_key(std::string_view key, std::string_view what) {
  std::optional<bolt::RevisionKey> r = bolt::parse_revision_key(key);
  return data_loss("revision " + (r ? std::to_string(r->main) + "/" + std::to_string(r->sub) : "?") + " " +
                   std::string(what));
}

}  // namespace

Identity lone_identity(io::Random& random) {
  Identity out;
  out.cluster = ClusterId{random.next() | 1};
  out.member = MemberId{random.next() | 1};
  state::Member& member = out.members[out.member];
  member.id = out.member;
  member.name = "default";
  member.peer_urls = {"http://localhost:2380"};
  out.config.voters = {out.member};
  // A start compares the IDs with its --initial-cluster-token unless the members have changed since the bootstrap.
  out.removed = {MemberId{out.member.value ^ 2}};
  out.applied = Index{1};
  out.applied_term = out.term = Term{1};
  return out;
}

Status check_versions(const bolt::EtcdState& state) {
  for (const std::string* version : {&state.cluster_version, &state.storage_version}) {
    if (version->empty()) continue;
    std::optional<state::ApiLevel> level = state::parse_level(*version);
    if (!level) return data_loss("the database has an invalid version: " + *version);
    if (*level > state::kOwnLevel)
      return failed_precondition("the database has version " + *version + "; this program supports versions up to " +
                                 state::to_short(state::kOwnLevel));
  }
  auto format = state.fairlead.find("format");
  if (format != state.fairlead.end() && format->second != kFormatPlain && format->second != kFormatWithV2)
    return failed_precondition("the database was written by a later version of Fairlead: format " + format->second);
  return {};
}

DirectoryWriter::DirectoryWriter(const io::World& world, std::string dir, const bolt::Reader* from,
                                 const std::optional<V2Records>& v2, std::string log_dir)
    : world_(world),
      dir_(std::move(dir)),
      log_dir_(log_dir.empty() ? dir_ + "/log" : std::move(log_dir)),
      from_(from),
      v2_(v2 && !v2->empty() ? &*v2 : nullptr) {}

Result<Report> DirectoryWriter::write(const Identity& identity, const bolt::EtcdState& state, uint64_t bump,
                                      int64_t min_revision) {
  for (const bolt::EtcdLease& lease : state.leases) leases_.insert(lease.id);
  RETURN_IF_ERROR(write_keys());
  if (!dangling_.empty()) {  // once more, without the leases that are not there
    for (const auto& [key, position] : dangling_) detach_.insert(position);
    report_.keys_detached = detach_.size();
    RETURN_IF_ERROR(remove_segments());
    RETURN_IF_ERROR(write_keys());
  }
  report_.compact_revision = state.compact_revision;
  report_.revision = std::max({report_.revision, last_.main, state.compact_revision});
  report_.revision_before_bump = report_.revision;
  if (bump > 0) {
    report_.revision = std::max(report_.revision + static_cast<int64_t>(bump), min_revision);
    report_.compact_revision = report_.revision;
  }
  if (report_.revision_before_bump > revision_max_) {
    RETURN_IF_ERROR(remove_segments());
    return invalid_argument("the snapshot is at revision " + std::to_string(report_.revision_before_bump) +
                            ", but a later timeline abandoned the revisions after " + std::to_string(revision_max_) +
                            ". Pass the URL of the backup that you want");
  }
  RETURN_IF_ERROR(write_side(state, identity.applied));

  storage::Manifest m;
  m.shared.feature_level = v2_ != nullptr ? state::kLevelV2 : state::kLevelFirst;
  if (!live_limits_.empty() || !limit_records_.empty()) m.shared.feature_level = state::kLevelKeep;
  m.shared.applied = identity.applied;
  m.shared.applied_term = identity.applied_term;
  m.shared.config = state::encode_cluster_config(identity.config, identity.members, identity.removed);
  m.shared.revision = report_.revision;
  m.shared.compact_revision = report_.compact_revision;
  m.shared.segments = segments_;
  m.local.cluster = identity.cluster;
  m.local.member = identity.member;
  m.local.store = in_place_ ? *in_place_ : StoreId{world_.random->next() | 1};
  m.local.log_id = world_.random->next();
  m.local.log_position = kLogBatch;
  m.local.reason = storage::ManifestReason::kCheckpoint;
  m.local.next_file = next_file_;
  RETURN_IF_ERROR(write_log(identity, m.local.log_id));
  RETURN_IF_ERROR(world_.disk->sync_dir(dir_));
  RETURN_IF_ERROR(storage::write_manifest(*world_.disk, dir_, m));
  if (!in_place_) {
    RETURN_IF_ERROR(install_placeholder(*world_.disk, dir_, "", m.local.store).status());
    RETURN_IF_ERROR(write_etcd_record(*world_.disk, dir_, {}));
  }
  for (const storage::SegmentInfo& s : segments_) report_.bytes += s.size_bytes;
  return report_;
}

Status DirectoryWriter::write_keys() {
  report_.records = 0;
  last_ = {};
  hash_ = 0;
  dangling_.clear();
  if (records_ != nullptr) {
    report_.revision = records_->revision;
    RETURN_IF_ERROR(records_->for_each_key([this](const mvcc::KeyRecord& record) { return add_key_record(record); }));
  }
  if (from_ == nullptr) return close_segment();
  RETURN_IF_ERROR(from_->for_each(bolt::kKeyBucket, [this](auto key, auto value) { return write_key(key, value); }));
  return close_segment();
}

Status DirectoryWriter::write_key(std::string_view key, std::string_view value) {
  std::optional<bolt::RevisionKey> revision = bolt::parse_revision_key(key);
  if (!revision || revision->main < 1) return data_loss("the database's \"key\" bucket has an invalid revision");
  std::optional<mvcc::KeyValue> kv = bolt::parse_key_value(value);
  if (!kv) return bad_key(key, "cannot be decoded");
  if (kv->key.empty()) {  // left by etcdutl's --bump-revision: only says how far revisions have come
    report_.revision = std::max(report_.revision, revision->main);
    return {};
  }
  mvcc::KeyRecord record;
  record.position = {revision->main, revision->sub};
  if (record.position <= last_) return bad_key(key, "appears twice");
  last_ = record.position;
  record.key = kv->key;
  if (revision->tombstone) {
    record.flags = mvcc::kFlagTombstone;
  } else {
    if (kv->mod_revision != revision->main || kv->create_revision < 1 || kv->create_revision > revision->main ||
        kv->version < 1)
      return bad_key(key, "has inconsistent fields");
    record.create = kv->create_revision;
    record.version = kv->version;
    record.lease = detach_.contains(record.position) ? 0 : kv->lease;
    record.value = kv->value;
  }
  note_limit(record);
  note_lease(record);
  if (dangling_.size() > kDanglingMax)
    return data_loss("more than " + std::to_string(kDanglingMax) + " keys are attached to leases that do not exist");
  return add_key_record(record);
}

Status DirectoryWriter::add_key_record(const mvcc::KeyRecord& record) {
  record_.clear();
  mvcc::append_key_record(record_, record);
  ++report_.records;
  hash_ = mvcc::mix_bytes(hash_, record_);
  return add_record(storage::SegmentKind::kKeys, record_);
}

void DirectoryWriter::note_limit(const mvcc::KeyRecord& record) {
  const auto limit = limits_.find(record.key);
  if (limit == limits_.end()) return;
  if (record.tombstone() || record.create != limit->second.create)
    live_limits_.erase(limit->first);
  else
    live_limits_.insert(*limit);
}

// Only the newest revision of a key attaches it.
void DirectoryWriter::note_lease(const mvcc::KeyRecord& record) {
  if (record.lease != 0 && !leases_.contains(record.lease)) {
    dangling_[std::string(record.key)] = record.position;
  } else if (!dangling_.empty()) {
    if (auto it = dangling_.find(record.key); it != dangling_.end()) dangling_.erase(it);
  }
}

Status DirectoryWriter::write_side(const bolt::EtcdState& state, Index applied) {
  uint64_t n = 0;
  auto add = [&](mvcc::SideKind kind, std::string_view id, std::string_view payload) {
    // The members of a cluster may differ in the remaining TTL of a lease.
    if (kind != mvcc::SideKind::kNode && kind != mvcc::SideKind::kAlarm)
      hash_ = mvcc::mix_bytes(mvcc::mix_bytes(hash_, id), kind == mvcc::SideKind::kLease ? "" : payload);
    record_.clear();
    mvcc::append_side_record(record_, {{applied.value, n++}, 0, kind, id, payload});
    return add_record(storage::SegmentKind::kSide, record_);
  };
  std::string payload;
  for (const bolt::EtcdLease& lease : state.leases) {
    payload.clear();
    put_varint(payload, zigzag(lease.ttl));
    put_varint(payload, zigzag(lease.remaining_ttl));
    RETURN_IF_ERROR(add(mvcc::SideKind::kLease, mvcc::lease_record_id(lease.id), payload));
  }
  report_.leases = state.leases.size();
  for (const auto& [key, limit] : limit_records_) RETURN_IF_ERROR(add(mvcc::SideKind::kHistoryLimit, key, limit));
  for (const auto& [key, limit] : live_limits_)
    RETURN_IF_ERROR(add(mvcc::SideKind::kHistoryLimit, key, mvcc::encode_history_limit({.keep = limit.keep})));
  if (state.auth_revision > 0 || state.auth_enabled) {
    payload.clear();
    put_fixed<uint8_t>(payload, state.auth_enabled);
    put_varint(payload, state.auth_revision);
    RETURN_IF_ERROR(add(mvcc::SideKind::kAuth, "", payload));
  }
  for (const auto& [name, user] : state.users) RETURN_IF_ERROR(add(mvcc::SideKind::kUser, name, user));
  for (const auto& [name, role] : state.roles) RETURN_IF_ERROR(add(mvcc::SideKind::kRole, name, role));
  report_.users = state.users.size();
  report_.roles = state.roles.size();
  if (!state.cluster_version.empty()) {
    state::ClusterVersion version{state.cluster_version, state.downgrade_known,
                                  state.downgrade_enabled ? state.downgrade_target : ""};
    RETURN_IF_ERROR(add(mvcc::SideKind::kNode, state::kVersionRecordId, state::encode_cluster_version(version)));
  }
  for (const bolt::EtcdAlarm& alarm : state.alarms) {
    if (alarm.type == 0) continue;
    std::string id = state::alarm_record_id({MemberId{alarm.member}, static_cast<state::AlarmType>(alarm.type)});
    RETURN_IF_ERROR(add(mvcc::SideKind::kAlarm, id, ""));
  }
  if (v2_ != nullptr) {
    RETURN_IF_ERROR(for_each_v2_record(v2_->table(), add));
    report_.v2_nodes = v2_->tree().nodes();
    report_.v2_index = v2_->tree().index();
  }
  if (origin_)
    RETURN_IF_ERROR(add(mvcc::SideKind::kNode, state::kAncestryRecordId, state::encode_provenance(provenance(state))));
  return close_segment();
}

// Releases before feature level 8 ignore this record, so the directory does not need that level.
state::Provenance DirectoryWriter::provenance(const bolt::EtcdState& state) {
  state::Provenance out{.ancestry = read_ancestry(state, report_.revision_before_bump)};
  if (out.ancestry.empty() || origin_ == Origin::kImport) out.ancestry = parent_;
  report_.parent_timeline = out.timeline();
  out.ancestry.add({0, *origin_, report_.revision_before_bump, report_.revision});
  // Imported members continue etcd's Raft log from different indexes, so their data need not be equal.
  out.imported = origin_ == Origin::kImport;
  if (out.imported) return out;
  out.restored_revision = report_.revision_before_bump;
  for (const int64_t revision : {report_.revision_before_bump, report_.revision, report_.compact_revision})
    hash_ = mvcc::mix(hash_, static_cast<uint64_t>(revision));
  // Members must also agree on whether they are a test copy.
  if (origin_ == Origin::kDrill) hash_ = mvcc::mix(hash_, static_cast<uint64_t>(Origin::kDrill));
  out.restored_hash = mvcc::mix(hash_, report_.parent_timeline) | 1;
  return out;
}

Status DirectoryWriter::add_record(storage::SegmentKind kind, std::string_view record) {
  if (segment_ && segment_->bytes() + record.size() > kSegmentBytesMax) RETURN_IF_ERROR(close_segment());
  if (!segment_) {
    storage::SegmentWriterArgs args;
    args.dir = dir_;
    args.kind = kind;
    args.number = next_file_++;
    args.random_id = world_.random->next();
    ASSIGN_OR_RETURN(segment_, storage::SegmentWriter::create(*world_.disk, args));
  }
  return segment_->add(record);
}

Status DirectoryWriter::close_segment() {
  if (!segment_) return {};
  ASSIGN_OR_RETURN(storage::SegmentInfo info, segment_->finish());
  segments_.push_back(info);
  segment_ = nullptr;
  if (!on_progress_) return {};
  Progress progress{.records = report_.records};
  for (const storage::SegmentInfo& written : segments_) progress.written_bytes += written.size_bytes;
  return on_progress_(progress);
}

Status DirectoryWriter::remove_segments() {
  for (const storage::SegmentInfo& s : segments_)
    RETURN_IF_ERROR(world_.disk->remove(dir_ + "/" + storage::segment_file_name(s.number)));
  segments_.clear();
  return {};
}

// One batch: the log begins behind the applied index (docs/formats/log.md).
Status DirectoryWriter::write_log(const Identity& identity, uint64_t log_id) {
  RETURN_IF_ERROR(world_.disk->make_dirs(log_dir_));
  storage::BatchHeader h;
  h.flags = storage::kLogFirst | storage::kLogFresh | storage::kLogRestart;
  h.log_id = log_id;
  h.segment = kLogSegment;
  h.sequence = kLogBatch;
  size_t body_bytes = 0;
  for (const raft::Entry& entry : identity.rest) body_bytes += storage::log_entry_size(entry);
  if (body_bytes > storage::kLogBodyBytesMax)
    return failed_precondition("the WAL has too much data that is not yet applied to the database");
  h.term = identity.term;
  h.vote = identity.vote;
  h.start = identity.applied + 1;
  h.term_before_start = identity.applied_term;
  h.last_index = identity.applied + identity.rest.size();
  h.entries = static_cast<uint32_t>(identity.rest.size());
  if (!identity.rest.empty()) h.first_index = identity.rest.front().index;
  h.body_length = static_cast<uint32_t>(body_bytes);
  std::string block(h.size(), '\0');
  char* at = block.data() + storage::kLogHeaderBytes;
  for (const raft::Entry& entry : identity.rest) at = storage::store_log_entry(at, entry);
  h.body_crc = crc32c({block.data() + storage::kLogHeaderBytes, body_bytes});
  storage::encode_batch_header(block.data(), h);
  ASSIGN_OR_RETURN(
      std::unique_ptr<io::File> file,
      world_.disk->open(log_dir_ + "/" + storage::log_segment_name(log_id, kLogSegment), io::OpenMode::kCreate));
  RETURN_IF_ERROR(file->write_at(0, block));
  RETURN_IF_ERROR(file->sync());
  return world_.disk->sync_dir(log_dir_);
}

}  // namespace fairlead::import
