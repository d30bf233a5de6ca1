// Checks restores against what an administrator has done. It shares no rule with the code that chooses a history.
#pragma once

#include "server/sim/history_world.h"

namespace fairlead::sim {

// What the administrator knows, and the store does not.
struct Truth {
  ModelCluster* production;
  ModelCluster* intended = production;  // the last production that has made itself known to the store
  uint64_t intended_timeline = 0;       // which it had at that time
  int64_t stored_revision = 0;          // The store is known to have this revision of the intended history.
  std::vector<std::pair<int64_t, ModelCluster*>> eras = {{0, production}};  // since when which cluster is production
  std::map<std::string, int64_t> written_at = {};                           // Unix times, by value
  std::vector<const ModelCluster*> twins = {};  // a disk and its clone, or its earlier state

  // These justify a refusal of the default restore.
  bool may_refuse = false;
  bool has_empty_rival = false;     // Production has restarted empty, and has not been restored yet.
  bool has_unrelated_data = false;  // It must be refused, because the user may mean the other cluster.

  bool clock_was_wrong = false, pruned = false, was_copied = false;
};

class HistoryChecker {
 public:
  HistoryChecker(HistoryWorld& world, const Truth& truth, Counters& counters)
      : world_(world), truth_(truth), counters_(counters) {}

  void check_store();
  void check_latest() { check_latest(world_.contents()); }
  void expect_refusal(const std::string& why);
  // Returns false if the data is not from `history`. That is a failure, unless the data is from the history's twin.
  bool expect_point(const HistoryWorld::Restored& restored, const ModelCluster& history, const std::string& what);
  int64_t stored_write();  // Returns the revision of a random write that the store is known to have.

 private:
  void check_latest(const archive::Contents& contents);
  void expect_latest(const HistoryWorld::Restored& restored, const std::string& what);
  void follow_advice_on_latest(const archive::Contents& contents, Status refusal);
  void check_time(const archive::Contents& contents);
  void follow_advice_on_time(const Status& refusal, int64_t time_ms, const ModelCluster& history);
  void check_listing(const archive::Contents& contents, const archive::Generation& generation);

  HistoryWorld& world_;
  const Truth& truth_;
  Counters& counters_;
  io::sim::Prng& prng_ = world_.prng;
};

}  // namespace fairlead::sim
