#include "server/bootstrap/rebootstrap.h"

#include <algorithm>

#include "base/text.h"
#include "server/import/placeholder.h"
#include "server/import/rewrite.h"
#include "server/mvcc/keyspace.h"
#include "server/state/entry.h"
#include "server/state/membership.h"
#include "server/storage/log_format.h"
#include "server/storage/manifest.h"
#include "server/storage/store.h"

namespace fairlead::server {
namespace {

// This file exists while the old files are being removed.
constexpr std::string_view kMark = "/forming-anew";  // frozen text: releases write this name

Result<bool> names_another_cluster(const Options& options, const node::Config& config, const storage::Identity& own) {
  if (!config.initial_cluster_new) return config.initial_cluster.size() > 1;
  if (!options.discovery.empty() || !options.discovery_endpoints.empty() || !options.discovery_srv.empty()) {
    ASSIGN_OR_RETURN(std::vector<std::string> urls,
                     split_urls("initial-advertise-peer-urls", options.initial_advertise_peer_urls));
    const std::string& token = !options.discovery.empty()             ? options.discovery
                               : !options.discovery_endpoints.empty() ? options.discovery_token
                                                                      : options.initial_cluster_token;
    return state::bootstrap_member_id(std::move(urls), token) != own.member;
  }
  ASSIGN_OR_RETURN(state::MemberMap members,
                   state::bootstrap_members(config.initial_cluster, config.initial_cluster_token));
  std::vector<MemberId> ids;
  for (const auto& [id, member] : members) ids.push_back(id);
  return state::bootstrap_cluster_id(ids) != own.cluster;
}

// Returns whether the member proposes this entry by itself: its attributes, the cluster version or a write probe.
bool is_internal_entry(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kEmpty) return true;
  if (entry.type != raft::EntryType::kNormal) return false;
  Result<state::Envelope> envelope = state::decode_envelope(entry.data.view());
  if (!envelope.is_ok()) return false;
  constexpr uint8_t kInternalKinds[] = {state::kEntryAttributes,   state::kEntryVersion, state::kEntryProbe,
                                        state::kEntryFeatureLevel, state::kEntryTerm,    state::kEntryMemory,
                                        state::kEntryTimeline};
  return std::find(std::begin(kInternalKinds), std::end(kInternalKinds), envelope->kind) != std::end(kInternalKinds);
}

// The manifest usually shows that there were writes. The log is slower to read, so it is checked last.
Result<bool> was_never_written_to(io::World& world, const node::Config& config) {
  ASSIGN_OR_RETURN(storage::Manifest manifest, storage::read_manifest(world, config.data_dir));
  if (manifest.shared.revision != 1) return false;
  ASSIGN_OR_RETURN(state::ClusterConfig cluster, state::decode_cluster_config(manifest.shared.config));
  if (cluster.members.size() != 1 || !cluster.removed.empty()) return false;
  storage::OpenArgs args;
  args.dir = config.data_dir;
  args.log_dir = config.log_dir;
  args.may_create = false;
  ASSIGN_OR_RETURN(storage::Store::Opened opened, storage::Store::open(world, args));
  const storage::StoreState& state = opened.store->state();
  if (!std::all_of(opened.log.entries.begin(), opened.log.entries.end(), is_internal_entry)) return false;
  mvcc::Keyspace keyspace;
  auto loader = keyspace.load(state.revision, state.compact_revision);
  RETURN_IF_ERROR(opened.store->load(*loader));
  RETURN_IF_ERROR(loader->finish());
  bool any = false;
  for (mvcc::SideKind kind : {mvcc::SideKind::kLease, mvcc::SideKind::kAlarm, mvcc::SideKind::kAuth,
                              mvcc::SideKind::kUser, mvcc::SideKind::kRole, mvcc::SideKind::kV2Event})
    keyspace.side().for_each(kind, [&any](auto, auto) { any = true; });
  return !any;
}

Status remove_files(io::Disk& disk, const std::string& dir, bool log_only) {
  if (!disk.exists(dir)) return {};
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  for (const std::string& name : names) {
    const std::string path = dir + "/" + name;
    // Keep the markers of discovery/claim.h, so that a mistyped token does not cost the member its registration.
    if (path.ends_with(kMark) || name == "lost+found" || name.starts_with("registered-") ||
        (log_only && !storage::parse_log_file_name(name) && name != "LOCK"))
      continue;
    if (name == "member") {  // It may be a link, which has to stay.
      if (import::database_file(disk, dir) != import::DatabaseFile::kPlaceholder) continue;
      RETURN_IF_ERROR(disk.remove(import::database_path(dir)));
      RETURN_IF_ERROR(disk.sync_dir(path + "/snap"));
      continue;
    }
    if (name == "log") RETURN_IF_ERROR(remove_files(disk, path, true));
    RETURN_IF_ERROR(disk.remove(path));
  }
  return disk.sync_dir(dir);
}

}  // namespace

Result<bool> rebootstrap(const io::World& world, const Options& options, const node::Config& config) {
  io::World w = world;
  const std::string mark = config.data_dir + std::string(kMark);
  if (!w.disk->exists(mark)) {
    // An etcd data directory would be imported again.
    if (config.force_new_cluster || import::has_etcd_files(*w.disk, config.data_dir)) return false;
    ASSIGN_OR_RETURN(std::optional<storage::Identity> own, storage::Store::peek(w, config.data_dir));
    if (!own) return false;
    ASSIGN_OR_RETURN(bool another, names_another_cluster(options, config, *own));
    if (!another) return false;
    ASSIGN_OR_RETURN(bool unused, was_never_written_to(w, config));
    if (!unused) return false;
    w.log->warn(
        "the --initial-* flags describe a different cluster, and the existing single-member cluster was never written "
        "to; bootstrapping again",
        {{"data-dir", config.data_dir}, {"old-cluster-id", hex(own->cluster.value)}});
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, w.disk->open(mark, io::OpenMode::kCreate));
    RETURN_IF_ERROR(file->sync());
    RETURN_IF_ERROR(w.disk->sync_dir(config.data_dir));
  }
  if (!config.log_dir.empty()) RETURN_IF_ERROR(remove_files(*w.disk, config.log_dir, true));
  RETURN_IF_ERROR(remove_files(*w.disk, config.data_dir, false));
  RETURN_IF_ERROR(w.disk->remove(mark));
  RETURN_IF_ERROR(w.disk->sync_dir(config.data_dir));
  return true;
}

}  // namespace fairlead::server
