// Linearizable reads by ReadIndex (the Raft thesis, 6.4). All reads of an iteration share one round.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kReadsMax = 200'000;  // that wait

class ReadBarrier {
 public:
  explicit ReadBarrier(Replica& replica) : replica_(replica) {}

  // `ready` runs when all that was acknowledged anywhere before this call is applied here.
  void wait(Done ready);
  // Runs `check` now, and if it refuses, once more behind the barrier: a permission that was granted may not be applied
  // here yet. `done` may run inside the call.
  void authorize(std::function<Status()> check, Done done);

  void submit();  // once an iteration
  bool has_new() const { return !new_reads_.empty(); }
  void on_read_index(const raft::ReadReady& ready);
  void release();  // after applying
  void tick();
  void fail_all(const Status& why);

 private:
  struct Batch {
    ReadId id;
    io::Nanos deadline = 0;
    io::Nanos through = 0;  // when the index was known
    std::optional<Index> index;
    std::vector<Done> waiting;
  };

  Replica& replica_;
  std::vector<Done> new_reads_;
  std::deque<Batch> batches_;  // deadlines rise
  size_t waiting_ = 0;
};

}  // namespace fairlead::node
