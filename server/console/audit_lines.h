// Serves Diagnostics.Audit: the newest lines of all members' audit logs that a filter selects.
#pragma once

#include "proto/console.pb.h"
#include "server/api/services.h"
#include "server/audit/log.h"

namespace fairlead::console {

constexpr size_t kAuditLinesMax = 1000;       // in one response
constexpr size_t kAuditBytesMax = 200 << 10;  // of one member's lines, which share a connection with Raft
constexpr io::Nanos kAuditSearchTimeMax = 60 * io::kSecond;

class AuditLinesService final : public api::Service {
 public:
  // `log` is null if this member has no audit log.
  AuditLinesService(const io::World& world, node::Node& node, api::AccessControl& access, audit::Log* log);

  void add_routes(net::Router& router);

 private:
  using Found = std::function<void(const fairleadpb::AuditResponse&)>;

  Status ask_members(const net::CallRef& call, const Bytes& in);
  void search(const fairleadpb::AuditRequest& request, Found done);

  audit::Log* log_;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
