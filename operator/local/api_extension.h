// Adds what kubectl needs to the built-in API server: access checks, discovery, admission, tables and logs.
// Thread-safe.
#pragma once

#include <string>

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

class ApiExtension : public apisim::FrontExtension {
 public:
  ApiExtension(const apisim::Server& server, const Node& node, std::string token)
      : server_(server), node_(node), token_(std::move(token)) {}

  // Returns a response, or nullopt to pass the request, possibly rewritten, on to the API server.
  Result<std::optional<apisim::HttpAnswer>> intercept(apisim::HttpRequest& request) override;
  bool selects(const apisim::HttpRequest& request, const Json& object) override;  // applies the field selector
  Json present(const apisim::HttpRequest& request, Json response) override;       // converts to a Table if requested

 private:
  const apisim::Server& server_;
  const Node& node_;
  const std::string token_;  // the bearer token in the kubeconfig
};

}  // namespace fairlead::local
