// Adds the web console to a member: its pages, and the Browse and Diagnostics services.
//
// Threads: event loop only. It must outlive the net::Server, and be destroyed before the Api.
#pragma once

#include "server/console/audit_lines.h"
#include "server/console/authors.h"
#include "server/console/browse.h"
#include "server/console/surveyor.h"

namespace fairlead::console {

class Console {
 public:
  Console(const io::World& world, node::Node& node, api::Api& api);

  // Call this before Api::add_client_routes(), which adds access control. The services also work without the pages.
  void add_routes(net::Router& router, bool pages);
  void add_metrics(telemetry::Page& page) const { browse_.add_metrics(page); }

 private:
  void session(const net::CallRef& call, const Bytes& in);
  void overview(const net::CallRef& call, const Bytes& in);
  void samples(const net::CallRef& call, const Bytes& in);
  void activity(const net::CallRef& call, const Bytes& in);

  io::World world_;
  node::Node& node_;
  api::Api& api_;
  Sampler sampler_;
  BrowseService browse_;
  AuthorsService authors_;
  AuditLinesService audit_lines_;
  Surveyor surveyor_;
};

}  // namespace fairlead::console
