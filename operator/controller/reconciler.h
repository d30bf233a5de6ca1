// One round for one cluster: observe, plan, carry out at most one action, write the status, say
// what happened.
//
// Threads: reconcile() from several threads, never two at once for the same key (the work queue
// sees to that). Memory: a few words per cluster that exists; forgotten when it is gone.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "base/status.h"
#include "operator/controller/backup_reconciler.h"
#include "operator/controller/observe.h"
#include "operator/controller/outcome.h"
#include "operator/crd/types.h"
#include "operator/kube/api.h"
#include "operator/kube/events.h"
#include "operator/member/member.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

inline constexpr int kSuffixesPerRound = 16;
inline constexpr int64_t kUnsettledPeriodMs = 1000;      // look again while something is under way
inline constexpr int64_t kSettledPeriodMs = 5000;        // and while all is well: a lost quorum is seen within 10 s
inline constexpr int64_t kSizeRefreshPeriodMs = 60'000;  // a status that differs only in sizes is written this often
// While all is well and no event says otherwise, the objects are read this often; the members are asked each time.
inline constexpr int64_t kResyncPeriodMs = 600'000;
inline constexpr int64_t kPollPeriodMs = 20'000;         // instead, while it depends on objects that are not watched
inline constexpr int64_t kAbsentPeriodMs = 60'000;       // a FairleadOperation waits for its cluster
// An action that the API server refused is left out for this long, doubled each time up to the maximum.
inline constexpr int64_t kRefusalMinMs = 10'000;
inline constexpr int64_t kRefusalMaxMs = 300'000;

// What the metrics need to know about a cluster.
struct ClusterFacts {
  std::map<std::string, std::string> conditions;  // type -> True, False, Unknown
  int members = 0;
  int members_healthy = 0;
  plan::ReplicationState replication;
  bool two_primaries = false;
  std::optional<plan::ArchiveState> archive;
};

class Reconciler {
 public:
  struct Options {
    std::function<int64_t()> now_ms;             // wall clock
    std::function<std::string()> random_suffix;  // five characters of a DNS label
    Defaults defaults;
  };
  Reconciler(kube::Api& api, member::Client& members, kube::EventRecorder& events, Options options);

  Outcome reconcile(const kube::ObjectKey& key);
  // An event came for an object of this cluster: the next round reads them all. From any thread.
  void touch(const kube::ObjectKey& key);

  BackupReconciler& backups() { return backups_; }  // with rounds of its own

  std::map<kube::ObjectKey, ClusterFacts> facts() const;
  // All that later rounds depend on beside what they read, for tests that compare runs from this round on. None if this
  // round has left a whole view behind.
  std::optional<std::string> remembered() const;

 private:
  struct Memory {
    std::string cluster_uid;
    int64_t generation = 0;
    // Kind, object and UID: the same twice in a row means that it does not help.
    std::string last_action;
    int64_t size_written_ms = 0;
    std::map<std::string, int64_t> member_size_written_ms;
    struct Refused {
      std::string text;
      int64_t until_ms = 0;
      Backoff<int64_t> backoff{kRefusalMinMs, kRefusalMaxMs};
    };
    std::map<std::string, Refused> refused;  // by plan::describe()
    // What the last round saw when nothing was to be done, and how many events had come until then.
    std::shared_ptr<const View> settled;
    uint64_t settled_events = 0;
    ClusterFacts facts;
  };

  Outcome round(const kube::ObjectKey& key, uint64_t events, Memory* memory);
  bool still_settled(uint64_t events, const Memory& memory);
  Status report_unobserved(const View& view, const Status& error);
  void remember_refusal(const plan::Action& action, const Status& status, int64_t now_ms, Memory* memory);
  Outcome act(const View& view, const plan::Decision& decision, Memory* memory, kube::Json* cluster,
              crd::ClusterStatus* status);
  Status report(const View& view, const kube::Json& cluster, const crd::ClusterStatus& status,
                const plan::Decision& decision, Memory* memory);
  Status report_members(const View& view, const plan::Decision& decision, Memory* memory);
  void tell_transitions(const kube::Json& cluster, const crd::ClusterStatus& before, const crd::ClusterStatus& after);

  kube::Api& api_;
  member::Client& members_;
  kube::EventRecorder& events_;
  const Options options_;
  BackupReconciler backups_{api_, events_, options_.now_ms, options_.defaults};
  mutable std::mutex mutex_;
  std::map<kube::ObjectKey, Memory> memory_;         // guarded by mutex_; a round works on a copy
  std::map<kube::ObjectKey, uint64_t> events_seen_;  // guarded by mutex_; of clusters in memory_
};

}  // namespace fairlead::ops
