// Computes HashKV over this member's data. If the revision is not on disk yet, it waits for the next flush
// (checkpoint), and meanwhile keeps new compactions from dropping the key versions to be hashed. A worker thread then
// reads the data files that exist at that point, a portion at a time.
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
  int64_t revision = 0;  // the member's current revision at the time of the request
};
using HashDone = std::function<void(const Status& status, const HashReply& reply)>;

class Hasher {
 public:
  Hasher(Replica& replica, Checkpointer& checkpointer) : replica_(replica), checkpointer_(checkpointer) {}

  // Revision 0 means the current revision. Returns etcd's errors for a compacted or future revision.
  void hash_kv(int64_t revision, HashDone done);
  uint32_t metadata_hash() const;  // covers the unversioned state: leases, alarms and users
  // HashKV omits keys with keep-versions, which a standby learns only at consistent points. In between, members differ.
  bool comparable() const;

  void serve_waiting();  // called once per loop iteration
  void fail_waiting(const Status& reason);

 private:
  struct Job;
  void run(std::shared_ptr<Job> job);
  void step(std::shared_ptr<Job> job);
  void finish(Job& job, const Status& status);

  Replica& replica_;
  Checkpointer& checkpointer_;
  size_t hashes_ = 0;                          // jobs running or waiting
  std::vector<std::shared_ptr<Job>> waiting_;  // jobs waiting for a checkpoint
};

}  // namespace fairlead::node
