// Builds the requests of the leasing protocol of etcd's client/v3/leasing package. It does no I/O.
//
// The proxy that creates the *owner key* PREFIX+KEY, attached to its session lease, may serve reads of KEY from its
// cache. A write is a transaction whose comparisons (*guards*) fail while another proxy owns a key to be written. The
// writer then sets the owner key to "REVOKE". In response, the owner evicts KEY from its cache and deletes the owner
// key. If the owner does not respond, the owner key disappears when the session lease expires.
//
// An ownership is identified by the create revision of its owner key. Requests to release or revoke an ownership check
// that revision, so they are safe to repeat or delay.
//
// All keys include the namespace: the owner key of NAMESPACE+KEY is NAMESPACE+PREFIX+KEY.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/status.h"
#include "proto/rpc.pb.h"

namespace fairlead::proxy {

constexpr const char* kTxnPath = "/etcdserverpb.KV/Txn";
constexpr std::string_view kRevoke = "REVOKE";
constexpr int64_t kOwnersPerAttemptMax = 1024;  // owner keys returned by one failed write

// A range of owner keys that must have no other owner for a write to succeed.
struct Guard {
  std::string key, range_end;
  int64_t owner_revision = 0;  // set if the range is a single key that this proxy owns
};

class LeasingProtocol {
 public:
  LeasingProtocol(const std::string& name_space, const std::string& prefix);

  const std::string& begin() const { return begin_; }  // the start of the range of all owner keys
  const std::string& end() const { return end_; }
  bool is_owner_key(std::string_view key) const { return key.starts_with(begin_); }
  std::string owner_key(std::string_view key) const;
  std::string key_of(std::string_view owner_key) const;

  // Builds a transaction that takes ownership of `key` and reads the key in its first operation. It fails if the key
  // already has an owner. It also fails if the key has a lease, because expiry would delete the key without a revoke.
  etcdserverpb::TxnRequest acquire(const std::string& key, int64_t lease) const;
  etcdserverpb::TxnRequest release(const std::string& key, int64_t revision) const;
  static etcdserverpb::TxnRequest revoke(const mvccpb::KeyValue& owner);

  // Returns guards for every key that `op` may write, in any branch or nested transaction. A read needs none.
  std::vector<Guard> guards(const etcdserverpb::RequestOp& op) const;
  static Guard covering(const std::vector<Guard>& guards);  // Merges them into one range.
  // Wraps `op` in a transaction. If the guards fail, its responses list the owner keys.
  static etcdserverpb::TxnRequest guarded(const etcdserverpb::RequestOp& op, const std::vector<Guard>& guards);
  // Extracts the response to `op` from that of a successful guarded() transaction.
  static Result<Bytes> unwrap(const etcdserverpb::RequestOp& op, etcdserverpb::TxnResponse& response);

 private:
  void add_guards(const etcdserverpb::RequestOp& op, std::vector<Guard>& out) const;

  const std::string name_space_, begin_, end_;
};

// Returns whether the error guarantees that the request was not and will not be applied.
bool is_rejection(const Status& status);

}  // namespace fairlead::proxy
