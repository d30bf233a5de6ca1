#include "server/sim/model_cluster.h"

#include <algorithm>

#include "base/crc32c.h"
#include "base/timeline/messages.h"
#include "server/mvcc/errors.h"
#include "server/state/batch.h"

namespace fairlead::sim {
namespace {

constexpr std::string_view kKey = "key";

template <typename Message>
const Message& as(const google::protobuf::MessageLite& message) {
  return static_cast<const Message&>(message);
}

}  // namespace

ModelCluster::ModelCluster(Ancestry ancestry, Writes writes, std::function<int64_t()> unix_ms)
    : unix_ms_(std::move(unix_ms)),
      ancestry_(std::move(ancestry)),
      writes_(std::move(writes)),
      revision_(std::max<int64_t>(ancestry_.own().start_revision, 1)) {
  if (ancestry_.own().start_revision > ancestry_.own().branch_revision) compact();
}

void ModelCluster::put(std::string value) {
  CHECK(accepts_writes(), "only a running primary accepts writes");
  writes_.push_back({++revision_, std::move(value)});
  ++index_;
}

ModelCluster::Writes ModelCluster::writes_until(int64_t revision) const {
  return {writes_.begin(), std::ranges::upper_bound(writes_, revision, {}, &Write::revision)};
}

Status ModelCluster::invoke(std::string_view method, const google::protobuf::MessageLite& request,
                            google::protobuf::MessageLite& response) {
  if (!running || !reachable) return unavailable("connection refused");
  if (method.ends_with("/Apply")) RETURN_IF_ERROR(apply(as<fairleadpb::ApplyRequest>(request)));
  if (method.ends_with("/ChangeRole")) RETURN_IF_ERROR(change_role(as<replicator::RoleRequest>(request)));
  if (method.ends_with("/ReadChanges")) {
    ASSIGN_OR_RETURN(const auto changes, read_changes(as<fairleadpb::ReadChangesRequest>(request)));
    response.CheckTypeAndMergeFrom(changes);
  } else if (method.ends_with("/ReadMetadata")) {
    *static_cast<fairleadpb::ReadMetadataResponse&>(response).mutable_status() = status();
  } else if (method.ends_with("/Range")) {
    response.CheckTypeAndMergeFrom(range(as<etcdserverpb::RangeRequest>(request)));
  } else if (method == replicator::kHashMethod) {
    response.CheckTypeAndMergeFrom(hash(as<etcdserverpb::HashKVRequest>(request)));
  } else {
    response.CheckTypeAndMergeFrom(status());
  }
  return {};
}

replicator::ClusterStatus ModelCluster::status() const {
  const state::Replication& r = replication_;
  replicator::ClusterStatus out;
  out.set_role(static_cast<replicator::ClusterStatus::Role>(r.role));
  out.set_instance(r.instance);
  out.set_epoch(r.epoch);
  for (const state::Timeline& timeline : r.timelines) {
    fairleadpb::Timeline& added = *out.add_timelines();
    added.set_id(timeline.id);
    added.set_branch_revision(timeline.branch_revision);
    added.set_forced(timeline.forced);
  }
  add_branch_messages(ancestry_, *out.mutable_ancestry());
  out.set_has_v2_writes(has_v2_writes);
  out.set_users(users);
  out.set_switchover(r.switchover);
  out.set_target(r.target);
  out.set_revision(revision_);
  out.set_compact_revision(compact_revision_);
  out.set_applied_index(index_);
  out.set_replicator(r.standby.replicator);
  out.set_sequence(r.standby.sequence);
  out.set_source_index(r.standby.source_index);
  out.set_consistent(r.standby.consistent);
  out.set_seeding(r.standby.seeding);
  out.set_complete_revision(r.standby.complete_revision);
  out.set_request_bytes_max(1 << 20);
  return out;
}

// Compacted writes stay in the model, as they do in a member until it has freed them.
Result<fairleadpb::ReadChangesResponse> ModelCluster::read_changes(
    const fairleadpb::ReadChangesRequest& request) const {
  if (request.revision() != 0 && request.revision() < compact_revision_) return mvcc::err_compacted();
  fairleadpb::ReadChangesResponse out;
  *out.mutable_status() = status();
  for (const Write& write : writes_)
    if (write.revision >= request.revision())
      mvcc::append_key_record(*out.mutable_records(),
                              {{write.revision, 0}, 0, write.revision, 1, 0, kKey, write.value});
  out.set_next_revision(revision_ + 1);
  out.set_caught_up(true);
  out.set_consistent(request.metadata_since() != 0);
  return out;
}

Status ModelCluster::apply(const fairleadpb::ApplyRequest& request) {
  state::Replication::Standby& standby = replication_.standby;
  if (replication_.role != state::ClusterRole::kStandby || request.replicator() != standby.replicator ||
      request.sequence() != standby.sequence)
    return {Code::kAborted, "another replicator has written to the target"};
  ASSIGN_OR_RETURN(const state::Batch batch, state::decode_batch(request.batch()));
  for (std::string_view rest = batch.records; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    CHECK(record.position.main > revision_ && !record.tombstone(), "a batch must continue the standby's history");
    writes_.push_back({record.position.main, std::string(record.value)});
  }
  if (std::exchange(revision_, batch.revision) != batch.revision) standby.consistent = false;
  compact_revision_ = std::max(compact_revision_, batch.compact_revision);
  ++standby.sequence;
  ++index_;
  if (batch.source_index != 0)
    standby = {.replicator = standby.replicator,
               .sequence = standby.sequence,
               .source_index = batch.source_index,
               .consistent = true};
  return {};
}

Status ModelCluster::change_role(const replicator::RoleRequest& request) {
  state::RoleChange change{static_cast<state::RoleChange::Action>(request.action()),
                           request.epoch(),
                           request.id(),
                           request.target(),
                           request.revision(),
                           request.index()};
  for (const fairleadpb::Timeline& t : request.timelines())
    change.timelines.push_back({t.id(), t.branch_revision(), t.forced()});
  change.ancestry = ancestry_from_messages(request.ancestry());
  change.random = timeline();
  change.time_ms = unix_ms();
  if (change.action == state::RoleChange::Action::kStartTimeline) change.id = timeline();
  ASSIGN_OR_RETURN(state::Replication next, state::after_change(replication_, change, revision_, revision_ == 1));
  if (request.dry_run()) return {};
  replication_ = std::move(next);
  state::update_ancestry(ancestry_, change, replication_.timelines, revision_);
  ++index_;
  if (change.bumps_revision()) compact_revision_ = revision_ += change.revision;
  return {};
}

etcdserverpb::RangeResponse ModelCluster::range(const etcdserverpb::RangeRequest& request) const {
  etcdserverpb::RangeResponse out;
  if (const Writes writes = writes_until(request.revision()); !writes.empty()) {
    mvccpb::KeyValue& kv = *out.add_kvs();
    kv.set_key(std::string(kKey));
    kv.set_value(writes.back().value);
    kv.set_mod_revision(writes.back().revision);
  }
  return out;
}

etcdserverpb::HashKVResponse ModelCluster::hash(const etcdserverpb::HashKVRequest& request) const {
  etcdserverpb::HashKVResponse out;
  out.mutable_header()->set_revision(revision_);
  out.set_compact_revision(compact_revision_);
  for (const Write& write : writes_until(request.revision() == 0 ? revision_ : request.revision()))
    out.set_hash(crc32c_extend(out.hash(), write.value));
  return out;
}

}  // namespace fairlead::sim
