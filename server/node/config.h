// What a node must be told. Everything is checked by the caller (server/main) but what needs the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/io/io.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/watch.h"
#include "server/state/feature_level.h"
#include "server/state/membership.h"
#include "server/state/memory.h"
#include "server/state/v2_command.h"
#include "server/state/version.h"
#include "server/storage/clean_plan.h"
#include "server/storage/scrubber.h"
#include "server/storage/store.h"

namespace fairlead::node {

struct Config {
  std::string name = "default";
  bool name_given = false;  // not the default: then it is published, also where the directory had another one
  std::string data_dir;
  std::string log_dir;  // --wal-dir; empty: in the data directory
  std::vector<std::string> peer_listen_addresses;
  std::vector<std::string> advertise_client_urls;

  // First start only.
  std::map<std::string, std::vector<std::string>> initial_cluster;  // name -> peer URLs
  std::string initial_cluster_token = "etcd-cluster";
  bool token_given = false;
  bool initial_cluster_new = true;  // --initial-cluster-state
  // --force-new-cluster: this member goes on alone with what it has; all others are removed. For a directory that has a
  // cluster already.
  bool force_new_cluster = false;
  bool start_as_standby = false;
  std::vector<std::string> peer_urls;  // that it has from then on; empty: as before
  bool accept_old_data = false;  // --fairlead-accept-old-data, good for one start: start_guard.h
  // What a running cluster said when it was asked; for the first start of a member that was added to it.
  struct Join {
    ClusterId cluster;
    MemberId member;
    state::MemberMap members;
  };
  std::optional<Join> join;
  // For a data directory that was imported from etcd.
  struct Import {
    // If set, etcd can still start on the directory. It is called before the first vote, entry or snapshot is written.
    std::function<Status()> move_etcd_files;
    bool is_recent = false;        // This member has not yet seen equal hashes on all members.
    bool ends_hash_check = false;  // The periodic hash check runs only until then.
    std::function<void()> on_hashes_equal;
  };
  Import import;

  bool strict_reconfig_check = true;
  size_t learners_max = 1;

  io::Nanos heartbeat_interval = 100 * io::kMillisecond;
  io::Nanos election_timeout = 1000 * io::kMillisecond;
  io::Nanos commit_interval = 0;  // see group_commit.h
  bool detect_lost_leader = true;  // see peer/host_monitor.h

  size_t txn_ops_max = 128;
  size_t request_bytes_max = 1536 * 1024;
  io::Nanos downgrade_check_interval = 5 * io::kSecond;  // 0: a downgrade is never found to be over
  state::ApiLevel level = state::kOwnLevel;              // tests: of another program
  uint32_t feature_level = state::kLevelNewest;          // tests: of an older program
  io::Nanos slow_apply = 100 * io::kMillisecond;
  io::Nanos watch_progress_interval = 600 * io::kSecond;
  mvcc::WatchLimits watch_limits;

  io::Nanos auth_token_ttl = 300 * io::kSecond;  // of simple tokens, after their last use

  uint64_t memory_bytes = state::kUnlimitedMemory;  // of the control group or machine: memory_plan.h
  bool skip_memory_check = false;                   // loads data that does not fit
  size_t tombstone_bytes_max = mvcc::KeyspaceOptions().tombstone_bytes_max;
  size_t value_cache_bytes = 64 << 20;
  size_t value_cache_initial_bytes = SIZE_MAX;  // the cache exceeds this only for prev_kv watchers
  size_t recent_entries_bytes = 8 << 20;  // log entries kept in memory for followers that lag a little
  size_t checkpoint_tail_bytes = 32 << 20;
  size_t checkpoint_log_bytes = 64 << 20;
  io::Nanos checkpoint_interval = 300 * io::kSecond;
  bool compression = true;  // of new data files, from state::kLevelCompression on
  uint64_t compress_bytes_min = storage::StoreOptions().compress_bytes_min;
  storage::CleanerOptions cleaner;
  storage::ScrubberOptions scrubber;
  int64_t quota_bytes = 0;              // of logical bytes; 0: kQuotaDefaultBytes, negative: none
  uint64_t v2_quota_bytes = state::v2::kQuotaDefaultBytes;
  uint64_t free_space_floor_bytes = 0;  // of the disk: below it NOSPACE is raised; 0: not looked at
  uint64_t ballast_bytes = 16 << 20;
  io::Nanos space_look_interval = 10 * io::kSecond;
  io::Nanos corrupt_check_interval = 0;  // --corrupt-check-time; 0: never
  bool compact_hash_check = false;       // gate CompactHashCheck
  io::Nanos compact_hash_check_interval = 60 * io::kSecond;
  bool initial_corrupt_check = false;  // gate InitialCorruptCheck
  mvcc::LeaseCheckpoints lease_checkpoints = mvcc::LeaseCheckpoints::kAfterHalfTtl;  // unless the gate is set
  io::Nanos lease_checkpoint_interval = 300 * io::kSecond;
  io::Nanos auto_disarm_delay = 60 * io::kSecond;  // NOSPACE ends after so long below 90 %; 0: by hand only
  size_t log_first_segment_bytes = 1 << 20;
  size_t log_segment_bytes = 16 << 20;
  size_t log_keep_bytes = 64 << 20;  // of released entries kept for followers that lag a little
  // --snapshot-catchup-entries: so many entries before a checkpoint stay in the log, as long as it does not grow too
  // large for that.
  uint64_t catchup_entries = 5000;
  uint64_t snapshot_bytes_per_second = 256 << 20;  // to all members together

  // A request that finds no leader, or whose outcome does not come, ends after this (etcd: 5 s + 2 elections).
  io::Nanos request_timeout() const { return 5 * io::kSecond + 2 * election_timeout; }
};

}  // namespace fairlead::node
