// A v2 client connection to a member: HTTP/1.1 over a simulated stream, one request at a time. It parses headers,
// chunks and JSON independently of the server's code.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/io/io.h"
#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

struct Response {
  int status = 0;      // 0 until the headers arrive
  uint64_t index = 0;  // X-Etcd-Index
  std::string body;    // received and not yet consumed by the caller
  bool complete = false;
};

// Returns nullopt if the text is not a valid error, event or listing.
std::optional<Reply> parse_reply(std::string_view json);

class Connection final : private io::StreamHandler {
 public:
  // Called whenever data arrives, and finally with `finished` set. It must not call into the connection.
  using Progress = std::function<void(Response& response, bool finished)>;

  explicit Connection(io::Net* net) : net_(net) {}

  // Reuses the stream if the previous request went to the same address and completed normally.
  void send_request(const std::string& address, const Request& request, Progress progress);
  void close();                                        // no callback runs afterwards
  bool request_sent() const { return request_sent_; }  // whether any of the last request was sent

 private:
  void on_connected() override { on_writable(); }
  void on_writable() override;
  void on_readable() override;
  void parse_headers();
  void parse_body();

  io::Net* net_;
  std::string address_;
  std::unique_ptr<io::Stream> stream_;
  std::string unsent_;
  bool request_sent_ = false;
  std::string input_;
  Response response_;
  std::optional<size_t> length_;  // the body length, or nullopt for chunked encoding
  bool keep_alive_ = false;
  Progress progress_;
};

}  // namespace fairlead::sim::v2
