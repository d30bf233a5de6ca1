// The fairleadpb.Browse service. All of its scans share one short time slice in each event loop iteration.
#pragma once

#include <deque>

#include "server/api/services.h"
#include "server/console/sampler.h"
#include "server/console/scans.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::console {

constexpr size_t kScansMax = 64;

// Standbys and learners reject writes from every user.
bool accepts_writes(const node::Node& node);

class BrowseService final : public api::Service {
 public:
  BrowseService(const io::World& world, node::Node& node, api::AccessControl& access, const Sampler& sampler)
      : Service(world, node, access), sampler_(sampler) {}

  void add_routes(net::Router& router);
  void add_metrics(telemetry::Page& page) const;

 private:
  using Step = std::function<bool(const KeyView&)>;  // returns true after the last step
  struct Scan {
    net::CallRef call;
    state::Caller caller;
    Step step;
  };

  Status list(const net::CallRef& call, const Bytes& in);
  Status history(const net::CallRef& call, const Bytes& in);
  Status changes(const net::CallRef& call, const Bytes& in);
  Status usage(const net::CallRef& call, const Bytes& in);
  Status quotas(const net::CallRef& call, const Bytes& in);
  Status leases(const net::CallRef& call, const Bytes& in);
  void reply_with_ttls(const net::CallRef& call, fairleadpb::LeasesResponse leases);

  Result<KeyView> view_of(const state::Caller& caller) const;
  Status start(const net::CallRef& call, Step step);
  void schedule_slice();
  void run_slice(io::Nanos scheduled_at);

  const Sampler& sampler_;
  std::deque<Scan> scans_;
  bool scheduled_ = false;
  uint64_t rejected_ = 0;
  io::Nanos scan_time_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
