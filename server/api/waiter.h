// One waiter's place in a queue of keys under a prefix: what a lock and an election are made of. The key
// "<prefix><lease in hex>" lives as long as its lease; the one with the lowest creation revision owns. The steps are
// those of etcd's client library (clientv3/concurrency), so that its locks and ours exclude each other.
//
// Calls with the same lease share one key, and a member that hung may process a call or its cancellation after a retry
// has succeeded elsewhere. Two rules keep it from releasing that lock:
// - A call succeeds, or deletes the key, only if it was the last to write the key.
// - A call that finds an existing key in first place never deletes it.
//
// All steps are made in the name of the caller who asked. Threads: the loop's. A waiter keeps itself alive while a step
// is under way; abandon() ends it.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "server/api/services.h"

namespace fairlead::api {

class Waiter final : public std::enable_shared_from_this<Waiter>, public node::WatchSink {
 public:
  enum class Kind : uint8_t { kLock, kElection };
  using Done = std::function<void(const Status& status, int64_t revision)>;

  Waiter(const Service& service, state::Caller caller, Kind kind, std::string name, int64_t lease, std::string value);
  ~Waiter() override;

  // Answers once the key owns. A lease of 0 is granted first; the caller's own is renewed.
  void acquire(net::CallRef call, Done done);
  // The client has gone: the key goes too, and done() will not be called.
  void abandon();
  // The server has ended the call. The key stays, so that the client can continue to wait on another member.
  void detach();
  // The member is shutting down. Instead of waiting, the waiter deletes its key and fails.
  void stop_waiting();

  const std::string& key() const { return key_; }
  int64_t lease() const { return lease_; }
  int64_t create_revision() const { return create_revision_; }

  void on_batch(const mvcc::WatchBatch& batch) override;
  void on_role_changed() override { watch_over(); }  // The next read fails unless the cluster is a primary.

 private:
  enum class IfExists : uint8_t { kRead, kRewrite, kSetValue };

  void enter(IfExists if_exists);
  void entered(const mvcc::ApplyResult& applied, IfExists if_exists);
  void wait_for_earlier();
  void watch(std::string key, int64_t revision);
  void watch_over();
  void check_still_there();
  void leave(std::function<void()> done = [] {});  // deletes the key, unless another call may own it
  void leave_and_fail();
  void finish(const Status& status, int64_t revision);

  const Service& service_;
  net::CallRef call_;  // null once the waiter is done or abandoned
  state::Caller caller_;
  Kind kind_;
  std::string prefix_;
  std::string prefix_end_;
  std::string key_;
  std::string value_;
  std::string watched_;
  int64_t lease_;
  int64_t create_revision_ = 0;
  int64_t written_revision_ = 0;  // of this call's last write of the key
  int64_t header_revision_ = 0;
  bool may_delete_ = false;
  bool over_ = false;
  bool keeps_key_ = false;
  bool may_wait_ = true;
  Done done_;
  mvcc::StreamId stream_ = 0;
  std::shared_ptr<Waiter> self_;  // while a watch is open
};

// Answers the call with `reply` once the waiter owns. A call that is cancelled abandons it.
void run_waiter(net::CallRef call, std::shared_ptr<Waiter> waiter,
                std::function<Bytes(const Waiter& waiter, int64_t revision)> reply);

// Ends a call of Lock or Campaign for a shutdown.
void stop_waiter(net::ServerCall& call);

// A lease in a key's name.
std::string lease_text(int64_t lease);

}  // namespace fairlead::api
