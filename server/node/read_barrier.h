// Implements linearizable reads (Raft thesis, 6.4). All reads of an event loop iteration share one ReadIndex request.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "server/node/replica.h"
#include "server/node/serving_gate.h"

namespace fairlead::node {

constexpr size_t kReadsMax = 200'000;  // limits waiting reads

class ReadBarrier {
 public:
  ReadBarrier(Replica& replica, const ServingGate& gate) : replica_(replica), gate_(gate) {}

  // `ready` runs once every write that any member acknowledged before this call is applied locally.
  void wait(Done ready);
  // Returns true if a linearizable read may be served at once, because this member is the only voter of a primary and
  // has applied all committed entries, including one of its own term.
  bool is_needless() const;
  // Like wait(), but `done` runs as soon as a quorum has confirmed the leader, whatever has been applied.
  void confirm_leader(Done done);
  // Adds the check of the cluster's role to the result of a wait() for a client's read.
  Status check_role(const Status& waited, bool serializable) const;
  // Runs the permission check `check`. If the check fails, it is repeated after a wait(), because this member may not
  // have applied a recent grant yet. `done` may run synchronously.
  void authorize(std::function<Status()> check, Done done);

  void submit();  // called once per loop iteration
  bool has_new() const { return !new_reads_.empty(); }
  void on_read_index(const raft::ReadReady& ready);
  void release();  // completes the reads whose read index has been applied
  void tick();
  void fail_all(const Status& reason);

 private:
  struct Batch {
    ReadId id;
    io::Nanos deadline = 0;
    io::Nanos confirmed_at = 0;  // when the read index arrived
    std::optional<Index> index;
    std::vector<Done> waiting;
  };

  Replica& replica_;
  const ServingGate& gate_;
  std::vector<Done> new_reads_;
  std::deque<Batch> batches_;  // ordered by deadline
  std::deque<Batch> confirmations_;
  size_t waiting_ = 0;
};

}  // namespace fairlead::node
