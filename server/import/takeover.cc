#include "server/import/takeover.h"

#include <algorithm>

#include "server/bolt/etcd.h"
#include "server/import/directory.h"
#include "server/import/entries.h"
#include "server/import/etcd_wal.h"
#include "server/import/v2_keys.h"
#include "server/state/version.h"
#include "server/storage/log_format.h"

namespace fairlead::import {
namespace {

constexpr std::string_view kMark = "import.tmp";
constexpr std::string_view kImported = "imported-etcd-index-";  // an empty file; the applied index of etcd follows
constexpr std::string_view kWayBySnapshot =
    "Start that etcd on its directory once more, take `etcdctl snapshot save FILE`, and restore the file into an empty "
    "directory: `fairleadctl snapshot restore FILE`";

// The bucket `members` is the truth, as for etcd's own start. The configuration in `meta` is not asked: etcdutl's
// restore leaves the one of the cluster that the snapshot was taken of.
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
  if (out.applied.value == 0 || out.applied_term.value == 0)
    return failed_precondition("the database does not say where it stands in the log: it is of etcd before 3.5. " +
                               std::string(kWayBySnapshot));
  if (!out.members.contains(out.member))
    return failed_precondition("the database does not know the member that its log belongs to: it was removed. " +
                               std::string(kWayBySnapshot));
  if (out.config.voters.empty()) return data_loss("the database knows no voting member");
  return out;
}

// What the database does not hold comes into our log, where it is applied once it is committed.
Result<std::vector<raft::Entry>> rest_of(const EtcdWal& wal, const Identity& identity, int64_t lease_ttl_min) {
  EntryConverter converter(identity.members, identity.removed, lease_ttl_min);
  std::vector<raft::Entry> out;
  for (const WalEntry& entry : wal.entries) {
    Index expected = identity.applied + out.size() + 1;
    if (entry.index != expected.value)
      return data_loss("entry " + std::to_string(expected.value) + " is neither in the database nor in the log");
    ASSIGN_OR_RETURN(raft::Entry converted, converter.convert(entry));
    out.push_back(std::move(converted));
  }
  return out;
}

Status check_v2_keys(const io::World& world, const TakeOverArgs& args, const V2Keys& keys) {
  if (keys.size() == 0) return {};
  const std::string count = std::to_string(keys.size());
  const std::string what = keys.size() == 1 ? "1 key of the v2 API: " + keys.first()
                                            : count + " keys of the v2 API, the first of them " + keys.first();
  if (!args.drop_v2_keys)
    return failed_precondition(args.dir + " holds " + what +
                               ". This server has no v2 API. Start etcd 3.5 on the directory with --enable-v2 to copy "
                               "them, or go on without them: --fairlead-drop-v2-keys");
  world.log->warn("keys of the v2 API are left behind; etcd's own files still have them",
                  {{"keys", uint64_t{keys.size()}}, {"first", keys.first()}});
  return {};
}

// The mark says that files of ours without a manifest are those of an import that was cut short, which nobody has used.
// Without it they are a member's data that lost its manifest: not ours to remove.
Status begin_import(io::Disk& disk, const std::string& dir, const std::string& log) {
  const std::string mark = dir + "/" + std::string(kMark);
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  std::erase_if(names, [](const std::string& name) { return !name.starts_with("seg-"); });
  std::vector<std::string> logs;
  if (disk.exists(log)) {
    ASSIGN_OR_RETURN(logs, disk.list(log));
  }
  std::erase_if(logs, [](const std::string& name) { return !storage::parse_log_file_name(name); });  // etcd's own
  if (!disk.exists(mark)) {
    if (!names.empty() || !logs.empty())
      return data_loss(dir +
                       " holds files of a Fairlead member without their manifest: restore the directory as a whole");
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk.open(mark, io::OpenMode::kCreate));
    RETURN_IF_ERROR(file->sync());
    return disk.sync_dir(dir);
  }
  for (const std::string& name : names) RETURN_IF_ERROR(disk.remove(dir + "/" + name));
  for (const std::string& name : logs) RETURN_IF_ERROR(disk.remove(log + "/" + name));
  return {};
}

// An import that failed leaves etcd's files alone behind. Where that cannot be done either, the mark stays.
void undo_import(io::Disk& disk, const std::string& dir, const std::string& log) {
  if (disk.exists(dir + "/manifest") || !begin_import(disk, dir, log).is_ok()) return;
  if (disk.exists(dir + "/manifest.tmp")) (void)disk.remove(dir + "/manifest.tmp");
  if (disk.exists(dir + "/log")) (void)disk.remove(dir + "/log");  // an empty one does no harm
  (void)disk.remove(dir + "/" + std::string(kMark));
}

// The import is complete: the mark becomes the record of where etcd stood.
Status end_import(io::Disk& disk, const std::string& dir, uint64_t etcd_index) {
  RETURN_IF_ERROR(
      disk.rename(dir + "/" + std::string(kMark), dir + "/" + std::string(kImported) + std::to_string(etcd_index)));
  return disk.sync_dir(dir);
}

Result<uint64_t> applied_by_etcd(io::Disk& disk, const std::string& database) {
  ASSIGN_OR_RETURN(std::unique_ptr<io::File> lock, disk.lock(database));
  ASSIGN_OR_RETURN(auto source, bolt::open_source(disk, database));
  ASSIGN_OR_RETURN(std::unique_ptr<bolt::Reader> reader, bolt::Reader::open(source));
  ASSIGN_OR_RETURN(bolt::EtcdState state, bolt::read_state(*reader));
  return state.consistent_index;
}

}  // namespace

Status check_etcd_is_unchanged(const io::World& world, const std::string& dir, const std::string& wal_dir) {
  const std::string database = dir + "/member/snap/db";
  if (!world.disk->exists(database)) return {};
  ASSIGN_OR_RETURN(const std::vector<std::string> names, world.disk->list(dir));
  const auto recorded =
      std::find_if(names.begin(), names.end(), [](const std::string& name) { return name.starts_with(kImported); });
  const bool cut_short = world.disk->exists(dir + "/" + std::string(kMark));  // just before its end
  if (recorded == names.end() && !cut_short) return {};  // imported by the first release, which kept no record
  const Result<uint64_t> applied = applied_by_etcd(*world.disk, database);
  if (!applied.is_ok()) {
    world.log->warn("cannot tell whether etcd has run since its data was imported",
                    {{"file", database}, {"error", applied.status().message()}});
    return {};
  }
  if (recorded == names.end()) return end_import(*world.disk, dir, *applied);
  const std::string then = recorded->substr(kImported.size()), now = std::to_string(*applied);
  if (then == now) return {};
  return failed_precondition("etcd has run on " + dir + "/member since its data was imported (applied index " + then +
                             " then, " + now +
                             " now), and what it wrote is not in Fairlead's data. To go on with Fairlead's data, delete " +
                             dir + "/member. To import etcd's data again, delete everything else in " + dir +
                             (wal_dir.empty() ? "" : ", and log-* and spare-* in " + wal_dir));
}

Result<TakenOver> take_over(const io::World& world, const TakeOverArgs& args) {
  const std::string log = args.wal_dir.empty() ? args.dir + "/log" : args.wal_dir;
  const std::string database = args.dir + "/member/snap/db";
  ASSIGN_OR_RETURN(std::unique_ptr<io::File> lock, world.disk->lock(database));  // bbolt's own
  ASSIGN_OR_RETURN(auto source, bolt::open_source(*world.disk, database));
  ASSIGN_OR_RETURN(std::unique_ptr<bolt::Reader> reader, bolt::Reader::open(source));
  ASSIGN_OR_RETURN(bolt::EtcdState state, bolt::read_state(*reader));
  RETURN_IF_ERROR(check_versions(state));
  ASSIGN_OR_RETURN(V2Keys v2_keys, V2Keys::open(*world.disk, args.dir + "/member/snap"));
  const std::string wal_dir = args.wal_dir.empty() ? args.dir + "/member/wal" : args.wal_dir;
  ASSIGN_OR_RETURN(EtcdWal wal, read_wal(*world.disk, wal_dir, state.consistent_index, &v2_keys));
  ASSIGN_OR_RETURN(Identity identity, same_identity(state, wal));
  RETURN_IF_ERROR(check_v2_keys(world, args, v2_keys));
  ASSIGN_OR_RETURN(identity.rest, rest_of(wal, identity, args.lease_ttl_min));
  if (!identity.rest.empty() && identity.rest.back().term > identity.term) {
    identity.term = identity.rest.back().term;
    identity.vote = MemberId();
  }
  RETURN_IF_ERROR(begin_import(*world.disk, args.dir, log));
  Result<Report> report = DirectoryWriter(world, args.dir, *reader, log).write(identity, state, 0);
  if (!report.is_ok()) {
    undo_import(*world.disk, args.dir, log);
    return report.status();
  }
  RETURN_IF_ERROR(end_import(*world.disk, args.dir, state.consistent_index));
  return TakenOver{*report, identity.rest.size()};
}

}  // namespace fairlead::import
