// A cluster behind some endpoints, which may be Fairlead or etcd.
#pragma once

#include "ctl/stream/sources/etcd_source.h"

namespace fairlead::ctl {

class AnySource final : public replicator::Source {
 public:
  struct Options {
    bool drop_v2 = false;
    std::string reader = {};  // see FairleadSource
    // A migration can move the endpoints from etcd to Fairlead. A switchover must not mistake its target for its source.
    bool keep_kind = false;
  };
  AnySource(replicator::Environment& env, GrpcConnection& connection, const Options& options)
      : connection_(connection),
        keep_kind_(options.keep_kind),
        fairlead_(env, connection, options.reader),
        etcd_(env, connection, options.drop_v2) {}

  Result<replicator::ClusterStatus> status() override;  // also finds out which kind the source is
  Result<int64_t> compare_keys(replicator::Connection& target) override {
    RETURN_IF_ERROR(status().status());
    return source_->compare_keys(target);
  }
  Result<replicator::ClusterStatus> change_role(const replicator::RoleRequest& request) override {
    return source_->change_role(request);
  }
  Status stream(const replicator::ClusterStatus& source, const replicator::ClusterStatus& target, int64_t from,
                const replicator::Consumer& consumer) override {
    return source_->stream(source, target, from, consumer);
  }
  Status compare(replicator::Connection& target, int64_t hashed) override { return source_->compare(target, hashed); }
  replicator::Answer rejects_writes() override { return source_->rejects_writes(); }
  bool fence_stops_clients() override { return source_->fence_stops_clients(); }
  replicator::Answer watch_members() override { return source_->watch_members(); }
  replicator::Answer stopped() override { return source_->stopped(); }
  bool is_etcd() const { return source_ == &etcd_; }

 private:
  GrpcConnection& connection_;
  const bool keep_kind_;
  replicator::FairleadSource fairlead_;
  EtcdSource etcd_;
  replicator::Source* source_ = &etcd_;  // Only a switchover from etcd can finish without reaching its source.
  bool detected_ = false;
};

// Asks every endpoint whether the source of this standby still accepts writes. The answer is no if none responds, or if
// none has a quorum. It is unknown if a member responds, but rejects the certificate or the login.
replicator::Answer accepts_writes(replicator::Environment& env, const ClientOptions& source,
                                  const replicator::ClusterStatus& standby);

}  // namespace fairlead::ctl
