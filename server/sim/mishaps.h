// Simulates one administrator mistake or disk failure per seed. It uses a small separate cluster, so that the expected
// outcome is exact.
//
//   - A copy of a member's directory is started while the original runs. The copy must exit with an explanation.
//   - All directories are copied together and later restored together. The cluster must serve the earlier state.
//   - An isolated member is started with --force-new-cluster. It and the others must form two separate clusters.
//   - The leader's data files are corrupted. Leadership must move, and the files must be repaired.
//
// In the runs that also use etcd's v2 API, every second test key is written through that API.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/io/sim/disk_copy.h"
#include "server/sim/cluster.h"
#include "server/sim/v2_connection.h"

namespace fairlead::sim {

class Mishap {
 public:
  Mishap(uint64_t seed, bool trace, Counters* counters);
  ~Mishap();

  std::string run();                                                     // returns the failure, or "" on success
  uint64_t hash() { return cluster_.world().scheduler().trace_hash(); }  // hashes all events, to check determinism
  uint64_t events() { return cluster_.world().scheduler().events_run(); }

 private:
  void start_duplicate_member();
  void restore_all_copies();
  void expect_diverged_exit(size_t member);  // starts a member whose log contradicts the others'; it must exit
  void forced_new_cluster();
  void corrupt_leader();

  void form_cluster();
  void write(size_t keys);  // writes through any serving member and records acknowledged keys
  bool put(size_t member, const std::string& key);
  bool read(size_t member, bool serializable, std::map<std::string, std::string>& found);
  bool put_v2(size_t member, const std::string& key, const std::string& value);
  bool read_v2(size_t member, bool serializable, std::map<std::string, std::string>& found);
  std::optional<v2::Reply> request_v2(size_t member, const v2::Request& request);  // nullopt on failure
  void must_serve(size_t member, const char* when);  // writes, then reads all acknowledged keys
  void stop_all();
  void catch_up(size_t member);
  void isolate(size_t member);
  bool wait(io::Nanos limit, const std::function<bool()>& condition);
  void fail(const std::string& what);
  void record_step(const std::string& what) { cluster_.record_step("mishap", what, trace_); }
  size_t random_member() { return prng_.below(kMembers); }

  static ClusterConfig choose_config(uint64_t seed);

  bool trace_;
  Counters* counters_;
  io::sim::Prng prng_;
  std::string failure_;
  std::map<std::string, std::string> acknowledged_;  // acknowledged writes
  std::array<std::string, kMachines> fatal_errors_;
  uint64_t next_key_ = 1;
  Cluster cluster_;
  std::unique_ptr<v2::Connection> v2_;
};

}  // namespace fairlead::sim
