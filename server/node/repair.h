// Handles damaged data files, and a CORRUPT alarm for this member. The member gives up leadership, and replaces
// unreadable files with a snapshot from another member.
//
// The transfer (snapshot_protocol.h) replaces only data files. The Raft log, term and vote are kept, so no acknowledged
// write is lost. The snapshot must be at or above the local applied index. The member keeps applying entries during the
// transfer. If its applied index passes the snapshot's, the member pauses applying and fetches a newer snapshot. Only
// the difference between the two snapshots is sent.
//
// Only members whose release supports repair are contacted (feature_level.h). A single-member cluster logs that it must
// be restored from a backup.
//
// Threads: event loop only. Bounds: one request at a time, with a backoff of up to kRepairPauseMax. Applying pauses for
// at most kRepairHoldMax.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "base/backoff.h"
#include "server/node/checkpointer.h"
#include "server/node/peer_calls.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/snapshot_install.h"
#include "server/node/snapshot_senders.h"
#include "server/node/version_monitor.h"
#include "server/storage/damage.h"

namespace fairlead::node {

constexpr io::Nanos kRepairCheckInterval = 1 * io::kSecond;
constexpr io::Nanos kRepairPauseMin = 2 * io::kSecond;
constexpr io::Nanos kRepairPauseMax = 60 * io::kSecond;
constexpr io::Nanos kRepairHoldMax = 30 * io::kSecond;
constexpr io::Nanos kRepairResponseTimeout = 90 * io::kSecond;  // the peer may have to flush its state to disk first

class Repair {
 public:
  struct Hooks {
    std::function<bool()> receiving;   // whether a snapshot is being received or installed
    std::function<bool()> installing;  // true while a snapshot is being installed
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
  // Repair requests reuse the HashKV call between peers. Returns whether its payload asks for a snapshot, not a hash.
  static bool is_repair_request(std::string_view payload);
  void on_repair_request(const PeerCall& call);

  // Called when applying an entry needs unreadable data. Returns true to wait for a repair, false if none is possible.
  bool apply_waits(const Status& reason);

  bool awaits_snapshot() const { return source_.value != 0; }
  bool accepts(Index applied) const;  // whether a snapshot at this index can replace the local state now
  void on_snapshot_outdated();        // called when the received snapshot is older than the applied index
  void installed();                   // called once a snapshot is installed

 private:
  void check_damage();
  void pause_apply(bool on);
  void transfer_leadership();
  void request_snapshot();
  MemberId next_source() const;
  void retry_later();
  void log_no_source();
  bool has_corrupt_alarm(MemberId member) const;

  Replica& replica_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  const VersionMonitor& versions_;
  Checkpointer& checkpointer_;
  SnapshotSenders& senders_;
  SnapshotInstall& install_;
  const Hooks hooks_;
  io::TimerId timer_ = 0;
  std::vector<storage::Damage> damages_;  // as of the last check

  MemberId source_;  // the member that a snapshot was requested from, or 0
  MemberId last_source_;
  bool source_responded_ = false;
  io::Nanos next_request_at_ = 0;
  Backoff<io::Nanos> backoff_{kRepairPauseMin, kRepairPauseMax};
  io::Nanos apply_paused_until_ = 0;  // 0 unless applying is paused
  io::Nanos next_transfer_at_ = 0;    // earliest time of the next leadership transfer
  Backoff<io::Nanos> transfer_backoff_{kRepairPauseMin, kRepairPauseMax};
  io::Nanos logged_no_source_at_ = 0;  // 0 if never logged
};

}  // namespace fairlead::node
