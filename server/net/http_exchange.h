// One page of another server by HTTP/1.1, over a connection of its own.
//
// Bounds: `body_bytes_max`, and the time that is given. Threads: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/net/http.h"
#include "server/net/http_connection.h"

namespace fairlead::net {

constexpr size_t kPageBytesMax = 4 << 20;

class HttpExchange {
 public:
  using Done = std::function<void(Result<HttpResponse>)>;  // header names in lower case

  // `host`: for the Host header. `done` runs once, not inside this call, and may destroy this object; not after that.
  HttpExchange(io::Loop& loop, std::unique_ptr<io::Stream> stream, const std::string& host, const std::string& path,
               io::Nanos timeout, Done done, size_t body_bytes_max = kPageBytesMax);
  ~HttpExchange();

 private:
  void on_part(Result<HttpConnection::Part> part);
  void end(Result<HttpResponse> outcome);

  io::Loop& loop_;
  HttpConnection connection_;
  const size_t body_bytes_max_;
  HttpResponse response_;
  std::string body_;
  Done done_;
  io::TimerId timer_ = 0;
  Lifetime lifetime_;
};

// A whole answer, up to the end of its connection.
Result<HttpResponse> parse_http_response(std::string_view answer);

}  // namespace fairlead::net
