// Serves a kube::Api (the simulated server, or a client of it with faults) over real HTTP/1.1 on a loopback port, with
// the URLs, bodies and Status objects of the Kubernetes API, so that the real client can be tested against it.
// Watches are chunked streams of JSON lines with bookmarks.
//
// Threads: cpp-httplib's pool; an open watch holds one of them. stop() ends all of them.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/status.h"
#include "operator/apiserver/server.h"
#include "operator/kube/api.h"

namespace fairlead::apisim {

struct HttpRequest {
  std::string method, path, body;
  std::map<std::string, std::string> params, headers;  // names of headers in lower case
  std::string client_address;
  int client_port = 0, server_port = 0;
  std::optional<Request> target;  // the resource, key and subresource that the path names

  std::string param(const std::string& name) const;  // empty: absent
  std::string header(const std::string& name) const;
};

struct HttpAnswer {
  std::string body;
  std::string content_type = "application/json";
  // If set, a stream in place of both: this returns what has come since its last call, and nothing at the end.
  std::function<std::optional<std::string>()> stream = nullptr;
};

// Adds what other clients than the operator need. Called from several threads at once.
class FrontExtension {
 public:
  virtual ~FrontExtension() = default;
  // Sees each request first. It may refuse it, answer it, or pass it on (no answer), also changed.
  virtual Result<std::optional<HttpAnswer>> intercept(HttpRequest& request) = 0;
  // Whether an object belongs into the list or watch.
  virtual bool selects(const HttpRequest& request, const Json& object) = 0;
  // The form in which the answer to a GET is sent: an object, a list, or the object of a watch event.
  virtual Json present(const HttpRequest& request, Json answer) = 0;
};

struct HttpFrontOptions {
  std::string required_token;                              // not empty: other bearer tokens get 401
  std::string certificate_file, key_file, client_ca_file;  // not empty: TLS
  std::string address = "127.0.0.1";                       // or "::1"
  int port = 0;                                            // 0: any free one
  int threads = 32;
  bool keep_alive = true;               // false: one request for each connection
  FrontExtension* extension = nullptr;  // outlives the front
};

class HttpFront {
 public:
  // `server` tells which resources exist; `api` executes. Both outlive the front.
  static Result<std::unique_ptr<HttpFront>> start(const Server& server, kube::Api& api, HttpFrontOptions options = {});
  ~HttpFront();  // stops
  HttpFront(const HttpFront&) = delete;
  HttpFront& operator=(const HttpFront&) = delete;

  int port() const;
  std::string url() const;  // "http://127.0.0.1:PORT", "https://[::1]:PORT"
  void stop();
  // Changes the token that is accepted, as a rotation does.
  void set_required_token(const std::string& token);
  // Ends all watch streams now, as a restarted server would.
  void break_watches();
  uint64_t requests() const;

 private:
  struct Impl;
  explicit HttpFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace fairlead::apisim
