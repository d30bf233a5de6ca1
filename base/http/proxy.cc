#include "base/http/proxy.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <optional>

#include "base/text.h"

namespace fairlead::http {

namespace {

std::string from_environment(const char* upper, const char* lower) {
  for (const char* name : {upper, lower}) {
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0') return value;
  }
  return "";
}

struct Address {
  bool ipv4 = false;
  std::array<unsigned char, 16> bytes{};  // IPv4 uses the first four.
  bool operator==(const Address&) const = default;
  size_t bits() const { return ipv4 ? 32 : 128; }
};

std::optional<Address> parse_ip(const std::string& text) {
  Address address;
  if (inet_pton(AF_INET, text.c_str(), address.bytes.data()) == 1) {
    address.ipv4 = true;
    return address;
  }
  const std::string without_zone = text.substr(0, text.find('%'));
  if (inet_pton(AF_INET6, without_zone.c_str(), address.bytes.data()) != 1) return std::nullopt;
  // "::ffff:10.0.0.1" is 10.0.0.1
  constexpr std::array<unsigned char, 12> kMapped = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  if (std::equal(kMapped.begin(), kMapped.end(), address.bytes.begin())) {
    Address mapped;
    mapped.ipv4 = true;
    std::copy(address.bytes.begin() + 12, address.bytes.end(), mapped.bytes.begin());
    return mapped;
  }
  return address;
}

bool is_loopback(const Address& address) {
  if (address.ipv4) return address.bytes[0] == 127;
  Address one;
  one.bytes[15] = 1;
  return address == one;
}

// Returns whether `address` is in the CIDR range `text`, or nullopt if `text` is not a range.
std::optional<bool> in_range(const std::string& text, const std::optional<Address>& address) {
  const size_t slash = text.find('/');
  if (slash == std::string::npos) return std::nullopt;
  const std::optional<Address> network = parse_ip(text.substr(0, slash));
  size_t length = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data() + slash + 1, end, length);
  if (!network || error != std::errc() || rest != end || length > network->bits()) return std::nullopt;
  if (!address || address->ipv4 != network->ipv4) return false;
  for (size_t bit = 0; bit < length; bit++) {
    const unsigned mask = 0x80u >> (bit % 8);
    if ((address->bytes[bit / 8] & mask) != (network->bytes[bit / 8] & mask)) return false;
  }
  return true;
}

struct HostPort {
  std::string host, port;  // An empty port matches every port.
};

HostPort split_port(const std::string& item) {
  if (item.starts_with('[')) {
    const size_t end = item.find(']');
    if (end == std::string::npos) return {item, ""};
    const bool has_port = end + 1 < item.size() && item[end + 1] == ':';
    return {item.substr(1, end - 1), has_port ? item.substr(end + 2) : ""};
  }
  const size_t colon = item.find(':');
  if (colon == std::string::npos || item.find(':', colon + 1) != std::string::npos) return {item, ""};  // IPv6
  return {item.substr(0, colon), item.substr(colon + 1)};
}

bool entry_matches(const std::string& item, const std::string& host, const std::optional<Address>& ip,
                   const std::string& port) {
  if (item == "*") return true;
  if (const std::optional<bool> inside = in_range(item, ip)) return *inside;
  HostPort named = split_port(item);
  if (!named.port.empty() && named.port != port) return false;
  if (const std::optional<Address> address = parse_ip(named.host)) return address == ip;
  if (ip || named.host.empty()) return false;
  if (named.host.starts_with("*.")) named.host.erase(0, 1);
  if (named.host.starts_with('.')) return host.ends_with(named.host);
  return host == named.host || host.ends_with("." + named.host);
}

}  // namespace

bool bypasses_proxy(std::string_view no_proxy, const Url& server) {
  const std::string host = lower_case(server.host);
  const std::string port = !server.port.empty() ? server.port : server.secure() ? "443" : "80";
  const std::optional<Address> ip = parse_ip(host);
  if (server.is_socket() || host == "localhost" || (ip && is_loopback(*ip))) return true;
  return std::ranges::any_of(split_items(lower_case(no_proxy)),
                             [&](const std::string& item) { return entry_matches(item, host, ip, port); });
}

Result<std::string> select_proxy(const Url& server, const std::string& proxy_url) {
  std::string source = "proxy-url", text = proxy_url;
  if (text.empty()) {
    source = server.secure() ? "HTTPS_PROXY" : "HTTP_PROXY";
    text = from_environment(source.c_str(), lower_case(source).c_str());
    if (text.empty() || bypasses_proxy(from_environment("NO_PROXY", "no_proxy"), server)) return std::string();
  }
  // The error does not quote the value, which may contain a password.
  const Status invalid =
      invalid_argument(source + ": expected http://host:port, https://host:port or socks5://host:port");
  Result<Url> url = parse_url(text);
  if (!url.is_ok() || url->host.empty()) return invalid;
  if (url->scheme.empty()) url->scheme = "http";
  if (url->scheme == "socks5") url->scheme = "socks5h";  // As in Go, the proxy resolves the server's name.
  if (url->scheme != "http" && url->scheme != "https" && !url->scheme.starts_with("socks")) return invalid;
  if (url->scheme == "http" && url->port.empty()) url->port = "80";  // libcurl's default is 1080.
  return url->scheme + "://" + (url->user.empty() ? "" : url->user + "@") + url->host_port();
}

}  // namespace fairlead::http
