#include "server/console/pages.h"

#include <algorithm>

#include "base/text.h"
#include "server/console/assets.h"
#include "server/gateway/gateway.h"
#include "server/net/gzip.h"
#include "server/net/origin.h"

namespace fairlead::console {
namespace {

constexpr std::string_view kRoot = "/ui/", kApiRoot = "/ui/api/";
constexpr size_t kAssetBytesMax = 4 << 20;
constexpr std::string_view kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";
constexpr std::array<std::string_view, 8> kOtherMethods = {
    "etcdserverpb.KV/Range",      "etcdserverpb.KV/Txn",        "etcdserverpb.Auth/Authenticate",
    "etcdserverpb.Auth/UserList", "etcdserverpb.Auth/RoleList", "etcdserverpb.Auth/UserGet",
    "etcdserverpb.Auth/RoleGet",  "fairleadpb.Top/Look"};

net::HttpResponse asset_response(const net::HttpRequest& request) {
  const std::string name = request.path == kRoot ? "index.html" : request.path.substr(kRoot.size());
  const std::span<const Asset> all = assets();
  const auto asset = std::ranges::find(all, name, &Asset::name);
  if (asset == all.end()) return net::page_not_found();
  if (request.method != "GET" && request.method != "HEAD") return net::method_not_allowed("GET, HEAD");
  net::HttpResponse response{.content_type = std::string(asset->content_type),
                             .headers = {{"Content-Security-Policy", std::string(kPolicy)},
                                         {"X-Frame-Options", "DENY"},
                                         {"X-Content-Type-Options", "nosniff"},
                                         {"Referrer-Policy", "no-referrer"},
                                         {"Cache-Control", "no-cache"},
                                         {"Vary", "Accept-Encoding"},
                                         {"ETag", std::string(asset->etag)}},
                             .body = {}};
  if (request.header("if-none-match") == asset->etag) {
    response.status = 304;
  } else if (request.header("accept-encoding").find("gzip") != std::string_view::npos) {
    response.headers.emplace_back("Content-Encoding", "gzip");
    response.body = Bytes::take(std::string(asset->gzipped));
  } else {
    response.body = *net::gunzip(asset->gzipped, kAssetBytesMax);
  }
  return response;
}

void serve_call(const io::World& world, net::Router& router, api::Api& api, const net::HttpRequest& request,
                net::HttpReplyPtr reply) {
  // Another site can send this header only after a CORS preflight, which never succeeds here.
  const std::string_view site = request.header("sec-fetch-site");
  if (request.header("x-fairlead-console").empty() || (!site.empty() && site != "same-origin") ||
      net::borrows_certificate(request))
    return reply->send(net::plain_error(403, "this path is only for the web console; use the gateway at /v3/"));
  std::string method = request.path.substr(kApiRoot.size());
  const bool used = method.starts_with("fairleadpb.Browse/") || method.starts_with("fairleadpb.Diagnostics/") ||
                    std::ranges::count(kOtherMethods, method) > 0;
  if (!used || router.find("/" + method) == nullptr) return reply->send(net::page_not_found());
  if (method == "etcdserverpb.Auth/Authenticate" && api.access().local_logins().allowed())
    method = "fairleadpb.Diagnostics/SignIn";
  gateway::GatewayOptions options = api.http().gateway_options();
  options.certificate_is_user = !api.access().certificate_user(request).empty();
  gateway::serve_method(world, router, options, replace_all(method, "/", "."), request, std::move(reply));
}

}  // namespace

bool serve_page(const io::World& world, net::Router& router, api::Api& api, const net::HttpRequest& request,
                net::HttpReplyPtr& reply) {
  // Java's HTTP client also accepts text/html by default.
  const bool browser = request.method == "GET" && request.header("user-agent").starts_with("Mozilla/") &&
                       request.header("accept").find("text/html") != std::string_view::npos;
  if (request.path == "/ui" || (request.path == "/" && browser))
    reply->send(net::plain_text(302, "").with_header("Location", "ui/"));  // relative, for reverse proxies
  else if (request.path.starts_with(kApiRoot))
    serve_call(world, router, api, request, std::move(reply));
  else if (request.path.starts_with(kRoot))
    reply->send(asset_response(request));
  else
    return false;
  return true;
}

}  // namespace fairlead::console
