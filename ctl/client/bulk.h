// Reads and writes of many keys, for `rollback` and `import v2`. Transactions are as large as the server takes them.
// Every write compares the key's mod revision first, so that nobody else's write is lost.
//
// Errors: those of a call end the program. Threads: one.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "ctl/client/changes.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {

// As make_client(), but unless --max-request-bytes is given only the server limits a request.
Client make_bulk_client(Context& context);

// Whether -w asks for json. Ends the program for a format other than that and simple.
bool wants_json(Context& context);

struct WriteOutcome {
  size_t put = 0, deleted = 0;
  int64_t revision = 0;  // of the last write
  // Keys that were not written.
  std::vector<std::string> changed_meanwhile, lease_gone, too_large;

  bool complete() const { return changed_meanwhile.empty() && too_large.empty(); }
  std::string json_fields() const;  // without braces
  void report_failures() const;     // on standard error
};

class Bulk {
 public:
  using Check = std::function<void(const grpc::Status&)>;
  using Found = std::optional<mvccpb::KeyValue>;

  // What becomes of a put whose lease is gone when it is sent.
  enum class LeaseGone : uint8_t { kSkip, kWriteWithout };

  explicit Bulk(Client& client, LeaseGone lease_gone = LeaseGone::kSkip) : client_(client), lease_gone_(lease_gone) {}

  // One result a key. `check` sees a failure before it ends the program.
  std::vector<Found> read(std::span<const std::string> keys, int64_t revision, const Check& check = nullptr);
  bool lease_lives(int64_t lease);

  // May reorder the changes. `before` sees each batch before it is sent, perhaps more than once.
  // Its error ends the program.
  using Before = std::function<grpc::Status(std::span<const Change>)>;
  WriteOutcome write(std::span<Change> changes, const Before& before = nullptr);

  // Keys for one read(): their values are in memory together.
  static constexpr size_t kReadKeysMax = 64;

 private:
  size_t write_batch(std::span<Change> batch);
  size_t after_refusal(std::span<Change> batch, const grpc::Status& status);
  size_t after_lost_lease(std::span<Change> batch, const grpc::Status& refusal);
  [[noreturn]] void stop(const std::string& why) const;

  Client& client_;
  const LeaseGone lease_gone_;
  size_t read_keys_ = kReadKeysMax;
  BatchLimit limit_;
  WriteOutcome outcome_;
};

// "2 keys: "a", "b"", with at most ten names.
std::string some_keys(const std::vector<std::string>& keys);

}  // namespace fairlead::ctl
