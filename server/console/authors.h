// Serves Browse.Authors: who created these revisions? A write is logged only by the member that received it, so every
// member is asked to search its audit log.
#pragma once

#include "proto/console.pb.h"
#include "server/api/services.h"
#include "server/audit/log.h"

namespace fairlead::console {

constexpr int kAuthorsMax = 100;  // revisions in one request

class AuthorsService final : public api::Service {
 public:
  // `log` is null if this member has no audit log.
  AuthorsService(const io::World& world, node::Node& node, api::AccessControl& access, audit::Log* log);

  void add_routes(net::Router& router);

 private:
  using Found = std::function<void(const fairleadpb::AuthorsResponse&)>;
  struct Query;

  void ask_members(const net::CallRef& call, const Bytes& in);
  void add_response(Query& query, MemberId member, const fairleadpb::AuthorsResponse& response);
  void search(const fairleadpb::AuthorsRequest& request, Found done);

  audit::Log* log_;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
