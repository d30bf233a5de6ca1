// URLs of servers, taken apart in one place: the scheme, host and port of a flag, a request, an endpoint or a proxy's
// request line.
//
// Form: RFC 3986, section 3, as Go's net/url reads it, so that what is typed for etcd means the same here. Spaces
// around a URL and capitals in its scheme do not count. A URL of a member names exactly where it listens or is reached:
// parse_member_url(), with the words of etcd's own library.
//
// Pure functions of their arguments. Errors: kInvalidArgument, with the text that was refused.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead {

struct Url {
  std::string scheme;  // in small letters; empty: none was written
  std::string user;    // what stood before the '@'
  std::string host;    // of an IPv6 address without its brackets, with its zone: "fe80::1%eth0"
  std::string port;    // empty: none was written
  std::string path;    // the rest, with its slash and query; of unix and unixs: the path of the socket

  bool is_socket() const { return scheme == "unix" || scheme == "unixs"; }
  bool secure() const { return scheme == "https" || scheme == "unixs"; }

  std::string host_port() const;     // "h:1", "[::1]:1"; without a port "h"
  std::string address() const;       // as io::Net takes it: "h:1", "unix:PATH"
  std::string dial_address() const;  // as tls::Net takes it: "tls:h:1" where it is secure
  std::string text() const;          // the whole, without the user
};

// Any URL, and what people write for one: "h:1", "[::1]:1", "unix:PATH".
Result<Url> parse_url(std::string_view text);

// http or https with host, port and no path, or unix or unixs with a path.
Result<Url> parse_member_url(std::string_view text);

// URLs of members between commas, as text() writes them. Spaces, empty items and a slash at the end of a URL do not
// count; a list without any URL is an error.
Result<std::vector<std::string>> parse_member_urls(std::string_view list);

// Without spaces, tabs and line ends around it.
std::string_view trimmed(std::string_view text);

// Items between commas, trimmed, without empty ones.
std::vector<std::string> split_items(std::string_view list);

}  // namespace fairlead
