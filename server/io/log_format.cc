#include "server/io/log_format.h"

#include <cctype>
#include <charconv>
#include <cmath>
#include <variant>

#include "base/text.h"
#include "base/time.h"

namespace fairlead::io {
namespace {

template <typename T>
void append_number(std::string& out, T value) {
  char buffer[32];
  auto end = std::to_chars(buffer, buffer + sizeof buffer, value);
  out.append(buffer, end.ptr);
}

struct AppendValue {
  std::string& out;
  void operator()(std::string_view v) { append_json_string(out, v); }
  void operator()(bool v) { out += v ? "true" : "false"; }
  void operator()(double v) {
    if (std::isfinite(v))
      append_number(out, v);
    else
      append_json_string(out, std::isnan(v) ? "NaN" : v > 0 ? "+Inf" : "-Inf");
  }
  void operator()(int64_t v) { append_number(out, v); }
  void operator()(uint64_t v) { append_number(out, v); }
};

}  // namespace

std::string format_log_time(int64_t unix_micros) { return format_rfc3339(Timestamp::from_ns(unix_micros * 1000), 6); }

std::string format_log_line(LogLevel level, std::string_view time, std::string_view caller, std::string_view message,
                            std::initializer_list<Field> fields) {
  for (const Field& field : fields) {
    if (field.key != "caller") continue;
    if (auto* text = std::get_if<std::string_view>(&field.value)) caller = *text;
  }
  std::string out;
  out.reserve(160 + message.size());
  out += "{\"level\":\"";
  out += log_level_name(level);
  out += "\",\"ts\":\"";
  out += time;
  out += "\",\"caller\":";
  append_json_string(out, caller);
  out += ",\"msg\":";
  append_json_string(out, message);
  for (const Field& field : fields) {
    if (field.key == "caller") continue;
    out.push_back(',');
    append_json_string(out, field.key);
    out.push_back(':');
    std::visit(AppendValue{out}, field.value);
  }
  out.push_back('}');
  return out;
}

std::string format_console_line(LogLevel level, std::string_view time, std::string_view caller,
                                std::string_view message, std::initializer_list<Field> fields) {
  std::string json;
  for (const Field& field : fields) {
    if (field.key == "caller") {
      if (auto* text = std::get_if<std::string_view>(&field.value)) caller = *text;
      continue;
    }
    json += json.empty() ? "{" : ", ";
    append_json_string(json, field.key);
    json += ": ";
    std::visit(AppendValue{json}, field.value);
  }
  std::string out;
  for (std::string_view part : {time, log_level_name(level), caller, message}) {
    if (!out.empty()) out.push_back('\t');
    out += part;
  }
  if (!json.empty()) out += "\t" + json + "}";
  return out;
}

std::string_view log_level_name(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug";
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarn:
      return "warn";
    case LogLevel::kError:
      return "error";
    case LogLevel::kFatal:
      return "fatal";
  }
  return "info";
}

Result<LogLevel> parse_log_level(std::string_view text) {
  const std::string name = lower_case(text);
  if (name == "debug") return LogLevel::kDebug;
  if (name == "info") return LogLevel::kInfo;
  if (name == "warn" || name == "warning") return LogLevel::kWarn;
  if (name == "error") return LogLevel::kError;
  if (name == "dpanic" || name == "panic" || name == "fatal") return LogLevel::kFatal;
  return invalid_argument("unrecognized level: \"" + std::string(text) + "\"");
}

}  // namespace fairlead::io
