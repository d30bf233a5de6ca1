// One HTTP/1.1 request over a connection of its own, to http or https, directly or through an HTTP proxy.
//
// Protocol: RFC 9110 and 9112. A proxy gets the absolute URL for http, and CONNECT for https. Redirects are followed
// with the same method and body, as etcd's client does. Credentials go to the first origin only, and no redirect leads
// from https to http.
// Bounds: kAnswerBytesMax, kRedirectsMax, the timeout. Errors: kUnavailable is worth another try. Threads: the loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "base/url.h"
#include "server/io/io.h"
#include "server/net/http.h"
#include "server/tls/net.h"

namespace fairlead::discovery {

constexpr size_t kAnswerBytesMax = 1 << 20;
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

class HttpCall final : private io::StreamHandler {
 public:
  using Done = std::function<void(Result<net::HttpResponse>)>;  // header names in lower case

  // `done` runs once, not inside this call, and may destroy this object; not after that.
  HttpCall(const io::World& world, HttpRoute route, HttpQuestion question, Done done);
  ~HttpCall() override;

 private:
  void dial();
  std::unique_ptr<io::Stream> secured(std::unique_ptr<io::Stream> stream, const Url& url) const;
  std::string proxy_authorization() const;
  std::string request_text() const;
  void on_connected() override { on_writable(); }
  void on_writable() override;
  void on_readable() override;
  void enter_tunnel();
  void answered(net::HttpResponse response);
  Status redirect_to(const std::string& location);
  void later(std::function<void()> action);
  void end(Result<net::HttpResponse> outcome);

  io::World world_;
  HttpRoute route_;
  HttpQuestion question_;
  Done done_;
  std::unique_ptr<io::Stream> stream_;
  std::string unsent_, received_;
  bool awaits_tunnel_ = false;
  int redirects_ = 0;
  io::TimerId timer_ = 0;
  Lifetime lifetime_;
};

// The first value of a header; empty if there is none.
std::string header_of(const net::HttpResponse& response, std::string_view lower_case_name);

}  // namespace fairlead::discovery
