#include "server/audit/search.h"

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/text.h"
#include "server/audit/line.h"

namespace fairlead::audit {
namespace {

using Json = nlohmann::json;
using Effect = Author::Effect;

bool contains(std::string_view line, std::string_view text) {
  return memmem(line.data(), line.size(), text.data(), text.size()) != nullptr;
}

// Returns the start of `bytes` that a line has without escapes.
std::string plain_start(std::string_view bytes) {
  bytes = bytes.substr(0, kTextBytesMax);
  return {bytes.begin(), std::ranges::find_if(bytes, is_escaped)};
}

// Parsing a line takes a hundred times as long as this check.
bool may_concern_keys(std::string_view line, std::string_view key_text) {
  return contains(line, key_text) || contains(line, R"("range_end":)");
}
std::string key_text_of(std::string_view prefix) { return R"("key":")" + plain_start(prefix); }

std::string text_of(const Json& object, const std::string& name) {
  if (const auto exact = object.find(name + "_base64"); exact != object.end() && exact->is_string())
    return decode_base64(exact->get<std::string>()).value_or("");
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

// An entry of the field "keys", or a line with the field "key".
struct KeyRange {
  explicit KeyRange(const Json& object)
      : key(text_of(object, "key")),
        end(text_of(object, "range_end")),
        is_cut(object.contains("key_bytes") || object.contains("range_end_bytes")) {}

  bool ends_after(std::string_view other) const { return end == std::string_view("\0", 1) || end > other; }
  bool covers(std::string_view other) const {
    return !is_cut && (end.empty() ? key == other : key <= other && ends_after(other));
  }
  bool overlaps_prefix(std::string_view prefix) const {
    return key.starts_with(prefix) || (is_cut && prefix.starts_with(key)) || (key < prefix && ends_after(prefix));
  }

  std::string key, end;
  bool is_cut;
};

const Json& keys_of(const Json& line) {
  static const Json none = Json::array();
  const auto keys = line.find("keys");
  return keys != line.end() && keys->is_array() ? *keys : none;
}

// `line` has created a revision.
Effect effect_on(std::string_view key, const Json& line) {
  const std::string operation = text_of(line, "operation");
  if (KeyRange(line).covers(key))
    return operation == "Lock/Unlock" || operation == "Election/Resign" ? Effect::kDelete : Effect::kPut;
  Effect effect = Effect::kUnspecified;
  size_t writes = line.contains("keys_omitted") ? 1 : 0;
  bool is_range = false;
  for (const Json& entry : keys_of(line)) {
    const std::string op = text_of(entry, "op");
    if (op != "put" && op != "delete") continue;
    ++writes;
    if (const KeyRange range(entry); range.covers(key)) {
      effect = op == "put" ? Effect::kPut : Effect::kDelete;
      is_range = !range.end.empty();
    }
  }
  return effect == Effect::kDelete && (is_range || writes > 1) ? Effect::kDeleteIfExists : effect;
}

}  // namespace

bool AuthorSearch::visit(std::string_view line) {
  const size_t at = line.rfind(kChangedField);
  if (at == std::string_view::npos) return true;
  const size_t digits = line.rfind(':', at) + 1;
  const int64_t revision = parse_integer<int64_t>(line.substr(digits, at - digits)).value_or(0);
  if (found.size() >= limit && (found.empty() || revision < found.begin()->first)) return true;
  const std::optional<uint64_t> timeline = timeline_of(revision);
  if (!timeline || found.contains(revision)) return true;
  if (!key.empty() && !may_concern_keys(line, key_text_of(key))) return true;

  const Json parsed = Json::parse(line, nullptr, false);
  if (!parsed.is_object() || text_of(parsed, "timeline") != hex(*timeline)) return true;
  const Effect effect = key.empty() ? Effect::kUnspecified : effect_on(key, parsed);
  if (!key.empty() && effect == Effect::kUnspecified) return true;
  const auto shown = [&](const char* name) {
    return parsed.contains(name) && parsed[name].is_string() ? parsed[name].get<std::string>() : "";
  };
  found[revision] = {shown("time"), shown("user"), shown("address"), shown("operation"), effect};
  if (found.size() > limit) found.erase(found.begin());
  return !key.empty() || found.size() < limit;
}

LineSearch::LineSearch(Filter filter, size_t lines_max, size_t bytes_max)
    : filter_(std::move(filter)),
      key_text_(key_text_of(filter_.prefix)),
      user_text_(R"(":")" + plain_start(filter_.user)),
      result_text_(R"("result":")" + filter_.result + '"'),
      lines_max_(lines_max),
      bytes_max_(bytes_max) {}

bool LineSearch::visit(std::string_view line) {
  if (line < filter_.from || (!filter_.before.empty() && line >= filter_.before)) return true;
  if (has_more_ && line < lines_.begin()->first) return true;
  if (!may_select(line) || !selects(line)) return true;
  if (lines_[std::string(line)]++ == 0) bytes_ += line.size();
  ++count_;
  while (lines_.size() > 1 && (count_ - lines_.begin()->second >= lines_max_ || bytes_ > bytes_max_)) {
    count_ -= lines_.begin()->second;
    bytes_ -= lines_.begin()->first.size();
    lines_.erase(lines_.begin());
    has_more_ = true;
  }
  return true;
}

bool LineSearch::may_select(std::string_view line) const {
  if (time_of(line).empty()) return false;
  return ((filter_.result.empty() || contains(line, result_text_)) &&
          (filter_.user.empty() || contains(line, user_text_)) &&
          (filter_.prefix.empty() || may_concern_keys(line, key_text_))) ||
         contains(line, R"("operation":"AuditGap")");
}

bool LineSearch::selects(std::string_view line) const {
  const Json parsed = Json::parse(line, nullptr, false);
  if (!parsed.is_object()) return false;
  const std::string operation = text_of(parsed, "operation");
  if (operation == "AuditGap") return true;
  const bool is_login = operation == "Auth/Authenticate" || operation == "Diagnostics/SignIn";
  if (!filter_.user.empty() && text_of(parsed, is_login ? "name" : "user") != filter_.user) return false;
  const auto overlaps = [&](const Json& entry) { return KeyRange(entry).overlaps_prefix(filter_.prefix); };
  return filter_.prefix.empty() || overlaps(parsed) ||
         std::any_of(keys_of(parsed).begin(), keys_of(parsed).end(), overlaps);
}

}  // namespace fairlead::audit
