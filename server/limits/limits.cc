#include "server/limits/limits.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/join.h"
#include "base/text.h"
#include "base/text_file.h"
#include "base/units.h"
#include "base/url.h"

namespace fairlead::limits {
namespace {

Status error_at(const YAML::Node& node, const std::string& text) {
  return invalid_argument("line " + std::to_string(node.Mark().line + 1) + ": " + text);
}

Status check_fields(const YAML::Node& map, const std::vector<std::string>& known) {
  if (!map.IsMap()) return error_at(map, "expected a mapping with the fields " + join(known, ", "));
  std::set<std::string> seen;
  for (const auto& field : map) {
    const std::string& name = field.first.Scalar();
    if (std::ranges::find(known, name) == known.end())
      return error_at(field.first, "unknown field " + go_quote(name) + "; the fields here are " + join(known, ", "));
    if (!seen.insert(name).second) return error_at(field.first, "the field " + name + " is given twice");
  }
  return {};
}

Result<std::string> read_text(const YAML::Node& entry, const std::string& field) {
  const YAML::Node node = entry[field];
  if (!node || !node.IsScalar()) return error_at(entry, "the entry needs a " + field);
  return std::string(node.Tag() == "!" ? std::string_view(node.Scalar()) : without_typographic_quotes(node.Scalar()));
}

// Templates often print large numbers with an exponent. Sizes have the units of Kubernetes, with an optional B.
Result<int64_t> read_number(const YAML::Node& entry, const std::string& field, bool is_size, int64_t if_absent) {
  constexpr double kLargest = 1e18;
  const YAML::Node node = entry[field];
  if (!node) return if_absent;
  const std::string& text = node.Scalar();
  double number = -1;
  const char* end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
  std::string_view unit = trimmed(std::string_view(end, text.data() + text.size()));
  if (is_size && unit.ends_with('B')) unit.remove_suffix(1);
  if (!unit.empty()) {
    const double multiplier = is_size ? quantity_multiplier(unit == "K" ? "k" : unit).value_or(0) : 0;
    number = multiplier >= 1 ? number * multiplier : -1;
  }
  if (number >= 0 && number <= kLargest) return static_cast<int64_t>(number);
  return error_at(entry, field + " must be " + (is_size ? "a size such as 512MiB" : "a number such as 1000") +
                             ", but is " + go_quote(text));
}

Result<bool> read_enforced(const YAML::Node& entry, bool if_absent) {
  if (!entry["mode"]) return if_absent;
  const std::string mode = lower_case(entry["mode"].Scalar());
  if (mode != "enforce" && mode != "report") return error_at(entry, "mode must be enforce or report");
  return mode == "enforce";
}

Status add_quota(const YAML::Node& entry, bool enforced, Limits& limits) {
  RETURN_IF_ERROR(check_fields(entry, {"prefix", "bytes", "keys", "mode"}));
  node::QuotaRule rule;
  ASSIGN_OR_RETURN(rule.pattern, read_text(entry, "prefix"));
  const std::string name = "the prefix " + go_quote(rule.pattern);
  if (rule.pattern.size() > kPrefixBytesMax)
    return error_at(entry, "a prefix must be at most " + std::to_string(kPrefixBytesMax) + " bytes long");
  if (replace_all(rule.pattern, "*/", "").find('*') != std::string::npos)
    return error_at(entry, name +
                               " has a * without a slash after it; write /tenants/*/ for one quota per tenant, or "
                               "/tenants/ for one quota in total");
  if (std::ranges::count(limits.quotas, rule.pattern, &node::QuotaRule::pattern) > 0)
    return error_at(entry, name + " has two quotas; set bytes and keys in one entry");
  if (!entry["bytes"] && !entry["keys"]) return error_at(entry, name + " needs bytes, keys or both");
  ASSIGN_OR_RETURN(rule.bytes, read_number(entry, "bytes", true, INT64_MAX));
  ASSIGN_OR_RETURN(rule.keys, read_number(entry, "keys", false, INT64_MAX));
  // Elsewhere 0 often means "no limit", so it is ambiguous.
  if (rule.bytes == 0 || rule.keys == 0)
    return error_at(entry, name + " has a limit of 0; for no limit, omit the field");
  ASSIGN_OR_RETURN(rule.enforced, read_enforced(entry, enforced));
  limits.quotas.push_back(std::move(rule));
  return {};
}

Status add_rate(const YAML::Node& entry, bool enforced, Limits& limits) {
  RETURN_IF_ERROR(check_fields(entry, {"user", "requestsPerSecond", "burst", "mode"}));
  ASSIGN_OR_RETURN(const std::string user, read_text(entry, "user"));
  if (user.empty()) return error_at(entry, "the entry needs a user");
  ASSIGN_OR_RETURN(const int64_t per_second, read_number(entry, "requestsPerSecond", false, 0));
  ASSIGN_OR_RETURN(const int64_t burst, read_number(entry, "burst", false, per_second));
  if (std::min(per_second, burst) < 1 || std::max(per_second, burst) > INT32_MAX)
    return error_at(entry, "requestsPerSecond and burst must be from 1 to " + std::to_string(INT32_MAX));
  Rate rate{static_cast<uint32_t>(per_second), static_cast<uint32_t>(burst)};
  ASSIGN_OR_RETURN(rate.enforced, read_enforced(entry, enforced));
  if (!limits.rates.emplace(user, rate).second)
    return error_at(entry, "the user " + go_quote(user) + " has two rate limits");
  return {};
}

Result<Limits> read_limits(const std::vector<YAML::Node>& documents) {
  // A file is empty for a moment while it is rewritten. That must not lift the limits.
  if (documents.empty() || documents.front().IsNull())
    return invalid_argument("the file is empty; for no limits, write \"quotas: []\"");
  if (documents.size() > 1 && !documents[1].IsNull()) return error_at(documents[1], "expected only one YAML document");
  const YAML::Node& root = documents.front();
  RETURN_IF_ERROR(check_fields(root, {"mode", "quotas", "rateLimits"}));
  ASSIGN_OR_RETURN(const bool enforced, read_enforced(root, true));
  Limits limits;
  for (const auto& [field, add] : {std::pair{"quotas", &add_quota}, std::pair{"rateLimits", &add_rate}}) {
    const YAML::Node list = root[field];
    if (!list || list.IsNull()) continue;
    if (!list.IsSequence() || list.size() > kEntriesMax)
      return error_at(list,
                      std::string(field) + " must be a list of at most " + std::to_string(kEntriesMax) + " entries");
    for (const YAML::Node& entry : list) RETURN_IF_ERROR(add(entry, enforced, limits));
  }
  // A mapping in braces cannot have been cut off.
  const auto is_list = [&](const char* field) { return root[field] && root[field].IsSequence(); };
  if (root.Style() != YAML::EmitterStyle::Flow && !is_list("quotas") && !is_list("rateLimits"))
    return invalid_argument("the file has no list of limits; for no limits, write \"quotas: []\"");
  std::ranges::sort(limits.quotas, {}, &node::QuotaRule::pattern);
  return limits;
}

}  // namespace

uint32_t Limits::hash() const {
  std::string encoded;
  const auto add = [&](char kind, std::string_view name, uint64_t first, uint64_t second, bool enforced) {
    encoded.push_back(kind);
    put_lengthed(encoded, name);
    for (const uint64_t number : {first, second, enforced ? uint64_t{1} : 0}) put_varint(encoded, number);
  };
  for (const node::QuotaRule& rule : quotas)
    add('q', rule.pattern, static_cast<uint64_t>(rule.bytes), static_cast<uint64_t>(rule.keys), rule.enforced);
  for (const auto& [user, rate] : rates) add('r', user, rate.per_second, rate.burst, rate.enforced);
  return encoded.empty() ? 0 : crc32c(encoded);
}

Result<Limits> parse_limits(std::string_view text) {
  if (text.size() > kFileBytesMax) return invalid_argument("the file is larger than " + format_bytes(kFileBytesMax));
  try {
    return read_limits(YAML::LoadAll(plain_text(text)));
  } catch (const YAML::Exception& error) {
    return invalid_argument("line " + std::to_string(error.mark.line + 1) + ": invalid YAML: " + error.msg);
  }
}

}  // namespace fairlead::limits
