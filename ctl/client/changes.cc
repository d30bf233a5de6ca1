#include "ctl/client/changes.h"

#include <algorithm>
#include <cctype>

#include "base/text.h"

namespace fairlead::ctl {

// The key occurs three times: in the comparison, in the write, and in the read of the failure branch.
size_t Change::bytes() const {
  constexpr size_t kFraming = 64;
  return 3 * key.size() + (value ? value->size() : 0) + kFraming;
}

size_t BatchLimit::count(std::span<const Change> changes) const {
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(changes.size(), operations_); ++count) {
    bytes += changes[count].bytes();
    if (bytes > bytes_) break;
  }
  return std::max<size_t>(count, 1);
}

void BatchLimit::shrink(std::span<const Change> batch, bool too_many_bytes) {
  size_t bytes = 0;
  for (const Change& change : batch) bytes += change.bytes();
  if (too_many_bytes)
    bytes_ = bytes / 2;
  else
    operations_ = batch.size() / 2;
}

std::string shell_quote(std::string_view text) {
  const auto plain = [](unsigned char c) {
    return isalnum(c) || std::string_view("/-_.:,@").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), plain)) return std::string(text);
  return "'" + replace_all(std::string(text), "'", "'\\''") + "'";
}

}  // namespace fairlead::ctl
