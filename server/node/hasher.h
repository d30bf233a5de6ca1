// HashKV of this member's data. What is hashed must be on disk, so a checkpoint comes first if it is not; then a worker
// reads a pinned list of segments in steps. While the checkpoint is waited for, the keyspace is pinned at the compact
// revision of the call, so that no dead list names what that revision still shows.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "server/node/checkpointer.h"
#include "server/node/replica.h"
#include "server/storage/hash_kv.h"

namespace fairlead::node {

constexpr size_t kHashesMax = 16;  // running or waiting for a checkpoint

struct HashReply {
  storage::HashKv kv;
  int64_t revision = 0;  // the member's newest when it was asked
};
using HashDone = std::function<void(const Status& status, const HashReply& reply)>;

class Hasher {
 public:
  Hasher(Replica& replica, Checkpointer& checkpointer) : replica_(replica), checkpointer_(checkpointer) {}

  // 0: the newest revision. etcd's errors for a revision that is compacted or not there yet.
  void hash_kv(int64_t revision, HashDone done);
  uint32_t metadata_hash() const;  // of the state that has no revision: leases, alarms, users

  void serve_waiting();  // once an iteration
  void fail_waiting(const Status& why);

 private:
  struct Job;
  void run(std::shared_ptr<Job> job);
  void step(std::shared_ptr<Job> job);
  void finish(Job& job, const Status& status);

  Replica& replica_;
  Checkpointer& checkpointer_;
  size_t hashes_ = 0;
  std::vector<std::shared_ptr<Job>> waiting_;  // for a checkpoint
};

}  // namespace fairlead::node
