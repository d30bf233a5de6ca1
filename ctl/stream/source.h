// The source of a change stream, and its implementation for Fairlead.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "ctl/stream/answer.h"
#include "ctl/stream/cluster.h"

namespace fairlead::replicator {

// A part of the stream. It may end inside a revision. An empty chunk only shows that the source is still working.
struct Chunk {
  std::string records;
  int64_t complete_revision = 0;  // All records up to this revision have been delivered.
  int64_t compact_revision = -1;
  int64_t base_revision = 0;
  int64_t source_revision = 0;
  int64_t time_ms = 0;      // At this time the source was not past source_revision.
  bool superseded = false;  // The source is demoted for another cluster, which may have newer writes.
  bool demoted = false;     // The source is demoted, for any cluster.
  // These are set at a consistent point, as in state::Batch.
  uint64_t source_index = 0;
  uint64_t replaced_kinds = 0;
  std::string metadata;
  // What the source has, as in ClusterStatus. etcd does not report these.
  uint64_t keys = 0, users = 0;
  bool has_v2_writes = false;
};
using Consumer = std::function<Result<bool>(const Chunk&)>;  // returns whether to continue

class Source {
 public:
  virtual ~Source() = default;

  virtual void set_target(const ClusterStatus& /*target*/) {}  // An archive has several timelines to choose from.
  virtual Result<ClusterStatus> status() = 0;
  virtual Result<ClusterStatus> change_role(const RoleRequest& request) = 0;
  // Delivers the records from revision `from` on, or returns etcd's error if it is compacted. Revision 0 delivers all
  // retained history, and may omit the values that the target has. `source` is a recent result of status().
  virtual Status stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                        const Consumer& consumer) = 0;
  virtual Result<int64_t> compare_keys(Connection& target) = 0;  // like compare_hashes()
  // Compares a drained target with the demoted source. The keys up to revision `hashed` are known to be equal.
  virtual Status compare(Connection& target, int64_t hashed) = 0;

  // Fairlead's role is checked when a write is applied, so a demoted cluster serves no clients. For etcd, whose fence is
  // an alarm, a switchover needs the following.
  virtual Answer rejects_writes() { return Answer::yes(); }
  virtual bool fence_stops_clients() { return true; }
  // Call this before the fence. Returns whether stopped() will be able to tell, and the members that it waits for.
  virtual Answer watch_members() { return Answer::yes(); }
  virtual Answer stopped() { return Answer::unknown("the members are not watched"); }
};

class FairleadSource final : public Source {
 public:
  // The source remembers `name`, unless it is empty, so that `doctor` can report when this reader has stopped.
  FairleadSource(Environment& env, Connection& connection, std::string name)
      : env_(env), connection_(connection), name_(std::move(name)) {}

  Result<ClusterStatus> status() override { return status_of(connection_); }
  Result<ClusterStatus> change_role(const RoleRequest& request) override {
    return replicator::change_role(connection_, request);
  }
  Status stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                const Consumer& consumer) override;
  Result<int64_t> compare_keys(Connection& target) override { return compare_hashes(connection_, target); }
  Status compare(Connection& target, int64_t hashed) override;

 private:
  Result<uint64_t> copy_metadata(const ClusterStatus& source, const Consumer& consumer, std::string& out);

  Environment& env_;
  Connection& connection_;
  const std::string name_;
  const uint64_t reader_ = env_.random();
};

}  // namespace fairlead::replicator
