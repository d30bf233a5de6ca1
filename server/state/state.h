// The replicated state machine: the keyspace, the v2 tree, users and roles, alarms, members, the cluster version, the
// feature level (the version of formats and protocols that all members support), the leader of each term, and the
// applied proposal IDs. It depends only on the committed entries.
// Only apply() modifies it. At startup and after a snapshot, load() creates a new State.
// It uses no clock or I/O and is not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "server/mvcc/copier.h"
#include "server/mvcc/keyspace.h"
#include "server/mvcc/request_cost.h"
#include "server/raft/types.h"
#include "server/state/alarm.h"
#include "server/state/auth.h"
#include "server/state/batch.h"
#include "server/state/caller.h"
#include "server/state/entry.h"
#include "server/state/feature_level.h"
#include "server/state/member_change.h"
#include "server/state/memory.h"
#include "server/state/replication.h"
#include "server/state/term_history.h"
#include "server/state/v2_tree.h"
#include "server/state/version.h"

namespace fairlead::state {

// The state that a checkpoint (a flush to disk) stores in its manifest file, in addition to the keyspace.
struct Metadata {
  Index applied;
  Term applied_term;
  std::string cluster;  // encode_cluster_config()
  uint32_t feature_level = kLevelFirst;
};

struct VersionChanged {
  VersionChange::Kind kind = VersionChange::Kind::kSet;
  std::string before;
};
struct FeatureLevelRaised {};
struct V2Applied {};         // the details are in Effects::v2
struct RevisionCopied {};    // with kUnfinished: Effects::result has the events of one revision of a batch
struct ReplicationApplied {  // a role change, or the end of a batch
  bool auth_changed = false;
  uint64_t v2_index_before = 0;
};

// The result of applying an entry. One object is reused for all entries. Its string_views point into the entry.
struct Effects {
  Envelope envelope;  // the entry's kind, proposer, request ID and payload; kind 0 is Raft's no-op
  Operation operation = kOpUnknown;
  bool repeated = false;     // the entry was skipped because the same proposal was already applied
  mvcc::ApplyResult result;  // only the status is valid unless the entry is a command
  // Holds the command that the keyspace executed, even if it failed, or another kind of change.
  std::variant<std::monostate, mvcc::Command, AuthChange, AlarmCommand, Member, MemberChange, VersionChanged,
               FeatureLevelRaised, V2Applied, RevisionCopied, ReplicationApplied>
      change;
  v2::Outcome v2;
  std::vector<mvcc::Position> missing;  // with kNeedsRecords, the revisions of the records to read from disk
  bool drop_records = false;            // with kNeedsRecords, the records fetched so far can be freed
  // The caller may set this function to limit the size of responses. It returns the limit for an entry, or nullopt if
  // no client is waiting for the response.
  std::function<std::optional<mvcc::ResponseLimit>(const Envelope&)> response_limit;

  bool is_command() const { return envelope.kind == kEntryCommand || envelope.kind == kEntryAs; }
};

class State {
 public:
  // `keyspace` is loaded from the same manifest.
  static Result<State> load(std::unique_ptr<mvcc::Keyspace> keyspace, const Metadata& metadata);
  // A checkpoint stores this together with the result of keyspace().freeze().
  Metadata metadata() const;
  // The hash is equal on members at the same applied index. Computing it visits every key.
  uint64_t hash() const;

  enum class Progress : uint8_t {
    kApplied,
    kNeedsRecords,  // nothing has changed: read Effects::missing from disk into `cold`, and call again
    kUnfinished,    // about `keys_max` keys have changed: call again with the same arguments
  };
  // `entry` is the one after applied(). `cold` holds the records (key versions) that were read from disk for it.
  Progress apply(const raft::Entry& entry, const mvcc::ColdRecords& cold, size_t keys_max, Effects& out);

  Index applied() const { return applied_; }
  Term applied_term() const { return applied_term_; }
  const mvcc::Keyspace& keyspace() const { return *keyspace_; }
  // Mutable access is only for changes that readers cannot observe: caching, the pace of compaction, and checkpoints.
  mvcc::Keyspace& keyspace() { return *keyspace_; }
  const v2::Tree& v2() const { return v2_; }
  const Auth& auth() const { return auth_; }
  const Alarms& alarms() const { return alarms_; }
  const ClusterVersion& cluster_version() const { return version_; }
  uint32_t feature_level() const { return feature_level_; }  // the formats that all members can read
  const MemberMemory& member_memory() const { return memory_; }
  const TermHistory& terms() const { return terms_; }
  const Replication& replication() const { return replication_; }
  const Provenance& provenance() const { return provenance_; }
  const Readers& readers() const { return readers_; }
  Result<Replication> replication_after(RoleChange change) const;
  bool has_no_data() const;  // It has no keys, leases or v2 nodes, and never had keys. Users do not count.
  bool has_v2_writes() const;
  uint64_t copied_metadata_hash() const;  // equal on a source and its standby at a consistent point

  const MemberMap& members() const { return cluster_.members; }
  // Returns the applied configuration. Raft may already be using the next one.
  const raft::Configuration& configuration() const { return cluster_.raft; }
  const std::vector<MemberId>& removed() const { return cluster_.removed; }  // sorted
  bool is_removed(MemberId id) const;
  const ChangeLog& change_log() const { return cluster_.changes; }
  // A joining member has only the other members' addresses until it receives a snapshot.
  bool joining() const { return cluster_.raft.voters.empty(); }

  // These check whether a release with the given version or feature level may serve this state.
  Status check_version(ApiLevel program) const;
  Status check_feature_level(uint32_t program, const std::string& data_dir) const;

  // These check reads against the current permissions. They return OK if authentication is disabled.
  Status check_read(const Caller& caller, std::string_view key, std::string_view range_end) const;
  Status check_txn(const Caller& caller, const mvcc::TxnRequest& request) const;
  Status check_admin(const Caller& caller) const;
  Result<const KeyRanges*> readable_keys(const Caller& caller) const;  // see Auth::readable_keys()
  Identity identity(const Caller& caller) const;

 private:
  struct RunningBatch {
    std::unique_ptr<std::string> joined;  // owns the bytes of a batch that came in fragments
    Batch batch;
    std::vector<mvcc::KeyRecord> records;
    std::span<const mvcc::KeyRecord> rest;
    MetadataChanges metadata;
    int64_t revision_before;
    mvcc::Copier copier;
  };

  bool is_repeated(const Envelope& envelope) const;
  Progress apply_proposal(const raft::Entry& entry, const mvcc::ColdRecords& cold, size_t keys_max, Effects& out);
  Progress apply_command(Index index, const mvcc::ColdRecords& cold, size_t keys_max, Effects& out);
  // A put with ignore_value writes the existing value again. This fails if those values are too large in total.
  Status check_rewrites(const mvcc::Command& command) const;
  void limit_reads(mvcc::Command& command, mvcc::ReadScope scope, const mvcc::ColdRecords& cold, Effects& out);
  void apply_purge(Index index, Effects& out);               // compacts at a new, empty revision to free tombstones
  void apply_memory(Index index, const Envelope& envelope);  // records a member's memory limit
  void apply_configuration(const raft::Entry& entry, Effects& out);
  void apply_members(Effects& out);
  void apply_attributes(Effects& out);
  void apply_auth(Index index, Effects& out);
  void apply_alarm(Index index, Effects& out);
  void apply_version(Index index, Effects& out);
  void apply_feature_level(Effects& out);
  void apply_v2(Index index, Effects& out);
  void apply_term(const raft::Entry& entry, const Envelope& envelope);
  Status check_fresh(const Caller& caller) const;  // rejects a JWT from another auth revision

  // apply_replication.cc
  void apply_role_change(Index index, Effects& out);
  void apply_first_timeline(Index index, Effects& out);
  void apply_quorum_recovery(Index index, Effects& out);
  void apply_readers(Index index, const Envelope& envelope);
  void store_provenance(mvcc::Copier& copier);
  Progress apply_batch(Index index, size_t keys_max, Effects& out);
  Status accept_batch(Index index, const BatchEntry& entry);
  bool copy_record(mvcc::Copier& copier, mvcc::SideKind kind, std::string_view id,
                   std::optional<std::string_view> payload);
  void finish_copy(mvcc::Copier& copier, const MetadataChanges& changes, Effects& out);

  Index applied_;
  Term applied_term_;
  std::unique_ptr<mvcc::Keyspace> keyspace_;  // keeps its address when the State is moved
  ClusterConfig cluster_;
  uint32_t feature_level_ = kLevelFirst;
  // Decoded from unversioned records that the keyspace stores beside the keys.
  Auth auth_;
  Alarms alarms_;
  ClusterVersion version_;
  TermHistory terms_;
  v2::Tree v2_;
  MemberMemory memory_;
  Replication replication_;
  Provenance provenance_;
  Readers readers_;
  std::unique_ptr<RunningBatch> running_batch_;
  mvcc::CompareScan compares_;  // how far a Txn's compares were evaluated before kNeedsRecords
};

// The payloads of entries that apply() reads ("var" is a varint; kEntryAs is a command with its caller's identity):
//   kEntryCommand  command
//   kEntryAs       u8 who (1 a user, 2 the cluster itself) | length, user | var auth revision | command
//   kEntryAuth     length, user | var auth revision | change (encode_auth_change)
EntryKind append_command_payload(std::string& out, const Caller& caller, const mvcc::Command& command);
std::string auth_payload(const Caller& caller, const AuthChange& change);

}  // namespace fairlead::state
