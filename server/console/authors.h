// Serves Browse.Authors from the audit logs: who created these revisions, or who changed this key?
#pragma once

#include "proto/console.pb.h"
#include "server/api/services.h"
#include "server/audit/log.h"

namespace fairlead::console {

constexpr int kAuthorsMax = 100;  // revisions in one request or response

class AuthorsService final : public api::Service {
 public:
  // `log` is null if this member has no audit log.
  AuthorsService(const io::World& world, node::Node& node, api::AccessControl& access, audit::Log* log);

  void add_routes(net::Router& router);

 private:
  using Found = std::function<void(const fairleadpb::AuthorsResponse&)>;

  Status ask_members(const net::CallRef& call, const Bytes& in);
  void search(const fairleadpb::AuthorsRequest& request, Found done);

  audit::Log* log_;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
