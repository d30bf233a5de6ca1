#include "server/api_v2/api.h"

#include <utility>

#include "server/api_v2/form.h"
#include "server/net/path.h"

namespace fairlead::api_v2 {
namespace {

constexpr std::string_view kPrefix = "/v2/";

// Returns "keys" for /v2/keys/a. An encoded slash is not a separator here.
std::string section_of(std::string_view raw) {
  const size_t second = raw.find('/', 1);
  if (second == std::string_view::npos) return {};
  const Result<std::string> head = unescape(raw.substr(0, raw.find('/', second + 1)), false);
  return head.is_ok() && head->starts_with(kPrefix) ? head->substr(kPrefix.size()) : std::string();
}

}  // namespace

Api::Api(const io::World& world, node::Node& node, const Options& options, int bcrypt_cost)
    : node_(node),
      options_(options),
      auth_(world, node, bcrypt_cost),
      keys_(world, node, auth_),
      members_(world, node, auth_),
      stats_(world, node) {}

bool Api::serve(const net::HttpRequest& request, net::HttpReplyPtr& reply) {
  if (options_.enabled == false) return false;
  if (!request.path.starts_with(kPrefix) && !net::clean_path(request.path).starts_with(kPrefix)) return false;
  const Reply taken = std::move(reply);
  const std::string_view raw = net::raw_path(request);
  if (raw.find('%') != std::string_view::npos && !unescape(raw, false).is_ok())
    taken->send(net::HttpResponse::text(400, "400 Bad Request"));
  else if (std::optional<net::HttpResponse> redirect = net::redirect_if_unclean(request))
    taken->send(*std::move(redirect));
  else
    route(request, section_of(raw), taken);
  return true;
}

void Api::route(const net::HttpRequest& request, std::string_view section, Reply reply) {
  if (const v2::Error error = check_available(section))
    return reply->send(with_cluster_id(key_error(error, 0), node_.cluster_id()));
  if (section == "keys") return keys_.serve(request, std::move(reply));
  if (section == "members" || section == "machines") return members_.serve(request, std::move(reply));
  if (section == "stats") return stats_.serve(request, std::move(reply));
  if (section == "auth") return auth_.serve(request, std::move(reply));
  reply->send(net::page_not_found());
}

v2::Error Api::check_available(std::string_view section) const {
  const state::State& state = node_.state();
  // An administrator who enabled v3 authentication does not expect an unauthenticated v2 API.
  if (state.auth().enabled() && !options_.enabled && !auth_.enabled())
    return {v2::ErrorCode::kUnauthorized,
            "the v2 API is disabled because v3 authentication is on and v2 authentication is off; set --enable-v2=true "
            "to serve it anyway"};
  if ((section == "keys" || section == "auth") &&
      state::is_fenced(state.alarms(), state.members(), state.feature_level(), node_.member_id()))
    return {v2::ErrorCode::kRaftInternal, std::string(state::err_fenced().message())};
  return {};
}

}  // namespace fairlead::api_v2
