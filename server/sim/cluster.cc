#include "server/sim/cluster.h"

#include <cstdio>

#include "server/member/member.h"

namespace fairlead::sim {
namespace {

class DelayedWorkers final : public io::Workers {
 public:
  DelayedWorkers(const io::World& world, std::function<io::Nanos()> delay) : world_(world), delay_(std::move(delay)) {}

  void run(std::function<void()> work, std::function<void()> done) override {
    world_.workers->run(std::move(work), std::move(done));
  }
  void run_background(std::function<void()> work, std::function<void()> done) override {
    world_.loop->add_timer(world_.loop->now() + delay_(), [this, work = std::move(work), done = std::move(done)] {
      world_.workers->run_background(work, done);
    });
  }

 private:
  io::World world_;
  std::function<io::Nanos()> delay_;
};

constexpr const char* kVolume = "/vol";

std::string address(size_t member) { return "10.0.0." + std::to_string(member + 1); }

}  // namespace

Cluster::Cluster(uint64_t seed, ClusterConfig config, Counters* counters)
    : counters_(counters), config_(config), releases_(seed ^ 0x2E1EA5E), world_(seed) {
  if (config_.response_budget_bytes == 0) config_.response_budget_bytes = seed % 3 == 0 ? 1 + seed % 200 : SIZE_MAX;
  if (releases_.chance(0.5)) oldest_ = releases_.below(kMembers);
  for (size_t m = 0; m < kMachines; ++m) {
    members_.emplace_back();
    members_[m].host = world_.add_host(address(m));
    if (config_.two_releases && m < kMembers) members_[m].program = config_.older_level;
    world_.disk(members_[m].host).make_durable_dir(kVolume);
    if (m >= kMembers) continue;
    world_.set_clock_drift(members_[m].host, config_.drift_ppm[m]);
    if (config_.drift_ppm[m] != 0) ++counters_->drifting_clocks;
  }
  world_.on_process_end = [this](io::sim::HostId host, io::sim::End how) {
    for (size_t m = 0; m < kMachines; ++m) {
      if (members_[m].host != host) continue;
      collect(members_[m]);
      if (members_[m].node && on_ending) on_ending(m, *members_[m].node);
      members_[m].node = nullptr;
      members_[m].member.reset();
      members_[m].tap.reset();
      if (on_ended) on_ended(m, how);
    }
  };
}

std::string Cluster::client_address(size_t member) { return address(member) + ":2379"; }

Cluster::~Cluster() {
  on_ending = nullptr;
  on_ended = nullptr;
  for (size_t m = 0; m < kMachines; ++m) end(m, io::sim::End::kKill);
}

node::Config Cluster::config_of(size_t member) {
  node::Config c;
  c.name = name(member);
  c.data_dir = std::string(kVolume) + "/data";
  c.peer_listen_addresses = {address(member) + ":2380"};
  c.advertise_client_urls = {"http://" + address(member) + ":2379"};
  for (size_t m = 0; m < kMembers; ++m) c.initial_cluster[name(m)] = {"http://" + address(m) + ":2380"};
  c.feature_level = members_[member].program;
  c.strict_reconfig_check = config_.strict_reconfig_check;
  c.learners_max = kGuests;
  if (config_.lease_checkpoint_interval > 0) c.lease_checkpoints = mvcc::LeaseCheckpoints::kPeriodic;
  c.lease_checkpoint_interval = config_.lease_checkpoint_interval;
  if (members_[member].join) {
    c.initial_cluster_new = false;
    c.join = members_[member].join;
  }
  c.heartbeat_interval = config_.heartbeat;
  c.election_timeout = config_.election;
  c.checkpoint_tail_bytes = config_.checkpoint_tail_bytes;
  c.checkpoint_log_bytes = config_.checkpoint_log_bytes;
  c.checkpoint_interval = config_.checkpoint_interval;
  c.log_first_segment_bytes = config_.log_first_segment_bytes;
  c.log_segment_bytes = config_.log_segment_bytes;
  c.commit_interval = member % 2 == 0 ? 2 * io::kMillisecond : 0;
  c.log_keep_bytes = config_.log_keep_bytes;
  c.catchup_entries = config_.catchup_entries;
  c.value_cache_bytes = config_.value_cache_bytes;
  c.watch_progress_interval = config_.watch_progress_interval;
  c.watch_limits = config_.watch_limits;
  c.snapshot_bytes_per_second = config_.snapshot_bytes_per_second;
  c.cleaner = config_.cleaner;
  c.compression = member != 1;  // this member still receives compressed files in snapshots
  c.compress_bytes_min = 0;
  c.scrubber = config_.scrubber;
  c.quota_bytes = config_.quota_bytes;
  const bool tight = config_.quota_bytes >= 0 && config_.least_memory_bytes > 0;
  c.memory_bytes = (tight ? config_.least_memory_bytes : uint64_t{1} << 30) * (member + 1);
  c.tombstone_bytes_max = config_.tombstone_bytes_max;
  c.free_space_floor_bytes = config_.free_space_floor_bytes;
  c.ballast_bytes = config_.free_space_floor_bytes / 4;
  c.space_look_interval = 1 * io::kSecond;
  c.auto_disarm_delay = config_.auto_disarm_delay;
  c.corrupt_check_interval = config_.corrupt_check_interval;
  if (adjust) adjust(member, c);
  return c;
}

void Cluster::start(size_t member) {
  if (running(member) || members_[member].held) return;
  choose_program(member);
  ++counters_->starts;
  io::World world = world_.start_process(members_[member].host);
  world_.post(members_[member].host, [this, member, world] { open(member, world); });
}

// An upgrade member by member. In half of the seeds one keeps the older program to the end, and the others may go back.
void Cluster::choose_program(size_t member) {
  if (!config_.two_releases || member >= kMembers || member == oldest_ || !releases_.chance(0.4)) return;
  uint32_t& program = members_[member].program;
  if (program == config_.older_level) {
    program = state::kLevelNewest;
    ++counters_->upgrades;
  } else if (oldest_ < kMembers) {
    program = config_.older_level;
    ++counters_->downgrades;
  }
}

bool Cluster::finish_upgrade() {
  config_.two_releases = false;
  bool done = true;
  for (size_t m = 0; m < kMembers; ++m) {
    if (members_[m].program == state::kLevelNewest) continue;
    members_[m].program = state::kLevelNewest;
    ++counters_->upgrades;
    if (running(m)) end(m, io::sim::End::kKill);
    done = false;
    break;  // the next one when this one is back
  }
  return done;
}

std::string Cluster::peer_url(size_t member) { return "http://" + address(member) + ":2380"; }

io::Nanos Cluster::io_now(const node::Node& node) const {
  for (const Machine& m : members_)
    if (m.node == &node) return m.world.loop->now();
  return 0;
}

WallClock Cluster::wall_clock(size_t machine) const {
  return {config_.wall_skew[machine], machine < kMembers ? config_.drift_ppm[machine] : 0};
}

void Cluster::start_guest(size_t machine, node::Config::Join join) {
  members_[machine].join = std::move(join);
  start(machine);
}

void Cluster::open(size_t member, const io::World& world) {
  Machine& m = members_[member];
  m.world = world;
  m.tap = std::make_unique<peer::MessageTap>(world, 2380, std::bind_front(&Cluster::disturb, this, member));
  if (config_.taps_messages) m.world.net = m.tap.get();
  if (background_delay)
    m.world.workers =
        delayed_workers_
            .emplace_back(std::make_unique<DelayedWorkers>(world, std::bind_front(background_delay, member)))
            .get();
  server_member::Settings settings;
  settings.node = config_of(member);
  settings.api.auth.bcrypt_cost = 4;
  if (config_.v2) {
    settings.api_v2.enabled = m.program >= state::kLevelV2;
    m.world.loop = &loops_.emplace_back(world.loop, [this, member] { return wall_clock(member).unix_ns(now()); });
  }
  settings.responses = {.bytes_max = config_.response_budget_bytes, .small_bytes = 64, .waiting_max = 2};
  settings.listeners.peer.endpoints.push_back({address(member) + ":2380"});
  settings.listeners.client.endpoints.push_back({client_address(member)});
  server_member::Callbacks callbacks;
  callbacks.on_ready = [this, member](const Status& status) {
    if (!status.is_ok()) fail(member, status);
  };
  callbacks.on_fatal = [this, member](const Status& why) { fail(member, why); };
  callbacks.on_stopping = [this, member](std::string_view reason) {
    // A member that wrongly takes itself for removed must not pass for one that was asked to stop.
    if (reason == server_member::kReasonRemoved && on_gave_up)
      on_gave_up({member, failed_precondition(std::string(reason))});
  };
  callbacks.on_stopped = [this, member] { end(member, io::sim::End::kKill); };
  m.member = std::make_unique<server_member::Member>(m.world, std::move(settings));
  if (Status s = m.member->start(std::move(callbacks)); !s.is_ok()) return fail(member, s);
  m.node = &m.member->node();
  if (on_opened) on_opened(member, *m.node);
}

void Cluster::fail(size_t member, const Status& why) {
  if (trace)
    std::fprintf(stderr, "%.6f m%zu fatal: %s\n", static_cast<double>(now()) / 1e9, member + 1,
                 why.to_string().c_str());
  if (on_gave_up) on_gave_up({member, why});
  end(member, io::sim::End::kKill);
}

void Cluster::stop_orderly(size_t member) {
  in_turn(member, [this, member](node::Node&) { members_[member].member->stop("asked to stop"); });
}

void Cluster::in_turn(size_t member, std::function<void(node::Node&)> closure) {
  world_.post(members_[member].host, [this, member, closure = std::move(closure)] {
    if (members_[member].node) closure(*members_[member].node);
  });
}

int Cluster::leader() {
  for (size_t m = 0; m < kMembers; ++m) {  // of the founders: the nemesis knows no others
    if (members_[m].node && members_[m].node->is_leader()) return static_cast<int>(m);
  }
  return -1;
}

// The node gets its message now, or late (and so behind later ones), or once more, or never.
void Cluster::disturb(size_t member, raft::Message message, peer::MessageTap::Deliver deliver) {
  if (on_message) on_message(message);
  if (on_received && members_[member].node) on_received(*members_[member].node, message);
  io::sim::Life life = world_.life(members_[member].host);
  auto later = [&] {
    world_.scheduler().after(
        prng().between(1, 500) * io::kMillisecond, life, "message.late",
        [this, member, message, deliver] { in_turn(member, [message, deliver](node::Node&) { deliver(message); }); });
  };
  if (message_loss > 0 && prng().chance(message_loss)) {
    ++counters_->messages_lost;
    return;
  }
  if (message_repeat > 0 && prng().chance(message_repeat)) {
    ++counters_->messages_repeated;
    later();
  }
  if (message_delay > 0 && prng().chance(message_delay))
    later();
  else
    deliver(std::move(message));
}

void Cluster::collect(const Machine& member) {
  if (!member.node) return;
  const node::Stats& stats = member.node->stats();
  counters_->elections += stats.elections_won;
  counters_->early_elections += member.node->raft().failover().stats().elections;
  counters_->failovers_limited += member.node->raft().failover().stats().limited;
  counters_->proposals_retried += member.node->proposals().retried();
  counters_->snapshots_installed += stats.snapshots_installed;
  counters_->checkpoints += stats.checkpoints;
  counters_->cold_reads += stats.cold_reads;
  counters_->cleanings += member.node->checkpointer().cleaner_stats().runs;
  for (const storage::SegmentInfo& segment : member.node->store().pin_manifest().segments)
    ++(segment.saved_bytes > 0 ? counters_->compressed_segments : counters_->uncompressed_segments);
  counters_->hash_checks += stats.hash_checks;
  counters_->space_alarms += stats.space_alarms;
  counters_->leases_expired += stats.leases_expired;
  counters_->stalls += stats.stalls;
  counters_->proposals_repeated += stats.proposals_repeated;
  counters_->watches_continued += stats.watchers_continued;
}

void Cluster::record_step(const char* source, const std::string& what, bool print) {
  world_.scheduler().mix(what);
  if (print) std::fprintf(stderr, "%.6f %s: %s\n", static_cast<double>(now()) / 1e9, source, what.c_str());
}

}  // namespace fairlead::sim
