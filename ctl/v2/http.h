// One HTTP request to one endpoint, by libcurl. Errors have the words of Go's network stack where scripts read them.
//
// Threads: one at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "base/url.h"
#include "ctl/v2/request.h"

namespace fairlead::ctl::v2 {

using Clock = std::chrono::steady_clock;
constexpr Clock::time_point kNever = Clock::time_point::max();
Clock::time_point after(std::chrono::nanoseconds time);

// Of a reply or a dump: four times the tree's default quota.
constexpr size_t kDocumentBytesMax = size_t{1} << 30;

struct HttpSettings {
  std::string ca_file, cert_file, key_file;
  std::string server_name;  // that certificates must have; empty: the endpoint's host
  std::string user, password;
  std::chrono::nanoseconds dial_timeout{};
  std::chrono::nanoseconds header_timeout{};  // not for requests that wait; 0: none
};

struct Reply {
  enum class Failure : uint8_t { kNone, kConnection, kDeadline, kOther };
  Failure failure = Failure::kNone;
  std::string error;
  bool sent = false;  // a server may have seen the request
  int status = 0;
  uint64_t index = 0;  // X-Etcd-Index
  std::string body;

  bool failed() const { return failure != Failure::kNone; }
};

class Http {
 public:
  explicit Http(HttpSettings settings);  // ends the program where libcurl is missing
  ~Http();
  Http(const Http&) = delete;
  Http& operator=(const Http&) = delete;

  Reply send(const Url& endpoint, const Request& request, Clock::time_point deadline);

 private:
  class Transfer;
  HttpSettings settings_;
  void* connections_ = nullptr;  // libcurl's multi handle
};

}  // namespace fairlead::ctl::v2
