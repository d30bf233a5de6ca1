// Parses server URLs (RFC 3986, section 3) like Go's net/url, so that a URL means the same as it does for etcd.
// Surrounding whitespace and the case of the scheme are ignored. Errors are kInvalidArgument and quote the input.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead {

struct Url {
  std::string scheme;  // in lower case; may be empty
  std::string user;    // the user information before '@'
  std::string host;    // An IPv6 address has no brackets and keeps its zone: "fe80::1%eth0".
  std::string port;    // may be empty
  std::string path;    // with the leading slash and the query; for unix and unixs, the socket path

  bool is_socket() const { return scheme == "unix" || scheme == "unixs"; }
  bool secure() const { return scheme == "https" || scheme == "unixs"; }

  std::string host_port() const;     // "h:1", "[::1]:1"; without a port "h"
  std::string address() const;       // the address format of io::Net: "h:1", "unix:PATH"
  std::string dial_address() const;  // the address format of tls::Net: "tls:h:1" if the URL is secure
  std::string text() const;          // the complete URL without the user information
};

// Also accepts the short forms "h:1", "[::1]:1" and "unix:PATH".
Result<Url> parse_url(std::string_view text);

// Accepts http or https with host, port and no path, or unix or unixs with a path. Errors have etcd's wording.
Result<Url> parse_member_url(std::string_view text);

// Parses a comma-separated list and returns each URL's text(). Whitespace, empty items and trailing slashes are
// ignored. An empty list is an error.
Result<std::vector<std::string>> parse_member_urls(std::string_view list);

// Removes leading and trailing spaces, tabs and line breaks.
std::string_view trimmed(std::string_view text);

// Splits at commas, trims each item and drops empty items.
std::vector<std::string> split_items(std::string_view list);

}  // namespace fairlead
