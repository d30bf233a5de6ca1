// Applies role changes, new timelines and the batches of a standby to the State.
#include <algorithm>

#include "base/codec.h"
#include "base/planted.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/mix.h"
#include "server/state/state.h"

namespace fairlead::state {
namespace {

constexpr uint64_t kAuthRevisionBump = 1'000'000;  // invalidates the JWTs that a lost primary has issued

// Removes the stored fragments of an incomplete batch, and returns their concatenation.
std::string take_fragments(mvcc::SideTable& side) {
  std::string bytes;
  bytes.reserve(side.totals().of(mvcc::SideKind::kBatchFragment).payload_bytes);
  std::vector<std::string> ids;
  side.for_each(mvcc::SideKind::kBatchFragment, [&](std::string_view id, std::string_view) { ids.emplace_back(id); });
  for (const std::string& id : ids) {
    bytes += *side.find(mvcc::SideKind::kBatchFragment, id);
    side.erase(mvcc::SideKind::kBatchFragment, id);
  }
  return bytes;
}

RoleChange committed_role_change(const Envelope& envelope) {
  Reader in(envelope.payload);
  const Result<Ancestry> ancestry = Ancestry::decode(envelope.kind == kEntryAncestryRole ? in.lengthed() : "");
  std::optional<RoleChange> change = decode_role_change(in.rest());
  CHECK(change && ancestry.is_ok(), "a committed change of the cluster's role is malformed");
  change->ancestry = *ancestry;
  return *change;
}

}  // namespace

bool State::has_no_data() const {
  return keyspace_->revision() == 1 && keyspace_->stats().leases == 0 && !has_v2_writes();
}

bool State::has_v2_writes() const { return v2_.index() != v2::kFirstIndex; }

Result<Replication> State::replication_after(RoleChange change) const {
  if (change.action == RoleChange::Action::kStartTimeline && provenance_.timeline() != 0)
    change.id = provenance_.timeline();
  return after_change(replication_, change, keyspace_->revision(), has_no_data());
}

void State::store_provenance(mvcc::Copier& copier) {
  keyspace_->side().set(mvcc::SideKind::kNode, kAncestryRecordId, encode_provenance(provenance_),
                        copier.next_position());
}

// The entry has the leader's whole record, because members that an older program restored have none.
void State::apply_first_timeline(Index index, Effects& out) {
  Result<Provenance> proposed = decode_provenance(out.envelope.payload);
  CHECK(proposed.is_ok() && proposed->timeline() != 0, "a committed timeline is malformed");
  if (feature_level_ < kLevelAncestry || provenance_.timeline() != 0) return;
  provenance_ = *std::move(proposed);
  Branch& own = provenance_.ancestry.own();
  if (own.origin == Origin::kUnknown && has_no_data()) own.origin = Origin::kCreated;
  if (!replication_.timelines.empty()) {
    // The cluster was archived or replicated at feature level 7, and keeps the ID that its backups have.
    own.id = replication_.timelines.front().id;
    // It may have had data before, even if it has none now, so it does not count as created empty.
    if (own.origin == Origin::kCreated || own.branch_revision == 1) own = {.id = own.id, .began_ms = own.began_ms};
    if (own.origin == Origin::kUnknown) provenance_.ancestry = {Branch(own)};
    align_ancestry(provenance_.ancestry, replication_.timelines);
  }
  mvcc::Copier copier(*keyspace_, index);
  store_provenance(copier);
  finish_copy(copier, {}, out);
}

void State::apply_quorum_recovery(Index index, Effects& out) {
  const Result<Ancestry> proposed = Ancestry::decode(out.envelope.payload);
  CHECK(proposed.is_ok() && proposed->branches().size() == 1, "a committed timeline is malformed");
  if (provenance_.timeline() == 0 || !replication_.primary()) return;
  Branch branch = proposed->own();
  branch.branch_revision = branch.start_revision = keyspace_->revision();
  provenance_.ancestry.add(branch);
  if (std::vector<Timeline>& timelines = replication_.timelines; !timelines.empty()) {
    if (timelines.size() == kTimelinesMax) timelines.erase(timelines.begin());
    timelines.push_back({branch.id, branch.branch_revision, false});
    ++replication_.epoch;
  }
  mvcc::Copier copier(*keyspace_, index);
  store_provenance(copier);
  finish_copy(copier, {}, out);
}

void State::apply_readers(Index index, const Envelope& envelope) {
  const Result<Readers> seen = decode_readers(envelope.payload);
  CHECK(seen.is_ok(), "a committed list of readers is malformed");
  if (!replication_.primary()) return;
  for (const auto& [name, seen_ms] : *seen) add_reader(readers_, name, seen_ms);
  keyspace_->side().set(mvcc::SideKind::kNode, kReadersRecordId, encode_readers(readers_), {index.value, 0});
}

uint64_t State::copied_metadata_hash() const {
  uint64_t hash = mvcc::mix(mvcc::mix(v2_.hash(), auth_.revision()), auth_.enabled() ? 1 : 0);
  for (const mvcc::Keyspace::LeaseInfo& lease : keyspace_->leases())
    hash = mvcc::mix(mvcc::mix(hash, static_cast<uint64_t>(lease.id)), static_cast<uint64_t>(lease.ttl));
  for (const mvcc::SideKind kind : {mvcc::SideKind::kUser, mvcc::SideKind::kRole, mvcc::SideKind::kHistoryLimit})
    keyspace_->side().for_each(kind, [&](std::string_view id, std::string_view payload) {
      hash = mvcc::mix_bytes(mvcc::mix_bytes(hash, id), payload);
    });
  return hash;
}

void State::apply_role_change(Index index, Effects& out) {
  const RoleChange change = committed_role_change(out.envelope);
  Result<Replication> next = replication_after(change);
  out.result.status = next.status();
  if (!next.is_ok()) return;
  if (next->primary() || next->standby.sequence != replication_.standby.sequence) take_fragments(keyspace_->side());
  replication_ = *std::move(next);
  mvcc::Copier copier(*keyspace_, index);
  if (provenance_.timeline() != 0) {
    update_ancestry(provenance_.ancestry, change, replication_.timelines, keyspace_->revision());
    store_provenance(copier);
  }
  if (replication_.role == ClusterRole::kStandby && keyspace_->side().erase(mvcc::SideKind::kNode, kReadersRecordId))
    readers_.clear();
  if (!change.bumps_revision() || PLANTED(kForcedWithoutBump)) return finish_copy(copier, {}, out);

  // Clients may have seen revisions, v2 indexes and tokens that this cluster never received.
  const int64_t revision = keyspace_->revision() + change.revision;
  copier.advance(revision, revision);
  std::string auth, v2_index;
  put_varints(auth, auth_.enabled(), auth_.revision() + kAuthRevisionBump);
  put_varint(v2_index, v2_.index() + static_cast<uint64_t>(change.revision));
  MetadataChanges changes{{{mvcc::SideKind::kAuth, ""}, auth}};
  for (const auto& [id, event] : v2::History::records_of(keyspace_->side()))
    changes[{mvcc::SideKind::kV2Event, std::string(id)}] = std::nullopt;
  if (v2_.index() != v2::kFirstIndex) changes[{mvcc::SideKind::kV2Event, std::string(v2::kIndexRecordId)}] = v2_index;
  finish_copy(copier, changes, out);
}

// Sets running_batch_ if the entry completes a valid batch.
Status State::accept_batch(Index index, const BatchEntry& entry) {
  Replication::Standby& standby = replication_.standby;
  if (replication_.role != ClusterRole::kStandby) return {Code::kAborted, "the target is no longer a standby"};
  if ((entry.replicator != standby.replicator || entry.sequence != standby.sequence) && !PLANTED(kBatchOutOfSequence))
    return {Code::kAborted, "another replicator has written to the target"};
  if (corrupt_cluster(alarms_, members(), feature_level_)) return err_corrupt();
  mvcc::SideTable& side = keyspace_->side();
  // A full standby can still be promoted, which may revert a partial copy, and can follow a delete of any size.
  const bool lenient = feature_level_ >= kLevelAncestry;
  const bool full = alarms_.any(AlarmType::kNoSpace) && !(lenient && standby.detached);
  if (entry.more) {
    if (full && !lenient) return err_no_space();
    std::string id;
    put_fixed(id, __builtin_bswap64(standby.sequence++));
    side.set(mvcc::SideKind::kBatchFragment, id, entry.bytes, {index.value, 0});
    side.set(mvcc::SideKind::kNode, kReplicationRecordId, encode_replication(replication_), {index.value, 1});
    return {};
  }
  auto joined = std::make_unique<std::string>(take_fragments(side));
  ASSIGN_OR_RETURN(const Batch batch, decode_batch(joined->empty() ? entry.bytes : joined->append(entry.bytes)));
  ASSIGN_OR_RETURN(std::vector<mvcc::KeyRecord> records, checked_records(batch, *keyspace_));
  ASSIGN_OR_RETURN(MetadataChanges metadata, checked_metadata(batch, side, v2_.index()));
  if ((batch.replaced_kinds & kind_bit(mvcc::SideKind::kLease)) != 0) {  // This includes leases that the keys create.
    for (const mvcc::KeyRecord& record : records)
      if (record.lease != 0) metadata.try_emplace({mvcc::SideKind::kLease, mvcc::lease_record_id(record.lease)});
  }
  if (full && !std::ranges::all_of(records, &mvcc::KeyRecord::tombstone)) return err_no_space();
  running_batch_ = std::make_unique<RunningBatch>(RunningBatch{std::move(joined),
                                                               batch,
                                                               std::move(records),
                                                               {},
                                                               std::move(metadata),
                                                               keyspace_->revision(),
                                                               {*keyspace_, index}});
  running_batch_->rest = running_batch_->records;
  return {};
}

State::Progress State::apply_batch(Index index, size_t keys_max, Effects& out) {
  const std::optional<BatchEntry> entry = decode_batch_entry(out.envelope.payload);
  CHECK(entry, "a committed batch is malformed");
  if (!running_batch_) out.result.status = accept_batch(index, *entry);
  if (!running_batch_) return Progress::kApplied;
  RunningBatch& running = *running_batch_;
  if (!running.rest.empty()) {
    if (running.copier.write_revision(running.rest, keys_max, out.result)) out.change = RevisionCopied();
    return Progress::kUnfinished;
  }

  const Batch& batch = running.batch;
  Replication::Standby& standby = replication_.standby;
  ++standby.sequence;
  standby.source_revision = std::max(entry->source_revision, batch.revision);
  if (entry->source_time_ms != 0) standby.source_time_ms = entry->source_time_ms;
  if (batch.revision != running.revision_before) {
    standby.consistent = replication_.verified = false;
    standby.base_revision = batch.base_revision;
    const auto first =
        std::ranges::find(running.records, mvcc::Position{batch.revision, 0}, &mvcc::KeyRecord::position);
    standby.checksum = first == running.records.end() ? 0 : mvcc::key_record_checksum(*first);
  }
  if (batch.compact_revision > keyspace_->compact_revision()) standby.consistent = false;
  if (batch.source_index != 0) {
    standby.source_index = batch.source_index;
    standby.consistent = true;
    standby.seeding = false;
    standby.complete_revision = standby.base_revision = 0;
  }
  // The previous copy stays in the history until the new one is complete.
  const bool keep_history = standby.complete_revision != 0 && !PLANTED(kReseedDropsOldCopy);
  running.copier.advance(batch.revision, keep_history ? -1 : batch.compact_revision);
  finish_copy(running.copier, running.metadata, out);
  running_batch_.reset();
  return Progress::kApplied;
}

// Returns false if the record already had this content.
bool State::copy_record(mvcc::Copier& copier, mvcc::SideKind kind, std::string_view id,
                        std::optional<std::string_view> payload) {
  mvcc::SideTable& side = keyspace_->side();
  if (kind == mvcc::SideKind::kLease) {
    const int64_t lease = mvcc::lease_of_record(id);
    payload ? copier.set_lease(lease, unzigzag(Reader(*payload).varint())) : copier.remove_lease(lease);
    return true;
  }
  const std::string* old = side.find(kind, id);
  if (old == nullptr ? !payload : payload == *old) return false;
  if (kind == mvcc::SideKind::kHistoryLimit)
    copier.set_limit(id, payload ? std::optional(*mvcc::decode_history_limit(*payload)) : std::nullopt);
  else if (kind == mvcc::SideKind::kV2Node)
    v2_.copy_node(id, payload, copier.next_position());
  else if (payload)
    side.set(kind, id, *payload, copier.next_position());
  else
    side.erase(kind, id);
  return true;
}

void State::finish_copy(mvcc::Copier& copier, const MetadataChanges& changes, Effects& out) {
  mvcc::SideTable& side = keyspace_->side();
  uint64_t kinds = 0;
  for (const auto& [key, payload] : changes)
    if (copy_record(copier, key.first, key.second, payload)) kinds |= kind_bit(key.first);
  out.change = ReplicationApplied{(kinds & kAuthKinds) != 0, v2_.index()};
  if ((kinds & kAuthKinds) != 0) CHECK(auth_.load(side).is_ok(), "the copied users and roles are malformed");
  if ((kinds & kV2Kinds) != 0) CHECK(v2_.reload_history().is_ok(), "the copied v2 history is malformed");
  side.set(mvcc::SideKind::kNode, kReplicationRecordId, encode_replication(replication_), copier.next_position());
  copier.finish();
  out.result.events.clear();
  out.result.events_omitted = false;
  out.result.revision = keyspace_->revision();
}

}  // namespace fairlead::state
