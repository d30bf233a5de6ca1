// The requests of the leasing protocol, which is that of etcd's package client/v3/leasing. Pure.
//
// Whoever has created the *owner key* PREFIX+KEY, attached to the lease of its session, may answer reads of KEY from
// memory. A write is a transaction whose *guards* fail while somebody else owns one of its keys. The writer then sets
// the owner key to "REVOKE". The owner stops answering and deletes the owner key, or its lease expires.
//
// An ownership is known by the create revision of its owner key. Every request that ends one names that revision, so it
// can be repeated and can arrive late.
//
// Keys here are those of the cluster. With a namespace the owner key of NAMESPACE+KEY is NAMESPACE+PREFIX+KEY.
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
constexpr int64_t kOwnersPerAttemptMax = 1024;  // that a failed write learns of

// A range of owner keys in which a write needs that there is no other owner.
struct Guard {
  std::string key, range_end;
  int64_t own_revision = 0;  // of a single key that this proxy owns
};

class LeasingProtocol {
 public:
  LeasingProtocol(const std::string& name_space, const std::string& prefix);

  const std::string& begin() const { return begin_; }  // of all owner keys
  const std::string& end() const { return end_; }
  bool is_owner_key(std::string_view key) const { return key.starts_with(begin_); }
  std::string owner_key(std::string_view key) const;
  std::string key_of(std::string_view owner_key) const;

  // Succeeds if the key has no owner and no lease, whose expiry would ask nobody. Its first response has the key.
  etcdserverpb::TxnRequest acquire(const std::string& key, int64_t lease) const;
  etcdserverpb::TxnRequest release(const std::string& key, int64_t revision) const;
  static etcdserverpb::TxnRequest revoke(const mvccpb::KeyValue& owner);

  // For all that the operation may write, in either branch and on every level. Empty: it only reads.
  std::vector<Guard> guards(const etcdserverpb::RequestOp& op) const;
  static Guard covering(const std::vector<Guard>& guards);
  // If it fails, its responses are ranges of owner keys.
  static etcdserverpb::TxnRequest guarded(const etcdserverpb::RequestOp& op, const std::vector<Guard>& guards);
  // What the operation alone would have returned, from a guarded() that has succeeded.
  static Result<Bytes> unwrap(const etcdserverpb::RequestOp& op, etcdserverpb::TxnResponse& response);

 private:
  void add_guards(const etcdserverpb::RequestOp& op, std::vector<Guard>& out) const;

  const std::string name_space_, begin_, end_;
};

// The cluster has answered that it did not and will not apply the request.
bool is_refusal(const Status& status);

}  // namespace fairlead::proxy
