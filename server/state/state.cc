#include "server/state/state.h"

#include <algorithm>
#include <optional>

#include "base/crc32c.h"
#include "server/mvcc/errors.h"

namespace fairlead::state {

Result<State> State::load(std::unique_ptr<mvcc::Keyspace> keyspace, const Metadata& metadata) {
  State state;
  state.applied_ = metadata.applied;
  state.applied_term_ = metadata.applied_term;
  state.feature_level_ = metadata.feature_level;
  ASSIGN_OR_RETURN(state.cluster_, decode_cluster_config(metadata.cluster));
  const mvcc::SideTable& records = keyspace->side();
  RETURN_IF_ERROR(state.auth_.load(records));
  state.alarms_.load(records);
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kVersionRecordId)) {
    ASSIGN_OR_RETURN(state.version_, decode_cluster_version(*record));
  }
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kTermsRecordId))
    RETURN_IF_ERROR(state.terms_.load(*record));
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kMemoryRecordId))
    RETURN_IF_ERROR(state.memory_.load(*record));
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kReplicationRecordId)) {
    ASSIGN_OR_RETURN(state.replication_, decode_replication(*record));
  }
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kAncestryRecordId)) {
    ASSIGN_OR_RETURN(state.provenance_, decode_provenance(*record));
  }
  if (const std::string* record = records.find(mvcc::SideKind::kNode, kReadersRecordId)) {
    ASSIGN_OR_RETURN(state.readers_, decode_readers(*record));
  }
  RETURN_IF_ERROR(state.v2_.load(*keyspace));
  state.keyspace_ = std::move(keyspace);
  return state;
}

Metadata State::metadata() const {
  return {applied_, applied_term_,
          encode_cluster_config(cluster_.raft, cluster_.members, cluster_.removed, cluster_.changes, cluster_.requests),
          feature_level_};
}

uint64_t State::hash() const {
  return keyspace_->state_hash() * 0x9E3779B97F4A7C15ull ^ crc32c(metadata().cluster) ^ v2_.hash();
}

bool State::is_removed(MemberId id) const { return std::binary_search(removed().begin(), removed().end(), id); }

// As in etcd, a server that is older than the cluster version must not serve the data.
Status State::check_version(ApiLevel program) const {
  std::optional<ApiLevel> level = version_.level();
  if (!level || *level <= program) return {};
  return failed_precondition("invalid downgrade; server version is lower than determined cluster version: this is " +
                             to_short(program) + ", the cluster runs at " + to_short(*level));
}

Status State::check_feature_level(uint32_t program, const std::string& data_dir) const {
  if (feature_level_ <= program) return {};
  return failed_precondition("the data directory " + data_dir + " is at feature level " +
                             std::to_string(feature_level_) +
                             " (its format version), but this release supports levels "
                             "up to " +
                             std::to_string(program) + ": run the newer release that last used it");
}

// An identity from an earlier auth revision is accepted if it would still be issued. Current permissions always apply.
Identity State::identity(const Caller& caller) const {
  bool renewable = caller.kind == Caller::Kind::kSimpleToken || caller.kind == Caller::Kind::kCertificate;
  uint64_t revision = caller.auth_revision;
  if (renewable && revision < auth_.revision() && auth_.credentials_stand(caller.user, revision))
    revision = auth_.revision();
  return {caller.user, revision};
}

Status State::check_fresh(const Caller& caller) const {
  // A token signed at another auth revision refers to different permissions.
  if (caller.kind == Caller::Kind::kJwt && caller.auth_revision != auth_.revision())
    return mvcc::err_auth_old_revision();
  return {};
}

Status State::check_read(const Caller& caller, std::string_view key, std::string_view range_end) const {
  if (!auth_.enabled() || caller.kind == Caller::Kind::kCluster) return {};
  RETURN_IF_ERROR(check_fresh(caller));
  return auth_.check_read(identity(caller), key, range_end);
}

Result<const KeyRanges*> State::readable_keys(const Caller& caller) const {
  RETURN_IF_ERROR(check_fresh(caller));
  return auth_.readable_keys(caller.user);
}

Status State::check_txn(const Caller& caller, const mvcc::TxnRequest& request) const {
  if (!auth_.enabled() || caller.kind == Caller::Kind::kCluster) return {};
  RETURN_IF_ERROR(check_fresh(caller));
  return auth_.check(identity(caller), request, *keyspace_);
}

Status State::check_admin(const Caller& caller) const {
  if (!auth_.enabled() || caller.kind == Caller::Kind::kCluster) return {};
  return auth_.check_admin({caller.user, caller.auth_revision});
}

}  // namespace fairlead::state
