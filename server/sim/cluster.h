// Three members on simulated machines: starts and ends their processes and hands out their nodes. It knows nothing of
// faults or checks.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/io/sim/world.h"
#include "server/node/node.h"
#include "server/peer/testing/message_tap.h"
#include "server/raft/types.h"
#include "server/sim/wall_clock.h"

namespace fairlead::server_member {
class Member;
}

namespace fairlead::sim {

constexpr size_t kMembers = 3;  // founders
constexpr size_t kGuests = 2;   // machines of members that come and go (guests.h)
constexpr size_t kMachines = kMembers + kGuests;
constexpr int64_t kDriftPpmMax = 20'000;  // what the judge of leases allows for

struct ClusterConfig {
  io::Nanos heartbeat = 100 * io::kMillisecond;
  io::Nanos election = 1000 * io::kMillisecond;
  size_t checkpoint_tail_bytes = 32 << 10;
  size_t checkpoint_log_bytes = 128 << 10;
  io::Nanos checkpoint_interval = 20 * io::kSecond;
  size_t log_first_segment_bytes = 64 << 10;
  size_t log_segment_bytes = 256 << 10;
  size_t log_keep_bytes = 32 << 10;
  uint64_t catchup_entries = 0;
  size_t value_cache_bytes = 64 << 10;
  io::Nanos watch_progress_interval = 5 * io::kSecond;
  std::array<int64_t, kMembers> drift_ppm{};  // of their clocks
  mvcc::WatchLimits watch_limits;
  uint64_t snapshot_bytes_per_second = 256 << 20;
  storage::CleanerOptions cleaner;
  storage::ScrubberOptions scrubber;
  int64_t quota_bytes = -1;
  uint64_t least_memory_bytes = 0;  // of the first member, while there is a quota; 0: plenty
  size_t tombstone_bytes_max = 1 << 20;
  uint64_t free_space_floor_bytes = 0;
  io::Nanos auto_disarm_delay = 2 * io::kSecond;
  io::Nanos corrupt_check_interval = 0;
  bool strict_reconfig_check = true;
  io::Nanos lease_checkpoint_interval = 0;  // 0: after half of the TTL
  bool taps_messages = true;                // Members then receive each message at once, instead of in parts.
  size_t response_budget_bytes = 0;         // 0: chosen by the seed
  bool two_releases = false;                // founders begin with an older program, and change it when they start
  uint32_t older_level = state::kLevelFirst;  // that the older program knows
  // Programs that have the v2 API serve it, also with authentication on. Wall clocks are as in wall_clock.h.
  bool v2 = false;
  std::array<io::Nanos, kMachines> wall_skew{};
};

struct Counters {
  uint64_t elections = 0;
  uint64_t early_elections = 0;  // counted by each member that took part
  uint64_t failovers_limited = 0;
  uint64_t late_renewals = 0;  // answered by a leader that already had a successor
  uint64_t proposals_retried = 0;
  uint64_t kills = 0;
  uint64_t power_cuts = 0;
  uint64_t crash_points = 0;
  uint64_t starts = 0;
  uint64_t upgrades = 0;
  uint64_t old_copies = 0;  // put back
  uint64_t clones = 0;      // started beside their originals (mishaps.h)
  uint64_t copied_together = 0;
  uint64_t forced_alone = 0;
  uint64_t rotten_leaders = 0;
  uint64_t downgrades = 0;
  uint64_t snapshots_installed = 0;
  uint64_t checkpoints = 0;
  uint64_t cold_reads = 0;
  uint64_t cleanings = 0;
  uint64_t compressed_segments = 0, uncompressed_segments = 0;
  uint64_t hash_checks = 0;
  uint64_t space_alarms = 0;
  uint64_t leases_expired = 0;
  uint64_t partitions = 0;
  uint64_t clogs = 0;
  uint64_t slow_links = 0;
  uint64_t resets = 0;
  uint64_t pauses = 0;
  uint64_t pauses_tried = 0;  // in a cluster that is well (trials.h)
  uint64_t slow_disks = 0;
  uint64_t failed_syncs = 0;
  uint64_t failed_writes = 0;
  uint64_t full_disks = 0;
  uint64_t rotten_segments = 0;
  uint64_t rotten_logs = 0;
  uint64_t unreadable_blocks = 0;
  uint64_t damage_refused = 0;  // members that gave up and named the damage, and reads that ended so
  uint64_t drifting_clocks = 0;
  uint64_t watches_continued = 0;  // over an installed snapshot
  uint64_t stalls = 0;             // members that noticed that they, or their disk, had stood still
  uint64_t transfers = 0;
  uint64_t guests_added = 0;
  uint64_t guests_promoted = 0;
  uint64_t guests_removed = 0;
  uint64_t replacements = 0;
  uint64_t changes_refused = 0;  // of members, or of unknown outcome
  uint64_t wipes = 0;
  uint64_t messages_repeated = 0;
  uint64_t messages_lost = 0;
  uint64_t proposals_repeated = 0;  // entries left out because they were applied before
  uint64_t ops_ok = 0;
  uint64_t ops_bytes = 0;  // asked through HTTP/2
  uint64_t ops_failed = 0;
  uint64_t ops_unknown = 0;
  uint64_t reads_below_floor = 0;  // kept_versions.h
  uint64_t watch_events = 0;
  uint64_t compactions = 0;
  uint64_t auth_changes = 0;  // of users and rights
  uint64_t denied = 0;        // operations of a user without the right
  uint64_t v2_answered = 0;
  uint64_t v2_unknown = 0;  // writes
  uint64_t v2_compares_failed = 0;
  uint64_t v2_below_level = 0;  // writes that were refused for it
  uint64_t v2_expired = 0;
  uint64_t v2_events = 0;
  uint64_t v2_cleared = 0;  // watchers that were told so
  uint64_t switchovers = 0;
  uint64_t forced_promotions = 0;
  uint64_t reseeds = 0;
  uint64_t archives_checked = 0;
  uint64_t restores_checked = 0, restores_refused = 0;  // histories.h
  uint64_t faults() const {
    return kills + power_cuts + crash_points + partitions + clogs + resets + pauses + slow_disks + failed_syncs +
           transfers + failed_writes + full_disks + rotten_segments + rotten_logs + unreadable_blocks;
  }
};
// Every counter by name, for printing and adding up.
template <typename F>
void for_each_counter(Counters& c, F&& f) {
  f("elections", c.elections), f("kills", c.kills), f("power cuts", c.power_cuts), f("crash points", c.crash_points);
  f("starts", c.starts), f("upgrades", c.upgrades), f("downgrades", c.downgrades);
  f("old copies", c.old_copies), f("clones", c.clones), f("full cluster restores", c.copied_together);
  f("forced new clusters", c.forced_alone), f("corrupted leaders", c.rotten_leaders);
  f("snapshots installed", c.snapshots_installed), f("checkpoints", c.checkpoints);
  f("compressed segments", c.compressed_segments), f("uncompressed segments", c.uncompressed_segments);
  f("defragmentations", c.cleanings), f("hash checks", c.hash_checks), f("space alarms", c.space_alarms);
  f("cold reads", c.cold_reads), f("leases expired", c.leases_expired), f("partitions", c.partitions),
      f("clogs", c.clogs);
  f("slow links", c.slow_links);
  f("resets", c.resets), f("pauses", c.pauses), f("pauses tried", c.pauses_tried);
  f("slow disks", c.slow_disks), f("failed syncs", c.failed_syncs);
  f("transfers", c.transfers), f("wipes", c.wipes), f("messages repeated", c.messages_repeated);
  f("failed writes", c.failed_writes), f("full disks", c.full_disks), f("corrupted segments", c.rotten_segments);
  f("corrupted logs", c.rotten_logs), f("unreadable blocks", c.unreadable_blocks);
  f("exits on corruption", c.damage_refused), f("drifting clocks", c.drifting_clocks), f("stalls", c.stalls),
      f("watches continued", c.watches_continued);
  f("members added", c.guests_added), f("members promoted", c.guests_promoted);
  f("members removed", c.guests_removed), f("changes refused", c.changes_refused);
  f("replacements begun", c.replacements);
  f("switchovers", c.switchovers), f("forced promotions", c.forced_promotions), f("standbys seeded again", c.reseeds);
  f("archives checked", c.archives_checked), f("restores checked", c.restores_checked);
  f("restores refused", c.restores_refused);
  f("operations over gRPC", c.ops_bytes);
  f("reads of trimmed versions", c.reads_below_floor);
  f("early elections", c.early_elections), f("failovers limited", c.failovers_limited);
  f("renewals by deposed leaders", c.late_renewals), f("proposals retried", c.proposals_retried);
  f("proposals repeated", c.proposals_repeated);
  f("messages lost", c.messages_lost), f("operations ok", c.ops_ok), f("operations failed", c.ops_failed);
  f("operations unknown", c.ops_unknown), f("watch events", c.watch_events), f("compactions", c.compactions);
  f("changes of users", c.auth_changes), f("operations denied", c.denied);
  f("v2 operations answered", c.v2_answered), f("v2 writes unknown", c.v2_unknown);
  f("v2 compares failed", c.v2_compares_failed), f("v2 writes below the feature level", c.v2_below_level);
  f("v2 expiries", c.v2_expired), f("v2 watch events", c.v2_events), f("v2 histories cleared", c.v2_cleared);
}

class Cluster {
 public:
  Cluster(uint64_t seed, ClusterConfig config, Counters* counters);
  ~Cluster();

  io::sim::SimWorld& world() { return world_; }
  io::sim::Prng& prng() { return world_.prng(); }
  io::Nanos now() const { return world_.now(); }
  // Adds a step of a scenario to the run's hash, and prints it if `print` is set.
  void record_step(const char* source, const std::string& what, bool print);
  io::sim::HostId host(size_t member) const { return members_[member].host; }
  static std::string client_address(size_t member);
  static std::string name(size_t member) { return "m" + std::to_string(member + 1); }

  static std::string peer_url(size_t member);
  io::Nanos io_now(const node::Node& node) const;  // its loop's time
  WallClock wall_clock(size_t machine) const;      // with ClusterConfig::v2

  void start(size_t member);
  void start_guest(size_t machine, node::Config::Join join);
  void stop_orderly(size_t member);  // as SIGTERM: the process ends when its member has stopped
  void hold(size_t member, bool down) { members_[member].held = down; }  // its machine is being worked on
  void end(size_t member, io::sim::End how) { world_.end_process(host(member), how); }
  void disable_quota() { config_.quota_bytes = -1; }  // for members that start from now on
  // Founders start with the newest program from now on. True when all that run have it.
  bool finish_upgrade();
  bool running(size_t member) const { return world_.running(members_[member].host); }
  // Null unless the node is open. Only to be used from within the member's turns (in_turn), or for looking.
  node::Node* node(size_t member) { return members_[member].node; }
  // Runs the closure in a turn of the member's process; dropped if that ends before or the node is not open.
  void in_turn(size_t member, std::function<void(node::Node&)> closure);
  int leader();  // -1: none that the members agree on

  // A member that gave up for good (it says why); it is not to be started again.
  struct GaveUp {
    size_t member;
    Status why;
  };
  std::function<void(GaveUp)> on_gave_up;
  std::function<void(size_t member, io::sim::End how)> on_ended;
  std::function<void(size_t member, node::Node&)> on_opened;
  std::function<void(size_t member, node::Node&)> on_ending;  // its process is over; last look at the node
  std::function<void(const raft::Message&)> on_message;       // reached a member, for the first time
  std::function<void(const node::Node& by, const raft::Message&)> on_received;  // the same, before it is delivered
  std::function<void(size_t member, node::Config&)> adjust;   // the last word on how it starts
  std::function<io::Nanos(size_t member)> background_delay;  // Checkpoints and the like start this much later.
  bool trace = false;
  // Messages between members, above their streams: with these chances each is lost, repeated, kept back.
  double message_loss = 0;
  double message_repeat = 0;
  double message_delay = 0;

 private:
  struct Machine {
    io::sim::HostId host = 0;
    std::unique_ptr<peer::MessageTap> tap;
    std::unique_ptr<server_member::Member> member;
    node::Node* node = nullptr;  // the member's, once that has started
    io::World world;
    std::optional<node::Config::Join> join;
    bool held = false;
    uint32_t program = state::kLevelNewest;  // the feature level that it knows
  };
  node::Config config_of(size_t member);
  void choose_program(size_t member);
  void open(size_t member, const io::World& world);
  void fail(size_t member, const Status& why);
  void collect(const Machine& member);
  void disturb(size_t member, raft::Message message, peer::MessageTap::Deliver deliver);

  std::vector<Machine> members_;
  Counters* counters_;
  ClusterConfig config_;
  io::sim::Prng releases_;
  size_t oldest_ = kMembers;  // keeps the older program till all others have the newest; kMembers: none
  std::deque<WallClockLoop> loops_;  // one for each process that ever ran
  std::vector<std::unique_ptr<io::Workers>> delayed_workers_;
  io::sim::SimWorld world_;  // goes first: its end destroys the nodes
};

}  // namespace fairlead::sim
