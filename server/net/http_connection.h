// An HTTP/1.1 client connection. It sends one request at a time and delivers the response in parts as they arrive.
//
// Headers are limited to kResponseHeadBytesMax. Bodies are not buffered and have no limit. Errors are kUnavailable and
// make the connection unusable. Runs on the event loop and must not be destroyed inside its own callback.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/status.h"
#include "server/io/io.h"
#include "server/net/http.h"

namespace fairlead::net {

constexpr size_t kResponseHeadBytesMax = 64 * 1024;

// Inactivity timeouts. 0 disables a timeout.
struct HttpTimeouts {
  io::Nanos dial = io::kSecond;
  io::Nanos write = 5 * io::kSecond;
  io::Nanos read = 0;
};

class HttpConnection final : private io::StreamHandler {
 public:
  // The data from one read.
  struct Part {
    std::optional<HttpResponse> head;  // Set in the first part. Header names keep their case.
    Bytes body;
    bool last = false;
  };
  using OnPart = std::function<void(Result<Part>)>;

  HttpConnection(io::Loop& loop, std::unique_ptr<io::Stream> stream, HttpTimeouts timeouts);
  ~HttpConnection() override;

  // `request` is already serialized. `head_only` means that the response has no body, as for HEAD. `on_part` never runs
  // inside this call, or after the last part or an error.
  void send(Bytes request, bool head_only, OnPart on_part);
  void pause(bool paused);  // Also suspends the read timeout.
  void close();             // No callback runs afterwards.

  // After an upgrade or CONNECT, returns the stream and any bytes that were read after the response.
  std::pair<std::unique_ptr<io::Stream>, std::string> take_stream() {
    close();
    return {std::move(stream_), std::move(input_)};
  }

  bool request_began() const { return written_ > 0; }  // If false, the request is safe to retry.
  bool reusable() const { return !closed_ && !on_part_; }

 private:
  class Parser;

  void on_connected() override;
  void on_writable() override;
  void on_readable() override;
  Status parse(bool eof);
  void set_timer(io::Nanos timeout, const char* what);  // `what` is the error message if it expires.
  void fail(const Status& cause);

  io::Loop& loop_;
  std::unique_ptr<io::Stream> stream_;
  const HttpTimeouts timeouts_;
  Bytes request_;
  size_t written_ = 0;
  std::string input_;  // not parsed yet
  std::unique_ptr<Parser> parser_;
  OnPart on_part_;
  io::TimerId timer_ = 0;
  bool connected_ = false;
  bool closed_ = false;
};

}  // namespace fairlead::net
