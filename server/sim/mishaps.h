// What operators do to a cluster, and what disks do to its leader: one such mishap a seed, in a small cluster of its
// own, where it can be said exactly what is right afterwards.
//
//   - a copy of a member's directory is started beside the original: the original stays, the copy ends and says why;
//   - all directories are copied together, and put back together later: they serve as of then, without questions;
//   - a member out of sight is forced to go on alone: the others stay a cluster, and it becomes one of its own;
//   - a leader's segments rot: another one leads, and the leader's segments become whole again.
//
// In the seeds that use the v2 API, every other key is a file of the v2 tree.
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

  std::string run();  // what is wrong; empty: nothing
  uint64_t hash() { return cluster_.world().scheduler().trace_hash(); }
  uint64_t events() { return cluster_.world().scheduler().events_run(); }

 private:
  void clone_beside_its_original();
  void copies_put_back_together();
  void other_history(size_t member);
  void forced_alone();
  void rotten_leader();

  void form();
  void write(size_t keys);  // each by any member that serves; what is acknowledged is noted
  bool put(size_t member, const std::string& key);
  bool read(size_t member, bool serializable, std::map<std::string, std::string>& found);
  bool put_v2(size_t member, const std::string& key, const std::string& value);
  bool read_v2(size_t member, bool serializable, std::map<std::string, std::string>& found);
  std::optional<v2::Answer> ask_v2(size_t member, const v2::Request& request);  // nothing, unless it succeeded
  void must_serve(size_t member, const char* when);  // writes, and reads all that was acknowledged
  void stop_all();
  void catch_up(size_t member);
  void cut_off(size_t member);
  bool wait(io::Nanos limit, const std::function<bool()>& condition);
  void wrong(const std::string& what);
  void say(const std::string& what);
  size_t any() { return prng_.below(kMembers); }

  static ClusterConfig choose_config(uint64_t seed);

  bool trace_;
  Counters* counters_;
  io::sim::Prng prng_;
  std::string wrong_;
  std::map<std::string, std::string> kept_;  // acknowledged
  std::array<std::string, kMachines> gave_up_;
  uint64_t next_key_ = 1;
  Cluster cluster_;
  std::unique_ptr<v2::Connection> v2_;
};

}  // namespace fairlead::sim
