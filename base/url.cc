#include "base/url.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead {
namespace {

constexpr std::string_view kSpaces = " \t\r\n\v\f";
constexpr std::string_view kDigits = "0123456789";
constexpr std::string_view kHexDigits = "0123456789abcdefABCDEF";
constexpr std::string_view kEscapedPercent = "%25";
constexpr size_t kIpv6Groups = 8;
constexpr uint32_t kPortMax = 65535;

bool only(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

bool is_letter_or_digit(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); }

// Accepts an unsigned integer up to `max`.
bool is_number_up_to(std::string_view text, uint32_t max) {
  if (text.empty() || text.size() > 5 || !only(text, kDigits)) return false;
  uint32_t value = 0;
  for (char c : text) value = value * 10 + static_cast<uint32_t>(c - '0');
  return value <= max;
}

// Validates dotted numbers as an IPv4 address, including short forms such as "127.1".
bool is_ipv4(std::string_view text) {
  std::vector<std::string> parts = split(text, '.');
  return parts.size() <= 4 &&
         std::all_of(parts.begin(), parts.end(), [](const auto& p) { return is_number_up_to(p, 255); });
}

// Returns the number of 16-bit groups, or 0 if one is invalid. A trailing IPv4 address counts as two groups.
size_t ipv6_groups(std::string_view text, bool ends_the_address) {
  std::vector<std::string> parts = split(text, ':');
  size_t groups = parts.size();
  for (size_t i = 0; i < parts.size(); ++i) {
    const std::string& part = parts[i];
    if (ends_the_address && i + 1 == parts.size() && part.find('.') != std::string::npos) {
      if (std::count(part.begin(), part.end(), '.') != 3 || !is_ipv4(part)) return 0;
      ++groups;
    } else if (part.empty() || part.size() > 4 || !only(part, kHexDigits)) {
      return 0;
    }
  }
  return groups;
}

bool is_ipv6(std::string_view text) {
  size_t gap = text.find("::");
  if (gap == std::string_view::npos) return ipv6_groups(text, true) == kIpv6Groups;
  std::string_view front = text.substr(0, gap), back = text.substr(gap + 2);
  size_t before = front.empty() ? 0 : ipv6_groups(front, false), after = back.empty() ? 0 : ipv6_groups(back, true);
  return (front.empty() || before > 0) && (back.empty() || after > 0) && before + after < kIpv6Groups;
}

bool is_name_or_ipv4(std::string_view host) {
  if (only(host, "0123456789.") && host.find('.') != std::string_view::npos) return is_ipv4(host);
  return std::all_of(host.begin(), host.end(), [](char c) {
    return is_letter_or_digit(c) || c == '-' || c == '_' || c == '.' || static_cast<unsigned char>(c) >= 0x80;
  });
}

// "fe80::1%25eth0" -> "fe80::1%eth0"; a bare '%' is understood too.
bool take_bracketed(std::string_view text, std::string& host) {
  size_t percent = text.find('%');
  if (!is_ipv6(text.substr(0, percent))) return false;
  host = text.substr(0, percent);
  if (percent == std::string_view::npos) return true;
  std::string_view zone = text.substr(percent);
  zone.remove_prefix(zone.starts_with(kEscapedPercent) ? kEscapedPercent.size() : 1);
  host += "%" + std::string(zone);
  return !zone.empty() && is_name_or_ipv4(zone);
}

// Parses "HOST:PORT" or "HOST". Returns an error message, or "" on success.
std::string take_host_port(std::string_view text, Url& url) {
  size_t colon = text.rfind(':');
  if (text.starts_with('[')) {
    size_t end = text.find(']');
    if (end == std::string_view::npos || !take_bracketed(text.substr(1, end - 1), url.host))
      return "the host in brackets must be an IPv6 address";
    if (end + 1 == text.size()) return {};
    if (colon != end + 1) return "expected a colon and a port after the brackets";
  } else {
    url.host = text.substr(0, colon);
    if (url.host.find(':') != std::string::npos)
      return is_ipv6(url.host) ? "an IPv6 address needs brackets: [" + url.host + "]" + std::string(text.substr(colon))
                               : "too many colons";
    if (!is_name_or_ipv4(url.host)) return "\"" + url.host + "\" is not a valid host name or IP address";
    if (colon == std::string_view::npos) return {};
  }
  url.port = text.substr(colon + 1);
  return is_number_up_to(url.port, kPortMax) ? "" : "the port must be a number from 0 to 65535";
}

// Sets the scheme even if the rest of the URL is invalid.
std::string parse_components(std::string_view text, Url& url) {
  if (std::any_of(text.begin(), text.end(), [](unsigned char c) { return c <= ' ' || c == 0x7f; }))
    return "it contains a space or a control character";
  size_t mark = text.find("://");
  size_t colon = text.find(':');
  std::string scheme(text.substr(0, std::min(colon, text.size())));
  std::transform(scheme.begin(), scheme.end(), scheme.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? c + 32 : c; });
  bool bare_socket = scheme == "unix" || scheme == "unixs";
  if (mark != std::string_view::npos && mark == colon) {
    if (scheme.empty() || !std::all_of(scheme.begin(), scheme.end(), is_letter_or_digit)) return "invalid scheme";
    url.scheme = scheme;
    text.remove_prefix(mark + 3);
  } else if (bare_socket && colon != std::string_view::npos) {
    url.scheme = scheme;
    text.remove_prefix(colon + 1);
  }
  if (url.is_socket()) {
    url.path = text;
    return url.path.empty() ? "missing socket path" : "";
  }
  std::string_view authority = text.substr(0, text.find_first_of("/?#"));
  url.path = text.substr(authority.size());
  if (size_t at = authority.rfind('@'); at != std::string_view::npos) {
    url.user = authority.substr(0, at);
    authority.remove_prefix(at + 1);
  }
  return take_host_port(authority, url);
}

}  // namespace

std::string Url::host_port() const {
  std::string out = host.find(':') == std::string::npos ? host : "[" + host + "]";
  return port.empty() ? out : out + ":" + port;
}

std::string Url::address() const { return is_socket() ? "unix:" + path : host_port(); }

std::string Url::dial_address() const { return (secure() ? "tls:" : "") + address(); }

std::string Url::text() const {
  std::string front = scheme.empty() ? "" : scheme + "://";
  if (is_socket()) return front + path;
  std::string middle = host_port();
  if (size_t percent = middle.find('%'); percent != std::string::npos) middle.replace(percent, 1, kEscapedPercent);
  return front + middle + path;
}

Result<Url> parse_url(std::string_view text) {
  text = trimmed(text);
  Url url;
  if (std::string why = parse_components(text, url); !why.empty())
    return invalid_argument("\"" + std::string(text) + "\" is not a valid URL: " + why);
  return url;
}

Result<Url> parse_member_url(std::string_view text) {
  text = trimmed(text);
  auto refused = [&](const std::string& rule, const std::string& why = "") {
    return invalid_argument(rule + ": " + std::string(text) + (why.empty() ? "" : " (" + why + ")"));
  };
  Url url;
  std::string why = parse_components(text, url);
  if (url.scheme != "http" && url.scheme != "https" && !url.is_socket())
    return refused("URL scheme must be http, https, unix, or unixs");
  if (url.is_socket()) return why.empty() ? Result<Url>(std::move(url)) : refused("URL has no socket path");
  if (!why.empty() || url.host.empty() || url.port.empty())
    return refused("URL address does not have the form \"host:port\"", why);
  if (!url.path.empty()) return refused("URL must not contain a path");
  return url;
}

Result<std::vector<std::string>> parse_member_urls(std::string_view list) {
  std::vector<std::string> out;
  for (std::string& item : split_items(list)) {
    if (item.ends_with('/') && !parse_member_url(item).is_ok()) item.pop_back();
    ASSIGN_OR_RETURN(Url url, parse_member_url(item));
    out.push_back(url.text());
  }
  if (out.empty()) return invalid_argument("no valid URLs given");
  return out;
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(kSpaces), text.size()));
  return text.substr(0, text.find_last_not_of(kSpaces) + 1);
}

std::vector<std::string> split_items(std::string_view list) {
  std::vector<std::string> out;
  for (const std::string& part : split(list, ','))
    if (std::string_view item = trimmed(part); !item.empty()) out.emplace_back(item);
  return out;
}

}  // namespace fairlead
