#include "server/import/etcd_member.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include "base/text.h"
#include "server/import/entries.h"
#include "server/import/etcd_wal.h"
#include "server/import/rewrite.h"
#include "server/import/v2_bucket.h"
#include "server/import/v2_replay.h"
#include "server/state/version.h"

namespace fairlead::import {
namespace {

constexpr uint64_t kAllEntries = std::numeric_limits<uint64_t>::max();
constexpr state::ApiLevel kOldest{3, 4};
constexpr state::ApiLevel kWithoutV2{3, 6};
constexpr std::string_view kBackupMember = "etcdctl-v2-backup";  // the only member in a backup made by etcd 3.5
constexpr std::string_view kSnapshotAdvice =
    "Start etcd on this directory again, run `etcdctl snapshot save FILE`, and restore the file into an empty "
    "directory: `fairleadctl snapshot restore FILE`. Such a snapshot does not include v2 keys";

using Commands = std::map<uint64_t, std::string>;  // for the v2 tree, by index of the log

std::string snap_dir(const TakeOverArgs& args) { return args.dir + "/member/snap"; }
std::string wal_dir(const TakeOverArgs& args) { return args.wal_dir.empty() ? args.dir + "/member/wal" : args.wal_dir; }

// Before 3.5 the database has no term, and only changes to v3 keys and users advance its index.
bool is_before_3_5(const bolt::EtcdState& state) { return state.term == 0; }

uint64_t progress_of(const bolt::EtcdState& state, const EtcdWal& wal) {
  return is_before_3_5(state) ? wal.last_index : state.consistent_index;
}

std::string fingerprint_of(const EtcdWal& wal) {
  return "term " + std::to_string(wal.term) + ", vote " + hex(wal.vote) + ", last index " +
         std::to_string(wal.last_index) + ", checksum " + hex(wal.checksum);
}

Status open_database(io::Disk& disk, const TakeOverArgs& args, EtcdMemberData& out) {
  ASSIGN_OR_RETURN(out.lock, disk.lock(database_path(args.dir)));
  ASSIGN_OR_RETURN(auto source, bolt::open_source(disk, database_path(args.dir)));
  ASSIGN_OR_RETURN(out.reader, bolt::Reader::open(source));
  ASSIGN_OR_RETURN(out.state, bolt::read_state(*out.reader));
  return {};
}

// The database's index ignores entries that do not modify it, so it may lag after a kill. This advances the state over
// such entries if they are committed. Before 3.5, the term and the members also come from the WAL.
Status catch_up(EtcdWal& wal, V2Replay& replay, bolt::EtcdState& state) {
  const bool old = is_before_3_5(state);
  auto entry = wal.entries.begin();
  for (; entry != wal.entries.end() && replay.is_complete(); ++entry) {
    const bool passes = V2Cluster::is_changed_by(*entry) ? old : entry->empty || entry->v2 || only_reads(*entry);
    if (!passes || entry->index > wal.commit || entry->index != state.consistent_index + 1) break;
    replay.apply(*entry);
    state.consistent_index = entry->index;
    state.term = entry->term;
  }
  wal.entries.erase(wal.entries.begin(), entry);
  if (!old) return {};
  if (!replay.is_complete() || state.consistent_index == 0)
    return failed_precondition("cannot determine the applied index from the database or the WAL. " +
                               std::string(kSnapshotAdvice));
  state.term = replay.store().entry_term;
  replay.store().cluster.export_to(state);
  if (state::parse_level(state.cluster_version).value_or(kOldest) < kOldest)
    return failed_precondition("the data directory was written by etcd before 3.4. " + std::string(kSnapshotAdvice));
  return {};
}

// The configuration in `meta` does not determine membership, because etcdutl's restore keeps that of the source
// cluster.
Result<Identity> same_identity(const bolt::EtcdState& state, const EtcdWal& wal) {
  Identity out;
  out.cluster = ClusterId{wal.cluster};
  out.member = MemberId{wal.member};
  out.applied = Index{state.consistent_index};
  out.applied_term = Term{state.term};
  out.term = Term{std::max(wal.term, state.term)};
  out.vote = out.term.value == wal.term ? MemberId{wal.vote} : MemberId();
  for (const bolt::EtcdMember& m : state.members) {
    state::Member member;
    member.id = MemberId{m.id};
    member.name = m.name;
    member.peer_urls = m.peer_urls;
    std::sort(member.peer_urls.begin(), member.peer_urls.end());
    member.client_urls = m.client_urls;
    member.is_learner = m.learner;
    out.members.emplace(member.id, member);
    (m.learner ? out.config.learners : out.config.voters).push_back(member.id);
  }
  for (uint64_t id : state.removed) out.removed.push_back(MemberId{id});
  std::sort(out.config.voters.begin(), out.config.voters.end());
  std::sort(out.config.learners.begin(), out.config.learners.end());
  std::sort(out.removed.begin(), out.removed.end());
  if (out.applied.value == 0)
    return failed_precondition("the database does not record its applied index and term. " +
                               std::string(kSnapshotAdvice));
  if (!out.members.contains(out.member))
    return failed_precondition(
        "the member that owns the WAL is not in the database: it was removed from the cluster. "
        "To use this machine again, add it as a new member with an empty data directory");
  if (out.config.voters.empty()) return data_loss("the database lists no voting member");
  return out;
}

bool is_backup(const bolt::EtcdState& state, const EtcdWal& wal) {
  return state.members.size() == 1 && state.members[0].name == kBackupMember && state.members[0].id != wal.member;
}

// No other member has this log, so all its terms can be reset to 1. Changes of the old membership no longer apply.
Identity backup_identity(const io::World& world, const bolt::EtcdState& state, EtcdWal& wal) {
  Identity out = lone_identity(*world.random);
  out.applied = Index{std::max<uint64_t>(state.consistent_index, 1)};
  for (WalEntry& entry : wal.entries) {
    if (entry.type != 0) {
      entry.empty = true;
      entry.type = 0;
    }
    entry.term = out.term.value;
  }
  return out;
}

Status cannot_import(const Status& why) {
  return {why.code(), "the v2 store cannot be imported: " + std::string(why.message()) +
                          ". If other members are already serving, remove this member and add it again. Otherwise "
                          "start etcd with --snapshot-count=1, shut it down gracefully, and retry. To skip the v2 "
                          "store, start all members with --fairlead-drop-v2-keys"};
}

// Adds advice to an error about the v2 store: cannot_import or cannot_back_up.
using AddAdvice = Status (*)(const Status& why);

Status cannot_back_up(const Status& why) {
  return {why.code(), "the v2 store cannot be backed up: " + std::string(why.message()) +
                          ". Back up another member, or start etcd once more with --snapshot-count=1 and try again"};
}

bool keeps_v2(const std::string& cluster_version) {
  return state::parse_level(cluster_version).value_or(kOldest) < kWithoutV2;
}

// etcd 3.5 loads its members from the v2 store, so its `members` bucket can be wrong without any symptom: it may lack
// promotions (fixed in 3.5.20) or keep removed members (3.5.26). Later versions inherit that bucket.
void correct_members(const V2Replay& replay, const EtcdWal& wal, bolt::EtcdState& state) {
  if (is_before_3_5(state)) return;
  bolt::EtcdState v2;
  replay.store().cluster.export_to(v2);
  if (state.storage_version.empty() && keeps_v2(state.cluster_version) && replay.is_complete() && !v2.members.empty()) {
    state.members = std::move(v2.members);
    state.removed = std::move(v2.removed);
    return;
  }
  // A voter never becomes a learner again, so even an outdated Raft configuration proves a promotion.
  for (bolt::EtcdMember& member : state.members)
    if (std::ranges::find(state.voters, member.id) != state.voters.end()) member.learner = false;
  // The Raft configuration is in the database after a change, and in the WAL after a restore. A member that is in
  // neither was removed.
  std::set<uint64_t> in_raft(wal.snapshot_members.begin(), wal.snapshot_members.end());
  if (!in_raft.contains(wal.member) || state.voters.empty()) return;
  in_raft.insert(state.voters.begin(), state.voters.end());
  in_raft.insert(state.learners.begin(), state.learners.end());
  std::erase_if(state.members, [&](const bolt::EtcdMember& member) { return !in_raft.contains(member.id); });
}

// etcd records a leader's snapshot in its log before it replaces its database, and finishes that at its next start.
Status check_snapshot_installed(const bolt::EtcdState& state, const EtcdWal& wal) {
  if (wal.snapshot_index <= std::max(state.consistent_index, wal.last_index)) return {};
  return failed_precondition("etcd was stopped while installing a snapshot: its WAL is at index " +
                             std::to_string(wal.snapshot_index) + " and its database at " +
                             std::to_string(state.consistent_index) +
                             ". Start etcd once more, write a key, stop it, and try again");
}

// For a multi-member cluster, converts the unapplied entries into commands for the v2 tree.
Result<Commands> commands_of(const EtcdWal& wal, const bolt::EtcdState& state, V2Replay& replay,
                             AddAdvice with_advice) {
  const bool used = replay.store().is_used();  // if not, the tree and its index are left out
  bool alarm = !state.alarms.empty();          // An alarm blocks v2 writes in Fairlead, but not in etcd.
  Commands out;
  for (const WalEntry& entry : wal.entries) {
    V2Replay::Step step = replay.apply(entry);
    alarm |= entry.type == 0 && entry.request == kAlarmRequest && !only_reads(entry);
    if (step.command.empty() ? used && !step.exact : !used || !step.exact || alarm)
      return with_advice(failed_precondition("entry " + std::to_string(entry.index) + " (" + wal_entry_name(entry) +
                                             ") of the WAL is not in the database yet"));
    if (!step.command.empty()) out[entry.index] = std::move(step.command);
  }
  return out;
}

Result<std::optional<V2Records>> take_tree(V2Replay& replay) {
  if (!replay.store().is_used()) return std::optional<V2Records>();
  ASSIGN_OR_RETURN(V2Records * records, replay.records());
  return std::optional(std::move(*records));
}

// A single member will commit its entire log, so its tree may be ahead of the database.
Result<Commands> import_store(const EtcdWal& wal, V2Replay& replay, AddAdvice with_advice, EtcdMemberData& out) {
  const bool alone =
      out.identity.members.size() == 1 && std::ranges::all_of(wal.entries, [](const auto& e) { return e.type == 0; });
  if (alone || wal.entries.empty()) {
    for (const WalEntry& entry : wal.entries) replay.apply(entry);
    if (const Status check_exact = replay.check_exact(); !check_exact.is_ok()) return with_advice(check_exact);
    ASSIGN_OR_RETURN(out.v2, take_tree(replay));
    return Commands();
  }
  if (replay.store().is_used()) {
    ASSIGN_OR_RETURN(const V2Records* records, replay.records());
    ASSIGN_OR_RETURN(out.v2, V2Records::copy_of(records->table()));
  }
  ASSIGN_OR_RETURN(Commands commands, commands_of(wal, out.state, replay, with_advice));
  if (const Status check_exact = replay.check_exact(); !check_exact.is_ok()) return with_advice(check_exact);
  return commands;
}

// Since 3.6 a .snap file holds only the members. Whether data from 3.5 remains depends on the age of the last file.
void skip_store(const io::World& world, const EtcdWal& wal, V2Replay& replay) {
  for (const WalEntry& entry : wal.entries) replay.apply(entry);
  if (replay.store().is_used())
    world.log->warn("skipped etcd's v2 store, which clusters of version 3.6 or later no longer maintain", {});
}

// Missing entries may have written keys, also if no other did. etcd 3.5 itself does not start on a purged log without
// its .snap file. A log that still has its first file may begin at a restored snapshot, which had no v2 keys.
Status check_gap(const io::World& world, const TakeOverArgs& args, const V2Replay& replay) {
  if (replay.is_complete()) return {};
  ASSIGN_OR_RETURN(const std::vector<std::string> names, world.disk->list(wal_dir(args)));
  if (std::ranges::none_of(names, [](const std::string& name) { return name.starts_with("0000000000000000-"); }))
    return replay.gap();
  world.log->warn("skipped importing v2 keys, if any: their history has a gap", {{"error", replay.gap().message()}});
  return {};
}

// If etcdutl restored a Fairlead snapshot, the v2 tree is in the database, where etcd ignores it.
Result<Commands> import_v2(const io::World& world, const TakeOverArgs& args, const EtcdWal& wal, V2Replay& replay,
                           AddAdvice with_advice, EtcdMemberData& out) {
  Commands commands;
  if (!keeps_v2(out.state.cluster_version)) {
    skip_store(world, wal, replay);
  } else {
    ASSIGN_OR_RETURN(commands, import_store(wal, replay, with_advice, out));
    if (const Status gap = check_gap(world, args, replay); !gap.is_ok()) return with_advice(gap);
  }
  if (!out.v2) {
    ASSIGN_OR_RETURN(out.v2, read_v2_bucket(*out.reader, out.state));
  } else if (out.reader->has(bolt::kV2Bucket)) {
    world.log->warn("importing etcd's v2 store; ignoring older v2 keys left by a restored Fairlead snapshot", {});
  }
  return commands;
}

void drop_v2(const io::World& world, const EtcdWal& wal, V2Replay& replay, const bolt::Reader& database) {
  for (const WalEntry& entry : wal.entries) replay.apply(entry);
  if (replay.store().is_used() || database.has(bolt::kV2Bucket))
    world.log->warn("skipped importing v2 keys because of --fairlead-drop-v2-keys; they remain in etcd's files", {});
}

// Converts the unapplied entries for Fairlead's log, from which they are applied once committed.
Status convert_rest(const EtcdWal& wal, const Commands& commands, int64_t lease_ttl_min, Identity& identity) {
  EntryConverter converter(identity.members, identity.removed, lease_ttl_min);
  for (const WalEntry& entry : wal.entries) {
    const Index expected = identity.applied + identity.rest.size() + 1;
    if (entry.index != expected.value)
      return data_loss("entry " + std::to_string(expected.value) + " is neither in the database nor in the log");
    const auto command = commands.find(entry.index);
    Result<raft::Entry> converted =
        command == commands.end() ? converter.convert(entry) : v2_command_entry(entry, command->second);
    RETURN_IF_ERROR(converted.status());
    identity.rest.push_back(*std::move(converted));
  }
  if (!identity.rest.empty() && identity.rest.back().term > identity.term) {
    identity.term = identity.rest.back().term;
    identity.vote = MemberId();
  }
  return {};
}

}  // namespace

Result<EtcdMemberData> read_etcd_member(const io::World& world, const TakeOverArgs& args, bool as_backup) {
  EtcdMemberData out;
  RETURN_IF_ERROR(open_database(*world.disk, args, out));
  RETURN_IF_ERROR(check_versions(out.state));
  const uint64_t applied = out.state.consistent_index;
  ASSIGN_OR_RETURN(V2Replay replay, V2Replay::open(world, snap_dir(args), applied, !is_before_3_5(out.state)));
  const auto apply = [&](const WalEntry& entry) { replay.apply(entry); };
  ASSIGN_OR_RETURN(EtcdWal wal, read_wal(*world.disk, wal_dir(args), applied, apply));
  replay.expect(applied);
  out.progress = progress_of(out.state, wal);
  out.wal_fingerprint = fingerprint_of(wal);
  RETURN_IF_ERROR(catch_up(wal, replay, out.state));
  const AddAdvice with_advice = as_backup ? cannot_back_up : cannot_import;
  as_backup = as_backup || is_backup(out.state, wal);
  if (!as_backup) RETURN_IF_ERROR(check_snapshot_installed(out.state, wal));
  if (!as_backup) correct_members(replay, wal, out.state);
  Commands commands;
  // A backup always has one member, but the membership changes in its log still consume v2 indexes.
  if (as_backup)
    for (const WalEntry& entry : wal.entries) replay.apply(entry);
  ASSIGN_OR_RETURN(out.identity, as_backup ? backup_identity(world, out.state, wal) : same_identity(out.state, wal));
  if (args.drop_v2_keys) {
    drop_v2(world, wal, replay, *out.reader);
  } else {
    ASSIGN_OR_RETURN(commands, import_v2(world, args, wal, replay, with_advice, out));
  }
  RETURN_IF_ERROR(convert_rest(wal, commands, args.lease_ttl_min, out.identity));
  return out;
}

Result<std::optional<V2Records>> read_etcd_tree(const io::World& world, const TakeOverArgs& args) {
  ASSIGN_OR_RETURN(V2Replay replay, V2Replay::open(world, snap_dir(args), kAllEntries, /*by_3_5=*/false));
  const auto apply = [&](const WalEntry& entry) { replay.apply(entry); };
  RETURN_IF_ERROR(read_wal(*world.disk, wal_dir(args), kAllEntries, apply).status());
  if (!keeps_v2(replay.store().cluster.version()))
    return failed_precondition(
        "etcd 3.6 and later have no v2 store, so this backup would be empty. Run `fairleadctl snapshot save FILE`, or "
        "stop etcd and add --with-v3");
  if (const Status check_exact = replay.check_exact(); !check_exact.is_ok()) return cannot_back_up(check_exact);
  if (const Status gap = check_gap(world, args, replay); !gap.is_ok()) return cannot_back_up(gap);
  return take_tree(replay);
}

Result<uint64_t> etcd_progress(io::Disk& disk, const TakeOverArgs& args) {
  EtcdMemberData data;
  RETURN_IF_ERROR(open_database(disk, args, data));
  if (!is_before_3_5(data.state)) return data.state.consistent_index;
  ASSIGN_OR_RETURN(const EtcdWal wal, read_wal(disk, wal_dir(args), kAllEntries));
  return progress_of(data.state, wal);
}

Result<std::string> wal_fingerprint(io::Disk& disk, const TakeOverArgs& args) {
  ASSIGN_OR_RETURN(const EtcdWal wal, read_wal(disk, wal_dir(args), kAllEntries));
  return fingerprint_of(wal);
}

}  // namespace fairlead::import
