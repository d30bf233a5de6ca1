#include "operator/kubectl/redact.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead::kubectl {

namespace {

constexpr std::string_view kRedacted = "REDACTED";
constexpr size_t kTokenBytesMin = 8;  // a shorter one would match ordinary words

struct Span {
  size_t begin = 0;
  size_t end = 0;
};

size_t first_of(std::string_view text, std::string_view characters, size_t from) {
  return std::min(text.find_first_of(characters, from), text.size());
}

// Finds each `marker`, in any case, and replaces the span that `secret_at` names for the marker's end.
std::string redact_at(const std::string& text, const std::string& marker,
                      const std::function<Span(std::string_view, size_t)>& secret_at) {
  const std::string haystack = lower_case(text), needle = lower_case(marker);
  std::string result;
  size_t copied = 0;
  for (size_t i = haystack.find(needle); i != std::string::npos; i = haystack.find(needle, std::max(i + 1, copied))) {
    const Span secret = secret_at(text, i + needle.size());
    if (secret.begin == secret.end) continue;
    result.append(text, copied, secret.begin - copied).append(kRedacted);
    copied = secret.end;
  }
  return result.append(text, copied);
}

Span user_info(std::string_view text, size_t begin) {
  const std::string_view url = text.substr(begin, first_of(text, "\" \n", begin) - begin);
  const std::string_view authority = url.substr(0, url.find('/'));
  if (authority.find_first_of(":@") == std::string::npos) return {};
  // What looks like a port, a host or a path may be part of a password with an unescaped '/' or '@'.
  const size_t size = url.rfind('@');
  return size == std::string::npos ? Span{} : Span{begin, begin + size};
}

Span word(std::string_view text, size_t begin) { return {begin, first_of(text, "\" \t\n", begin)}; }

// The value in name=value, name: value and "name":"value".
Span assigned_value(std::string_view text, size_t name_end) {
  const size_t sign = text.find_first_not_of('"', name_end);
  if (sign == std::string::npos || (text[sign] != '=' && text[sign] != ':')) return {};
  const size_t begin = text.find_first_not_of(' ', sign + 1);
  if (begin == std::string::npos) return {};
  if (text[begin] != '"') return word(text, begin);
  size_t end = begin + 1;
  while (end < text.size() && text[end] != '"' && text[end] != '\n') end += text[end] == '\\' ? 2 : 1;
  return {begin + 1, std::min(end, text.size())};
}

void redact_field(const std::string& key, Json& value) {
  if (key == "token") value = kRedacted;
  for (const auto& [name, item] : value.items()) {
    if (key == "annotations" && !name.starts_with("fairlead.io/")) item = kRedacted;
    if (key == "env" && item.contains("value")) item["value"] = kRedacted;
    if ((key == "containers" || key.ends_with("Containers")) && !is_fairlead_container(item)) {
      item = {{"name", at(item, {"name"})}, {"image", at(item, {"image"})}, {"resources", at(item, {"resources"})}};
    }
  }
}

}  // namespace

bool is_fairlead_container(const Json& container) {
  const std::string name = string_at(container, {"name"});
  const Json& command = at(container, {"command"});
  const std::string program = command.empty() ? "" : string_at(command.front(), {});
  return name == "operator" || name == "fairlead" || program.starts_with("fairlead") || program == "/bin/chown";
}

Redactor::Redactor(const Json& cluster) {
  const Json& intent = at(cluster, {"status", "intent"});
  for (const std::string& token :
       {string_at(cluster, {"spec", "bootstrap", "discovery", "token"}), string_at(intent, {"token"}),
        string_at(intent, {"target", "bootstrap", "discovery", "token"})}) {
    if (token.size() >= kTokenBytesMin) tokens_.insert(token);
  }
  // The token of a discovery URL is its last segment. Members also log it as part of a key.
  for (const std::string& url : {string_at(cluster, {"spec", "bootstrap", "discovery", "url"}),
                                 string_at(intent, {"target", "bootstrap", "discovery", "url"})}) {
    const std::string token = url.substr(url.rfind('/') + 1);
    if (!url.empty()) tokens_.insert(token.size() >= kTokenBytesMin ? token : url);
  }
}

std::string Redactor::text(std::string text) const {
  for (const std::string& token : tokens_) {
    text = redact_at(text, token, [&](std::string_view, size_t end) { return Span{end - token.size(), end}; });
  }
  text = redact_at(text, "bearer ", word);
  for (const char* name : {"token", "password", "access_key", "credential", "signature"})
    text = redact_at(text, name, assigned_value);
  return redact_at(text, "://", user_info);
}

void Redactor::object(Json& value) const {
  if (value.is_string()) value = text(value.get<std::string>());
  if (!value.is_structured()) return;
  if (value.is_object()) value.erase("managedFields");
  for (const auto& [key, item] : value.items()) {
    redact_field(key, item);
    object(item);
  }
}

}  // namespace fairlead::kubectl
