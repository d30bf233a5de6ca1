// One HTTP/1.1 request over a connection of its own, to http or https, directly or through an HTTP proxy.
//
// Protocol: RFC 9110 and 9112. A proxy gets the absolute URL for http, and CONNECT for https. Redirects are followed
// with the same method and body, as etcd's client does. Credentials go to the first origin only, and no redirect leads
// from https to http.
// Bounds: kResponseBytesMax, kRedirectsMax, the timeout. Errors: kUnavailable is worth another try. Threads: the loop.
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
  std::optional<Url> proxy;  // its user is for Proxy-Authorization
  tls::DialOptions tls;      // for the server and the proxy
};

struct HttpQuestion {
  std::string method;
  Url url;                  // the path has the query
  std::string form;         // the body, as application/x-www-form-urlencoded
  std::string credentials;  // "user:password" for Basic authentication, or empty
  io::Nanos timeout = 0;    // for all of it; 0: none
};

class HttpCall {
 public:
  using Done = net::HttpExchange::Done;

  // `done` runs once, not inside this call, and may destroy this object; not after that.
  HttpCall(const io::World& world, HttpRoute route, HttpQuestion request, Done done);

 private:
  using Handler = void (HttpCall::*)(const net::HttpResponse&);

  void dial();
  void send(std::unique_ptr<io::Stream> stream, std::string text, Handler handler);
  std::unique_ptr<io::Stream> secured(std::unique_ptr<io::Stream> stream, const Url& url) const;
  std::string proxy_authorization() const;
  std::string request_text() const;
  void on_connect_response(const net::HttpResponse& response);
  void on_response(const net::HttpResponse& response);
  Status redirect_to(const std::string& location);
  void fail(const Status& error);
  void finish(Result<net::HttpResponse> outcome);

  io::World world_;
  HttpRoute route_;
  HttpQuestion request_;
  Done done_;
  const io::Nanos started_ = world_.loop->now();
  std::unique_ptr<net::HttpExchange> exchange_;
  int redirects_ = 0;
};

}  // namespace fairlead::discovery
