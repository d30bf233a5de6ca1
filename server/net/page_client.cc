// Includes Beast, which costs seconds to compile.
#include "server/net/page_client.h"

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cctype>

namespace fairlead::net {

namespace beast_http = boost::beast::http;

namespace {

Result<HttpResponse> parse(std::string_view answer, bool eof) {
  if (answer.empty()) return unavailable("the connection ended without an HTTP answer");  // Beast would assert
  beast_http::response_parser<beast_http::string_body> parser;
  parser.body_limit(kPageBytesMax);
  parser.eager(true);
  boost::beast::error_code error;
  parser.put(boost::asio::const_buffer(answer.data(), answer.size()), error);
  if (eof && !error && !parser.is_done()) parser.put_eof(error);
  if (error || !parser.is_done())
    return unavailable("no whole HTTP answer" + (error ? ": " + error.message() : std::string()));
  HttpResponse out;
  out.status = static_cast<int>(parser.get().result_int());
  for (const auto& field : parser.get()) {
    std::string name(field.name_string());
    std::transform(name.begin(), name.end(), name.begin(), [](unsigned char c) { return std::tolower(c); });
    out.headers.emplace_back(std::move(name), std::string(field.value()));
  }
  out.body = Bytes::take(std::move(parser.get().body()));
  return out;
}

}  // namespace

PageClient::PageClient(io::Loop& loop, std::unique_ptr<io::Stream> stream, const std::string& host,
                       const std::string& path, io::Nanos timeout, Done done)
    : loop_(loop),
      stream_(std::move(stream)),
      request_("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n"),
      done_(std::move(done)) {
  stream_->set_handler(this);
  timer_ = loop_.add_timer(loop_.now() + timeout, [this] {
    timer_ = 0;
    end(unavailable("no answer in time"));
  });
}

PageClient::~PageClient() {
  *alive_ = false;
  loop_.cancel_timer(timer_);
}

void PageClient::on_writable() {
  while (!request_.empty()) {
    std::string_view part = request_;
    io::IoResult wrote = stream_->writev({&part, 1});
    request_.erase(0, wrote.bytes);
    if (wrote.would_block || !wrote.error.is_ok()) return;  // read() tells of an error
  }
}

void PageClient::on_readable() {
  std::array<char, 16 * 1024> buffer{};
  io::IoResult got = stream_->read(buffer);
  answer_.append(buffer.data(), got.bytes);
  if (!got.error.is_ok()) return end(got.error);
  if (answer_.size() > kPageBytesMax) return end(invalid_argument("the answer is too large"));
  if (got.eof) return end(parse_http_response(answer_));
  // etcd's peer port closes the connection only 5 s after a whole answer.
  if (Result<HttpResponse> whole = parse(answer_, false); whole.is_ok()) end(std::move(whole));
}

void PageClient::end(Result<HttpResponse> outcome) {
  if (!done_) return;
  stream_->set_handler(nullptr);
  // Out of the stream's own work first.
  loop_.post([alive = alive_, done = std::exchange(done_, nullptr), outcome = std::move(outcome)] {
    if (*alive) done(outcome);
  });
}

Result<HttpResponse> parse_http_response(std::string_view answer) { return parse(answer, true); }

}  // namespace fairlead::net
