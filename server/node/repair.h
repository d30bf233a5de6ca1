// What a member does about damage on its disk, and about its own name under the alarm CORRUPT: it does not lead, and it
// takes the state of another member in the place of files that cannot be read.
//
// The state travels as a snapshot does (snapshot_protocol.h), and only segments are replaced: log,
// term and vote stay, so nothing that was acknowledged is given up. What is taken stands at or above the own applied
// index. While it is on its way this member goes on applying; if it was overtaken, applying pauses and the difference
// alone is sent once more.
//
// Only members that know such a question are asked (feature_level.h). A cluster of one has nobody to ask: the log names
// the way by a backup.
//
// Threads: the loop. Bounds: one question at a time, pauses between two that grow to kRepairPauseMax; applying pauses
// for kRepairHoldMax at most.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "server/node/checkpointer.h"
#include "server/node/peer_calls.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/snapshot_install.h"
#include "server/node/snapshot_senders.h"
#include "server/node/version_monitor.h"
#include "server/storage/damage.h"

namespace fairlead::node {

constexpr io::Nanos kRepairLook = 1 * io::kSecond;
constexpr io::Nanos kRepairPauseMin = 2 * io::kSecond;
constexpr io::Nanos kRepairPauseMax = 60 * io::kSecond;
constexpr io::Nanos kRepairHoldMax = 30 * io::kSecond;
constexpr io::Nanos kRepairAnswerMax = 90 * io::kSecond;  // the other one may have to write a checkpoint first

class Repair {
 public:
  struct Hooks {
    std::function<bool()> receiving;  // a snapshot, its install included
    std::function<bool()> installing;
  };
  Repair(Replica& replica, ReadBarrier& barrier, PeerCalls& peer_calls, const VersionMonitor& versions,
         Checkpointer& checkpointer, SnapshotSenders& senders, SnapshotInstall& install, Hooks hooks)
      : replica_(replica),
        barrier_(barrier),
        peer_calls_(peer_calls),
        versions_(versions),
        checkpointer_(checkpointer),
        senders_(senders),
        install_(install),
        hooks_(std::move(hooks)) {}

  void start();
  void stop() { replica_.world.loop->cancel_timer(timer_); }
  // Whether a call of kCallHashKv asks for this member's state, in the place of damaged files.
  static bool asks_for_state(std::string_view payload);
  void on_asked_for_state(const PeerCall& call);

  // An entry needs what cannot be read. True: it waits for another member's state; false: there is none to wait for.
  bool apply_waits(const Status& why);

  bool wants_state() const { return asked_.value != 0; }
  bool takes(Index applied) const;  // now, in the place of the own state
  void overtaken();                 // what has arrived stands below the own applied index
  void installed();

 private:
  void look();
  void hold(bool on);
  void hand_leadership_over();
  void ask();
  MemberId next_to_ask() const;
  void ask_later();
  void tell_alone();
  bool doubted(MemberId member) const;

  Replica& replica_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  const VersionMonitor& versions_;
  Checkpointer& checkpointer_;
  SnapshotSenders& senders_;
  SnapshotInstall& install_;
  const Hooks hooks_;
  io::TimerId timer_ = 0;
  std::vector<storage::Damage> damages_;  // as of the last look

  MemberId asked_;  // whose state is on its way, or asked for; 0: nobody's
  MemberId last_asked_;
  bool answered_ = false;
  io::Nanos ask_at_ = 0;
  io::Nanos pause_ = kRepairPauseMin;
  io::Nanos hold_until_ = 0;  // 0: applying does not wait
  io::Nanos hand_over_at_ = 0;
  io::Nanos hand_over_pause_ = kRepairPauseMin;
  io::Nanos logged_alone_at_ = 0;  // 0: never
};

}  // namespace fairlead::node
