// Manages leases. Grants and revocations go through the Raft log. The leader tracks expiry (mvcc/lease.h), so other
// members forward renewals and TTL queries to it. Access to a lease requires access to its keys.
#pragma once

#include <functional>
#include <list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/mvcc/lease.h"
#include "server/node/etcd_import.h"
#include "server/node/peer_calls.h"
#include "server/node/proposals.h"
#include "server/node/read_barrier.h"
#include "server/node/replica.h"
#include "server/node/serving_gate.h"
#include "server/node/space_monitor.h"

namespace fairlead::node {

struct LeaseTimeToLive {
  int64_t id = 0;
  int64_t ttl = -1;  // remaining seconds, or -1 if the lease does not exist
  int64_t granted_ttl = 0;
  std::vector<std::string> keys;
};

class Lessor {
 public:
  using KeepAliveDone = std::function<void(const Status&, int64_t ttl)>;  // ttl is 0 for an unknown lease
  using TimeToLiveDone = std::function<void(const Status&, const LeaseTimeToLive*)>;
  using ListDone = std::function<void(const Status&, const std::vector<int64_t>*)>;

  Lessor(Replica& replica, const ServingGate& gate, const EtcdImport& import, Proposals& proposals,
         ReadBarrier& barrier, PeerCalls& peer_calls, SpaceMonitor& space)
      : replica_(replica),
        gate_(gate),
        import_(import),
        proposals_(proposals),
        barrier_(barrier),
        peer_calls_(peer_calls),
        space_(space) {}

  void grant(int64_t id, int64_t ttl, ApplyDone done, CallActive active = {});
  void keep_alive(const state::Caller& caller, int64_t id, KeepAliveDone done);
  void time_to_live(const state::Caller& caller, int64_t id, bool keys, TimeToLiveDone done);
  void list(const state::Caller& caller, ListDone done);
  // These overloads do not check permissions.
  void keep_alive(int64_t id, KeepAliveDone done);
  void time_to_live(int64_t id, bool keys, TimeToLiveDone done);

  void start();
  void on_applied(const mvcc::Command& command, const mvcc::ApplyResult& result);
  void on_state_loaded();
  void on_role_changed();
  void maybe_promote(const raft::SoftState& soft);  // starts tracking expiry on a new leader
  void demote();

 private:
  void tick();
  void revoke_due();
  void checkpoint_due();
  void checkpoint(const std::vector<std::pair<int64_t, int64_t>>& remaining, Done done);  // replicates (ID, TTL) pairs
  void keep_alive_until(int64_t id, io::Nanos deadline, KeepAliveDone respond);
  void keep_alive_on_leader(int64_t id, KeepAliveDone respond);
  bool is_recent(io::Nanos asked) const { return replica_.now() - asked <= replica_.config.election_timeout; }
  void renew(int64_t id, const KeepAliveDone& done);
  void time_to_live_until(int64_t id, bool keys, io::Nanos deadline, TimeToLiveDone respond);
  bool should_retry(const Status& status, io::Nanos deadline) const;
  void time_to_live_on_leader(int64_t id, bool keys, TimeToLiveDone done);
  Status check_list(const state::Caller& caller, const std::vector<int64_t>& ids) const;  // checks permission to list
  void on_peer_call(const PeerCall& call, std::string_view payload);
  int64_t now_ms() const { return replica_.now() / io::kMillisecond; }

  Replica& replica_;
  const ServingGate& gate_;
  const EtcdImport& import_;
  Proposals& proposals_;
  ReadBarrier& barrier_;
  PeerCalls& peer_calls_;
  SpaceMonitor& space_;
  mvcc::LeaseClock clock_;                                 // tracks expiry on the leader
  std::list<std::pair<int64_t, KeepAliveDone>> renewing_;  // the renewals that wait for entries to be applied
};

}  // namespace fairlead::node
