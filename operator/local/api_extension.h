// In local mode the operator runs without Kubernetes, against a built-in API server. This class adds what kubectl needs
// to that server: access checks, API discovery, admission, table output and pod logs. Thread-safe.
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
  const Node& node_;         // this machine, which runs the pods as processes
  const std::string token_;  // the bearer token in the kubeconfig
};

}  // namespace fairlead::local
