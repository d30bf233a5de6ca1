#include "server/import/takeover.h"

#include <algorithm>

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
  std::erase_if(names, [](const std::string& name) { return !name.starts_with("seg-"); });
  std::vector<std::string> logs;
  if (disk.exists(log)) {
    ASSIGN_OR_RETURN(logs, disk.list(log));
  }
  // keep etcd's files
  std::erase_if(logs, [](const std::string& name) { return !storage::parse_log_file_name(name); });
  if (!disk.exists(mark)) {
    if (!names.empty() || !logs.empty())
      return data_loss(dir + " contains Fairlead data files without their manifest: restore the complete directory");
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk.open(mark, io::OpenMode::kCreate));
    RETURN_IF_ERROR(file->sync());
    return disk.sync_dir(dir);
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

}  // namespace

Status check_etcd_is_unchanged(const io::World& world, const std::string& dir, const std::string& wal_dir) {
  const std::string database = dir + "/member/snap/db";
  if (!world.disk->exists(database)) return {};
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
  ASSIGN_OR_RETURN(const EtcdMemberData etcd, read_etcd_member(world, args, /*as_backup=*/false));
  RETURN_IF_ERROR(begin_import(*world.disk, args.dir, log));
  DirectoryWriter writer(world, args.dir, etcd.reader.get(), etcd.v2, log);
  writer.set_origin(state::Origin::kImport, {{.id = etcd.identity.cluster.value}});  // as in an archive of etcd
  Result<Report> report = writer.write(etcd.identity, etcd.state, 0);
  if (!report.is_ok()) {
    undo_import(*world.disk, args.dir, log);
    return report.status();
  }
  RETURN_IF_ERROR(end_import(*world.disk, args.dir, etcd.progress));
  if (etcd.v2) world.log->info("imported the v2 store", {{"nodes", report->v2_nodes}, {"index", report->v2_index}});
  return TakenOver{*report, etcd.identity.rest.size()};
}

}  // namespace fairlead::import
