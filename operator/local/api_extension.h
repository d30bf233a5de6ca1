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

  Result<std::optional<apisim::HttpAnswer>> intercept(apisim::HttpRequest& request) override;
  bool selects(const apisim::HttpRequest& request, const Json& object) override;
  Json present(const apisim::HttpRequest& request, Json response) override;

 private:
  const apisim::Server& server_;
  const Node& node_;
  const std::string token_;
};

}  // namespace fairlead::local
