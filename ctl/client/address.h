// Where a server listens, as endpoints and URLs of members say it.
#pragma once

#include <string>
#include <vector>

namespace fairlead::ctl {

// "https://h:1/x", "h:1", "[::1]:1", "unix:///path", "unix:path", taken apart.
struct Address {
  std::string host, port;    // of an IPv6 address without its brackets
  std::string unix_path;     // of a socket; then there is no host
  bool secure = false;       // TLS is spoken
  std::string text() const;  // "h:1", "[::1]:1" or the path
};
// `secure_without_scheme`: what an endpoint without scheme means. A port that is missing is its protocol's.
Address parse_address(const std::string& text, bool secure_without_scheme);

// What is wrong with an endpoint, and how to write it; "" for nothing. As for etcd's clients it must have a port, and its
// scheme is http, https, unix, unixs or none.
std::string endpoint_error(const std::string& text);
extern const char* const kEndpointForm;  // whole lines, for behind an error
// Ends the program where all are wrong. One good endpoint is enough: the others are only passed over, as those that
// nobody listens at.
void check_endpoints(const std::vector<std::string>& endpoints, const std::string& where);

// Peer URLs, trimmed and sorted. Ends the program where one is none, with the words of etcd's library.
std::vector<std::string> peer_urls(const std::vector<std::string>& urls);

}  // namespace fairlead::ctl
