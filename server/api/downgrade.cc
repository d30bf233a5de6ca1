// Maintenance.Downgrade: etcd 3.7's rules and texts.
#include "server/api/maintenance.h"
#include "server/api/proto_util.h"

namespace fairlead::api {
namespace {

using etcdserverpb::DowngradeRequest;
using etcdserverpb::DowngradeResponse;

std::string short_version(const node::Node& node) {
  auto level = node.state().cluster_version().level();
  return level ? state::to_short(*level) : std::string();
}

}  // namespace

void MaintenanceService::reply_downgrade(const net::CallRef& call) {
  DowngradeResponse reply;
  fill(reply.mutable_header(), header());
  reply.set_version(short_version(node_));
  call->reply(serialize(reply));
}

void MaintenanceService::add_downgrade(net::Router& router) {
  router.add_unary("/etcdserverpb.Maintenance/Downgrade", [this](net::CallRef call, Bytes in) {
    DowngradeRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    auto answer = [this, call](const Status& status) { status.is_ok() ? reply_downgrade(call) : call->finish(status); };
    if (request.action() == DowngradeRequest::CANCEL) {
      // One that is not there is cancelled already: etcd answers so too.
      return node_.barrier().wait([this, call, answer](const Status& status) {
        if (!status.is_ok() || !node_.state().cluster_version().downgrade_enabled()) return answer(status);
        node_.versions().change_version({state::VersionChange::Kind::kCancelDowngrade, {}}, answer, call_active(call));
      });
    }
    bool enable = request.action() == DowngradeRequest::ENABLE;
    if (!enable && request.action() != DowngradeRequest::VALIDATE)
      return call->finish({Code::kUnknown, "etcdserver: unknown method"});
    std::optional<state::ApiLevel> target = state::parse_level(request.version());
    if (!target) return call->finish(invalid_argument("etcdserver: wrong downgrade target version format"));
    node_.barrier().wait([this, call, answer, enable, target = *target](const Status& status) {
      if (!status.is_ok()) return answer(status);
      Status s = state::check_downgrade(node_.state().cluster_version(), target);
      if (!s.is_ok() || !enable) return answer(s);
      node_.versions().change_version({state::VersionChange::Kind::kEnableDowngrade, state::to_version(target)},
                                      answer, call_active(call));
    });
  });
}

}  // namespace fairlead::api
