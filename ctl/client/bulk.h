// Reads and writes many keys for `rollback` and `import v2`, in transactions as large as the server accepts. Every
// write is conditional on the key's mod revision, so concurrent writes are never overwritten.
//
// A failed RPC makes the program exit. Not thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "ctl/client/changes.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {

// Creates a client from the flags. It has no request size limit unless --max-request-bytes is set.
Client make_bulk_client(Context& context);

// Returns whether --write-out is json. Exits if it is neither json nor simple.
bool wants_json(Context& context);

struct WriteOutcome {
  size_t put = 0, deleted = 0;
  int64_t revision = 0;  // the revision of the last write
  // Keys that were skipped because of a concurrent write, a missing lease, or their size.
  std::vector<std::string> conflicts, lease_gone, too_large;

  bool complete() const { return conflicts.empty() && too_large.empty(); }
  std::string json_fields() const;  // the outcome as a JSON object without its braces
  void report_failures() const;     // on standard error
};

class Bulk {
 public:
  using Check = std::function<void(const grpc::Status&)>;
  using Found = std::optional<mvccpb::KeyValue>;

  // Selects whether a put whose lease no longer exists is skipped or written without a lease.
  enum class LeaseGone : uint8_t { kSkip, kWriteWithout };

  explicit Bulk(Client& client, LeaseGone lease_gone = LeaseGone::kSkip) : client_(client), lease_gone_(lease_gone) {}

  // Returns one result per key. If an RPC fails, its status is passed to `check` and the program then exits.
  std::vector<Found> read(std::span<const std::string> keys, int64_t revision, const Check& check = nullptr);
  bool lease_exists(int64_t lease);

  // May reorder the changes. `before` is called at least once before each batch is sent; an error from it is fatal.
  using Before = std::function<grpc::Status(std::span<const Change>)>;
  WriteOutcome write(std::span<Change> changes, const Before& before = nullptr);

  // The most keys to pass to one read(), which holds all their values in memory.
  static constexpr size_t kReadKeysMax = 64;

 private:
  // These return how many changes at the front of `batch` were written or skipped. The rest must be sent again.
  size_t write_batch(std::span<Change> batch);
  size_t handle_rejection(std::span<Change> batch, const grpc::Status& status);
  size_t handle_missing_lease(std::span<Change> batch, const grpc::Status& rejection);
  [[noreturn]] void stop(const std::string& reason) const;  // reports the progress so far and exits

  Client& client_;
  const LeaseGone lease_gone_;
  size_t read_keys_ = kReadKeysMax;  // the number of keys per read transaction
  BatchLimit limit_;
  WriteOutcome outcome_;
};

// Formats a count and at most ten of the keys, as in `2 keys: "a", "b"`.
std::string summarize_keys(const std::vector<std::string>& keys);

}  // namespace fairlead::ctl
