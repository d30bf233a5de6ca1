// Splits the writes of fairleadctl's `rollback` (revert keys) and `import v2` (copy v2 keys to v3) into transactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace fairlead::ctl {

// A put, or a delete if there is no value. It is applied only if the key still has `mod_revision`.
struct Change {
  std::string key;
  std::optional<std::string> value;
  int64_t lease = 0;
  int64_t mod_revision = 0;  // 0 if the key did not exist

  size_t bytes() const;  // an upper bound of its size in a transaction
};

// Limits the size of a transaction. Clients cannot query the server's limits, so this starts at the defaults. When the
// server rejects a batch, shrink() lowers the byte limit or the operation limit to half the size of that batch.
class BatchLimit {
 public:
  size_t count(std::span<const Change> changes) const;  // how many fit in the next transaction; at least one
  void shrink(std::span<const Change> batch, bool too_many_bytes);

 private:
  size_t operations_ = 128;
  size_t bytes_ = 1 << 20;
};

// Quotes `text` as one argument for a POSIX shell.
std::string shell_quote(std::string_view text);

}  // namespace fairlead::ctl
