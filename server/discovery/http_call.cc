#include "server/discovery/http_call.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/text.h"
#include "server/net/grpc_wire.h"
#include "server/net/http_exchange.h"

namespace fairlead::discovery {
namespace {

constexpr size_t kReadBytes = 16 * 1024;
constexpr int kProxyAuthenticationRequired = 407;

// A stream that stands already, for a handler that waits to be told so.
class Tunnel final : public io::Stream {
 public:
  Tunnel(io::Loop& loop, std::unique_ptr<io::Stream> inner) : inner_(std::move(inner)) {
    loop.post(lifetime_.guard([this] {
      if (handler_) handler_->on_connected();
    }));
  }
  void set_handler(io::StreamHandler* handler) override {
    handler_ = handler;
    inner_->set_handler(handler);
  }
  // Both copy: to an https proxy this is TLS in TLS, and all TLS streams of a thread work in the same buffers.
  io::IoResult read(std::span<char> into) override {
    std::string copy(into.size(), '\0');
    io::IoResult got = inner_->read(copy);
    std::copy_n(copy.begin(), got.bytes, into.begin());
    return got;
  }
  io::IoResult writev(std::span<const std::string_view> parts) override {
    std::string copy;
    for (const std::string_view part : parts) copy += part;
    const std::string_view whole = copy;
    return inner_->writev({&whole, 1});
  }
  void shutdown_write() override { inner_->shutdown_write(); }
  void pause_reading(bool paused) override { inner_->pause_reading(paused); }
  std::string peer_address() const override { return inner_->peer_address(); }
  std::string local_address() const override { return inner_->local_address(); }

 private:
  std::unique_ptr<io::Stream> inner_;
  io::StreamHandler* handler_ = nullptr;
  Lifetime lifetime_;
};

std::string address_of(Url url) {
  if (url.port.empty()) url.port = url.secure() ? "443" : "80";
  return url.host_port();
}

// Of "HTTP/1.1 200 OK"; 0 for anything else.
int status_of(std::string_view head) {
  constexpr size_t kAt = 9, kDigits = 3;
  int status = 0;
  if (head.starts_with("HTTP/1.") && head.size() >= kAt + kDigits)
    std::from_chars(head.data() + kAt, head.data() + kAt + kDigits, status);
  return status;
}

Status proxy_wants_credentials() {
  return failed_precondition(
      "discovery: the HTTP proxy answered 407 Proxy Authentication Required: set --discovery-proxy to "
      "http://USER:PASSWORD@HOST:PORT, with a user that it accepts");
}

}  // namespace

std::string header_of(const net::HttpResponse& response, std::string_view lower_case_name) {
  for (const auto& [name, value] : response.headers)
    if (name == lower_case_name) return value;
  return {};
}

HttpCall::HttpCall(const io::World& world, HttpRoute route, HttpQuestion question, Done done)
    : world_(world), route_(std::move(route)), question_(std::move(question)), done_(std::move(done)) {
  if (question_.timeout > 0)
    timer_ = world_.loop->add_timer(world_.loop->now() + question_.timeout, [this] {
      end(unavailable("no answer within " + std::to_string(question_.timeout / io::kMillisecond) + " ms"));
    });
  dial();
}

HttpCall::~HttpCall() { world_.loop->cancel_timer(timer_); }

void HttpCall::dial() {
  const Url& next = route_.proxy ? *route_.proxy : question_.url;
  stream_ = secured(world_.net->connect(address_of(next)), next);
  stream_->set_handler(this);
  received_.clear();
  awaits_tunnel_ = route_.proxy && question_.url.secure();
  const std::string target = address_of(question_.url);
  unsent_ = awaits_tunnel_
                ? "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n" + proxy_authorization() + "\r\n"
                : request_text();
}

std::unique_ptr<io::Stream> HttpCall::secured(std::unique_ptr<io::Stream> stream, const Url& url) const {
  if (!url.secure()) return stream;
  return tls::Stream::client(*world_.loop, std::move(stream), route_.tls.context, route_.tls.gate, url.host,
                             tls::kHttp1);
}

std::string HttpCall::proxy_authorization() const {
  if (route_.proxy->user.empty()) return {};
  const std::string& user = route_.proxy->user;
  const std::string credentials = net::percent_decode(user) + (user.find(':') == std::string::npos ? ":" : "");
  return "Proxy-Authorization: Basic " + base64(credentials) + "\r\n";
}

std::string HttpCall::request_text() const {
  const Url& url = question_.url;
  const bool to_proxy = route_.proxy && !url.secure();
  std::string text = question_.method + " " + (to_proxy ? url.text() : url.path) + " HTTP/1.1\r\n";
  text += "Host: " + url.host_port() + "\r\nUser-Agent: fairlead\r\nConnection: close\r\n";
  if (to_proxy) text += proxy_authorization();
  if (!question_.credentials.empty()) text += "Authorization: Basic " + base64(question_.credentials) + "\r\n";
  if (!question_.form.empty())
    text +=
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: " + std::to_string(question_.form.size()) +
        "\r\n";
  return text + "\r\n" + question_.form;
}

void HttpCall::on_writable() {
  while (!unsent_.empty()) {
    std::string_view part = unsent_;
    io::IoResult wrote = stream_->writev({&part, 1});
    unsent_.erase(0, wrote.bytes);
    if (wrote.would_block || !wrote.error.is_ok()) return;  // read() tells of an error
  }
}

void HttpCall::on_readable() {
  std::array<char, kReadBytes> buffer{};
  io::IoResult got = stream_->read(buffer);
  received_.append(buffer.data(), got.bytes);
  if (received_.size() > kAnswerBytesMax)
    return end(failed_precondition("discovery: bad discovery endpoint: its answer is larger than " +
                                   std::to_string(kAnswerBytesMax) + " bytes. Check that --discovery names one token"));
  if (awaits_tunnel_ && received_.find("\r\n\r\n") != std::string::npos) return later([this] { enter_tunnel(); });
  if (!awaits_tunnel_ && (got.bytes > 0 || got.eof)) {
    // An answer that tells its length is whole before the connection ends, which some servers put off.
    Result<net::HttpResponse> response = net::parse_http_response(received_);
    if (response.is_ok() && (got.eof || !header_of(*response, "content-length").empty() ||
                             !header_of(*response, "transfer-encoding").empty()))
      return answered(*std::move(response));
  }
  if (!got.error.is_ok())
    return end(unavailable((route_.proxy ? "through the HTTP proxy " + route_.proxy->text() + ": " : "") +
                           std::string(got.error.message())));
  if (got.eof) end(unavailable("the connection ended without a whole HTTP answer"));
}

void HttpCall::enter_tunnel() {
  const int status = status_of(received_);
  if (status == kProxyAuthenticationRequired) return end(proxy_wants_credentials());
  if (status / 100 != 2)
    return end(unavailable("the HTTP proxy " + route_.proxy->text() + " answered CONNECT " + address_of(question_.url) +
                           " with status " + std::to_string(status)));
  awaits_tunnel_ = false;
  received_.clear();
  unsent_ = request_text();
  stream_ = secured(std::make_unique<Tunnel>(*world_.loop, std::move(stream_)), question_.url);
  stream_->set_handler(this);
}

void HttpCall::answered(net::HttpResponse response) {
  if (response.status == kProxyAuthenticationRequired) return end(proxy_wants_credentials());
  const std::string location = header_of(response, "location");
  if (response.status / 100 != 3 || location.empty()) return end(std::move(response));
  if (Status s = redirect_to(location); !s.is_ok()) return end(std::move(s));
  later([this] { dial(); });
}

Status HttpCall::redirect_to(const std::string& location) {
  const Url& from = question_.url;
  auto refused = [&](const std::string& why) {
    return failed_precondition("discovery: bad discovery endpoint: " + from.text() + " redirects to " +
                               location.substr(0, 200) + ", " + why + ". Check --discovery and the service");
  };
  if (++redirects_ > kRedirectsMax) return refused("after " + std::to_string(kRedirectsMax) + " other redirects");
  const std::string origin = from.scheme + "://" + from.host_port();
  Result<Url> to = parse_url(location.starts_with("//")  ? from.scheme + ":" + location
                             : location.starts_with('/') ? origin + location
                                                         : location);
  if (!to.is_ok() || (to->scheme != "http" && to->scheme != "https") || to->host.empty())
    return refused("which is no URL of http or https");
  if (from.secure() && !to->secure()) return refused("which is without TLS");
  if (to->scheme != from.scheme || address_of(*to) != address_of(from)) question_.credentials.clear();
  if (!to->path.starts_with('/')) to->path.insert(0, "/");
  question_.url = *std::move(to);
  return {};
}

// Out of the stream's own work first.
void HttpCall::later(std::function<void()> action) {
  stream_->set_handler(nullptr);
  lifetime_.cancel_callbacks();
  world_.loop->post(lifetime_.guard(std::move(action)));
}

void HttpCall::end(Result<net::HttpResponse> outcome) {
  world_.loop->cancel_timer(timer_);
  later([done = std::move(done_), outcome = std::move(outcome)] { done(outcome); });
}

}  // namespace fairlead::discovery
