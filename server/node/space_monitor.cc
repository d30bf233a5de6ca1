#include "server/node/space_monitor.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "server/storage/ballast.h"
#include "server/storage/missing_files.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kAlarmTick = 1 * io::kSecond;
constexpr io::Nanos kDiskDisarmDelay = 10 * io::kSecond;  // after a full disk, whose free space is measured directly
constexpr uint64_t kDisarmNumerator = 9, kDisarmDenominator = 10;  // fraction of the quota
constexpr io::Nanos kMeasureSoon = io::kSecond;
constexpr io::Nanos kDefragmentInterval = 5 * io::kSecond;
constexpr uint64_t kCheckShare = 16;      // check again after writing 1/N of the floor
constexpr uint64_t kCheckStep = 1 << 20;  // before the first measurement

struct Measurement {
  FreeSpace::Free free;
  Status status;
};

// Writes to an open file succeed after it has been deleted, but the next start would not find them. The loss of the
// manifest or of a WAL segment is fatal. A data file counts as damaged, and is repaired from another member.
class DeletedFileCheck {
 public:
  explicit DeletedFileCheck(const Replica& replica)
      : dir_(replica.config.data_dir), data_files_(replica.store->pin()), segments_(replica.log->open_segments()) {}

  // Runs on a worker, which also closes a segment that the log has removed meanwhile.
  void run(io::Disk& disk) {
    has_manifest_ = !disk.was_moved(dir_) && disk.exists(dir_ + "/manifest");
    if (has_manifest_) storage::report_missing_files(disk, dir_, *data_files_);
    data_files_.reset();
    std::erase_if(segments_, [](const auto& segment) { return !segment.file->is_detached_from(segment.path); });
    for (storage::Log::OpenSegment& segment : segments_) segment.file.reset();
  }

  bool has_manifest() const { return has_manifest_; }

  Status result(const storage::Log& log) const {
    if (!has_manifest_) return missing(dir_ + "/manifest");
    for (const storage::Log::OpenSegment& segment : segments_)
      if (!log.is_released(segment.number)) return missing("the WAL segment " + segment.path);
    return {};
  }

 private:
  static Status missing(const std::string& what) {
    return failed_precondition(what + " was deleted, replaced or unmounted while the member was running: " +
                               "put it back, replace the member, or restore a backup");
  }

  const std::string dir_;
  storage::Pin data_files_;
  std::vector<storage::Log::OpenSegment> segments_;  // after run(), only the missing ones
  bool has_manifest_ = false;
};

// Runs on a worker.
void measure_free_space(io::Disk& disk, const std::string& dir, const std::string& log_dir, uint64_t ballast_bytes,
                        uint64_t ballast_from, Measurement& out) {
  Result<uint64_t> data = disk.free_bytes(dir);
  Result<uint64_t> log = log_dir.empty() ? data : disk.free_bytes(log_dir);
  out.status = data.is_ok() ? log.status() : data.status();
  if (!out.status.is_ok()) return;
  out.free = {*data, *log, !log_dir.empty()};
  if (ballast_bytes > 0 && *data >= ballast_from) storage::make_ballast(disk, dir, ballast_bytes);
}

}  // namespace

void SpaceMonitor::start() {
  alarm_tick();
  measure();
}

void SpaceMonitor::admit(const state::Caller& caller, const mvcc::Command& command, ApplyDone done, CallActive active) {
  if (gate_.rejects_clients())
    if (Status s = gate_.check(); !s.is_ok())
      return replica_.post([s = std::move(s), done = std::move(done)] { done(s, nullptr); });
  const uint64_t cost = state::quota_cost(command);
  if (cost > 0 && (free_space_.low() || exceeded_by(cost)) && replica_.state().replication().primary())
    return refuse(std::move(done));
  proposals_.propose_command(caller, command, OnFollower::kForward, std::move(done), std::move(active));
}

uint64_t SpaceMonitor::quota_bytes() const {
  if (replica_.config.quota_bytes < 0) return 0;
  return replica_.config.quota_bytes == 0 ? state::kQuotaDefaultBytes
                                          : static_cast<uint64_t>(replica_.config.quota_bytes);
}

bool SpaceMonitor::exceeded_by(uint64_t cost) const {
  return memory_full() ||
         (replica_.config.quota_bytes >= 0 && state::quota_usage(replica_.keyspace()) + cost >= quota_bytes());
}

bool SpaceMonitor::nearly_full() const {
  return free_space_.low() || (free_space_.known() && free_space_.tight(disk_usage())) ||
         exceeded_by(quota_bytes() / 5) || memory_.data().total() >= memory_.data_max() / 5 * 4;
}

void SpaceMonitor::log_cause() const {
  if (memory_full())
    return replica_.logger().warn(
        "the data has reached the memory limit: raising alarm NOSPACE; delete and compact, or add memory",
        {{"data-memory-bytes", memory_.data().total()},
         {"data-memory-limit-bytes", memory_.data_max()},
         {"limiting-member-id", hex(memory_.limiting_member().value)},
         {"limiting-member-name", replica_.name_of(memory_.limiting_member())}});
  replica_.logger().warn(free_space_.low() ? "the disk is almost full: raising alarm NOSPACE"
                                           : "the storage quota is reached: raising alarm NOSPACE",
                         {{"logical-bytes", state::quota_usage(replica_.keyspace())}, {"quota-bytes", quota_bytes()}});
}

// Returns whether it has proposed the alarm.
bool SpaceMonitor::raise_alarm() {
  const state::Alarm own{replica_.id(), state::AlarmType::kNoSpace};
  if (alarm_proposed_ || !replica_.has_leader() || replica_.stopping || replica_.state().alarms().all().contains(own))
    return false;
  alarm_proposed_ = true;
  alarms_.change(state::AlarmAction::kActivate, own,
                 [this](const Status&, const std::vector<state::Alarm>&) { alarm_proposed_ = false; });
  return true;
}

// The writes may all come through other members, so this does not wait for a client.
void SpaceMonitor::check_memory() {
  if (!memory_full()) return;
  was_low_ = true;
  if (raise_alarm()) log_cause();
}

// An administrator who disarms the alarm may have freed disk space since the last measurement.
void SpaceMonitor::on_alarms_changed(const state::AlarmCommand& command) {
  below_quota_since_ = 0;
  if (command.action != state::AlarmAction::kDeactivate || !free_space_.low()) return;
  if (command.alarm != state::Alarm{replica_.id(), state::AlarmType::kNoSpace}) return;
  free_space_ = FreeSpace(free_space_.floor());
  log_outdated_until_ = replica_.now() + 2 * io::kSecond;  // the log tries to allocate once a second
  measurement_outdated_ = measuring_;
  measure();
}

void SpaceMonitor::after_measurement(std::function<void()> done) {
  if (!measuring_ || after_measurement_.size() >= kProposalsMax) return done();
  after_measurement_.push_back(std::move(done));
}

// As in etcd, the alarm is active by the time the client receives the error.
void SpaceMonitor::refuse(ApplyDone done) {
  ++replica_.stats.proposals_failed;
  state::Alarm own{replica_.id(), state::AlarmType::kNoSpace};
  if (replica_.state().alarms().all().contains(own) || refused_.size() >= kProposalsMax) {
    replica_.post([done = std::move(done)] { done(state::err_no_space(), nullptr); });
    return;
  }
  refused_.push_back(std::move(done));
  if (refused_.size() > 1) return;  // the alarm has already been proposed
  log_cause();
  alarms_.change(state::AlarmAction::kActivate, own, [this](const Status&, const std::vector<state::Alarm>&) {
    for (ApplyDone& refused : std::exchange(refused_, {})) refused(state::err_no_space(), nullptr);
  });
}

FreeSpace::Usage SpaceMonitor::disk_usage() const {
  return {replica_.store->stats().bytes, replica_.log->bytes_on_disk(), replica_.keyspace().stats().bytes_tail};
}

Status SpaceMonitor::check_free_space(uint64_t bytes) const {
  if (!free_space_.known()) return {};
  const uint64_t free = free_space_.for_data(disk_usage());
  return free >= bytes ? Status() : storage::not_enough_space(replica_.config.data_dir, bytes, free);
}

// Above this size a checkpoint compacts the log.
uint64_t SpaceMonitor::log_bytes_max() const {
  return free_space_.log_share(disk_usage(), replica_.config.checkpoint_log_bytes + replica_.config.log_keep_bytes);
}

uint64_t SpaceMonitor::catch_up_log_bytes_max() const {
  const FreeSpace::Usage usage = disk_usage();
  // Earlier releases load the whole log into memory, so it stays short while the member can still be rolled back.
  const bool may_grow = replica_.state().feature_level() >= state::kLevelCompression;
  const uint64_t wanted = snapshot_log_bytes_max(replica_.config, may_grow ? usage.segments : 0);
  return kSnapshotLogFactorMax * free_space_.log_share(usage, wanted / kSnapshotLogFactorMax);
}

// The check for deleted files shares the wakeup of the measurement, and also runs if there is no floor.
void SpaceMonitor::measure() {
  if (replica_.stopped || measuring_) return;
  measuring_ = true;
  replica_.world.loop->cancel_timer(std::exchange(measure_timer_, 0));
  const bool has_floor = replica_.config.free_space_floor_bytes > 0;
  const uint64_t ballast_from = 2 * (free_space_.known() ? free_space_.floor() : 0) + 2 * replica_.config.ballast_bytes;
  auto measured = std::make_shared<Measurement>();
  auto files = std::make_shared<DeletedFileCheck>(replica_);
  auto work = [measured, files, disk = replica_.world.disk, dir = replica_.config.data_dir,
               log_dir = replica_.config.log_dir, has_floor, ballast = replica_.config.ballast_bytes, ballast_from] {
    files->run(*disk);
    if (has_floor && files->has_manifest()) measure_free_space(*disk, dir, log_dir, ballast, ballast_from, *measured);
  };
  replica_.run_on_worker(std::move(work), [this, measured, files, has_floor, then = disk_usage()] {
    if (replica_.stopped) return;
    if (const Status status = files->result(*replica_.log); !status.is_ok()) return replica_.fatal(status);
    measuring_ = false;
    if (std::exchange(measurement_outdated_, false)) return measure();
    if (has_floor && measured->status.is_ok()) {
      free_space_.set_measurement(measured->free, then);
      replica_.stats.free_bytes = std::min(measured->free.data, measured->free.log);
    }
    if (has_floor) check_space();
    for (const auto& done : std::exchange(after_measurement_, {})) done();
    const bool soon = free_space_.low() || free_space_.tight(disk_usage());
    const io::Nanos interval = replica_.config.space_look_interval;
    measure_timer_ = replica_.after_about(soon ? std::min(kMeasureSoon, interval) : interval, [this] {
      measure_timer_ = 0;
      measure();
    });
  });
}

// Runs in every iteration, and is cheap unless much was written.
void SpaceMonitor::count_local_writes() {
  const uint64_t written = replica_.log->stats().bytes;
  const uint64_t step = free_space_.known() ? free_space_.floor() / kCheckShare : kCheckStep;
  if (written - log_bytes_checked_ < step && replica_.log->short_of_room() == log_was_short_) return;
  log_bytes_checked_ = written;
  const bool before = free_space_.low();
  check_space();
  if (free_space_.low() && !before) measure();
}

void SpaceMonitor::check_space() {
  const bool before = free_space_.low();
  log_was_short_ = replica_.log->short_of_room();
  if (free_space_.update_low(disk_usage(), log_was_short_ && replica_.now() >= log_outdated_until_)) {
    was_low_ = reclaiming_ = true;
    if (!before)
      replica_.logger().error("the disk is almost full or out of inodes; free up disk space",
                              {{"free-bytes", replica_.stats.free_bytes}, {"floor-bytes", free_space_.floor()}});
    raise_alarm();
  } else if (!free_space_.tight(disk_usage())) {
    reclaiming_ = false;
  }
  if (reclaiming_) reclaim_space();
}

// Removes obsolete records without waiting for the usual thresholds. This continues after the alarm has cleared,
// because shrinking the log can clear it before the administrator has deleted anything.
void SpaceMonitor::reclaim_space() {
  const io::Nanos now = replica_.now();
  const bool dead = replica_.keyspace().stats().deaths_unwritten > 0 || replica_.store->stats().dead_records > 0;
  if (!dead || checkpointer_.defragmenting() || now - defragmented_at_ < kDefragmentInterval) return;
  defragmented_at_ = now;
  checkpointer_.defragment();
}

// Each member disarms its own alarm. The leader also disarms those of members that cannot do so themselves.
bool SpaceMonitor::may_disarm_alarm_of(MemberId member) const {
  if (member == replica_.id()) return true;
  if (!replica_.raft->is_leader()) return false;
  auto peers = replica_.transport->stats();
  auto it = peers.find(member);
  return it == peers.end() || !it->second.connected;
}

// After a large delete and a compaction at its revision, the deleted keys may be what keeps the alarm on.
void SpaceMonitor::purge_tombstones() {
  constexpr uint64_t kIndexBytesMin = 512 << 10, kKeysPerTombstoneMax = 20;
  const state::State& state = replica_.state();
  const mvcc::Keyspace& keyspace = state.keyspace();
  if (state.feature_level() < state::kLevelMemory || !state.alarms().any(state::AlarmType::kNoSpace)) return;
  if (!state.replication().primary()) return;
  if (keyspace.compact_revision() != keyspace.revision() || keyspace.compaction_pending() || purge_proposed_) return;
  const mvcc::KeyspaceStats index = keyspace.stats();
  const uint64_t tombstones = index.keys_indexed - index.keys;
  if (memory_.data().keys < kIndexBytesMin || tombstones <= index.keys / kKeysPerTombstoneMax) return;
  replica_.logger().info("advancing the revision by one and compacting there, to free the space of deleted keys",
                         {{"revision", keyspace.revision() + 1}, {"deleted-keys", tombstones}});
  std::string payload;
  put_fixed(payload, keyspace.revision());
  purge_proposed_ = true;
  proposals_.propose_entry(state::kEntryPurge, payload, OnFollower::kForward,
                           [this](const Status&, const mvcc::ApplyResult*) { purge_proposed_ = false; });
}

// Disarms NOSPACE once enough space has been free for a while.
void SpaceMonitor::alarm_tick() {
  if (replica_.stopped) return;
  replica_.after_about(kAlarmTick, [this] { alarm_tick(); });
  io::Nanos now = replica_.now();
  const auto well_below = [](uint64_t used, uint64_t limit) {
    return used < limit / kDisarmDenominator * kDisarmNumerator;
  };
  const bool has_space =
      !free_space_.low() && well_below(memory_.data().total(), memory_.data_max()) &&
      (replica_.config.quota_bytes < 0 || well_below(state::quota_usage(replica_.keyspace()), quota_bytes()));
  // Deleted keys may leave just enough memory to clear the alarm, which the next writes would raise again.
  if ((!has_space || memory_.data().total() > memory_.data_max() / 2) && !free_space_.low()) purge_tombstones();
  if (!has_space || purge_proposed_ || replica_.config.auto_disarm_delay <= 0 ||
      !replica_.state().alarms().any(state::AlarmType::kNoSpace)) {
    below_quota_since_ = 0;
    return;
  }
  if (below_quota_since_ == 0) below_quota_since_ = now;
  const io::Nanos delay =
      was_low_ ? std::min(replica_.config.auto_disarm_delay, kDiskDisarmDelay) : replica_.config.auto_disarm_delay;
  if (now - below_quota_since_ < delay) return;
  below_quota_since_ = 0;
  was_low_ = false;
  for (const state::Alarm& one : replica_.state().alarms().of(state::AlarmType::kNoSpace))
    if (may_disarm_alarm_of(one.member) && !PLANTED(kAlarmStays))
      alarms_.change(state::AlarmAction::kDeactivate, one, [](const Status&, const std::vector<state::Alarm>&) {});
}

}  // namespace fairlead::node
