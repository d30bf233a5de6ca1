#include "server/import/import.h"

#include <algorithm>

#include "base/join.h"
#include "server/bolt/etcd.h"
#include "server/import/directory.h"
#include "server/import/placeholder.h"
#include "server/import/public_snapshot.h"
#include "server/import/v2_bucket.h"
#include "server/import/v2_snap.h"
#include "server/storage/segment_format.h"

namespace fairlead::import {
namespace {

constexpr size_t kHashBytes = 32;
constexpr size_t kSectorBytes = 512;
constexpr size_t kReadBytes = 1 << 20;

// A file without its last bytes.
class Front final : public bolt::Source {
 public:
  Front(std::shared_ptr<const bolt::Source> whole, uint64_t size) : whole_(std::move(whole)), size_(size) {}
  uint64_t size() const override { return size_; }
  Status read(uint64_t offset, std::span<char> into) const override {
    if (offset > size_ || into.size() > size_ - offset) return data_loss(name() + " is truncated");
    return whole_->read(offset, into);
  }
  std::string name() const override { return whole_->name(); }

 private:
  std::shared_ptr<const bolt::Source> whole_;
  uint64_t size_;
};

// As etcd's tools print it.
std::string numbers(std::string_view bytes) {
  std::string out = "[";
  for (size_t i = 0; i < bytes.size(); ++i)
    out += (i ? " " : "") + std::to_string(static_cast<unsigned char>(bytes[i]));
  return out + "]";
}

// The database of a snapshot file: without the hash at its end, which is right if it is to be looked at.
Result<std::shared_ptr<const bolt::Source>> open_snapshot(io::Disk& disk, const std::string& path, bool skip_check,
                                                          bolt::OnRead on_read) {
  ASSIGN_OR_RETURN(std::shared_ptr<const bolt::Source> file, bolt::open_source(disk, path, std::move(on_read)));
  bool hashed = file->size() % kSectorBytes == kHashBytes;
  if (!hashed && !skip_check) return data_loss("snapshot missing hash but --skip-hash-check=false");
  if (!hashed) return file;
  auto front = std::make_shared<Front>(file, file->size() - kHashBytes);
  if (skip_check) return std::shared_ptr<const bolt::Source>(front);
  char said[kHashBytes];
  RETURN_IF_ERROR(file->read(front->size(), said));
  storage::Sha256Hasher hasher;
  std::string buffer;
  for (uint64_t at = 0; at < front->size(); at += buffer.size()) {
    buffer.resize(std::min<uint64_t>(kReadBytes, front->size() - at));
    RETURN_IF_ERROR(front->read(at, buffer));
    hasher.add(buffer);
  }
  storage::Sha256 hash = hasher.finish();
  std::string_view got(reinterpret_cast<const char*>(hash.data()), hash.size());
  if (got != std::string_view(said, kHashBytes))
    return data_loss("expected sha256 " + numbers({said, kHashBytes}) + ", got " + numbers(got));
  return std::shared_ptr<const bolt::Source>(front);
}

// The auth revision goes on, so that a token from before is too old for a new user of the same name.
void reset_auth(bolt::EtcdState& state) {
  state.users.clear();
  state.roles.clear();
  state.auth_enabled = false;
  ++state.auth_revision;
}

bool absent_or_empty(io::Disk& disk, const std::string& dir) {
  if (!disk.exists(dir)) return true;
  Result<std::vector<std::string>> names = disk.list(dir);
  return names.is_ok() && names->empty();
}

// etcdutl takes no directory that exists; a disk of its own is mounted on one, and may hold what fsck(8) needs.
Status check_wal_dir(io::Disk& disk, const RestoreArgs& args) {
  if (args.wal_dir.empty()) return {};
  if (args.wal_dir == args.data_dir) return invalid_argument("--wal-dir must not be the data directory itself");
  if (!disk.exists(args.wal_dir)) return {};
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(args.wal_dir));
  std::erase(names, "lost+found");
  return names.empty() ? Status() : failed_precondition("wal-dir \"" + args.wal_dir + "\" exists and is not empty");
}

std::string parent_of(const std::string& path) {
  size_t slash = path.find_last_of('/');
  return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

Result<Identity> new_identity(const RestoreArgs& args) {
  Identity out;
  auto own = args.initial_cluster.find(args.name);
  if (own == args.initial_cluster.end())
    return invalid_argument("couldn't find local name \"" + args.name + "\" in the initial cluster configuration");
  std::vector<std::string> listed = own->second, advertised = args.initial_advertise_peer_urls;
  std::sort(listed.begin(), listed.end());
  std::sort(advertised.begin(), advertised.end());
  if (listed != advertised)
    return invalid_argument("--initial-cluster has " + args.name + "=" + join(listed, ",") +
                            " but missing from --initial-advertise-peer-urls=" + join(advertised, ","));
  ASSIGN_OR_RETURN(out.members, state::bootstrap_members(args.initial_cluster, args.initial_cluster_token));
  for (const auto& [id, member] : out.members) out.config.voters.push_back(id);
  for (const auto& [name, urls] : args.initial_cluster)
    out.members.at(state::bootstrap_member_id(urls, args.initial_cluster_token)).name = name;
  out.cluster = state::bootstrap_cluster_id(out.config.voters);
  out.member = state::bootstrap_member_id(own->second, args.initial_cluster_token);
  // As if the members had been the first entries of the log, in the first term.
  out.applied = Index{out.members.size()};
  out.applied_term = out.term = Term{1};
  return out;
}

struct Content {
  std::unique_ptr<bolt::Reader> reader;  // null: no keys
  bolt::EtcdState state;
  std::optional<V2Records> v2;
  std::map<std::string, std::string> limit_records;
};

Result<Content> read_content(const io::World& world, const RestoreArgs& args) {
  io::Disk& disk = *world.disk;
  Content out;
  if (is_snap_file(disk, args.snapshot_path)) {
    ASSIGN_OR_RETURN(V2Store store, read_snap_file(world, args.snapshot_path));
    if (!store.is_used())
      return failed_precondition(args.snapshot_path +
                                 " is a snapshot of etcd's v2 store and has no v3 keys. They are in the file db in the "
                                 "same directory: restore that file with --skip-hash-check");
    out.v2 = std::move(store.records);
    return out;
  }
  ASSIGN_OR_RETURN(auto source, open_snapshot(disk, args.snapshot_path, args.skip_hash_check, args.on_read));
  ASSIGN_OR_RETURN(out.reader, bolt::Reader::open(source));
  ASSIGN_OR_RETURN(out.state, bolt::read_state(*out.reader));
  RETURN_IF_ERROR(check_versions(out.state));
  ASSIGN_OR_RETURN(out.v2, read_v2_bucket(*out.reader, out.state));
  return out;
}

Result<Content> content_of(const Records& records) {
  Content out;
  V2Records v2;
  for (std::string_view rest = records.metadata; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::SideRecord record, mvcc::decode_side_record(rest));
    add_side_record(record, out.state);
    if (is_v2_record(record.kind)) v2.add(record.kind, record.id, record.payload);
    if (record.kind == mvcc::SideKind::kHistoryLimit) out.limit_records.emplace(record.id, record.payload);
  }
  // This invalidates the JWTs that were issued after the restored point.
  if (out.state.auth_enabled) out.state.auth_revision += 1'000'000;
  out.state.compact_revision = records.compact_revision;
  RETURN_IF_ERROR(v2.check());
  if (!v2.empty()) out.v2 = std::move(v2);
  return out;
}

// After a bump a client that waits for an index from before learns that the history is cleared.
Status adjust_tree(const RestoreArgs& args, V2Records& v2) {
  if (!args.reset_auth && args.bump_revision == 0) return {};
  if (args.reset_auth) v2.drop_users();
  if (args.bump_revision > 0) v2.restart_history(v2.tree().index() + std::min(args.bump_revision, kV2IndexMax));
  return v2.check();
}

}  // namespace

Result<Report> restore_snapshot(const io::World& world, const RestoreArgs& args, const Records* records) {
  if ((args.bump_revision > 0) != args.mark_compacted)
    return invalid_argument("--mark-compacted required if --revision-bump > 0");
  ASSIGN_OR_RETURN(Identity identity, new_identity(args));
  if (!absent_or_empty(*world.disk, args.data_dir))
    return failed_precondition("data-dir \"" + args.data_dir + "\" not empty or could not be read");
  RETURN_IF_ERROR(check_wal_dir(*world.disk, args));
  ASSIGN_OR_RETURN(Content content, records != nullptr ? content_of(*records) : read_content(world, args));
  if (args.reset_auth) reset_auth(content.state);
  if (args.disarm) content.state.alarms.clear();
  if (content.v2) RETURN_IF_ERROR(adjust_tree(args, *content.v2));
  ASSIGN_OR_RETURN(LimitList limits, read_limit_list(content.state));
  RETURN_IF_ERROR(world.disk->make_dirs(args.data_dir));
  DirectoryWriter writer(world, args.data_dir, content.reader.get(), content.v2, args.wal_dir);
  writer.set_limits(std::move(limits));
  writer.set_origin(args.origin, args.parent, args.revision_max);
  writer.set_records(records, std::move(content.limit_records));
  ASSIGN_OR_RETURN(Report report, writer.write(identity, content.state, args.bump_revision, args.min_revision));
  RETURN_IF_ERROR(world.disk->sync_dir(parent_of(args.data_dir)));
  if (!args.wal_dir.empty()) RETURN_IF_ERROR(world.disk->sync_dir(parent_of(args.wal_dir)));
  return report;
}

bool is_etcd_directory(io::Disk& disk, const std::string& dir) {
  return database_file(disk, dir) == DatabaseFile::kEtcd && !disk.exists(dir + "/manifest");
}

}  // namespace fairlead::import
