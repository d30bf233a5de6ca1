// Puts with keep-versions, under the nemesis. They have a cluster of their own: the main judge learns the past from
// watchers, which a floor may cancel.
//
// What is judged:
//   - a read of the past is right, or answered as compacted; a watcher sees each put, or is told what it has lost;
//   - a key without a limit loses nothing but by compaction;
//   - members hold the same state, and HashKV of a revision is the same whenever and wherever it is asked for;
//   - in the end each member has exactly as many revisions of a key as its limit says.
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
  static bool runs_in(uint64_t seed);
  KeptVersions(uint64_t seed, bool trace, Counters* counters);

  std::string run();  // what is wrong; empty: nothing
  uint64_t hash() { return cluster_.world().scheduler().trace_hash(); }
  uint64_t events() { return cluster_.world().scheduler().events_run(); }

 private:
  struct Read {
    std::string key, range_end;
    int64_t revision = 0;
    std::map<std::string, Kv> found;
  };

  void form();
  void add_watcher(const std::string& key, const std::string& range_end, History* history);
  void act();
  void put(const std::string& key, std::optional<uint16_t> keep);
  void read(const std::string& key, const std::string& range_end);
  void compact();
  void ask_hash();
  void settle();
  bool has_exactly(const std::string& key, uint16_t keep);
  void compare_members();
  void judge(const Read& read);
  void judge(const WatchLog& watch);

  bool wait(Nanos limit, const std::function<bool()>& condition);
  bool all_members(const std::function<bool(const node::Node&)>& condition);
  void wrong(const std::string& what);

  Counters* counters_;
  io::sim::Prng prng_;
  std::string wrong_;
  std::map<std::string, std::map<int64_t, std::string>> acknowledged_;  // values by key and revision
  std::vector<Read> reads_;
  std::map<std::pair<int64_t, int64_t>, uint32_t> hashes_;  // by revision and compact revision
  int64_t newest_ = 1;
  uint64_t puts_ = 0;
  // For their compact_asked, up to which watchers may be canceled: of the key without a limit, and of the others.
  History free_, limited_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  Cluster cluster_;
  Nemesis nemesis_;
};

}  // namespace fairlead::sim
