#include "server/api/pages.h"

#include "base/version.h"
#include "server/node/node.h"

namespace fairlead::api {

net::HttpResponse page_not_found() { return plain_error(404, "404 page not found"); }

net::HttpResponse plain_error(int status, std::string_view text) {
  net::HttpResponse r = net::HttpResponse::text(status, std::string(text) + "\n");
  r.headers.emplace_back("X-Content-Type-Options", "nosniff");
  return r;
}

std::string version_body(const node::Node& node) {
  const std::string& version = node.state().cluster_version().version;
  return "{\"etcdserver\":\"" + std::string(kEtcdVersion) + "\",\"etcdcluster\":\"" +
         (version.empty() ? "not_decided" : version) + "\",\"storage\":\"" + (version.empty() ? "unknown" : version) +
         "\"}";
}

}  // namespace fairlead::api
