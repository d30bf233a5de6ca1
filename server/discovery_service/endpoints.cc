#include "server/discovery_service/endpoints.h"

#include <optional>

#include "base/text.h"
#include "server/api_v2/auth_rules.h"
#include "server/api_v2/form.h"
#include "server/discovery_service/status_page.h"

namespace fairlead::discovery_service {
namespace {

constexpr size_t kSizeDefault = 3;
constexpr size_t kHostBytesMax = 260;  // a DNS name and a port

std::optional<size_t> parse_size(const std::string* text) {
  if (text == nullptr) return kSizeDefault;
  const std::optional<size_t> size = parse_integer<size_t>(*text);
  return size == 0U ? std::nullopt : size;
}

// The client controls the Host header, which ends up in a suggested command line.
bool is_host(std::string_view text) {
  constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
  return !text.empty() && text.size() <= kHostBytesMax && text.find_first_not_of(kAllowed) == std::string_view::npos;
}

// A cache that repeated a response of /new would give two clusters one token.
net::HttpResponse uncached(net::HttpResponse response) {
  response.headers.emplace_back("Cache-Control", "no-store");
  return response;
}

}  // namespace

void Endpoints::serve_new(const net::HttpRequest& request, const api_v2::Reply& reply) {
  if (!api_v2::allow_method(request, *reply, {"GET", "PUT", "POST"})) return;
  Result<api_v2::Form> form = api_v2::Form::parse(request);
  if (!form.is_ok()) return reject({Reason::kMalformed, std::string(form.status().message())}, *reply);
  const std::optional<size_t> size = parse_size(form->find("size"));
  if (!size)
    return reject(
        {Reason::kMalformed, "size must be a number from 1 to " + std::to_string(registry_.options().size_max)},
        *reply);
  if (!registry_.options().dedicated && !needs_root() && api_v2::auth_enabled(registry_.tree()))
    return reject(
        {Reason::kForbidden,
         "v2 authentication is enabled, but /new supports only v3 users: enable v3 authentication too, or run "
         "`fairlead discovery`"},
        *reply);
  const std::string client = request.peer_address.substr(0, request.peer_address.rfind(':'));
  if (!needs_root()) return create_token(*size, client, service_url(request), reply);
  require_root_(request, [this, size = *size, client, url = service_url(request), reply](const Status& allowed) {
    if (allowed.is_ok()) return create_token(size, client, url, reply);
    if (allowed.code() == Code::kUnavailable) return reject(not_available(allowed.message()), *reply);
    reject({Reason::kUnauthenticated,
            "authentication is enabled: /new requires the auth token of a user with the root role in the "
            "Authorization header, or that user's certificate and --fairlead-certificate-sign-in (" +
                std::string(allowed.message()) + ")"},
           *reply);
  });
}

void Endpoints::create_token(size_t size, const std::string& client, const std::string& url,
                             const api_v2::Reply& reply) {
  auto rejected = [this, reply](const Rejection& rejection) { reject(rejection, *reply); };
  // Like discovery.etcd.io, send no trailing newline.
  auto made = [url, reply](const std::string& token) {
    reply->send(uncached(net::HttpResponse::text(200, url + "/" + token)));
  };
  registry_.catch_up(
      [this, size, client, made, rejected, reply] {
        if (reply->alive()) registry_.create_token(size, client, made, rejected);
      },
      rejected);
}

void Endpoints::serve_status(const net::HttpRequest& request, const api_v2::Reply& reply) {
  if (!api_v2::allow_method(request, *reply, {"GET", "HEAD"})) return;
  const std::string url = service_url(request);
  const StatusInfo info{url, registry_.tokens(), registry_.waits().size(), needs_root()};
  const bool html = request.header("accept").find("text/html") != std::string_view::npos;
  net::HttpResponse response =
      net::HttpResponse::text(200, (html ? status_html : status_text)(info, registry_.options()));
  if (html) response.content_type = "text/html; charset=utf-8";
  reply->send(uncached(std::move(response)));
}

void Endpoints::reject(const Rejection& rejection, net::HttpReply& reply) {
  registry_.rejections().count(rejection.reason);
  reply.send(uncached(net::plain_error(codes_of(rejection.reason).http_status, rejection.cause)));
}

// Anonymous clients must not write to a cluster with authentication, unless it is a dedicated discovery service.
bool Endpoints::needs_root() const { return !registry_.options().dedicated && node_.state().auth().enabled(); }

std::string Endpoints::service_url(const net::HttpRequest& request) const {
  if (!registry_.options().url.empty()) return registry_.options().url;
  const std::string_view host = request.header("host");
  if (is_host(host)) return (request.secure ? "https://" : "http://") + std::string(host);
  const std::vector<std::string>& advertised = node_.config().advertise_client_urls;
  return advertised.empty() ? std::string() : advertised.front();
}

}  // namespace fairlead::discovery_service
