#include "server/net/http_exchange.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/time.h"
#include "base/units.h"

namespace fairlead::net {

HttpExchange::HttpExchange(io::Loop& loop, std::unique_ptr<io::Stream> stream, std::string request, io::Nanos timeout,
                           Done done, size_t body_bytes_max)
    : loop_(loop),
      connection_(loop, std::move(stream), {.dial = 0, .write = 0, .read = 0}),
      body_bytes_max_(body_bytes_max),
      done_(std::move(done)) {
  if (timeout > 0)
    timer_ = loop_.add_timer(loop_.now() + timeout, [this, timeout] {
      finish(unavailable("request timed out after " + format_duration(timeout)));
    });
  const bool head_only = request.starts_with("CONNECT ") || request.starts_with("HEAD ");
  connection_.send(Bytes::take(std::move(request)), head_only,
                   [this](Result<HttpConnection::Part> part) { on_part(std::move(part)); });
}

void HttpExchange::on_part(Result<HttpConnection::Part> part) {
  if (!part.is_ok()) return finish(part.status());
  if (part->head) response_ = *std::move(part->head);
  if (body_.size() + part->body.size() > body_bytes_max_)
    return finish(Status(Code::kOutOfRange, "response is larger than " + format_bytes(body_bytes_max_)));
  body_ += part->body.view();
  if (!part->last) return;
  for (auto& [name, value] : response_.headers) name = lower_case(name);
  response_.body = Bytes::take(std::move(body_));
  finish(std::move(response_));
}

void HttpExchange::finish(Result<HttpResponse> outcome) {
  if (!done_) return;
  loop_.cancel_timer(std::exchange(timer_, 0));
  connection_.close();
  // `done` may destroy the stream, so it must not run inside the stream's callback.
  loop_.post(lifetime_.guard([done = std::exchange(done_, nullptr), outcome = std::move(outcome)] { done(outcome); }));
}

std::string http_get(const std::string& host, const std::string& path) {
  return "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n";
}

std::string header_of(const HttpResponse& response, std::string_view lower_case_name) {
  for (const auto& [name, value] : response.headers)
    if (name == lower_case_name) return value;
  return {};
}

}  // namespace fairlead::net
