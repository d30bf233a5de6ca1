// What `rollback` and `import v2` want to write, and how it is cut into transactions. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace fairlead::ctl {

// A put, or without a value a delete. It is made only while the key is as it was read.
struct Change {
  std::string key;
  std::optional<std::string> value;
  int64_t lease = 0;
  int64_t mod_revision = 0;  // as it was read; 0: the key was absent

  size_t bytes() const;  // in a transaction, at most
};

// Begins at what a server takes by default. Clients cannot ask for its limits, so a refusal lowers these.
class BatchLimit {
 public:
  size_t count(std::span<const Change> changes) const;  // of the next transaction; at least one
  void refused(std::span<const Change> batch, bool for_its_size);

 private:
  size_t operations_ = 128;
  size_t bytes_ = 1 << 20;
};

// As one word of a POSIX shell.
std::string shell_word(std::string_view text);

}  // namespace fairlead::ctl
