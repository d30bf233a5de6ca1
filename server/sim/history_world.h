// Model clusters and one bucket, with the real code of the commands that an administrator runs on them.
#pragma once

#include <deque>
#include <list>

#include "ctl/backup/contents/recovery.h"
#include "ctl/backup/history/confirmation.h"
#include "server/sim/bucket.h"
#include "server/sim/model_cluster.h"
#include "server/sim/simulation.h"

namespace fairlead::sim {

class HistoryWorld {
 public:
  struct Restored {
    ModelCluster::Writes writes;
    int64_t revision = 0;
    Ancestry parent;
    std::string warnings = {};
  };
  using PairMain = std::function<Status(Program&, replicator::Source&, replicator::Connection& target)>;

  HistoryWorld(uint64_t seed, bool trace, SeedResult& result) : prng(seed ^ 0x7157), trace_(trace), result_(result) {}

  int64_t now_ms() const { return now_ms_; }
  // Runs the programs until the condition holds or the time is up. `invariant` is checked whenever they have run.
  bool run_for(int64_t ms, const std::function<bool()>& condition = nullptr);
  void log(const std::string& who, const std::string& message);
  void fail(const std::string& what);
  bool ok() const { return result_.wrong.empty(); }

  ModelCluster& create_cluster();
  ModelCluster& start_restored(const Restored& restored, int64_t bump, Origin origin = Origin::kRestore,
                               int64_t clock_error_ms = 0);
  ModelCluster& clone(const ModelCluster& cluster) { return clusters_.emplace_back(cluster); }
  const std::deque<ModelCluster>& clusters() const { return clusters_; }

  // The commands. A program runs until it is stopped, and is named after what it acts on.
  Program& start_pair(const std::string& name, ModelCluster& from, ModelCluster& to, const PairMain& main);
  Program& start_follower(const std::string& name, ModelCluster& to);
  Program& start_archiver(const std::string& name, ModelCluster& cluster, int64_t window_ms);
  Program* find(const std::string& name);
  void stop(const std::string& name);
  Status run(ModelCluster& from, ModelCluster& to, const PairMain& main);
  bool wait_until_archived(const std::string& archiver);  // returns whether it has stored all earlier writes
  // Saves the best of these members, and returns its URL. Without any, it saves a healthy member.
  std::string save(const ModelCluster& cluster, std::vector<history::MemberState> members = {});
  void prune(const backup::Retention& rules);
  void rotate_key();
  archive::Contents contents();
  // Tries all keys that have been used.
  Result<Restored> restore(const archive::Contents& contents, archive::Recovery recovery);
  Result<Restored> restore_url(std::string url, const archive::Goal& goal = {});

  io::sim::Prng prng;
  Bucket bucket{[this] { return now_ms_; }};
  std::function<void()> invariant;

 private:
  class Link;
  class Reader;
  Program& start(const std::string& name, Program::Main main);
  std::optional<backup::Key> key() const { return keys_.back(); }

  const bool trace_;
  SeedResult& result_;
  int64_t now_ms_ = 1000;
  std::vector<std::optional<backup::Key>> keys_ = {std::nullopt};
  std::deque<ModelCluster> clusters_;
  std::vector<Restored> snapshots_;  // A snapshot file has only its index here.
  const std::unique_ptr<backup::Store> store_ = bucket.open();
  std::map<std::string, const archive::Session*> sessions_;
  std::list<Program> programs_;
};

}  // namespace fairlead::sim
