#include "operator/local/access.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <sstream>

namespace fairlead::local {
namespace {

// Formats an address as in proc_net(5).
std::string proc_address(const std::string& ip, int port) {
  char text[32];
  std::snprintf(text, sizeof text, "%08X:%04X", ::inet_addr(ip.c_str()), port);
  return text;
}

std::optional<uid_t> owner_in(const char* table, const std::string& client, const std::string& server) {
  const std::string established = " " + client + " " + server + " 01 ";  // a closed socket is listed as root's
  std::ifstream file(table);
  for (std::string line; std::getline(file, line);) {
    const size_t found = line.find(established);
    if (found == std::string::npos) continue;
    std::istringstream rest(line.substr(found + established.size()));
    std::string queues, timer, retransmits;
    if (uid_t uid = 0; rest >> queues >> timer >> retransmits >> uid) return uid;
  }
  return std::nullopt;
}

std::optional<uid_t> owner_of_connection(const apisim::HttpRequest& request) {
  const std::string client = proc_address(request.client_address, request.client_port);
  const std::string server = proc_address("127.0.0.1", request.server_port);
  const std::string mapped = "0000000000000000FFFF0000";  // ::ffff:0:0/96
  // A table that changes while it is read may skip a line.
  for (int attempt = 0; attempt < 3; attempt++) {
    if (const auto uid = owner_in("/proc/net/tcp", client, server)) return uid;
    if (const auto uid = owner_in("/proc/net/tcp6", mapped + client, mapped + server)) return uid;
  }
  return std::nullopt;
}

// Any other Host header indicates DNS rebinding.
bool may_be_web_page(const apisim::HttpRequest& request) {
  const std::string authority = request.header("host"), host = authority.substr(0, authority.find(':'));
  return (host != "127.0.0.1" && host != "localhost") || request.headers.contains("origin") ||
         request.headers.contains("sec-fetch-site");
}

}  // namespace

Status check_access(const apisim::HttpRequest& request, const std::string& token) {
  if (may_be_web_page(request)) {
    return {Code::kPermissionDenied, "fairlead-local rejects browsers; Host must be 127.0.0.1 or localhost"};
  }
  const std::string given = request.header("authorization"), expected = "Bearer " + token;
  if (given.size() == expected.size() && CRYPTO_memcmp(given.data(), expected.data(), expected.size()) == 0) return {};
  const std::optional<uid_t> owner = owner_of_connection(request);
  if (owner && (*owner == ::geteuid() || *owner == 0)) return {};
  return {Code::kPermissionDenied, "fairlead-local serves only the user who started it"};
}

}  // namespace fairlead::local
