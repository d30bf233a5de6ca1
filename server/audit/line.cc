#include "server/audit/line.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

#include "base/text.h"
#include "base/time.h"
#include "base/url.h"

namespace fairlead::audit {
namespace {

constexpr std::string_view kTimeField = R"({"time":")";

bool needs_escapes(std::string_view bytes) {
  static constexpr auto kIsSpecial = [] {
    std::array<uint8_t, 256> table{};
    for (size_t c = 0; c < table.size(); ++c) table[c] = is_escaped(static_cast<char>(c));
    return table;
  }();
  uint8_t found = 0;
  for (const char c : bytes) found |= kIsSpecial[static_cast<uint8_t>(c)];
  return found != 0;
}

}  // namespace

std::string line_start(int64_t unix_ms) {
  return std::string(kTimeField) + format_rfc3339(Timestamp::from_ms(unix_ms), 3);
}

std::string_view time_of(std::string_view line) {
  constexpr size_t kTimeSize = std::string_view("2026-01-02T15:04:05.000Z").size();
  const size_t end = kTimeField.size() + kTimeSize;
  if (line.size() <= end || !line.starts_with(kTimeField) || line[end] != '"') return {};
  return line.substr(kTimeField.size(), kTimeSize);
}

Result<Events> parse_events(std::string_view names) {
  const std::map<std::string, Events> known = {{"writes", kWrites},
                                               {"denials", kDenials},
                                               {"logins", kLogins},
                                               {"snapshots", kSnapshots},
                                               {"admin", kAdmin},
                                               {"reads", kReads},
                                               {"all", kDefaultEvents | kReads}};
  Events events = 0;
  for (const std::string& name : split(names, ',')) {
    const auto event = known.find(lower_case(trimmed(name)));
    if (event == known.end())
      return invalid_argument("unknown kind of event " + go_quote(name) +
                              "; choose from writes, denials, logins, snapshots, admin, reads and all");
    events |= event->second;
  }
  return events;
}

// A line has about 50 parts, and std::string::append() would be a library call for each.
template <typename... Parts>
[[gnu::always_inline]] inline void Line::append(const Parts&... parts) {
  const size_t size = size_ + (std::string_view(parts).size() + ...);
  if (size > buffer_.size()) buffer_.resize(2 * size);
  char* out = buffer_.data() + std::exchange(size_, size);
  ((out += std::string_view(parts).copy(out, std::string_view::npos)), ...);
}

void Line::begin(int64_t unix_ms, std::string_view user, std::string_view address, std::string_view operation) {
  if (std::exchange(time_ms_, unix_ms) != unix_ms) start_ = line_start(unix_ms);
  size_ = 0;
  append(start_, "\"");
  append_text("user", user);
  append_text("address", address);
  append_text("operation", operation);
}

void Line::text(std::string_view name, std::string_view bytes) {
  end_keys();
  append_text(name, bytes);
}

void Line::number(std::string_view name, int64_t value) {
  end_keys();
  std::array<char, 20> digits{};
  append(",\"", name, "\":", std::string_view(digits.data(), std::to_chars(digits.begin(), digits.end(), value).ptr));
}

void Line::key(std::string_view operation, std::string_view key, std::string_view range_end) {
  if (size_ >= kKeysBytesMax) {
    ++keys_omitted_;
    return;
  }
  std::exchange(in_keys_, true) ? append(",") : append(R"(,"keys":[)");
  append(R"({"op":")", operation, "\"");
  append_text("key", key);
  if (!range_end.empty()) append_text("range_end", range_end);
  append("}");
}

void Line::outcome(Outcome outcome) { text("result", kOutcomeNames.at(static_cast<size_t>(outcome))); }

void Line::changed(int64_t revision, uint64_t timeline) {
  number("revision", revision);
  append(kChangedField, R"(,"timeline":")", hex(timeline), "\"");
}

std::string_view Line::finish() {
  end_keys();
  append("}\n");
  return {buffer_.data(), size_};
}

void Line::end_keys() {
  if (std::exchange(in_keys_, false)) append("]");
  if (keys_omitted_ > 0) number("keys_omitted", std::exchange(keys_omitted_, 0));
}

void Line::append_text(std::string_view name, std::string_view bytes) {
  const std::string_view shown = bytes.substr(0, kTextBytesMax);
  if (needs_escapes(shown)) {
    append(",\"", name, "\":", json_string(shown));
    if (!is_utf8(shown)) append(",\"", name, R"(_base64":")", base64(shown), "\"");
  } else {
    append(",\"", name, R"(":")", shown, "\"");
  }
  if (shown.size() < bytes.size()) append(",\"", name, "_bytes\":", std::to_string(bytes.size()));
}

}  // namespace fairlead::audit
