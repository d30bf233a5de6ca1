#include "server/audit/line.h"

#include <array>
#include <map>
#include <utility>

#include "base/text.h"
#include "base/time.h"
#include "base/url.h"

namespace fairlead::audit {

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

void Line::begin(int64_t unix_ms, std::string_view user, std::string_view address, std::string_view operation) {
  if (std::exchange(time_ms_, unix_ms) != unix_ms) time_ = format_rfc3339(Timestamp::from_ms(unix_ms), 3);
  text_.assign(R"({"time":")").append(time_).push_back('"');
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
  append_name(name);
  text_ += std::to_string(value);
}

void Line::key(std::string_view operation, std::string_view key, std::string_view range_end) {
  if (text_.size() >= kKeysBytesMax) {
    ++keys_omitted_;
    return;
  }
  text_.append(std::exchange(in_keys_, true) ? "," : R"(,"keys":[)").append(R"({"op":")").append(operation);
  text_.push_back('"');
  append_text("key", key);
  if (!range_end.empty()) append_text("range_end", range_end);
  text_.push_back('}');
}

void Line::outcome(Outcome outcome) {
  constexpr std::array kNames = {"ok", "denied", "failed", "unknown"};
  text("result", kNames.at(static_cast<size_t>(outcome)));
}

void Line::changed(int64_t revision, uint64_t timeline) {
  number("revision", revision);
  text_ += kChangedField;
  append_text("timeline", hex(timeline));
}

std::string_view Line::finish() {
  end_keys();
  return text_ += "}\n";
}

void Line::end_keys() {
  if (std::exchange(in_keys_, false)) text_.push_back(']');
  if (keys_omitted_ == 0) return;
  append_name("keys_omitted");
  text_ += std::to_string(std::exchange(keys_omitted_, 0));
}

void Line::append_name(std::string_view name, std::string_view suffix) {
  text_.append(",\"").append(name).append(suffix).append("\":");
}

void Line::append_text(std::string_view name, std::string_view bytes) {
  const std::string_view shown = bytes.substr(0, kTextBytesMax);
  append_name(name);
  append_json_string(text_, shown);
  if (!is_utf8(shown)) {
    append_name(name, "_base64");
    append_json_string(text_, base64(shown));
  }
  if (shown.size() == bytes.size()) return;
  append_name(name, "_bytes");
  text_ += std::to_string(bytes.size());
}

}  // namespace fairlead::audit
