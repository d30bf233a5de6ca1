// Includes Beast, which costs seconds to compile.
#include "server/net/http_exchange.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cctype>

namespace fairlead::net {

namespace beast_http = boost::beast::http;

namespace {

void lower_case_names(HttpHeaders& headers) {
  for (auto& [name, value] : headers)
    std::ranges::transform(name, name.begin(), [](unsigned char c) { return std::tolower(c); });
}

}  // namespace

HttpExchange::HttpExchange(io::Loop& loop, std::unique_ptr<io::Stream> stream, const std::string& host,
                           const std::string& path, io::Nanos timeout, Done done, size_t body_bytes_max)
    : loop_(loop),
      connection_(loop, std::move(stream), {.dial = 0, .write = 0, .read = 0}),
      body_bytes_max_(body_bytes_max),
      done_(std::move(done)) {
  timer_ = loop_.add_timer(loop_.now() + timeout, [this] {
    timer_ = 0;
    end(unavailable("no answer in time"));
  });
  connection_.send(Bytes::take("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n"), false,
                   [this](Result<HttpConnection::Part> part) { on_part(std::move(part)); });
}

HttpExchange::~HttpExchange() { loop_.cancel_timer(timer_); }

void HttpExchange::on_part(Result<HttpConnection::Part> part) {
  if (!part.is_ok()) return end(part.status());
  if (part->head) response_ = *std::move(part->head);
  if (body_.size() + part->body.size() > body_bytes_max_) return end(invalid_argument("the answer is too large"));
  body_ += part->body.view();
  if (!part->last) return;
  lower_case_names(response_.headers);
  response_.body = Bytes::take(std::move(body_));
  end(std::move(response_));
}

void HttpExchange::end(Result<HttpResponse> outcome) {
  if (!done_) return;
  connection_.close();
  // Out of the stream's own work first.
  loop_.post(lifetime_.guard([done = std::exchange(done_, nullptr), outcome = std::move(outcome)] { done(outcome); }));
}

Result<HttpResponse> parse_http_response(std::string_view answer) {
  if (answer.empty()) return unavailable("the connection ended without an HTTP answer");  // Beast would assert
  beast_http::response_parser<beast_http::string_body> parser;
  parser.body_limit(kPageBytesMax);
  parser.eager(true);
  boost::beast::error_code error;
  parser.put(boost::asio::const_buffer(answer.data(), answer.size()), error);
  if (!error && !parser.is_done()) parser.put_eof(error);
  if (error || !parser.is_done())
    return unavailable("no whole HTTP answer" + (error ? ": " + error.message() : std::string()));
  HttpResponse out;
  out.status = static_cast<int>(parser.get().result_int());
  for (const auto& field : parser.get())
    out.headers.emplace_back(std::string(field.name_string()), std::string(field.value()));
  lower_case_names(out.headers);
  out.body = Bytes::take(std::move(parser.get().body()));
  return out;
}

}  // namespace fairlead::net
