// One HTTP request to an object store, signed by AWS's Signature Version 4. Proxies come from
// http_proxy, https_proxy and no_proxy.
//
// Errors: kUnreachable for connections that fail, break or take too long: another try may help. kUntrustedCertificate,
// kInvalidArgument. Threads: one at a time for each client.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::backup {

struct HttpSettings {
  std::string access_key, secret_key, region;
  std::string ca_file;  // certificate authorities; empty: the system's
};

struct HttpRequest {
  std::string method = "GET";
  std::string url;  // encoded, its query sorted: curl signs it as it stands
  std::vector<std::string> headers;
  std::string_view body;
  size_t reply_bytes_max = 16 << 20;
  std::chrono::milliseconds deadline{60'000};
  bool patient = false;  // no bytes for a while are no broken connection
};

struct HttpReply {
  int status = 0;
  std::map<std::string, std::string> headers;  // names in small letters
  std::string body;
  std::string header(const std::string& name) const {
    const auto at = headers.find(name);
    return at == headers.end() ? "" : at->second;
  }
};

class HttpClient {
 public:
  explicit HttpClient(HttpSettings settings);
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  Result<HttpReply> send(const HttpRequest& request);

 private:
  struct Handle;
  HttpSettings settings_;
  std::unique_ptr<Handle> handle_;  // keeps the connection between requests
};

// The time of a Date header, in Unix seconds; -1 where there is none.
int64_t http_time(const std::string& text);

}  // namespace fairlead::backup
