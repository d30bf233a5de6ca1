// Includes Beast, which costs seconds to compile.
#include "server/net/http_connection.h"

#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <cstdint>
#include <utility>

namespace fairlead::net {

namespace beast = boost::beast;

class HttpConnection::Parser final : public beast::http::basic_parser<false> {
 public:
  explicit Parser(bool head_only) {
    header_limit(kResponseHeadBytesMax);
    body_limit(UINT64_MAX);
    eager(true);
    skip(head_only);
  }

  // Beast fails an assertion if it is given an incomplete last chunk twice. Newer versions consume it line by line,
  // and leave only the final CRLF.
  bool wants_more_than(std::string_view input) const {
    return is_header_done() && chunked() && !in_chunk_ && input != "\r\n" &&
           input.size() < std::string_view("0\r\n\r\n").size();
  }

  // Returns nullopt if nothing new was parsed.
  std::optional<Part> take() {
    if (!is_header_done() || (!head_ && body_.empty() && !is_done())) return std::nullopt;
    return Part{std::exchange(head_, std::nullopt), Bytes::take(std::exchange(body_, {})), is_done()};
  }

 private:
  using Error = beast::error_code;
  using Text = beast::string_view;

  void on_request_impl(beast::http::verb, Text, Text, int, Error&) override {}
  void on_response_impl(int code, Text, int, Error& error) override {
    if (code < 200 && code != 101) error = beast::http::error::bad_status;  // interim responses are never requested
    head_.emplace().status = code;
  }
  void on_field_impl(beast::http::field, Text name, Text value, Error&) override {
    if (!is_header_done()) head_->headers.emplace_back(std::string(name), std::string(value));  // else a trailer
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(beast::http::field, Text, Text, Error&) override {}
#endif
  void on_header_impl(Error&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, Error&) override {}
  size_t on_body_impl(Text body, Error&) override {
    body_.append(body.data(), body.size());
    return body.size();
  }
  void on_chunk_header_impl(uint64_t size, Text, Error&) override { in_chunk_ = size > 0; }
  size_t on_chunk_body_impl(uint64_t remain, Text body, Error& error) override {
    in_chunk_ = remain > body.size();
    return on_body_impl(body, error);
  }
  void on_finish_impl(Error&) override {}

  std::optional<HttpResponse> head_;
  std::string body_;
  bool in_chunk_ = false;
};

HttpConnection::HttpConnection(io::Loop& loop, std::unique_ptr<io::Stream> stream, HttpTimeouts timeouts)
    : loop_(loop), stream_(std::move(stream)), timeouts_(timeouts) {
  stream_->set_handler(this);
  set_timer(timeouts_.dial, "dial timeout");
}

HttpConnection::~HttpConnection() { loop_.cancel_timer(timer_); }

void HttpConnection::send(Bytes request, bool head_only, OnPart on_part) {
  CHECK(reusable(), "cannot send a request on an HTTP connection that is closed or busy");
  request_ = std::move(request);
  written_ = 0;
  parser_ = std::make_unique<Parser>(head_only);
  on_part_ = std::move(on_part);
  if (connected_) on_writable();
}

void HttpConnection::pause(bool paused) {
  if (closed_) return;
  stream_->pause_reading(paused);
  set_timer(paused ? 0 : timeouts_.read, "read timeout");
}

void HttpConnection::close() {
  closed_ = true;
  on_part_ = nullptr;
  loop_.cancel_timer(std::exchange(timer_, 0));
  if (stream_) stream_->set_handler(nullptr);
}

void HttpConnection::on_connected() {
  connected_ = true;
  on_writable();
}

void HttpConnection::on_writable() {
  if (!connected_ || request_.empty()) return;
  std::string_view rest = request_.view().substr(written_);
  // Write errors are left to read(), so that an early error response is delivered first.
  written_ += stream_->writev({&rest, 1}).bytes;
  if (written_ < request_.size()) return set_timer(timeouts_.write, "write timeout");
  request_ = {};
  set_timer(timeouts_.read, "read timeout");
}

void HttpConnection::on_readable() {
  thread_local std::array<char, 64 * 1024> buffer;
  io::IoResult got = stream_->read(buffer);
  if (got.bytes == 0 && !got.eof && got.error.is_ok()) return;
  if (!on_part_) return close();  // the server has closed an idle connection
  if (got.bytes == 0 && !got.error.is_ok()) return fail(got.error);
  input_.append(buffer.data(), got.bytes);
  if (Status s = parse(got.eof); !s.is_ok()) return fail(s);
  std::optional<Part> part = parser_->take();
  const bool last = part && part->last;
  if (last || request_.empty()) set_timer(last ? 0 : timeouts_.read, "read timeout");
  if (!part) return;
  OnPart on_part = last ? std::exchange(on_part_, nullptr) : on_part_;
  if (last && (got.eof || !parser_->keep_alive() || !request_.empty() || !input_.empty())) close();
  on_part(*std::move(part));
}

Status HttpConnection::parse(bool eof) {
  beast::error_code error;
  while (!input_.empty() && !parser_->is_done() && !parser_->wants_more_than(input_)) {
    const size_t used = parser_->put(boost::asio::const_buffer(input_.data(), input_.size()), error);
    input_.erase(0, used);
    if (error && error != beast::http::error::need_more) return unavailable("malformed response: " + error.message());
    if (used == 0) break;
  }
  if (parser_->is_done()) return {};
  if (input_.size() > kResponseHeadBytesMax) return unavailable("malformed response: a line is too long");
  if (!eof) return {};
  if (parser_->is_header_done()) parser_->put_eof(error);
  return parser_->is_done() ? Status() : unavailable("the connection was closed before the end of the response");
}

void HttpConnection::set_timer(io::Nanos timeout, const char* what) {
  loop_.cancel_timer(std::exchange(timer_, 0));
  if (timeout > 0) timer_ = loop_.add_timer(loop_.now() + timeout, [this, what] { fail(unavailable(what)); });
}

void HttpConnection::fail(const Status& cause) {
  OnPart on_part = std::exchange(on_part_, nullptr);
  close();
  if (on_part) on_part(cause);
}

}  // namespace fairlead::net
