// Detects members whose data directory was replaced by an older copy, and excludes them from the quorum. Such a member
// breaks Raft's assumption that votes and acknowledged entries are never lost (Raft thesis, 3.8).
//
// A member persists a record of each process start before it sends any message, and advertises its starts to its peers.
// A peer persists the latest start before it counts the member toward a quorum. A member is stale if its history lacks
// the start that a peer has recorded.
//
// A stale member still receives entries as a follower, but it does not vote or campaign, and its acknowledgments do not
// count. Each process publishes its name and client URLs in a log entry, and a member stops being stale when it applies
// that entry. This is safe because the entry was appended after the member connected, and the others committed it on
// their own. A vote that the member has forgotten can then no longer elect a candidate for a later term, because every
// quorum overlaps the one that committed the entry.
//
// Once a proposal of its current process has been committed, a member is no longer marked stale. From then on, members
// detect diverged logs by comparing their past Raft terms (term_history.h).
//
// Both the stale member and its peers enforce the exclusion, because the member may vote before it knows it is stale.
//
// A stale copy is not detected if no reachable member has recorded a later start. A start is identified by a counter
// and a random number; peers on the old release 0aa57c2 record only the counter.
//
// Threads: the event loop; workers write the file. Bounds: kHeldMax buffered messages per peer.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/io/io.h"
#include "server/peer/starts.h"
#include "server/raft/types.h"

namespace fairlead::node {

constexpr size_t kHeldMax = 1024;  // beyond this the oldest message is dropped, which Raft tolerates

class StartGuard {
 public:
  struct Hooks {
    std::function<void(raft::Message)> deliver;  // delivers a buffered message
    std::function<void()> changed;               // resends advertised_starts() to the connected peers
    std::function<void()> renewed;               // called when counter() increases; request IDs depend on it
  };

  // Blocks until this process start is recorded on disk. `start_counter` is the data directory's count of starts.
  static Result<std::unique_ptr<StartGuard>> open(const io::World& world, const std::string& dir, MemberId self,
                                                  uint64_t start_counter, bool accept_old_data);
  ~StartGuard();
  void set_hooks(Hooks hooks) { hooks_ = std::move(hooks); }

  const peer::Start& current() const { return records_.own.back(); }
  uint64_t counter() const { return current().counter; }
  bool stale() const { return !records_.missing_starts.empty(); }
  std::vector<MemberId> stale_peers() const;
  bool stale(MemberId peer) const;
  // Returns whether a peer has recorded a start of this member that the local data directory lacks.
  bool lacks_local_start(const peer::Starts& remote) const;
  bool has_recorded(MemberId peer, const peer::Start& start) const;  // true only once the record is on disk
  peer::Starts advertised_starts() const;

  // Returns whether a different process with the peer's member ID is connected.
  bool is_duplicate(MemberId peer, const peer::Starts& remote) const;
  // Processes the starts that a peer advertises; release 0aa57c2 sends only the counter. `has_committed` means that a
  // proposal of this process has been committed.
  void on_peer_starts(MemberId peer, uint64_t counter, peer::Starts remote, bool has_committed);
  void connected(MemberId peer, bool up);  // call after on_peer_starts(); a disconnect drops buffered messages
  void forget(MemberId peer);              // called when the peer is removed
  void caught_up();                        // clears this member's stale state

  // Returns false if the message was buffered or must be ignored.
  bool receive(raft::Message& message);
  bool send(raft::Message& message) const;  // returns false if the message must be dropped

 private:
  struct Peer {
    uint64_t process = 0;  // identifies the peer's running process
    std::vector<peer::Start> starts;
    std::vector<peer::KnownStart> known;  // the starts of other members that this peer has recorded
    bool connected = false;
    bool stale = false;
    uint64_t recorded_by = 0;        // its start is on disk once durable_ reaches this value
    std::deque<raft::Message> held;  // buffered until the peer's start is durable
  };

  StartGuard(const io::World& world, std::string dir, MemberId self)
      : world_(world), dir_(std::move(dir)), self_(self) {}
  Status begin(uint64_t start_counter, bool accept_old_data);
  void check_local_starts(const std::vector<peer::KnownStart>& known, bool has_committed);
  bool lacks_known_start(MemberId id, const Peer& peer) const;
  void update_peer(MemberId id, Peer& peer);
  void mark_dirty();  // schedules a write of records_
  void write();
  void update_all_in_quorum();
  void on_written(const Status& status, uint64_t upto);
  static Status write_file(io::Disk& disk, const std::string& dir, const std::string& bytes);

  io::World world_;  // the I/O interfaces
  std::string dir_;
  MemberId self_;
  Hooks hooks_;
  uint64_t process_ = 0;  // identifies this process to its peers
  peer::StartRecords records_;
  bool accept_old_data_ = false;  // --fairlead-accept-old-data: a stale directory may join the quorum
  std::map<MemberId, Peer> peers_;
  bool all_in_quorum_ = true;  // fast path: every peer's start is durable and no peer is stale
  uint64_t changes_ = 0;       // number of changes to records_
  uint64_t durable_ = 0;       // number of those changes that are durable
  bool writing_ = false;
  io::TimerId retry_timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead::node
