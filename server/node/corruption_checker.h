// Members compare their data, by etcd's three checks: at the start, every --corrupt-check-time, and after compactions.
// The leader asks the others for HashKV at one revision. Hashes are compared only at equal compact revision.
// The periodic check also compares the v2 trees, which every member hashes at one entry of the log.
// A member whose hash differs from that of a majority gets the alarm CORRUPT. Without a majority member 0 gets it,
// which stands for the cluster. state/alarm.h says whom that stops.
#pragma once

#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "server/node/alarm_changes.h"
#include "server/node/hasher.h"
#include "server/node/peer_calls.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/v2_store.h"

namespace fairlead::node {

class CorruptionChecker {
 public:
  CorruptionChecker(Replica& replica, ReadBarrier& barrier, PeerCalls& peer_calls, Hasher& hasher, V2Store& v2,
                    AlarmChanges& alarms)
      : replica_(replica), barrier_(barrier), peer_calls_(peer_calls), hasher_(hasher), v2_(v2), alarms_(alarms) {}

  void start();
  // Gate InitialCorruptCheck. Waits for the peers until `deadline`. A difference ends the member.
  void initial_check(io::Nanos deadline, std::function<void()> passed);
  void on_peer_call(const PeerCall& call, std::string_view payload);

 private:
  struct PeerHash {
    MemberId id;
    Status status;
    HashReply reply;
  };
  using PeerHashesDone = std::function<void(const std::vector<PeerHash>&)>;
  using Check = void (CorruptionChecker::*)(std::function<void()> over);

  void schedule(io::Nanos interval, Check check);
  void periodic_check(std::function<void()> over);
  void compact_check(std::function<void()> over);
  void ask_hashes(int64_t revision, PeerHashesDone done);  // of all other voters
  void compare_hashes(const storage::HashKv& own, const std::vector<PeerHash>& peers);
  void compare_compactions(std::vector<PeerHash> peers, std::function<void()> over);
  void v2_check(std::function<void()> over);
  void on_asked_for_v2_hash(const PeerCall& call, std::string_view payload);
  // Of the members that could be compared, by their hash; `members` were asked.
  using Groups = std::map<uint64_t, std::vector<MemberId>>;
  void raise_for_minority(const Groups& groups, size_t members);
  void raise_corrupt(MemberId member);

  Replica& replica_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  Hasher& hasher_;
  V2Store& v2_;
  AlarmChanges& alarms_;
  int64_t compact_hash_checked_ = 0;  // compact revision at which all members agreed
};

}  // namespace fairlead::node
