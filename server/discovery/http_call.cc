#include "server/discovery/http_call.h"

#include <algorithm>
#include <utility>

#include "base/lifetime.h"
#include "base/text.h"
#include "server/net/grpc_wire.h"

namespace fairlead::discovery {
namespace {

constexpr int kProxyAuthenticationRequired = 407;

// Wraps an established stream and calls on_connected() on its new handler.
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
  // Reads and writes copy, because an https proxy nests TLS in TLS and all TLS streams of a thread share buffers.
  io::IoResult read(std::span<char> into) override {
    std::string copy(into.size(), '\0');
    io::IoResult got = inner_->read(copy);
    std::copy_n(copy.begin(), got.bytes, into.begin());
    return got;
  }
  io::IoResult writev(std::span<const std::string_view> parts) override {
    std::string copy;
    for (const std::string_view part : parts) copy += part;
    const std::string_view joined = copy;
    return inner_->writev({&joined, 1});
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

}  // namespace

HttpCall::HttpCall(const io::World& world, HttpRoute route, HttpRequest request, Done done)
    : world_(world), route_(std::move(route)), request_(std::move(request)), done_(std::move(done)) {
  dial();
}

void HttpCall::dial() {
  const Url& next = route_.proxy ? *route_.proxy : request_.url;
  std::unique_ptr<io::Stream> stream = wrap_in_tls(world_.net->connect(address_of(next)), next);
  if (!route_.proxy || !request_.url.secure()) return send(std::move(stream), request_text(), &HttpCall::on_response);
  const std::string target = address_of(request_.url);
  send(std::move(stream),
       "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n" + proxy_authorization() + "\r\n",
       &HttpCall::on_connect_response);
}

void HttpCall::send(std::unique_ptr<io::Stream> stream, std::string text, Handler handler) {
  auto done = [this, handler](const Result<net::HttpResponse>& response) {
    if (!response.is_ok()) return fail(response.status());
    if (response->status != kProxyAuthenticationRequired) return (this->*handler)(*response);
    finish(failed_precondition(
        "discovery: the HTTP proxy returned 407 Proxy Authentication Required: set --discovery-proxy to "
        "http://USER:PASSWORD@HOST:PORT with valid credentials"));
  };
  const io::Nanos left = std::max<io::Nanos>(1, started_ + request_.timeout - world_.loop->now());
  exchange_ = std::make_unique<net::HttpExchange>(*world_.loop, std::move(stream), std::move(text),
                                                  request_.timeout > 0 ? left : 0, done, kResponseBytesMax);
}

std::unique_ptr<io::Stream> HttpCall::wrap_in_tls(std::unique_ptr<io::Stream> stream, const Url& url) const {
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
  const Url& url = request_.url;
  const bool to_proxy = route_.proxy && !url.secure();
  std::string text = request_.method + " " + (to_proxy ? url.text() : url.path) + " HTTP/1.1\r\n";
  text += "Host: " + url.host_port() + "\r\nUser-Agent: fairlead\r\nConnection: close\r\n";
  if (to_proxy) text += proxy_authorization();
  if (!request_.credentials.empty()) text += "Authorization: Basic " + base64(request_.credentials) + "\r\n";
  if (!request_.form.empty())
    text +=
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: " + std::to_string(request_.form.size()) +
        "\r\n";
  return text + "\r\n" + request_.form;
}

void HttpCall::on_connect_response(const net::HttpResponse& response) {
  if (response.status / 100 != 2)
    return finish(unavailable("the HTTP proxy " + route_.proxy->text() + " rejected CONNECT " +
                              address_of(request_.url) + " with status " + std::to_string(response.status)));
  send(wrap_in_tls(std::make_unique<Tunnel>(*world_.loop, exchange_->take_stream()), request_.url), request_text(),
       &HttpCall::on_response);
}

void HttpCall::on_response(const net::HttpResponse& response) {
  const std::string location = net::header_of(response, "location");
  if (response.status / 100 != 3 || location.empty()) return finish(response);
  if (Status s = redirect_to(location); !s.is_ok()) return finish(std::move(s));
  dial();
}

Status HttpCall::redirect_to(const std::string& location) {
  const Url& from = request_.url;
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
    return refused("which is not an http or https URL");
  if (from.secure() && !to->secure()) return refused("which does not use TLS");
  if (to->scheme != from.scheme || address_of(*to) != address_of(from)) request_.credentials.clear();
  if (!to->path.starts_with('/')) to->path.insert(0, "/");
  request_.url = *std::move(to);
  return {};
}

void HttpCall::fail(const Status& error) {
  const std::string text(error.message());
  if (error.code() == Code::kOutOfRange)
    return finish(failed_precondition("discovery: bad discovery endpoint: " + text +
                                      ". Check that --discovery is the URL of a single token"));
  finish(unavailable((route_.proxy ? "through the HTTP proxy " + route_.proxy->text() + ": " : "") + text));
}

void HttpCall::finish(Result<net::HttpResponse> outcome) { std::exchange(done_, nullptr)(std::move(outcome)); }

}  // namespace fairlead::discovery
