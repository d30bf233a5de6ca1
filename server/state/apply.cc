// Applies each kind of entry to the State. Entries are validated before they are committed, so a malformed one is a
// bug.

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "base/codec.h"
#include "base/failpoint.h"
#include "base/planted.h"
#include "server/mvcc/first_key.h"
#include "server/mvcc/index_reader.h"
#include "server/state/prefetch.h"
#include "server/state/state.h"

namespace fairlead::state {
namespace {

enum Who : uint8_t { kUser = 1, kCluster = 2 };

void put_caller(std::string& out, const Caller& caller) {
  put_lengthed(out, caller.user);
  put_varint(out, caller.auth_revision);
}

Identity read_caller(Reader& in) {
  Identity identity;
  identity.user = in.lengthed();
  identity.auth_revision = in.varint();
  return identity;
}

Envelope envelope_of(std::string_view data) {
  Result<Envelope> envelope = decode_envelope(data);
  CHECK(envelope.is_ok(), "a committed entry is malformed");
  return *envelope;
}

}  // namespace

EntryKind append_command_payload(std::string& out, const Caller& caller, const mvcc::Command& command) {
  if (!caller.anonymous()) {
    put_fixed<uint8_t>(out, caller.kind == Caller::Kind::kCluster ? kCluster : kUser);
    put_caller(out, caller);
  }
  mvcc::append_command(out, command);
  return caller.anonymous() ? kEntryCommand : kEntryAs;
}

void prefetch_keys(const mvcc::Keyspace& keyspace, const raft::Entries& entries, size_t from) {
  std::array<std::string_view, kPrefetchEntries> keys;
  size_t count = 0;
  for (size_t i = from; i < std::min(entries.size(), from + keys.size()); ++i) {
    const bool has_caller = is_of_kind(kEntryAs, entries[i]);
    if (!has_caller && !is_of_kind(kEntryCommand, entries[i])) continue;
    Reader in(envelope_of(entries[i].data.view()).payload);
    if (has_caller) {
      (void)in.fixed<uint8_t>();
      (void)read_caller(in);
    }
    keys[count++] = mvcc::first_key(in.rest());
  }
  if (count > 1) mvcc::IndexReader(keyspace).prefetch(std::span(keys).first(count));
}

std::string auth_payload(const Caller& caller, const AuthChange& change) {
  std::string payload;
  put_caller(payload, caller);
  return payload + encode_auth_change(change);
}

State::Progress State::apply(const raft::Entry& entry, const mvcc::ColdRecords& cold, size_t keys_max, Effects& out) {
  CHECK(entry.index == applied_ + 1, "entries must be applied once and in order");
  out.operation = kOpUnknown;
  out.repeated = false;
  out.change = std::monostate();
  out.result.status = Status();
  if (entry.type == raft::EntryType::kEmpty) {
    out.envelope = {};
  } else if (entry.type == raft::EntryType::kConfig) {
    FAILPOINT(beforeApplyOneConfChange);
    apply_configuration(entry, out);
  } else {
    FAILPOINT(beforeApplyOneEntryNormal);
    out.envelope = envelope_of(entry.data.view());
    // Changes of the members do not go through proposals: the leader checks each before it appends it.
    if (out.envelope.kind == kEntryMembers)
      apply_members(out);
    else if (Progress progress = apply_proposal(entry, cold, keys_max, out); progress != Progress::kApplied)
      return progress;
  }
  applied_ = entry.index;
  applied_term_ = entry.term;
  return Progress::kApplied;
}

// The log may contain a proposal more than once (requests.h). All proposals of a removed member are treated as
// duplicates, because its applied request IDs are no longer stored.
bool State::is_repeated(const Envelope& envelope) const {
  if (PLANTED(kRepeatedProposal)) return false;
  if (cluster_.requests.knows(envelope.proposer)) return !cluster_.requests.fresh(envelope.proposer, envelope.request);
  return is_removed(envelope.proposer);
}

State::Progress State::apply_proposal(const raft::Entry& entry, const mvcc::ColdRecords& cold, size_t keys_max,
                                      Effects& out) {
  out.operation = operation_of(out.envelope.kind, out.envelope.payload);
  out.repeated = is_repeated(out.envelope);
  if (out.repeated) return Progress::kApplied;
  switch (out.envelope.kind) {
    case kEntryCommand:
    case kEntryAs:
      if (Progress progress = apply_command(entry.index, cold, keys_max, out); progress != Progress::kApplied)
        return progress;
      break;
    case kEntryAuth:
      apply_auth(entry.index, out);
      break;
    case kEntryAlarm:
      apply_alarm(entry.index, out);
      break;
    case kEntryAttributes:
      apply_attributes(out);
      break;
    case kEntryVersion:
      apply_version(entry.index, out);
      break;
    case kEntryFeatureLevel:
      apply_feature_level(out);
      break;
    case kEntryTerm:
      apply_term(entry, out.envelope);
      break;
    case kEntryV2:
      apply_v2(entry.index, out);
      break;
    case kEntryMemory:
      apply_memory(entry.index, out.envelope);
      break;
    case kEntryPurge:
      apply_purge(entry.index, out);
      break;
    case kEntryRole:
    case kEntryAncestryRole:
      apply_role_change(entry.index, out);
      break;
    case kEntryTimeline:
      apply_first_timeline(entry.index, out);
      break;
    case kEntryRecovery:
      apply_quorum_recovery(entry.index, out);
      break;
    case kEntryReaders:
      apply_readers(entry.index, out.envelope);
      break;
    case kEntryBatch:
      if (apply_batch(entry.index, keys_max, out) != Progress::kApplied) return Progress::kUnfinished;
      break;
    case kEntryProbe:
      break;
    default:
      CHECK(false, "a committed entry has an unknown type: it was written by a newer release; run that release");
  }
  cluster_.requests.note(out.envelope.proposer, out.envelope.request);
  return Progress::kApplied;
}

State::Progress State::apply_command(Index index, const mvcc::ColdRecords& cold, size_t keys_max, Effects& out) {
  Reader in(out.envelope.payload);
  uint8_t who = kUser;
  Identity user;
  if (out.envelope.kind == kEntryAs) {
    who = in.fixed<uint8_t>();
    user = read_caller(in);
    CHECK(in.ok() && (who == kUser || who == kCluster), "a committed authenticated command is malformed");
  }
  Result<mvcc::Command> command = mvcc::decode_command(in.rest());
  CHECK(command.is_ok(), "a committed command is malformed");
  out.operation = static_cast<Operation>(command->index());
  if (!keyspace_->applying()) {
    Status refused = alarms_.refuses(*command, corrupt_cluster(alarms_, members(), feature_level_));
    if (!replication_.primary() && !PLANTED(kRoleNotCheckedAtApply)) refused = replication_.rejection();
    if (refused.is_ok() && who == kUser && auth_.enabled() && !PLANTED(kRightsIgnored))
      refused = auth_.check(user, *command, *keyspace_);
    const mvcc::ReadScope scope = mvcc::read_scope(*command);
    if (refused.is_ok() && scope == mvcc::ReadScope::kManyKeys) refused = check_rewrites(*command);
    if (!refused.is_ok()) {
      out.result = {};
      out.result.status = std::move(refused);
      out.result.revision = keyspace_->revision();
      return Progress::kApplied;
    }
    out.result.response_omitted = out.drop_records = false;
    if (scope != mvcc::ReadScope::kNothing) limit_reads(*command, scope, cold, out);
    if (!out.drop_records) out.missing = keyspace_->needs(*command, cold);
    if (!out.missing.empty()) return Progress::kNeedsRecords;
    if (scope == mvcc::ReadScope::kManyKeys) compares_ = {};
  } else if (out.result.response_omitted) {
    mvcc::omit_response(*command);
  }
  if (out.operation == kOpCompaction) FAILPOINT(compactBeforeCommitScheduledCompact);
  if (!keyspace_->apply_some(*command, index, cold, keys_max, out.result)) return Progress::kUnfinished;
  if (out.operation == kOpCompaction) FAILPOINT(compactAfterCommitScheduledCompact);
  out.change.emplace<mvcc::Command>(*std::move(command));
  return Progress::kApplied;
}

// A put with ignore_value is a few bytes in the log, and writes a full value. No memory is published below
// kLevelMemory, so nothing is refused there.
Status State::check_rewrites(const mvcc::Command& command) const {
  constexpr uint64_t kMemoryShare = 32;  // part of the log's format
  const auto* txn = std::get_if<mvcc::TxnRequest>(&command);
  const uint64_t bytes_max = memory_.of(memory_.smallest_voter(members())) / kMemoryShare;
  if (!txn || mvcc::rewritten_bytes(*keyspace_, *txn) <= bytes_max) return {};
  return invalid_argument("fairlead: the puts with ignore_value would rewrite more than " + std::to_string(bytes_max) +
                          " bytes, which is too much for the memory of the smallest member; split the transaction");
}

// Rewrites the command so that it loads no more than this member can hold. Its effect stays the same.
void State::limit_reads(mvcc::Command& command, mvcc::ReadScope scope, const mvcc::ColdRecords& cold, Effects& out) {
  const bool many = scope == mvcc::ReadScope::kManyKeys;
  auto* txn = std::get_if<mvcc::TxnRequest>(&command);
  if (txn && many) {
    out.missing = compares_.resolve(*keyspace_, *txn, cold);
    out.drop_records = !out.missing.empty();
    if (out.drop_records) return;
  }
  if (!out.response_limit) return;
  const std::optional<mvcc::ResponseLimit> limit = out.response_limit(out.envelope);
  if (limit && !many) return;
  if (limit) {
    mvcc::TxnRequest single;
    if (!txn) single.success.push_back({std::get<mvcc::DeleteRangeRequest>(command)});
    if (mvcc::response_bytes(*keyspace_, txn ? *txn : single, cold, *limit)) return;
  }
  out.result.response_omitted = true;
  mvcc::omit_response(command);
}

// A compaction keeps the tombstones of its own revision for watchers, and under NOSPACE no put can add a later one.
void State::apply_purge(Index index, Effects& out) {
  const auto revision = Reader(out.envelope.payload).fixed<int64_t>();
  if (!replication_.primary()) return;
  if (revision != keyspace_->revision() || revision != keyspace_->compact_revision()) return;
  keyspace_->skip_revision();
  keyspace_->apply(out.change.emplace<mvcc::Command>(mvcc::CompactRequest{keyspace_->revision()}), index, {},
                   out.result);
}

void State::apply_memory(Index index, const Envelope& envelope) {
  Reader in(envelope.payload);
  const auto bytes = in.fixed<uint64_t>();
  CHECK(in.ok(), "a committed entry with a member's memory limit is malformed");
  memory_.set(envelope.proposer, bytes, members());
  keyspace_->side().set(mvcc::SideKind::kNode, kMemoryRecordId, memory_.encode(), {index.value, 0});
}

void State::apply_configuration(const raft::Entry& entry, Effects& out) {
  Result<raft::ConfigEntry> config = raft::ConfigEntry::decode(entry.data);
  CHECK(config.is_ok(), "a committed configuration is malformed");
  out.envelope = envelope_of(config->context.view());
  CHECK(out.envelope.kind == kEntryMembers, "a configuration entry must contain a membership change");
  apply_members(out);
  out.envelope.payload = {};  // a view of `config`
  CHECK(config->config == configuration_of(members()), "the Raft configuration differs from the member list");
}

void State::apply_members(Effects& out) {
  Result<MemberChange> change = decode_change(out.envelope.payload);
  CHECK(change.is_ok(), "a committed member change is malformed");
  CHECK(check_change(members(), removed(), *change, SIZE_MAX).is_ok(), "a committed membership change is invalid");
  apply_change({cluster_.members, cluster_.removed, cluster_.changes}, *change);
  cluster_.raft = configuration_of(members());
  for (MemberId id : removed()) cluster_.requests.forget(id);
  out.change = *std::move(change);
}

// Member attributes are replicated, so that every peer can detect a member that returns with an empty disk.
void State::apply_attributes(Effects& out) {
  Result<Member> member = decode_member(out.envelope.payload);
  CHECK(member.is_ok(), "a committed member record is malformed");
  auto it = cluster_.members.find(member->id);
  if (it == cluster_.members.end()) return;  // removed meanwhile
  it->second.name = member->name;
  it->second.client_urls = member->client_urls;
  it->second.store = member->store;
  it->second.incarnation = member->incarnation;
  out.change = it->second;
}

void State::apply_auth(Index index, Effects& out) {
  Reader in(out.envelope.payload);
  const Identity user = read_caller(in);
  Result<AuthChange> change = decode_auth_change(in.rest());
  CHECK(in.ok() && change.is_ok(), "a committed change of users and roles is malformed");
  if (change->kind != AuthChange::Kind::kToken) out.result.status = replication_.check_primary();
  if (out.result.status.is_ok()) out.result.status = auth_.apply(user, *change, index, keyspace_->side());
  if (out.result.status.is_ok()) out.change = *std::move(change);
}

void State::apply_alarm(Index index, Effects& out) {
  Result<AlarmCommand> command = decode_alarm(out.envelope.payload);
  CHECK(command.is_ok(), "a committed alarm is malformed");
  if (alarms_.apply(*command, keyspace_->side(), {index.value, 0})) out.change = *command;
}

void State::apply_version(Index index, Effects& out) {
  Result<VersionChange> change = decode_version_change(out.envelope.payload);
  CHECK(change.is_ok(), "a committed change of the cluster's version is malformed");
  out.change = VersionChanged{change->kind, version_.version};
  apply_version_change(*change, version_);
  keyspace_->side().set(mvcc::SideKind::kNode, kVersionRecordId, encode_cluster_version(version_), {index.value, 0});
}

void State::apply_feature_level(Effects& out) {
  std::optional<uint32_t> level = decode_feature_level(out.envelope.payload);
  CHECK(level, "a committed entry that raises the cluster's format and protocol version (feature level) is malformed");
  if (*level <= feature_level_) return;
  feature_level_ = *level;
  out.change = FeatureLevelRaised();
}

// Under NOSPACE a TTL can still be refreshed, as a lease can be kept alive.
void State::apply_v2(Index index, Effects& out) {
  const std::optional<v2::Command> command = v2::decode_command(out.envelope.payload);
  CHECK(command, "a committed v2 command is malformed");
  const bool adds = command->method == v2::Method::kPost ||
                    (command->method == v2::Method::kPut && (!command->refresh || command->prev_exist == false));
  if (!replication_.primary() && command->method != v2::Method::kHash) {
    out.result.status = replication_.rejection();
  } else if (corrupt_cluster(alarms_, members(), feature_level_)) {
    out.result.status = err_corrupt();
  } else if (adds && alarms_.any(AlarmType::kNoSpace)) {
    out.result.status = err_no_space();
  } else {
    v2_.apply(*command, index, out.v2);
    out.change = V2Applied();
  }
}

void State::apply_term(const raft::Entry& entry, const Envelope& envelope) {
  Reader in(envelope.payload);
  auto start = in.fixed<uint64_t>();
  CHECK(in.ok(), "a committed entry that records which member leads a Raft term is malformed");
  if (!terms_.add({entry.term, entry.index, envelope.proposer, start})) return;
  keyspace_->side().set(mvcc::SideKind::kNode, kTermsRecordId, terms_.encode(), {entry.index.value, 0});
}

}  // namespace fairlead::state
