#include "server/console/console.h"

#include "base/text.h"
#include "proto/serialize.h"
#include "server/console/assets.h"
#include "server/console/pages.h"

namespace fairlead::console {

Console::Console(const io::World& world, node::Node& node, api::Api& api)
    : world_(world),
      node_(node),
      api_(api),
      sampler_(*world.loop, node, api.requests()),
      browse_(world, node, api.access(), sampler_),
      authors_(world, node, api.access(), api.audit() ? &api.audit()->log() : nullptr),
      audit_lines_(world, node, api.access(), api.audit() ? &api.audit()->log() : nullptr),
      surveyor_(*world.loop, node, api) {}

void Console::add_routes(net::Router& router, bool pages) {
  browse_.add_routes(router);
  authors_.add_routes(router);
  audit_lines_.add_routes(router);
  router.add_unary("/fairleadpb.Diagnostics/Session", std::bind_front(&Console::session, this));
  router.add_unary("/fairleadpb.Diagnostics/Overview", std::bind_front(&Console::overview, this));
  router.add_unary("/fairleadpb.Diagnostics/Samples", std::bind_front(&Console::samples, this));
  router.add_unary("/fairleadpb.Diagnostics/Activity", std::bind_front(&Console::activity, this));
  if (!pages || assets().empty()) return;
  api_.http().set_console([this, &router](const net::HttpRequest& request, net::HttpReplyPtr& reply) {
    return serve_page(world_, router, api_, request, reply);
  });
}

void Console::session(const net::CallRef& call, const Bytes&) {
  fairleadpb::SessionResponse response;
  response.set_member(node_.config().name);
  response.set_user(api_.access().requester(call).user);
  const state::Auth& auth = node_.state().auth();
  if (auth.enabled() && auth.user(response.user()) == nullptr)
    return call->finish({Code::kUnauthenticated, "fairlead: the certificate's common name is not a user"});
  response.set_has_leader(node_.has_leader());
  response.set_admin(api_.access().require_admin(call).is_ok());
  response.set_diagnosis_only(api_.access().local_logins().user_of(api::Identities::token_of(*call)) != nullptr);
  response.set_cluster_id(hex(node_.cluster_id().value));
  if (const auto own = node_.members().find(node_.member_id());
      own != node_.members().end() && !own->second.client_urls.empty())
    response.set_client_url(own->second.client_urls.front());
  if (!node_.state().replication().primary())
    response.set_replication_role(std::string(state::role_name(node_.state().replication().role)));
  response.set_writable(!response.diagnosis_only() && accepts_writes(node_) && auth.may_write_any_key(response.user()));
  call->reply(proto::serialize(response));
}

void Console::overview(const net::CallRef& call, const Bytes&) {
  surveyor_.reply_with_overview(call, api_.access().require_admin(call).is_ok());
}

void Console::samples(const net::CallRef& call, const Bytes& in) {
  fairleadpb::SamplesRequest request;
  if (const Status status = proto::parse(in, request); !status.is_ok()) return call->finish(status);
  call->reply(proto::serialize(sampler_.samples_after(request.after_unix_ms())));
}

void Console::activity(const net::CallRef& call, const Bytes&) {
  constexpr size_t kSlowRequestsMax = 10;
  fairleadpb::ActivityResponse response;
  for (const auto& [address, rate] : api_.requests().clients().per_second()) {
    auto* client = response.add_clients();
    client->set_address(address);
    client->set_requests_per_second(rate);
  }
  std::vector<telemetry::SlowRequest> slowest = api_.requests().slowest();
  slowest.resize(std::min(slowest.size(), kSlowRequestsMax));
  list_throttled_users(api_.rate_limiter(), *response.mutable_throttled_users());
  response.set_slow_requests(telemetry::slow_requests_json(slowest));
  call->reply(proto::serialize(response));
}

}  // namespace fairlead::console
