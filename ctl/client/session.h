// A Session renews a lease in the background and uses it to queue for a lock or an election. It uses the same keys as
// etcd's concurrency package, so it can share a queue with users of that package and of the server's Lock service.
//
// A Session starts two threads that never stop, so the program must exit with leave() (cli/exit.h), not by returning.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>

#include "ctl/client/client.h"
#include "ctl/client/watch_stream.h"

namespace fairlead::ctl {

std::chrono::nanoseconds lease_duration(int64_t ttl_seconds);  // converts a TTL, capped to prevent clock overflow

struct Renewal {
  pb::LeaseKeepAliveResponse response;
  Deadline sent;  // when the request was sent; the lease lasts at least its TTL from that time
};
// Tries the endpoints in turn until one responds.
grpc::Status renew_lease(Client& client, int64_t id, Deadline until, Renewal& renewal);

// Selects the oldest key of a lock or an election, which is the owner's.
pb::RangeRequest owner_request(const std::string& name);

class Session {
 public:
  Session(Client& client, int64_t ttl_seconds);  // exits if the lease cannot be granted

  // Creates this session's key under the prefix `name`, and waits until it is the oldest key there. Returns the result
  // of reading that key, or nullopt if the session was lost or `canceled` returned true. Call acquire() only once.
  std::optional<pb::RangeResponse> acquire(const std::string& name, const std::string& value,
                                           const std::function<bool()>& canceled);
  grpc::Status release();  // deletes this session's key, which gives up the lock or the leadership

  std::chrono::nanoseconds ttl() const { return ttl_; }
  // Returns the time after which the lease may have expired and another client may hold the lock.
  Deadline expiry() const { return expiry_; }
  bool lost() const { return revoked_ || Deadline::clock::now() >= expiry(); }

 private:
  void renew_forever();
  // Retries transient errors. Returns false if the session was lost or `canceled` returned true.
  bool transact(const pb::TxnRequest& request, pb::TxnResponse& response, const std::function<bool()>& canceled);
  void watch_deletion(const std::string& key, int64_t revision, std::atomic<bool>& deleted);

  Client& client_;
  WatchStream watches_{client_};
  int64_t lease_ = 0;
  std::chrono::nanoseconds ttl_{};
  std::string key_;
  std::atomic<Deadline> expiry_{};
  std::atomic<bool> revoked_{false};              // the lease or the key is gone
  std::atomic<bool> predecessor_deleted_{false};  // the key just ahead of key_ in the queue is gone
};

}  // namespace fairlead::ctl
