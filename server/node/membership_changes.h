// Changes of the members: requested on any member, checked and appended by the leader, applied by all.
//
// The member that was asked keeps the Call and hands the change to the leader. The leader makes a Task of it, confirms
// by a read barrier that a quorum is there, and appends it when no other change is unapplied. So nothing is written
// without a quorum. The call is answered when its entry is applied on the member that was asked.
// What the leader certainly did not append is asked of the next leader. What may have been appended is not: then the
// log answers, or the deadline does.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/node/checkpointer.h"
#include "server/node/peer_calls.h"
#include "server/node/proposals.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/roster.h"

namespace fairlead::node {

constexpr size_t kMemberCallsMax = 256;  // at a time, of clients here and of other members each

// What was done, with the ID that the leader chose; null with an error.
using ChangeDone = std::function<void(const Status& status, const state::MemberChange* change)>;

class MembershipChanges {
 public:
  MembershipChanges(Replica& replica, Proposals& proposals, ReadBarrier& barrier, PeerCalls& peer_calls,
                    const Roster& roster, Checkpointer& checkpointer)
      : replica_(replica),
        proposals_(proposals),
        barrier_(barrier),
        peer_calls_(peer_calls),
        roster_(roster),
        checkpointer_(checkpointer) {}

  // Answered once the change is applied here, or certainly was not appended; a timeout says that it is not known.
  // deadline (loop time, 0 = none): after it nothing is written.
  void change(state::MemberChange change, io::Nanos deadline, ChangeDone done);

  void start();
  void run_tasks();  // once an iteration
  void on_applied(const state::Envelope& envelope, const state::MemberChange& change);
  void tick();
  void fail_all(const Status& why);

 private:
  struct Call {
    state::MemberChange change;
    io::Nanos deadline = 0;
    ChangeDone done;
  };
  struct Task {
    PeerCall requester;  // may be from this member
    uint64_t request = 0;
    state::MemberChange change;
    io::Nanos deadline = 0;
    bool confirmed = false;  // the barrier is through
    Status failed;
  };
  // The member that was asked.
  void ask_leader(uint64_t id);
  void ask_again(uint64_t id);
  void on_outcome(uint64_t id, std::string_view reply);
  void finish(uint64_t id, const Status& status, const state::MemberChange* change);
  // The leader.
  void on_peer_call(const PeerCall& call, std::string_view payload);
  void add_task(const PeerCall& requester, uint64_t request, state::MemberChange change, io::Nanos deadline);
  void answer_task(const Task& task, std::string reply);
  std::string try_task(Task& task);
  Status validate(const state::MemberChange& change);
  Status check_learner_ready(MemberId id);
  bool append(const Task& task);

  Replica& replica_;
  Proposals& proposals_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  const Roster& roster_;
  Checkpointer& checkpointer_;
  std::map<uint64_t, Call> calls_;  // by request id
  std::deque<std::shared_ptr<Task>> tasks_;
};

}  // namespace fairlead::node
