// The Maintenance service: status, alarms, hashes, defragmentation and downgrades. Snapshot is in snapshot.h, and
// MoveLeader is in members.h.
#pragma once

#include <deque>

#include "base/histogram.h"
#include "server/api/services.h"

namespace fairlead::api {

class MaintenanceService final : public Service {
 public:
  using Service::Service;

  void add_routes(net::Router& router);
  Bytes status_reply() const;
  // These return the durations of completed calls.
  const Histogram<15>& hash_seconds() const { return hash_seconds_; }
  const Histogram<15>& hash_kv_seconds() const { return hash_kv_seconds_; }

 private:
  void alarm(net::CallRef call, const Bytes& in);
  void hash_kv(net::CallRef call, const Bytes& in);
  void remember_hash(const storage::HashKv& kv);
  void hash(net::CallRef call);

  // Defined in downgrade.cc.
  void add_downgrade(net::Router& router);
  void reply_downgrade(const net::CallRef& call);

  std::deque<storage::HashKv> reported_hashes_;  // hashes returned to clients, newest last
  Histogram<15> hash_seconds_{.first_bound = 0.01};
  Histogram<15> hash_kv_seconds_{.first_bound = 0.01};
};

}  // namespace fairlead::api
