// Who may speak for a member. It keeps this member, and its peers, from counting where Raft's assumption does not hold:
// that a member never forgets what it said (the Raft thesis, 3.8).
//
// Each start of the process is written down before the member speaks, and told to the peers; they write the last one
// down before they count the member. A start that does not follow the one they know is in doubt: an older copy of the
// directory was put back. Such a member goes on as a follower that takes entries. It votes for nobody, asks for no
// vote, and what it acknowledges proves nothing. It is cleared when its own attributes, proposed by this start, are
// applied here: the leader appended them after it had connected, and they were committed without it. (Whoever could
// have relied on a forgotten vote for a later term is then unable to lead: any quorum for it meets the one that
// committed this.) A member that took part in a commit before a peer raised the doubt is not put in doubt any more:
// then the histories decide (term_history.h).
//
// Who is in doubt keeps to this by itself; peers that know of the doubt do not count it either, as its own knowledge
// may come later than its vote.
//
// Not covered: an older copy of which no member that takes part knows a later start; peers of release 0aa57c2, which
// remember counters only.
//
// Threads: the loop; files are written by workers. Bounds: messages held per peer, kHeldMax.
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

constexpr size_t kHeldMax = 1024;  // then the oldest is dropped, which Raft allows

class StartGuard {
 public:
  struct Hooks {
    std::function<void(raft::Message)> deliver;  // one that was held
    std::function<void()> changed;               // tell the connected peers told() anew
    std::function<void()> renewed;               // counter() has risen: requests of this start are numbered anew
  };

  // Blocking: this start is durable when it returns. start_counter: the data directory's.
  static Result<std::unique_ptr<StartGuard>> open(const io::World& world, const std::string& dir, MemberId self,
                                                  uint64_t start_counter, bool accept_old_data);
  ~StartGuard();
  void set_hooks(Hooks hooks) { hooks_ = std::move(hooks); }

  const peer::Start& current() const { return records_.own.back(); }
  uint64_t counter() const { return current().counter; }
  bool in_doubt() const { return !records_.doubts.empty(); }
  std::vector<MemberId> peers_in_doubt() const;
  bool in_doubt(MemberId peer) const;
  // A peer knows a start of this member that its data directory does not go on from.
  bool has_forgotten(const peer::Starts& theirs) const;
  bool has_recorded(MemberId peer, const peer::Start& start) const;  // durably
  peer::Starts told() const;

  // Another process of the peer is connected.
  bool is_twin(MemberId peer, const peer::Starts& theirs) const;
  // A peer says which start it is (counter alone: release 0aa57c2), and what it knows. took_part: something of this
  // start is committed.
  void heard(MemberId peer, uint64_t counter, peer::Starts theirs, bool took_part);
  void connected(MemberId peer, bool up);  // behind heard(); while it is down, which start of it runs is not known
  void forget(MemberId peer);              // it was removed
  void caught_up();                        // see above: the doubt is over

  // False: the message is held, or of no account.
  bool receive(raft::Message& message);
  bool send(raft::Message& message) const;  // false: it must not go out

 private:
  struct Peer {
    uint64_t process = 0;
    std::vector<peer::Start> starts;
    std::vector<peer::KnownStart> known;  // what it says of others
    bool connected = false;
    bool in_doubt = false;
    uint64_t recorded_by = 0;  // the write that makes its start durable
    std::deque<raft::Message> held;
  };

  StartGuard(const io::World& world, std::string dir, MemberId self)
      : world_(world), dir_(std::move(dir)), self_(self) {}
  Status begin(uint64_t start_counter, bool accept_old_data);
  void hear_of_self(const std::vector<peer::KnownStart>& known, bool took_part);
  bool is_doubted(MemberId id, const Peer& peer) const;
  void judge(MemberId id, Peer& peer);
  void change();  // records_ has changed: it is to be written
  void write();
  void note_who_counts();
  void written(const Status& status, uint64_t upto);
  static Status write_file(io::Disk& disk, const std::string& dir, const std::string& bytes);

  io::World world_;
  std::string dir_;
  MemberId self_;
  Hooks hooks_;
  uint64_t process_ = 0;
  peer::StartRecords records_;
  bool accept_old_data_ = false;  // for this start
  std::map<MemberId, Peer> peers_;
  bool all_count_ = true;  // every peer's start is durable and none is in doubt: the usual case costs nothing
  uint64_t changes_ = 0;   // of records_
  uint64_t durable_ = 0;
  bool writing_ = false;
  io::TimerId retry_timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead::node
