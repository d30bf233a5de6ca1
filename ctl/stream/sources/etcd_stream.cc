// The change stream of etcd. Keys come from a snapshot and a watch. Leases, users and compactions have no events and are
// polled, so they match the keys exactly only once etcd is fenced.
#include <algorithm>

#include "base/codec.h"
#include "base/time.h"
#include "base/units.h"
#include "ctl/stream/sources/etcd_source.h"
#include "ctl/stream/sources/etcd_watch.h"
#include "server/bolt/etcd.h"
#include "server/mvcc/errors.h"
#include "server/mvcc/lease.h"
#include "server/state/batch.h"

namespace fairlead::ctl {

using replicator::Chunk;
using replicator::ClusterStatus;

class EtcdSource::Stream {
 public:
  Stream(EtcdSource& etcd, const ClusterStatus& source, const replicator::Consumer& consumer)
      : etcd_(etcd), source_(source), consumer_(consumer) {}

  Status run(const ClusterStatus& target, int64_t from) {
    const Status status = follow(target, from);
    return stopped_ ? Status() : status;
  }

  Status follow(const ClusterStatus& target, int64_t from) {
    // Old releases drop the deletes of the compact revision itself.
    if (from != 0 && from <= compacted_) return mvcc::err_compacted();
    if (target.source_index() != 0) sent_auth_ = AuthVersion(target.auth_enabled(), target.auth_revision());
    if (source_.role() == ClusterStatus::DEMOTED) {  // A lease ID may have been reused, or a password changed on 3.4.
      etcd_.lease_ttls_.clear();
      etcd_.copied_auth_.reset();
    }
    RETURN_IF_ERROR(read_head());
    EtcdWatch watch(etcd_.connection_, from == 0 ? head_ + 1 : from);
    if (from == 0) RETURN_IF_ERROR(copy_snapshot());
    for (;;) {
      RETURN_IF_ERROR(read_head());
      ASSIGN_OR_RETURN(Chunk chunk, watch.take(head_));
      RETURN_IF_ERROR(inspect_events(chunk));
      if (chunk.complete_revision >= head_) RETURN_IF_ERROR(add_metadata(chunk));
      RETURN_IF_ERROR(deliver(chunk));
    }
  }

  Result<bool> has_bump_marker() {
    ASSIGN_OR_RETURN(const std::unique_ptr<bolt::Reader> reader, load_snapshot());
    bool found = false;
    RETURN_IF_ERROR(reader->for_each(bolt::kKeyBucket, [&](std::string_view, std::string_view value) {
      const std::optional<mvcc::KeyValue> kv = bolt::parse_key_value(value);
      found = found || (kv && kv->key.empty());
      return Status();
    }));
    return found;
  }

 private:
  static constexpr int64_t kPollMs = 500;
  static constexpr int64_t kFingerprintPollMs = 5000;
  static constexpr int64_t kPasswordRefreshMs = 15'000;
  static constexpr int64_t kRefreshPerDownload = 200;  // etcd spends at most 0.5% of its time on these snapshots.
  static constexpr int64_t kWatchStallMs = 30'000;
  static constexpr int64_t kLeaseLookupsMax = 5000;  // For more, a snapshot is faster.
  static constexpr size_t kChunkBytes = 2 << 20;

  int64_t now() const { return etcd_.env_.now_ms(); }
  Status keep_alive() { return consume({}); }

  // Fails if the consumer asks to stop, so that a long step such as a download ends too.
  Status consume(const Chunk& chunk) {
    ASSIGN_OR_RETURN(const bool more, consumer_(chunk));
    stopped_ = !more;
    return more ? Status() : Status(Code::kCancelled, "stopped");
  }

  Status deliver(Chunk& chunk) {
    chunk.source_revision = head_;
    chunk.time_ms = head_at_;
    chunk.compact_revision = compacted_;
    chunk.demoted = fenced_;
    return consume(chunk);
  }

  Status read_head() {
    head_at_ = now();
    ASSIGN_OR_RETURN(const pb::ResponseHeader header, etcd_.read_at(0));
    if (header.cluster_id() != replicator::timeline_of(source_) || header.revision() < head_)
      return {Code::kAborted, "the source has changed"};
    head_ = header.revision();
    return {};
  }

  Result<std::shared_ptr<Spool>> download() {
    constexpr int64_t kLogMs = 2000;
    grpc::ClientContext context;
    etcd_.connection_.prepare(context);
    const auto stream = pb::Maintenance::NewStub(etcd_.connection_.channel())->Snapshot(&context, {});
    auto file = std::make_shared<Spool>();
    Status status;
    int64_t logged_at = now();
    for (pb::SnapshotResponse part; stream->Read(&part);) {
      if (status.is_ok()) status = file->append(part.blob());
      if (status.is_ok()) status = keep_alive();
      if (!status.is_ok()) context.TryCancel();
      if (now() - logged_at < kLogMs) continue;
      logged_at = now();
      etcd_.env_.log("downloading a snapshot: " + format_bytes(file->size()) + " of " +
                     format_bytes(file->size() + part.remaining_bytes()));
    }
    const Status end = etcd_.connection_.error_of(stream->Finish());
    RETURN_IF_ERROR(status);
    RETURN_IF_ERROR(end);
    return file;
  }

  // Password hashes are only available in a snapshot.
  Result<std::unique_ptr<bolt::Reader>> load_snapshot() {
    ASSIGN_OR_RETURN(auth_, etcd_.auth_version());
    const int64_t began = now();
    ASSIGN_OR_RETURN(const std::shared_ptr<Spool> file, download());
    const int64_t refresh_ms = std::max(kPasswordRefreshMs, kRefreshPerDownload * (now() - began));
    if (!etcd_.has_auth_status_ && auth_.second != 0 && !std::exchange(etcd_.warned_of_passwords_, true))
      etcd_.env_.log("warning: etcd 3.4 does not report changes of passwords, so they are read from a snapshot every " +
                     format_duration(refresh_ms / 1000 * 1'000'000'000) + ", and during a switchover");
    etcd_.refresh_auth_at_ = now() + refresh_ms;
    ASSIGN_OR_RETURN(std::unique_ptr<bolt::Reader> reader, bolt::Reader::open(file));
    ASSIGN_OR_RETURN(const bolt::EtcdState state, bolt::read_state(*reader));
    compacted_ = std::max(compacted_, state.compact_revision);
    for (const bolt::EtcdLease& lease : state.leases) etcd_.lease_ttls_[lease.id] = lease.ttl;
    std::string setting, records;
    put_varints(setting, state.auth_enabled, std::max<uint64_t>(state.auth_revision, 1));
    state::append_metadata(records, mvcc::SideKind::kAuth, "", setting);
    for (const auto& [name, user] : state.users) state::append_metadata(records, mvcc::SideKind::kUser, name, user);
    for (const auto& [name, role] : state.roles) state::append_metadata(records, mvcc::SideKind::kRole, name, role);
    etcd_.auth_records_ = std::move(records);
    etcd_.copied_auth_ = auth_;
    return reader;
  }

  Status copy_snapshot() {
    ASSIGN_OR_RETURN(const std::unique_ptr<bolt::Reader> reader, load_snapshot());
    Chunk chunk;
    snapshot_revision_ = std::max<int64_t>(compacted_, 1);
    RETURN_IF_ERROR(reader->for_each(bolt::kKeyBucket, [&](std::string_view key, std::string_view value) -> Status {
      const std::optional<bolt::RevisionKey> at = bolt::parse_revision_key(key);
      const std::optional<mvcc::KeyValue> kv = bolt::parse_key_value(value);
      if (!at || !kv) return data_loss("the source's snapshot has a malformed key");
      snapshot_revision_ = std::max(snapshot_revision_, at->main);
      if (kv->key.empty()) return {};  // left by etcdutl's --bump-revision
      const mvcc::Position position{at->main, at->sub};
      mvcc::append_key_record(chunk.records, at->tombstone
                                                 ? mvcc::tombstone_record(position, kv->key)
                                                 : mvcc::KeyRecord{position, 0, kv->create_revision, kv->version,
                                                                   kv->lease, kv->key, kv->value});
      if (chunk.records.size() < kChunkBytes) return {};
      chunk.complete_revision = at->main - 1;
      Status status = deliver(chunk);
      chunk.records.clear();
      return status;
    }));
    if (snapshot_revision_ < head_) return unavailable("the source's snapshot came from a member that lags");
    chunk.complete_revision = snapshot_revision_;
    progress_at_ = now();
    return deliver(chunk);
  }

  // Drops the events that the snapshot had, and notes the leases that the others create on the target.
  Status inspect_events(Chunk& chunk) {
    size_t known = 0;
    for (std::string_view rest = chunk.records; !rest.empty();) {
      ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
      if (record.position.main <= snapshot_revision_) known = chunk.records.size() - rest.size();
      if (record.lease != 0) sent_leases_.emplace(record.lease, 0);
    }
    chunk.complete_revision = std::max(chunk.complete_revision, snapshot_revision_);
    if (!chunk.records.empty() || chunk.complete_revision >= head_) progress_at_ = now();
    chunk.records.erase(0, known);
    return now() - progress_at_ < kWatchStallMs ? Status() : unavailable("the watch on the source has stalled");
  }

  Status add_metadata(Chunk& chunk) {
    chunk.source_index = index_;
    if (index_ != 0 && now() < next_poll_) return {};
    const int64_t began = now();
    ASSIGN_OR_RETURN(compacted_, etcd_.compact_revision(compacted_, head_));
    if (now() >= next_auth_poll_) RETURN_IF_ERROR(add_auth(chunk));
    RETURN_IF_ERROR(add_leases(chunk));
    ASSIGN_OR_RETURN(const auto member, etcd_.connection_.call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status",
                                                                                   pb::StatusRequest()));
    // The errors include the alarms, one of which may be the fence.
    ClusterStatus alarms;
    fenced_ = !member.errors().empty() && etcd_.read_alarms(alarms).is_ok() && alarms.role() == ClusterStatus::DEMOTED;
    chunk.source_index = index_ = member.raftindex();
    next_poll_ = now() + std::max(kPollMs, now() - began);
    return {};
  }

  Status add_auth(Chunk& chunk) {
    ASSIGN_OR_RETURN(auth_, etcd_.auth_version());
    next_auth_poll_ = etcd_.has_auth_status_ ? 0 : now() + kFingerprintPollMs;
    if (!etcd_.has_auth_status_ && auth_.second != 0 && now() >= etcd_.refresh_auth_at_) {
      const std::string before = etcd_.auth_records_;
      RETURN_IF_ERROR(load_snapshot().status());
      if (etcd_.auth_records_ != before) sent_auth_.reset();
    }
    if (sent_auth_ == auth_) return {};
    if (auth_.second != 0) {
      if (etcd_.copied_auth_ != auth_) RETURN_IF_ERROR(load_snapshot().status());
      chunk.metadata += etcd_.auth_records_;
    }
    chunk.replaced_kinds |= state::kAuthKinds;
    sent_auth_ = auth_;
    return {};
  }

  Status poll_leases() {
    ASSIGN_OR_RETURN(const auto list, etcd_.connection_.call<pb::LeaseLeasesResponse>("/etcdserverpb.Lease/LeaseLeases",
                                                                                      pb::LeaseLeasesRequest()));
    std::map<int64_t, int64_t>& known = etcd_.lease_ttls_;
    const auto is_new = [&](const pb::LeaseStatus& lease) { return !known.contains(lease.id()); };
    if (std::count_if(list.leases().begin(), list.leases().end(), is_new) > kLeaseLookupsMax)
      RETURN_IF_ERROR(load_snapshot().status());
    std::map<int64_t, int64_t> current;
    int64_t lookups_end = now() + kPollMs;
    for (const pb::LeaseStatus& lease : list.leases()) {
      // Slow lookups continue at the next poll. The first and the last poll must be complete.
      if (is_new(lease) && now() > lookups_end) {
        if (source_.role() != ClusterStatus::DEMOTED && index_ != 0) continue;
        RETURN_IF_ERROR(load_snapshot().status());
        lookups_end = INT64_MAX;
      }
      if (is_new(lease)) {
        pb::LeaseTimeToLiveRequest request;
        request.set_id(lease.id());
        ASSIGN_OR_RETURN(const auto found, etcd_.connection_.call<pb::LeaseTimeToLiveResponse>(
                                               "/etcdserverpb.Lease/LeaseTimeToLive", request));
        known[lease.id()] = found.grantedttl();
        RETURN_IF_ERROR(keep_alive());
      }
      if (const int64_t ttl = known[lease.id()]; ttl > 0) current[lease.id()] = ttl;
    }
    known = std::move(current);
    return {};
  }

  Status add_leases(Chunk& chunk) {
    RETURN_IF_ERROR(poll_leases());
    if (index_ == 0) chunk.replaced_kinds |= state::kind_bit(mvcc::SideKind::kLease);
    // The target keeps a lease that has keys, whose deletes may still be on their way. So a removal is sent twice.
    for (auto it = sent_leases_.begin(); it != sent_leases_.end();) {
      const bool gone = !etcd_.lease_ttls_.contains(it->first);
      if (gone)
        state::append_metadata(chunk.metadata, mvcc::SideKind::kLease, mvcc::lease_record_id(it->first), std::nullopt);
      it = gone && std::exchange(it->second, -1) == -1 ? sent_leases_.erase(it) : std::next(it);
    }
    for (const auto& [id, ttl] : etcd_.lease_ttls_) {
      if (std::exchange(sent_leases_[id], ttl) == ttl) continue;
      std::string payload;
      put_varints(payload, zigzag(ttl), 0);
      state::append_metadata(chunk.metadata, mvcc::SideKind::kLease, mvcc::lease_record_id(id), payload);
    }
    return {};
  }

  EtcdSource& etcd_;
  const ClusterStatus& source_;
  const replicator::Consumer& consumer_;
  int64_t compacted_ = source_.compact_revision();
  int64_t head_ = 0;  // the source's revision at head_at_
  int64_t head_at_ = 0;
  int64_t snapshot_revision_ = 0;
  int64_t progress_at_ = now();
  uint64_t index_ = 0;  // the source's Raft index at the last poll
  int64_t next_poll_ = 0;
  int64_t next_auth_poll_ = 0;
  bool fenced_ = source_.role() == ClusterStatus::DEMOTED;
  bool stopped_ = false;  // The consumer has asked to stop.
  AuthVersion auth_;
  std::optional<AuthVersion> sent_auth_;
  std::map<int64_t, int64_t> sent_leases_;  // TTLs; 0 if only a key has named the lease, -1 if it was removed
};

Result<bool> EtcdSource::has_bump_marker() {
  return Stream(*this, ClusterStatus(), [](const Chunk&) -> Result<bool> { return true; }).has_bump_marker();
}

Status EtcdSource::stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                          const replicator::Consumer& consumer) {
  return Stream(*this, source, consumer).run(target, from);
}

}  // namespace fairlead::ctl
