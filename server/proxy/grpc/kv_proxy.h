// The KV service of the grpc-proxy: the namespace, the cache of ranges, and revisions that do not go back.
//
// Without a namespace, messages are passed on as they came; a request is read for the cache alone.
// Ordering (--experimental-serializable-ordering): an answer older than one that was given before is not given; another
// endpoint is asked, at most kOrderAttemptsPerEndpoint times the number of endpoints. The cache is not used then.
// Cache: an answer that is older than a write through this proxy is passed on (a serializable read may be old), and not
// kept.
// Leasing (leasing.h), where it is on, sees linearizable reads first and carries every write.
// Threads: the loop.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/rpc.pb.h"
#include "server/net/router.h"
#include "server/proxy/common/forward.h"
#include "server/proxy/common/range_cache.h"
#include "server/proxy/grpc/name_space.h"
#include "server/proxy/leasing/leasing.h"

namespace fairlead::proxy {

constexpr size_t kOrderAttemptsPerEndpoint = 5;  // as etcd
// Only the cluster knows whether a caller may still read a key, so it is asked again after this time.
constexpr io::Nanos kCacheAgeMax = 10 * io::kSecond;

class KvProxy {
 public:
  struct Stats {
    uint64_t cache_hits = 0;
    uint64_t cache_misses = 0;
  };
  KvProxy(io::Loop& loop, Upstream& upstream, const Namespace& name_space, bool ordering, Leasing* leasing)
      : loop_(loop), upstream_(upstream), name_space_(name_space), ordering_(ordering), leasing_(leasing) {}
  void add_routes(net::Router& router);
  RangeCache& cache() { return cache_; }
  const RangeCache& cache() const { return cache_; }
  const Stats& stats() const { return stats_; }
  void seen_revision(int64_t revision) { seen_ = std::max(seen_, revision); }

 private:
  void range(net::CallRef call, const Bytes& bytes);
  void put(net::CallRef call, const Bytes& bytes);
  void delete_range(net::CallRef call, const Bytes& bytes);
  void txn(net::CallRef call, const Bytes& bytes);
  void compact(net::CallRef call, const Bytes& bytes);
  template <typename Request>
  bool move_in(net::ServerCall& call, Request& request, const Bytes& original, Bytes* out);
  template <typename Response>
  Status move_out(Bytes* reply, int64_t* revision);
  template <typename Response>
  void read_in_order(net::CallRef call, UpstreamCall out, size_t attempt, int64_t at_least, Answer then);
  bool read_leased(net::ServerCall& call, const etcdserverpb::RangeRequest& request,
                   std::optional<Leasing::Miss>* miss);
  template <typename Request>
  void write(const net::CallRef& call, const char* path, Request& request, Bytes bytes, Answer then);
  void invalidate(const etcdserverpb::TxnRequest& request);
  void written(const Status& status, const Bytes& reply);

  io::Loop& loop_;
  Upstream& upstream_;
  const Namespace& name_space_;
  const bool ordering_;
  Leasing* const leasing_;  // null: off
  RangeCache cache_;
  io::Nanos denied_at_ = 0;  // when a member last denied a read without a token
  Stats stats_;
  int64_t seen_ = 0;     // what reads in order must reach
  int64_t written_ = 0;  // by the latest write through this proxy
};

// Of any answer of the service: its header comes first. 0 where there is none.
int64_t header_revision(const Bytes& reply);

}  // namespace fairlead::proxy
