#include "server/import/backup.h"

#include "server/import/directory.h"
#include "server/import/etcd_member.h"
#include "server/import/rewrite.h"
#include "server/storage/manifest.h"

namespace fairlead::import {
namespace {

Result<Report> write_tree(const io::World& world, const BackupArgs& args, const std::optional<V2Records>& v2) {
  return DirectoryWriter(world, args.backup_dir, nullptr, v2, args.backup_wal_dir)
      .write(lone_identity(*world.random), {}, 0);
}

// Copies the data through a snapshot file in the new directory.
Result<Report> write_all(const io::World& world, const BackupArgs& args, Survivor& member,
                         const std::optional<V2Records>& v2) {
  const std::string path = args.backup_dir + "/snapshot.tmp";
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, world.disk->open(path, io::OpenMode::kCreate));
  RETURN_IF_ERROR(member.write(*file));
  ASSIGN_OR_RETURN(auto source, bolt::open_source(*world.disk, path));
  RETURN_IF_ERROR(world.disk->remove(path));
  ASSIGN_OR_RETURN(const std::unique_ptr<bolt::Reader> reader, bolt::Reader::open(std::move(source)));
  ASSIGN_OR_RETURN(const bolt::EtcdState state, bolt::read_state(*reader));
  ASSIGN_OR_RETURN(LimitList limits, read_limit_list(state));
  DirectoryWriter writer(world, args.backup_dir, reader.get(), v2, args.backup_wal_dir);
  writer.set_limits(std::move(limits));
  return writer.write(lone_identity(*world.random), state, 0);
}

}  // namespace

// A member rejects a dead list file without a manifest, and removes one that its manifest does not list.
std::string unfinished_mark(const BackupArgs& args) { return args.backup_dir + "/" + storage::dead_file_name(1); }

Result<Report> back_up_etcd(const io::World& world, const BackupArgs& args) {
  TakeOverArgs source;
  source.dir = args.data_dir;
  source.wal_dir = args.wal_dir;
  if (!args.with_v3) {
    ASSIGN_OR_RETURN(const std::optional<V2Records> v2, read_etcd_tree(world, source));
    return write_tree(world, args, v2);
  }
  if (world.disk->lock(database_path(args.data_dir)).code() == Code::kFailedPrecondition)
    return failed_precondition("etcd is running on " + args.data_dir +
                               ". Stop etcd to use --with-v3, or save v3 data with `fairleadctl snapshot save FILE`");
  ASSIGN_OR_RETURN(const EtcdMemberData data, read_etcd_member(world, source, /*as_backup=*/true));
  return DirectoryWriter(world, args.backup_dir, data.reader.get(), data.v2, args.backup_wal_dir)
      .write(data.identity, data.state, 0);
}

Result<Report> back_up_member(const io::World& world, const BackupArgs& args, Survivor& member) {
  ASSIGN_OR_RETURN(const std::optional<V2Records> v2, V2Records::copy_of(member.metadata_records()));
  return args.with_v3 ? write_all(world, args, member, v2) : write_tree(world, args, v2);
}

}  // namespace fairlead::import
