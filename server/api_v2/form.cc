#include "server/api_v2/form.h"

#include <algorithm>

#include "base/text.h"
#include "base/url.h"

namespace fairlead::api_v2 {
namespace {

constexpr std::string_view kFormType = "application/x-www-form-urlencoded";

// RFC 2045, section 5.1.
bool take_token(std::string_view& text) {
  constexpr std::string_view kSpecials = "()<>@,;:\\\"/[]?=";
  size_t size = 0;
  while (size < text.size() && text[size] > ' ' && text[size] <= '~' && kSpecials.find(text[size]) == kSpecials.npos)
    ++size;
  text.remove_prefix(size);
  return size > 0;
}

bool take(std::string_view& text, char wanted) {
  text = trimmed(text);
  if (!text.starts_with(wanted)) return false;
  text = trimmed(text.substr(1));
  return true;
}

bool take_value(std::string_view& text) {
  if (!text.starts_with('"')) return take_token(text);
  size_t end = 1;
  while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2U : 1U;
  if (end >= text.size()) return false;
  text.remove_prefix(end + 1);
  return true;
}

// Returns whether a body of this Content-Type is a form.
Result<bool> is_form(std::string_view content_type) {
  if (content_type.empty() || content_type == kFormType) return !content_type.empty();
  const size_t semicolon = std::min(content_type.find(';'), content_type.size());
  const std::string_view type = trimmed(content_type.substr(0, semicolon));
  std::string_view rest = type;
  if (!take_token(rest)) return invalid_argument("mime: no media type");
  if (!rest.empty()) {
    if (!rest.starts_with('/')) return invalid_argument("mime: expected slash after first token");
    rest.remove_prefix(1);
    if (!take_token(rest)) return invalid_argument("mime: expected token after slash");
    if (!rest.empty()) return invalid_argument("mime: unexpected content after media subtype");
  }
  for (rest = content_type.substr(semicolon); !trimmed(rest).empty() && trimmed(rest) != ";";) {
    if (!take(rest, ';') || !take_token(rest) || !take(rest, '=') || !take_value(rest))
      return invalid_argument("mime: invalid media parameter");
  }
  return lower_case(type) == kFormType;
}

}  // namespace

Result<std::string> unescape(std::string_view text, bool query) {
  std::string out(text.size(), '\0');
  char* to = out.data();
  const char plus = query ? ' ' : '+';
  for (size_t at = 0; at < text.size(); ++at) {
    if (const char c = text[at]; c != '%') {
      *to++ = c == '+' ? plus : c;
      continue;
    }
    const int high = at + 2 < text.size() ? hex_digit(text[at + 1]) : -1;
    const int low = high < 0 ? -1 : hex_digit(text[at + 2]);
    if (low < 0) return invalid_argument("invalid URL escape " + go_quote(text.substr(at, 3)));
    *to++ = static_cast<char>(high * 16 + low);
    at += 2;
  }
  out.resize(static_cast<size_t>(to - out.data()));
  return out;
}

Result<Form> Form::parse(const net::HttpRequest& request) {
  Form form;
  if (request.method == "PUT" || request.method == "POST") {
    ASSIGN_OR_RETURN(const bool has_form, is_form(request.header("content-type")));
    if (has_form) RETURN_IF_ERROR(form.add(request.body));
  }
  RETURN_IF_ERROR(form.add(request.query));
  return form;
}

Status Form::add(std::string_view encoded) {
  if (encoded.size() >= kParametersMax && static_cast<size_t>(std::ranges::count(encoded, '&')) >= kParametersMax)
    return invalid_argument("number of URL query parameters exceeded limit");
  if (encoded.find(';') != std::string_view::npos) return invalid_argument("invalid semicolon separator in query");
  while (!encoded.empty()) {
    const std::string_view pair = encoded.substr(0, encoded.find('&'));
    encoded.remove_prefix(std::min(pair.size() + 1, encoded.size()));
    if (pair.empty()) continue;
    const std::string_view encoded_name = pair.substr(0, pair.find('='));
    ASSIGN_OR_RETURN(std::string name, unescape(encoded_name, true));
    ASSIGN_OR_RETURN(std::string value, unescape(pair.substr(std::min(encoded_name.size() + 1, pair.size())), true));
    parameters_.emplace_back(std::move(name), std::move(value));
  }
  return {};
}

std::string* Form::find(std::string_view name) {
  for (auto& [its_name, value] : parameters_)
    if (its_name == name) return &value;
  return nullptr;
}

}  // namespace fairlead::api_v2
