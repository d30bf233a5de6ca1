// The cache of a leasing proxy, which serves linearizable reads of the keys that it owns from memory, like etcd's
// clientv3/leasing. It owns a key while it holds a lock on it: an "owner key" in the cluster, attached to a lease that
// the proxy keeps alive (a session). This class does no I/O: times are arguments, and a callback releases keys.
//
// Invariants:
// - A value is returned only while the lease of its session certainly exists in the cluster.
// - A key is evicted before the deletion of its owner key is requested.
// - A write through this proxy clears the cached value. Only a read that began after the write ended can refill it.
// - A write with an unknown outcome may still be applied, so the key is released. The write is conditional on the old
//   ownership, so it fails if it arrives after the key is acquired again.
// - A cache hit needs a *permit*: the cluster has authorized a read of that key with the same credentials within
//   kPermitTime. No permit is needed if neither the reader nor the session has credentials, because such a session
//   ends when authentication is enabled.
//
// When OwnedKeysLimits is reached, the least recently read key is released.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>

#include "proto/rpc.pb.h"
#include "server/io/io.h"
#include "server/proxy/leasing/expiring_set.h"

namespace fairlead::proxy {

constexpr io::Nanos kPermitTime = io::kSecond;
constexpr io::Nanos kRevokedPause = 2 * io::kSecond;       // the delay before reacquiring a revoked key, as in etcd
constexpr io::Nanos kNotAcquiredPause = 10 * io::kSecond;  // the delay after a failed attempt, which costs a Raft entry
constexpr size_t kOwnedKeyBytesMax = 1024;

struct OwnedKeysLimits {
  size_t keys = 10'000;
  size_t bytes = 64 << 20;
  size_t acquiring = 64;  // acquisitions in flight
  size_t permit_bytes = 16 << 20;
  size_t pause_bytes = 4 << 20;  // memory for tracking the keys whose acquisition is delayed by pause()
};

class OwnedKeys {
 public:
  // The callback must not call into this object.
  using Release = std::function<void(const std::string& key, int64_t lease, int64_t revision)>;
  struct Stats {
    uint64_t acquired = 0;
    uint64_t revoked = 0;   // keys lost or given up because another party claimed or removed the owner key
    uint64_t evicted = 0;   // keys released because the cache was full
    uint64_t declined = 0;  // acquisitions and permits skipped because of a limit
  };
  // A linearizable read that goes to the cluster. `reader` identifies its credentials, and is empty without any.
  struct Read {
    std::string key, reader;
    io::Nanos sent_at = 0;
    uint64_t changes = 0;  // the value of changes_ when the read began
  };

  OwnedKeys(OwnedKeysLimits limits, Release release);

  // Records that the lease exists in the cluster at least until `until`.
  void session_renewed(int64_t lease, io::Nanos until, bool anonymous);
  void session_ended(int64_t lease);

  // If it returns true, the caller must call acquired() or not_acquired(), unless the session ends first.
  bool begin_acquire(const std::string& key, int64_t lease, io::Nanos now);
  void acquired(const std::string& key, int64_t revision, etcdserverpb::RangeResponse value);
  void not_acquired(const std::string& key, io::Nanos now);

  struct Hit {
    const etcdserverpb::RangeResponse* value = nullptr;  // valid until the next call
    int64_t lease = 0;
  };
  Hit find(const std::string& key, const std::string& reader, io::Nanos now);
  Read begin_read(std::string key, std::string reader, io::Nanos now) const;
  // Records a successful read. `value` is null if the read did not return the complete key and value.
  void end_read(const Read& read, const etcdserverpb::RangeResponse* value);
  bool lacks_value(const std::string& key) const;  // Returns whether the key is owned but has no cached value.
  void forget_permits();

  // Returns the owner key's create revision, or 0 if the key is not owned. Make the write conditional on this revision,
  // and pass it to end_write().
  int64_t begin_write(const std::string& key);
  void end_write(const std::string& key, int64_t revision, bool outcome_known);

  // The owner key was changed or deleted: an ownership that began at `revision` or before is over.
  void lost(const std::string& key, int64_t revision);
  // Releases the ownership with that revision. Returns false if this proxy does not hold it.
  bool release_if_owned(const std::string& key, int64_t revision);
  void pause(const std::string& key, io::Nanos until) { paused_.add(key, until); }  // Delays its acquisition.
  void expire(io::Nanos now);                                                       // Frees expired permits and pauses.

  size_t size() const { return order_.size(); }
  size_t bytes() const { return bytes_; }
  const Stats& stats() const { return stats_; }

 private:
  struct Session {
    io::Nanos until = 0;
    bool anonymous = false;
  };
  struct Acquiring {
    int64_t lease = 0;
    int64_t lost_at = 0;  // the highest revision passed to lost() while the acquisition was in flight
  };
  struct Owned {
    std::string key;
    int64_t lease = 0;
    int64_t revision = 0;
    std::optional<etcdserverpb::RangeResponse> value = {};
    size_t bytes = 0;
    size_t writes = 0;        // writes in flight
    uint64_t changed_at = 0;  // the value of changes_ when the key was acquired or last written
  };
  using Position = std::list<Owned>::iterator;

  Position position_of(const std::string& key);
  void set_value(Owned& owned, std::optional<etcdserverpb::RangeResponse> value);
  void evict();
  void release(Position position);
  void erase(Position position);

  const OwnedKeysLimits limits_;
  const Release release_;
  std::map<int64_t, Session> sessions_;
  std::map<std::string, Acquiring> acquiring_;
  std::list<Owned> order_;  // most recently read first
  std::map<std::string_view, Position> owned_;
  ExpiringSet permits_, paused_;
  size_t bytes_ = 0;
  uint64_t changes_ = 0;               // a logical clock that orders reads against invalidations
  uint64_t permits_forgotten_at_ = 0;  // the value of changes_ at the last forget_permits()
  Stats stats_;
};

}  // namespace fairlead::proxy
