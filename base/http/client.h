// A blocking HTTP/1.1 client on libcurl, for all code that does not run on the server's event loop.
// A Client reuses its connections and sends one request at a time.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/status.h"

namespace fairlead::http {

using Clock = std::chrono::steady_clock;
using Headers = std::map<std::string, std::string>;

// PEM data, given as a path or as text.
struct Pem {
  std::string file = {}, text = {};
  bool empty() const { return file.empty() && text.empty(); }
  bool operator==(const Pem&) const = default;
};

struct Options {
  Pem ca = {};                      // If empty, the system's CAs are trusted; otherwise only these.
  bool trust_ca_directory = false;  // Also trusts the system's directory of CAs when `ca` is set.
  Pem certificate = {}, key = {};
  std::string server_name = {};  // Replaces the URL's host for SNI and certificate verification.
  bool skip_verify = false;
  // Receives the SSL_CTX of each new connection. Not for programs that link OpenSSL statically.
  std::function<void(void*)> configure_tls = {};
  std::string user = {}, password = {};  // for basic authentication
  std::chrono::milliseconds connect_timeout{10'000};
  bool follow_redirects = false;
};

struct Request {
  std::string method = "GET";
  std::string url = {};          // Already encoded; the path is sent unchanged.
  std::string unix_socket = {};  // If set, the client connects to this path.
  // The proxy's URL, or "" for a direct connection. With nullopt, libcurl reads its own environment variables.
  std::optional<std::string> proxy = "";
  Headers headers = {};  // An empty value removes a header that libcurl would add.
  std::string_view body = {};
  Clock::time_point deadline = Clock::time_point::max();
  Clock::time_point header_deadline = Clock::time_point::max();  // for the first response header
  std::chrono::seconds stall_timeout{0};  // If not 0, the longest time a transfer may stay below 100 bytes per second.
  size_t response_bytes_max = 16 << 20;
  std::stop_token stop = {};
  // Set this for a request that is not idempotent. The request is then not resent if a reused connection breaks. If the
  // request fails or the process exits, the kernel discards any unsent bytes.
  bool at_most_once = false;
  // Called when the connection is ready, just before sending. Returning false cancels the request.
  std::function<bool()> before_send = {};
  // If set, receives the body of a response with status 200 as it arrives. Returning false cancels the request.
  std::function<bool(std::string_view)> on_data = {};
};

enum class Error : uint8_t {
  kNone,
  kNoLibrary,  // libcurl is not installed
  kInvalidUrl,
  kInvalidHeader,
  kInvalidCa,
  kResolve,
  kConnect,
  kUntrusted,  // the server's certificate failed verification
  kTimeout,    // connect_timeout or stall_timeout
  kDeadline,
  kHeaderDeadline,
  kEmptyResponse,
  kTooLarge,
  kCancelled,
  kOther,
};

struct Response {
  Error error = Error::kNone;
  std::string error_text;
  int os_error = 0;   // errno, if libcurl reports one
  bool sent = false;  // The server may have received the request.
  int status = 0;
  Headers headers;  // with lower-case names
  std::string body;
  Clock::duration latency{};  // from sending the request to the first response header

  // True if a complete response arrived, whatever its status.
  bool ok() const { return error == Error::kNone; }
  std::string header(const std::string& name) const { return headers.contains(name) ? headers.at(name) : ""; }
  // Returns the Date header in Unix seconds, or -1.
  int64_t date() const;
};

class Client {
 public:
  explicit Client(Options options = {}) : options_(std::move(options)) {}
  ~Client() { close_connections(); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  Response send(const Request& request);
  const Options& options() const { return options_; }

 private:
  class Transfer;
  void close_connections();

  const Options options_;
  void* multi_ = nullptr;  // libcurl's multi handle, which owns the connections
  std::set<int> sockets_;  // the descriptors of the open connections
};

// Loads libcurl, or returns an error that explains how to install it.
Status load_library();
// Returns the path of the system's CA bundle, or "" if there is none.
std::string system_ca_file();

}  // namespace fairlead::http
