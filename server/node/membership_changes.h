// Handles membership changes. Any member accepts a request, the leader validates and appends it, and all apply it.
//
// The receiving member keeps a Call and forwards the change to the leader. The leader queues a Task, confirms with a
// ReadIndex request (read barrier) that it has a quorum, and appends the change once all earlier changes are applied.
// The call completes when the receiving member applies the entry.
// A change is retried with the next leader only if it was definitely not appended. Otherwise the call waits until the
// entry is applied or the deadline passes.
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

constexpr size_t kMemberCallsMax = 256;  // concurrent calls; local and forwarded ones are counted separately

// `change` is the applied change, with the member ID that the leader chose. It is null on error.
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

  // Completes when the change is applied locally or was definitely not appended. After a timeout the outcome is
  // unknown. Nothing is appended after `deadline`, which is on the event loop's clock; 0 means no deadline.
  void change(state::MemberChange change, io::Nanos deadline, ChangeDone done, CallActive active = {});

  void start();
  void run_tasks();  // called once per loop iteration
  void on_applied(const state::Envelope& envelope, const state::MemberChange& change);
  void tick();
  void fail_all(const Status& reason);

 private:
  struct Call {
    state::MemberChange change;
    io::Nanos deadline = 0;
    ChangeDone done;
    CallActive active;
  };
  struct Task {
    PeerCall requester;  // may be from this member
    uint64_t request = 0;
    state::MemberChange change;
    io::Nanos deadline = 0;
    bool confirmed = false;  // the read barrier has completed
    Status failed;           // the read barrier's error, if any
  };
  // These run on the member that received the request.
  void forward_to_leader(uint64_t id);
  void retry_later(uint64_t id);
  void on_outcome(uint64_t id, std::string_view reply);
  void finish(uint64_t id, const Status& status, const state::MemberChange* change);
  // These run on the leader.
  void on_peer_call(const PeerCall& call, std::string_view payload);
  void add_task(const PeerCall& requester, uint64_t request, state::MemberChange change, io::Nanos deadline);
  void reply_to_task(const Task& task, std::string reply);
  bool is_canceled(const Task& task) const;
  std::string try_task(Task& task);  // returns the encoded reply, or "" if the task must wait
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
