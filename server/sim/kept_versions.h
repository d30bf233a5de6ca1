// Simulates puts with keep-versions (a per-key limit on retained revisions) under fault injection. It uses a separate
// cluster, because the main checker reconstructs history from watchers, which keep-versions may cancel.
//
// It checks that:
//   - a historical read is correct or gets ErrCompacted; a watcher sees each put or gets ErrCompacted;
//   - a key without a limit loses revisions only through compaction;
//   - members hold the same state, and HashKV of a revision is the same on every member at all times;
//   - in the end each member has exactly as many revisions of a key as its limit specifies.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/sim/nemesis.h"
#include "server/sim/watcher.h"

namespace fairlead::sim {

class KeptVersions {
 public:
  static bool runs_in(uint64_t seed);  // whether this seed includes the scenario
  KeptVersions(uint64_t seed, bool trace, Counters* counters);

  std::string run();  // returns the failure, or "" on success
  uint64_t hash() { return cluster_.world().scheduler().trace_hash(); }
  uint64_t events() { return cluster_.world().scheduler().events_run(); }

 private:
  struct Read {
    std::string key, range_end;
    int64_t revision = 0;
    std::map<std::string, Kv> found;
  };

  void form_cluster();
  void add_watcher(const std::string& key, const std::string& range_end, History* history);
  void run_random_operation();
  void put(const std::string& key, std::optional<uint16_t> keep);
  void read(const std::string& key, const std::string& range_end);
  void compact();
  void request_hash();
  void settle();                                            // stops the faults and waits for the members to converge
  bool has_exactly(const std::string& key, uint16_t keep);  // whether every member has `keep` revisions of the key
  void compare_members();
  void verify(const Read& read);
  void verify(const WatchLog& watch);

  bool wait(Nanos limit, const std::function<bool()>& condition);
  bool all_members(const std::function<bool(const node::Node&)>& condition);
  void fail(const std::string& what);

  Counters* counters_;
  io::sim::Prng prng_;
  std::string failure_;
  std::map<std::string, std::map<int64_t, std::string>> acknowledged_;  // values by key and revision
  std::vector<Read> reads_;
  std::map<std::pair<int64_t, int64_t>, uint32_t> hashes_;  // by revision and compact revision
  int64_t newest_ = 1;                                      // the highest known revision
  uint64_t puts_ = 0;
  // Each holds the highest revision at which a watcher may get ErrCompacted. limited_ is for keys with keep-versions.
  History unlimited_, limited_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  Cluster cluster_;
  Nemesis nemesis_;  // injects the faults
};

}  // namespace fairlead::sim
