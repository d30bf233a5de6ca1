// Sends one HTTP/1.1 request on a dedicated HttpConnection and buffers the response. Runs on the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/net/http.h"
#include "server/net/http_connection.h"

namespace fairlead::net {

class HttpExchange {
 public:
  // Header names are in lower case. The error kOutOfRange means that the body exceeds `body_bytes_max`.
  using Done = std::function<void(Result<HttpResponse>)>;

  // `request` is the serialized request. `timeout` covers the entire exchange; 0 means no timeout. `done` is called
  // once, after the constructor returns, unless this object is destroyed first. `done` may destroy this object.
  HttpExchange(io::Loop& loop, std::unique_ptr<io::Stream> stream, std::string request, io::Nanos timeout, Done done,
               size_t body_bytes_max = 4 << 20);
  ~HttpExchange() { loop_.cancel_timer(timer_); }

  // Returns the tunnel after a successful CONNECT request.
  std::unique_ptr<io::Stream> take_stream() { return connection_.take_stream().first; }

 private:
  void on_part(Result<HttpConnection::Part> part);
  void finish(Result<HttpResponse> outcome);

  io::Loop& loop_;
  HttpConnection connection_;
  const size_t body_bytes_max_;
  HttpResponse response_;
  std::string body_;
  Done done_;
  io::TimerId timer_ = 0;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

// Serializes a GET request.
std::string http_get(const std::string& host, const std::string& path);

// Returns the first value of a header, or an empty string.
std::string header_of(const HttpResponse& response, std::string_view lower_case_name);

}  // namespace fairlead::net
