// Sends an HTTP request to a v2 discovery service. It adds TLS, HTTP proxies and redirects to net::HttpExchange.
//
// A proxy receives the absolute URL for http, and CONNECT for https (RFC 9110 and 9112). Redirects keep the method and
// body, as in etcd's client. Credentials are sent only to the first origin, and redirects from https to http are
// rejected. The error kUnavailable is retryable. Runs on the event loop.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/url.h"
#include "server/io/io.h"
#include "server/net/http_exchange.h"
#include "server/tls/net.h"

namespace fairlead::discovery {

constexpr size_t kResponseBytesMax = 1 << 20;
constexpr int kRedirectsMax = 10;

struct HttpRoute {
  std::optional<Url> proxy;  // Its user info is sent as Proxy-Authorization.
  tls::DialOptions tls;      // for the server and the proxy
};

struct HttpRequest {
  std::string method;
  Url url;                  // The path includes the query.
  std::string form;         // the body, as application/x-www-form-urlencoded
  std::string credentials;  // "user:password" for Basic authentication, or empty
  io::Nanos timeout = 0;    // Covers all redirects; 0 disables it.
};

class HttpCall {
 public:
  using Done = net::HttpExchange::Done;

  // `done` runs once, after the constructor returns, unless this object is destroyed first. It may destroy this object.
  HttpCall(const io::World& world, HttpRoute route, HttpRequest request, Done done);

 private:
  using Handler = void (HttpCall::*)(const net::HttpResponse&);

  void dial();
  void send(std::unique_ptr<io::Stream> stream, std::string text, Handler handler);
  std::unique_ptr<io::Stream> wrap_in_tls(std::unique_ptr<io::Stream> stream, const Url& url) const;
  std::string proxy_authorization() const;
  std::string request_text() const;
  void on_connect_response(const net::HttpResponse& response);
  void on_response(const net::HttpResponse& response);
  Status redirect_to(const std::string& location);
  void fail(const Status& error);
  void finish(Result<net::HttpResponse> outcome);

  io::World world_;  // event loop, network, disk and logger
  HttpRoute route_;
  HttpRequest request_;
  Done done_;
  const io::Nanos started_ = world_.loop->now();
  std::unique_ptr<net::HttpExchange> exchange_;
  int redirects_ = 0;
};

}  // namespace fairlead::discovery
