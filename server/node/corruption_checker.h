// Runs etcd's three corruption checks: at startup, every --corrupt-check-time, and after compactions. The leader
// requests HashKV at one revision from the other members, and compares hashes that have the same compact revision. The
// periodic check also compares the v2 trees, which all members hash at the same log index.
// A member whose hash differs from the majority's gets a CORRUPT alarm. Without a majority, the alarm is raised for
// member ID 0, meaning the entire cluster. state/alarm.h describes the effects.
#pragma once

#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "server/node/alarm_changes.h"
#include "server/node/etcd_import.h"
#include "server/node/hasher.h"
#include "server/node/peer_calls.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/v2_store.h"

namespace fairlead::node {

class CorruptionChecker {
 public:
  CorruptionChecker(Replica& replica, EtcdImport& import, ReadBarrier& barrier, PeerCalls& peer_calls, Hasher& hasher,
                    V2Store& v2, AlarmChanges& alarms)
      : replica_(replica),
        import_(import),
        barrier_(barrier),
        peer_calls_(peer_calls),
        hasher_(hasher),
        v2_(v2),
        alarms_(alarms) {}

  void start();
  // Implements the InitialCorruptCheck feature gate. Waits for peers until `deadline`. A mismatch is a fatal error.
  void initial_check(io::Nanos deadline, std::function<void()> passed);
  void on_peer_call(const PeerCall& call, std::string_view payload);

 private:
  struct PeerHash {
    MemberId id;
    Status status;
    HashReply reply;
  };
  using PeerHashesDone = std::function<void(const std::vector<PeerHash>&)>;
  using Check = void (CorruptionChecker::*)(std::function<void()> on_finished);

  void schedule(io::Nanos interval, Check check);
  void periodic_check(std::function<void()> on_finished);
  bool were_all_compared(const storage::HashKv& local, const std::vector<PeerHash>& peers) const;
  void compact_check(std::function<void()> on_finished);
  void request_hashes(int64_t revision, PeerHashesDone done);  // queries all other voters
  void compare_hashes(const storage::HashKv& local, const std::vector<PeerHash>& peers);
  void compare_compactions(std::vector<PeerHash> peers, std::function<void()> on_finished);
  void v2_check(std::function<void()> on_finished);
  void on_v2_hash_request(const PeerCall& call, std::string_view payload);
  // Groups maps each hash to the members that reported it. `members` is the number of members in the check.
  using Groups = std::map<uint64_t, std::vector<MemberId>>;
  void raise_for_minority(const Groups& groups, size_t members);
  void raise_corrupt(MemberId member);

  Replica& replica_;
  EtcdImport& import_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  Hasher& hasher_;
  V2Store& v2_;
  AlarmChanges& alarms_;
  int64_t compact_hash_checked_ = 0;  // compact revision at which all members agreed
};

}  // namespace fairlead::node
