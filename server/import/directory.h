// Writes a data directory of ours from etcd's database: key segments in order of revision, one side segment, a log of
// one batch that begins behind the applied index, with what is not applied yet, and last the manifest.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/ids.h"
#include "server/bolt/etcd.h"
#include "server/import/import.h"
#include "server/import/limit_list.h"
#include "server/import/v2_records.h"
#include "server/state/membership.h"
#include "server/storage/manifest.h"
#include "server/storage/segment_writer.h"

namespace fairlead::import {

// Whose directory it becomes, and where it stands in the log.
struct Identity {
  ClusterId cluster;
  MemberId member;
  raft::Configuration config;
  state::MemberMap members;
  std::vector<MemberId> removed;
  Index applied;
  Term applied_term;
  Term term;  // to go on with
  MemberId vote;
  std::vector<raft::Entry> rest;  // of the log, behind `applied`
};

// The only member of a new cluster, as a backup has it. Its peer URL is the default one.
Identity lone_identity(io::Random& random);

// What a later version made is not for this one to read.
Status check_versions(const bolt::EtcdState& state);

class DirectoryWriter {
 public:
  // `from`: null: no keys. With a v2 tree the directory begins at the feature level kLevelV2. log_dir: empty: dir/log.
  DirectoryWriter(const io::World& world, std::string dir, const bolt::Reader* from, const std::optional<V2Records>& v2,
                  std::string log_dir = {});

  // `bump`: so much is added to the revision, and everything below is compacted; 0: nothing of that.
  // A bump ends at `min_revision` at least.
  Result<Report> write(const Identity& identity, const bolt::EtcdState& state, uint64_t bump, int64_t min_revision = 0);
  // Before write(). With any, the directory begins at the feature level kLevelKeep.
  void set_limits(LimitList limits) { limits_ = std::move(limits); }
  // Before write(). Records that the cluster's next timeline is derived from `parent`, or from the snapshot's ancestry.
  void set_origin(Origin origin, Ancestry parent, int64_t revision_max = INT64_MAX) {
    origin_ = origin;
    parent_ = std::move(parent);
    revision_max_ = revision_max;
  }
  // Takes the keys from `records` instead, and stores these encoded limits unchanged.
  void set_records(const Records* records, std::map<std::string, std::string> limits) {
    records_ = records;
    limit_records_ = std::move(limits);
  }
  // Before write(). The directory has etcd's files, so it gets no placeholder yet.
  void set_in_place(StoreId store, OnProgress on_progress) {
    in_place_ = store;
    on_progress_ = std::move(on_progress);
  }

 private:
  Status write_keys();
  Status write_key(std::string_view key, std::string_view value);
  Status add_key_record(const mvcc::KeyRecord& record);
  void note_limit(const mvcc::KeyRecord& record);
  void note_lease(const mvcc::KeyRecord& record);
  Status write_side(const bolt::EtcdState& state, Index applied);
  state::Provenance provenance(const bolt::EtcdState& state);
  Status add_record(storage::SegmentKind kind, std::string_view record);
  Status close_segment();
  Status remove_segments();
  Status write_log(const Identity& identity, uint64_t log_id);

  io::World world_;
  std::string dir_;
  std::string log_dir_;
  const bolt::Reader* from_;
  const Records* records_ = nullptr;
  std::map<std::string, std::string> limit_records_;
  const V2Records* v2_;  // null: none
  Report report_;
  std::optional<StoreId> in_place_;
  OnProgress on_progress_;
  std::optional<Origin> origin_;
  Ancestry parent_;
  int64_t revision_max_ = INT64_MAX;
  uint64_t hash_ = 0;  // of the data that all members of a cluster must have in common
  std::set<int64_t> leases_;
  std::map<std::string, mvcc::Position, std::less<>> dangling_;  // newest record of a key: its lease is not there
  std::set<mvcc::Position> detach_;                              // records to be written without their lease
  LimitList limits_;
  LimitList live_limits_;  // of keys that exist: etcd may have deleted or recreated some since
  mvcc::Position last_;
  std::unique_ptr<storage::SegmentWriter> segment_;
  std::vector<storage::SegmentInfo> segments_;
  uint64_t next_file_ = 1;
  std::string record_;  // scratch
};

}  // namespace fairlead::import
