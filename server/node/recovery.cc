// Starts a Replica: verifies the identity of the data directory and loads its contents.

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "base/text.h"
#include "server/node/checkpoint_policy.h"
#include "server/node/memory_check.h"
#include "server/node/memory_plan.h"
#include "server/node/replica.h"
#include "server/storage/pin_reader.h"

namespace fairlead::node {
namespace {

// A member that joins a running cluster starts with only its identity and the other members' addresses.
Status join_args(const Config& config, storage::OpenArgs& args) {
  if (!config.join)
    return failed_precondition(
        "the data directory " + config.data_dir +
        " is empty and --initial-cluster-state is existing, but the member list was not fetched from the cluster");
  const Config::Join& join = *config.join;
  auto own = join.members.find(join.member);
  CHECK(own != join.members.end(), "a joining member must be in the member list");
  if (!own->second.name.empty() || !own->second.client_urls.empty())
    return failed_precondition(
        "the data directory " + config.data_dir +
        " is empty and --initial-cluster-state is existing: a member that lost its data cannot rejoin under its "
        "old identity; remove it and add a new one, or restore the directory");
  args.member = join.member;
  args.cluster = join.cluster;
  args.first_config = state::encode_cluster_config({}, join.members, {});
  return {};
}

Status first_start_args(const Config& config, storage::OpenArgs& args) {
  if (!config.initial_cluster_new) return join_args(config, args);
  ASSIGN_OR_RETURN(const state::MemberMap members,
                   state::bootstrap_members(config.initial_cluster, config.initial_cluster_token));
  auto own = config.initial_cluster.find(config.name);
  if (own == config.initial_cluster.end())
    return invalid_argument(
        "couldn't find local name \"" + config.name +
        "\" in the initial cluster configuration: --name must be one of the names in --initial-cluster");
  std::vector<MemberId> ids;
  for (const auto& [id, member] : members) ids.push_back(id);
  args.member = state::bootstrap_member_id(own->second, config.initial_cluster_token);
  args.cluster = state::bootstrap_cluster_id(ids);
  args.first_config = state::encode_cluster_config(state::configuration_of(members), members, {});
  return {};
}

// Rejects a data directory that belongs to another member or cluster.
Status check_identity(const Config& config, const state::ClusterConfig& cluster, const storage::Identity& identity,
                      io::Logger& logger) {
  const state::MemberMap& members = cluster.members;
  if (std::binary_search(cluster.removed.begin(), cluster.removed.end(), identity.member))
    return failed_precondition("the data directory " + config.data_dir + " belongs to member " +
                               hex(identity.member.value) +
                               ", which is not part of its own cluster any more: it was removed; start with an empty "
                               "directory as a new member");
  auto it = members.find(identity.member);
  if (it == members.end()) return {};  // a new member that has not applied its own addition
  // As in etcd, a member may change its name. Another member's name means that the directories were mixed up.
  if (config.name_given && it->second.name != config.name) {
    auto owner = std::find_if(members.begin(), members.end(), [&](const auto& m) {
      return m.first != identity.member && m.second.name == config.name;
    });
    if (owner != members.end() && !it->second.name.empty())
      return failed_precondition("the data directory " + config.data_dir + " belongs to member \"" + it->second.name +
                                 "\" (" + hex(identity.member.value) + ") of cluster " + hex(identity.cluster.value) +
                                 ", but this process was started as \"" + config.name + "\", which is member " +
                                 hex(owner->first.value) + ": point --data-dir at this member's own directory");
    if (!it->second.name.empty())
      logger.info(
          "member name changed",
          {{"local-member-id", hex(identity.member.value)}, {"old-name", it->second.name}, {"name", config.name}});
  }
  return {};
}

// Compares the bootstrap flags with the members in the data directory, which take precedence.
Status check_bootstrap_flags(const Config& config, const state::State& state, const storage::Identity& identity,
                             io::Logger& logger) {
  const state::MemberMap& members = state.members();
  auto it = members.find(identity.member);
  if (it == members.end()) return {};
  const bool restored = state.provenance().restored_hash != 0 || state.provenance().imported;
  if (config.initial_cluster_new && state.removed().empty() && members.size() == 1 && config.initial_cluster.size() > 1)
    logger.warn(
        "the data directory has a cluster of one member, so the other members in --initial-cluster are ignored; if "
        "they were restored together with it, restore each again with --name, --initial-cluster and "
        "--initial-advertise-peer-urls",
        {{"data-dir", config.data_dir}, {"initial-cluster-size", config.initial_cluster.size()}});
  // IDs are derived from the token only at bootstrap, so it cannot be checked after a join or a membership change.
  bool as_bootstrapped = config.initial_cluster_new && state.removed().empty();
  if (as_bootstrapped && config.token_given && config.initial_cluster.contains(config.name)) {
    Result<state::MemberMap> wanted = state::bootstrap_members(config.initial_cluster, config.initial_cluster_token);
    MemberId own = state::bootstrap_member_id(config.initial_cluster.at(config.name), config.initial_cluster_token);
    // The same peer URLs under another token give another id: the directory is left over from another cluster.
    bool known = wanted.is_ok() &&
                 std::any_of(wanted->begin(), wanted->end(), [&](const auto& m) { return members.contains(m.first); });
    if (!wanted.is_ok() || known || it->second.peer_urls != wanted->at(own).peer_urls) return {};
    if (!restored)
      return failed_precondition("the data directory " + config.data_dir + " belongs to cluster " +
                                 hex(identity.cluster.value) +
                                 " which was created with a different --initial-cluster-token; to use its data, pass "
                                 "that token or none, and to create a new cluster, pass another --data-dir");
    logger.info("ignoring --initial-cluster-token, because the restored or imported cluster has another one");
  }
  return {};
}

}  // namespace

Result<storage::RecoveredLog> Replica::recover() {
  storage::OpenArgs args;
  args.dir = config.data_dir;
  args.log_dir = config.log_dir;
  args.pins_directories = true;
  args.options.log.first_segment_bytes = config.log_first_segment_bytes;
  args.options.log.segment_bytes = config.log_segment_bytes;
  args.options.log.full_spares_max =
      std::min<size_t>(8, (config.checkpoint_log_bytes + config.log_keep_bytes) / config.log_segment_bytes);
  args.options.log.recovered_bytes_max = snapshot_log_bytes_max(config, /*store_bytes=*/0);
  args.options.log.cache_bytes_max = config.recent_entries_bytes;
  args.options.compression = config.compression;
  args.options.compress_bytes_min = config.compress_bytes_min;
  const MemoryPlan plan{config.memory_bytes};
  args.options.log.batch_bytes_max = plan.share(128, args.options.log.batch_bytes_max);
  // A segment's key index is built in memory, and is several times larger than small records.
  args.options.segment_bytes_max = plan.share(128, args.options.segment_bytes_max);
  ASSIGN_OR_RETURN(std::optional<storage::Identity> known, storage::Store::peek(world, config.data_dir));
  first_start_ = args.may_create = !known;
  if (first_start_) RETURN_IF_ERROR(first_start_args(config, args));
  ASSIGN_OR_RETURN(storage::Store::Opened opened, storage::Store::open(world, args));
  store = std::move(opened.store);
  log = std::move(opened.log.log);
  // Check this before loading the index, which can be slow.
  ASSIGN_OR_RETURN(state::ClusterConfig cluster, state::decode_cluster_config(store->state().config));
  RETURN_IF_ERROR(check_identity(config, cluster, store->identity(), logger()));

  storage::PinReader reader(*world.disk, store->dir(), store->pin());
  ASSIGN_OR_RETURN(auto keys, load_keyspace(config, reader));
  ASSIGN_OR_RETURN(state_, load_state(std::move(keys)));
  RETURN_IF_ERROR(check_bootstrap_flags(config, state_, store->identity(), logger()));
  ASSIGN_OR_RETURN(start_guard, StartGuard::open(world, config.data_dir, id(), store->identity().start_counter,
                                                 config.accept_old_data));
  return std::move(opened.log);
}

Result<state::State> Replica::load_state(std::unique_ptr<mvcc::Keyspace> loaded) const {
  const storage::StoreState& stored = store->state();
  const state::Metadata metadata{stored.applied, stored.applied_term, stored.config, stored.feature_level};
  ASSIGN_OR_RETURN(state::State next, state::State::load(std::move(loaded), metadata));
  RETURN_IF_ERROR(next.check_version(config.level));
  RETURN_IF_ERROR(next.check_feature_level(config.feature_level, config.data_dir));
  return next;
}

void Replica::restore_raft(storage::RecoveredLog recovered, Bytes forced_change) {
  raft::Options options;
  options.id = id();
  options.start_counter = start_guard->counter();
  options.seed = world.random->next();
  options.heartbeat_ticks = 1;
  options.election_ticks =
      static_cast<uint32_t>(std::max<io::Nanos>(3, config.election_timeout / config.heartbeat_interval));
  options.memory_bytes_max = config.recent_entries_bytes;
  const MemoryPlan plan{config.memory_bytes};
  options.inflight_bytes_max = plan.share(64, options.inflight_bytes_max);
  options.uncommitted_bytes_max = plan.share(32, options.uncommitted_bytes_max);
  raft::Restored restored;
  restored.hard_state = recovered.hard_state;
  restored.applied = state_.applied();
  restored.config = state_.configuration();
  restored.log_start = recovered.start - 1;
  restored.log_start_term = recovered.term_before_start;
  restored.needs_snapshot = state_.joining();
  restored.entries = std::move(recovered.entries);
  restored.take_over = std::move(forced_change);
  raft = std::make_unique<raft::Raft>(options, std::move(restored));
  logger().info(first_start_ ? "started with a new data directory" : "recovered the data directory",
                {{"data-dir", config.data_dir},
                 {"cluster-id", hex(cluster_id().value)},
                 {"member-id", hex(id().value)},
                 {"applied-index", state_.applied().value},
                 {"last-index", raft->last_index().value},
                 {"revision", keyspace().revision()},
                 {"start-counter", start_guard->counter()},
                 {"log-io", world.disk->log_mode()}});
}

}  // namespace fairlead::node
