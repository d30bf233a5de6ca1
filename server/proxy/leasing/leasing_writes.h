// Runs writes through a leasing proxy. Such a proxy may cache a key while it owns the key, which it records in an
// "owner key" in the cluster. Each write is a transaction whose comparisons ("guards") fail if another proxy owns any
// of the keys to be written.
//
// An attempt whose guards fail has changed nothing. It asks the owners to release the keys (a "revocation") and is
// retried; any other outcome is final. If this proxy has a session (a lease and a watch on the owner keys), the release
// triggers the retry. Otherwise the write retries with exponential backoff. Runs on the event loop.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/lifetime.h"
#include "server/proxy/common/forward.h"
#include "server/proxy/leasing/leasing_protocol.h"
#include "server/proxy/leasing/owned_keys.h"

namespace fairlead::proxy {

constexpr io::Nanos kWritePauseMin = 20 * io::kMillisecond;
constexpr io::Nanos kWritePauseMax = io::kSecond;
constexpr io::Nanos kWriteAttemptTimeout = 30 * io::kSecond;
constexpr io::Nanos kRevocationTimeout = 5 * io::kSecond;

struct LeasingWritesLimits {
  size_t waiting = 4096;              // writes that wait for a key to be released
  size_t revocations = 4096;          // revocations in flight; further ones are sent when their write is retried
  io::Nanos wait = 90 * io::kSecond;  // maximum wait of a write; longer than the 60 s lease of etcd's proxy
};

class LeasingWrites {
 public:
  struct Stats {
    uint64_t revocations = 0;  // requested
    uint64_t refused = 0;      // too many were waiting, or one waited too long
  };

  LeasingWrites(const io::World& world, Upstream& upstream, const LeasingProtocol& protocol, OwnedKeys& keys,
                LeasingWritesLimits limits)
      : world_(world), upstream_(upstream), protocol_(protocol), keys_(keys), limits_(limits) {}

  // `then` gets the response of the operation itself, unless the client is gone.
  void run(net::CallRef call, etcdserverpb::RequestOp op, Answer then);
  void on_released(const std::string& owner_key);
  // Returns whether a waiting range write covers this key.
  bool waits_for(const std::string& key) const;
  size_t waiting() const { return waiting_.size(); }
  const Stats& stats() const { return stats_; }

 private:
  struct Write;
  using WritePtr = std::shared_ptr<Write>;

  void attempt(const WritePtr& write);
  void on_attempt(const WritePtr& write, Status status, const Bytes& bytes);
  void wait(const WritePtr& write, const etcdserverpb::TxnResponse& owners);
  void revoke(const WritePtr& write, const mvccpb::KeyValue& owner);  // Asks the owner to release the key.
  void wake(const WritePtr& write);
  void finish(const WritePtr& write, const Status& status, Bytes response = {});

  const io::World world_;  // event loop, network, disk and logger
  Upstream& upstream_;
  const LeasingProtocol& protocol_;
  OwnedKeys& keys_;
  const LeasingWritesLimits limits_;
  uint64_t last_id_ = 0;
  // unfinished writes whose guards have failed, by write ID
  std::map<uint64_t, WritePtr> waiting_, waiting_for_ranges_;
  std::set<std::pair<std::string, uint64_t>> sleeping_;  // (owner key, write ID); woken when the key is deleted
  std::set<std::string> revoking_;                       // owner keys with a revocation request in flight
  Stats stats_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
