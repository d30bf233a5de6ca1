#include "server/import/takeover.h"

#include <algorithm>

#include "base/units.h"
#include "server/import/etcd_member.h"
#include "server/storage/log_format.h"

namespace fairlead::import {
namespace {

constexpr std::string_view kMark = "import.tmp";
constexpr std::string_view kImported = "imported-etcd-index-";  // an empty file whose name ends in etcd's applied index

// With the marker, Fairlead files without a manifest are left from an interrupted import and can be removed. Without
// it, they are member data that lost its manifest and must be kept.
Status begin_import(io::Disk& disk, const std::string& dir, const std::string& log) {
  const std::string mark = dir + "/" + std::string(kMark);
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  std::erase_if(names, [](const std::string& name) {
    return !name.starts_with("seg-") && !name.starts_with("dead-") && !name.starts_with(kImported);
  });
  std::vector<std::string> logs;
  if (disk.exists(log)) {
    ASSIGN_OR_RETURN(logs, disk.list(log));
  }
  // keep etcd's files
  std::erase_if(logs, [](const std::string& name) { return !storage::parse_log_file_name(name); });
  if (!disk.exists(mark)) {
    const auto is_data = [](const std::string& name) { return !name.starts_with(kImported); };
    if (!disk.exists(dir + "/manifest") && (std::ranges::any_of(names, is_data) || !logs.empty()))
      return data_loss(dir + " contains Fairlead data files without their manifest: restore the complete directory");
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk.open(mark, io::OpenMode::kCreate));
    RETURN_IF_ERROR(file->sync());
    RETURN_IF_ERROR(disk.sync_dir(dir));
  }
  // The record of starts is kept, because the peers would otherwise take this directory for an older copy.
  if (disk.exists(dir + "/manifest")) {
    RETURN_IF_ERROR(disk.remove(dir + "/manifest"));
    RETURN_IF_ERROR(disk.sync_dir(dir));
  }
  for (const std::string& name : names) RETURN_IF_ERROR(disk.remove(dir + "/" + name));
  for (const std::string& name : logs) RETURN_IF_ERROR(disk.remove(log + "/" + name));
  return {};
}

// Removes Fairlead's files after a failed import. If that fails too, the marker stays.
void undo_import(io::Disk& disk, const std::string& dir, const std::string& log) {
  if (disk.exists(dir + "/manifest") || !begin_import(disk, dir, log).is_ok()) return;
  if (disk.exists(dir + "/manifest.tmp")) (void)disk.remove(dir + "/manifest.tmp");
  if (disk.exists(dir + "/log")) (void)disk.remove(dir + "/log");  // an empty one does no harm
  (void)disk.remove(dir + "/" + std::string(kMark));
}

// Completes the import by replacing the marker with a record of etcd's applied index.
Status end_import(io::Disk& disk, const std::string& dir, uint64_t etcd_index) {
  RETURN_IF_ERROR(
      disk.rename(dir + "/" + std::string(kMark), dir + "/" + std::string(kImported) + std::to_string(etcd_index)));
  return disk.sync_dir(dir);
}

// Since 3.4, etcd serves v2 only with --enable-v2. Without that flag, leftover v2 users and the v2 guest role had no
// access, and must not gain it in a cluster that is protected by v3 authentication.
Status check_v2_access(const EtcdMemberData& etcd, const TakeOverArgs& args) {
  if (args.v2_api_chosen || !etcd.state.auth_enabled || !etcd.v2) return {};
  const auto v2_auth = etcd.v2->tree().find(std::string(state::v2::kAuthRoot) + "/enabled");
  if (!v2_auth || v2_auth->value == "false") return {};  // The v2 API rejects all requests.
  return failed_precondition(
      "etcd's data has v2 users and roles, which would get access through the v2 API although etcd did not serve that "
      "API. Set --enable-v2=false to keep the API off, or --enable-v2=true to serve it. etcd's files are unchanged");
}

}  // namespace

Status remove_import_mark(io::Disk& disk, const std::string& dir) {
  const std::string mark = dir + "/" + std::string(kMark);
  return disk.exists(mark) ? disk.remove(mark) : Status();
}

Status check_etcd_is_unchanged(const io::World& world, const std::string& dir, const std::string& wal_dir) {
  const std::string database = dir + "/member/snap/db";
  if (database_file(*world.disk, dir) != DatabaseFile::kEtcd) return {};
  ASSIGN_OR_RETURN(const std::vector<std::string> names, world.disk->list(dir));
  const auto recorded =
      std::find_if(names.begin(), names.end(), [](const std::string& name) { return name.starts_with(kImported); });
  // The import stopped just before end_import().
  const bool interrupted = world.disk->exists(dir + "/" + std::string(kMark));
  if (recorded == names.end() && !interrupted) return {};  // imported by the first release, which kept no record
  const Result<uint64_t> applied = etcd_progress(*world.disk, {.dir = dir, .wal_dir = wal_dir});
  if (!applied.is_ok()) {
    world.log->warn("cannot determine whether etcd has run since its data was imported",
                    {{"file", database}, {"error", applied.status().message()}});
    return {};
  }
  if (recorded == names.end()) return end_import(*world.disk, dir, *applied);
  const std::string then = recorded->substr(kImported.size()), now = std::to_string(*applied);
  if (then == now) return {};
  return failed_precondition("etcd has run on " + dir + "/member since its data was imported (applied index " + then +
                             " then, " + now +
                             " now), and those writes are not in Fairlead's data. To keep Fairlead's data, delete " +
                             dir + "/member. To import etcd's data again, delete everything else in " + dir +
                             (wal_dir.empty() ? "" : ", and log-* and spare-* in " + wal_dir));
}

Result<TakenOver> take_over(const io::World& world, const TakeOverArgs& args) {
  const std::string log = args.wal_dir.empty() ? args.dir + "/log" : args.wal_dir;
  ASSIGN_OR_RETURN(EtcdMemberData etcd, read_etcd_member(world, args, /*as_backup=*/false));
  RETURN_IF_ERROR(check_v2_access(etcd, args));
  ASSIGN_OR_RETURN(const std::optional<EtcdRecord> earlier, read_etcd_record(*world.disk, args.dir));
  RETURN_IF_ERROR(begin_import(*world.disk, args.dir, log));
  DirectoryWriter writer(world, args.dir, etcd.reader.get(), etcd.v2, log);
  writer.set_origin(Origin::kImport, {{.id = etcd.identity.cluster.value}});  // as in an archive of etcd
  ASSIGN_OR_RETURN(const uint64_t database_bytes, etcd.lock->size());
  const StoreId store{earlier && earlier->store != 0 ? earlier->store : world.random->next() | 1};
  writer.set_in_place(store, [&](Progress progress) {
    progress.database_bytes = database_bytes;
    return args.on_progress ? args.on_progress(progress) : Status();
  });
  const Identity& identity = etcd.identity;
  const EtcdRecord record{
      .usable = true,
      .wal = etcd.wal_fingerprint,
      .last_index = identity.applied.value + identity.rest.size(),
      .last_term = (identity.rest.empty() ? identity.applied_term : identity.rest.back().term).value,
      .store = store.value,
      .compare_hashes = true};
  const Status recorded = write_etcd_record(*world.disk, args.dir, record);  // Every manifest has its record.
  Result<Report> report = recorded.is_ok() ? writer.write(identity, etcd.state, 0) : Result<Report>(recorded);
  if (!report.is_ok()) {
    undo_import(*world.disk, args.dir, log);
    if (!earlier && !world.disk->exists(args.dir + "/manifest")) remove_etcd_record(*world.disk, args.dir);
    if (report.code() != Code::kResourceExhausted) return report.status();
    return Status(report.code(), std::string(report.status().message()) + ". The import needs up to " +
                                     format_bytes(database_bytes) +
                                     " of free space. etcd's files are unchanged, so etcd can still be started");
  }
  RETURN_IF_ERROR(end_import(*world.disk, args.dir, etcd.progress));
  if (etcd.v2) world.log->info("imported the v2 store", {{"nodes", report->v2_nodes}, {"index", report->v2_index}});
  if (report->v2_nodes > 0 && !args.v2_api_chosen && !etcd.state.auth_enabled)
    world.log->warn("the v2 API serves the imported v2 keys, which etcd did not serve; --enable-v2=false turns it off");
  return TakenOver{*report, identity.rest.size(), record, std::move(etcd.lock)};
}

}  // namespace fairlead::import
