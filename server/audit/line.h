// Builds the lines of the audit log. docs/formats/audit-log.md specifies them.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace fairlead::audit {

// The kinds of event that --fairlead-audit-log-events selects. A denied call is also of the kind that it attempted.
enum Event : uint8_t { kWrites = 1, kDenials = 2, kLogins = 4, kSnapshots = 8, kAdmin = 16, kReads = 32 };
using Events = uint8_t;
constexpr Events kDefaultEvents = kWrites | kDenials | kLogins | kSnapshots | kAdmin;
Result<Events> parse_events(std::string_view names);  // separated by commas

constexpr size_t kTextBytesMax = 1024;      // Longer keys and names are truncated.
constexpr size_t kKeysBytesMax = 32 << 10;  // Further keys of a line are only counted.
// Follows the revision in the line of the call that created it. A JSON string cannot contain this text.
constexpr std::string_view kChangedField = ",\"changed\":true";

enum class Outcome : uint8_t { kOk, kDenied, kFailed, kUnknown };
constexpr std::array<std::string_view, 4> kOutcomeNames = {"ok", "denied", "failed", "unknown"};

// Returns whether a line may have this byte of a key or a name in another form.
constexpr bool is_escaped(char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; }
// Returns the text with which all lines of that time begin. Earlier lines are less, and all others are greater.
std::string line_start(int64_t unix_ms);
std::string_view time_of(std::string_view line);  // returns "" unless the text begins like a line

// One JSON object. It can be reused, so that a line needs no allocation.
class Line {
 public:
  void begin(int64_t unix_ms, std::string_view user, std::string_view address, std::string_view operation);
  // If `bytes` is not UTF-8, the field NAME_base64 has its exact value.
  void text(std::string_view name, std::string_view bytes);
  void number(std::string_view name, int64_t value);
  // Adds to the list of keys. No other field may be added between two keys.
  void key(std::string_view operation, std::string_view key, std::string_view range_end);
  void outcome(Outcome outcome);
  void changed(int64_t revision, uint64_t timeline);
  std::string_view finish();  // The result ends with a newline, and is valid until the next begin().

 private:
  void end_keys();
  template <typename... Parts>
  void append(const Parts&... parts);
  void append_text(std::string_view name, std::string_view bytes);

  std::string buffer_;  // The line is its first size_ bytes.
  size_t size_ = 0;
  bool in_keys_ = false;
  int64_t keys_omitted_ = 0;
  int64_t time_ms_ = -1;
  std::string start_;  // of the lines of time_ms_
};

}  // namespace fairlead::audit
