// Authorization: may this identity do that, now?
#include "server/mvcc/errors.h"
#include "server/mvcc/keyspace.h"
#include "server/state/auth.h"

namespace fairlead::state {

const Auth::Rights& Auth::rights(const User& user) const {
  auto it = rights_.find(user.name);
  if (it != rights_.end()) return it->second;
  // Each user has a copy of the permissions of its roles.
  constexpr size_t kCacheBytesMax = 16 << 20;
  if (rights_bytes_ > kCacheBytesMax) {
    rights_.clear();
    rights_bytes_ = 0;
  }
  Rights& out = rights_[user.name];
  out.root = has_role(user.name, "root");
  for (const std::string& name : user.roles) {
    auto role = roles_.find(name);
    if (role == roles_.end()) continue;
    for (const Permission& p : role->second.permissions) {
      rights_bytes_ += 2 * (sizeof(p) + p.key.size() + p.range_end.size());
      if (p.type == Permission::kRead || p.type == Permission::kReadWrite) out.read.add(p.key, p.range_end);
      if (p.type == Permission::kWrite || p.type == Permission::kReadWrite) out.write.add(p.key, p.range_end);
    }
  }
  out.read.finish();
  out.write.finish();
  return out;
}

Status Auth::check_admin(const Identity& who) const {
  if (!enabled_) return {};
  if (who.user.empty()) return mvcc::err_user_empty();
  const User* found = user(who.user);
  if (!found) return mvcc::err_user_not_found();
  return rights(*found).root ? Status() : mvcc::err_permission_denied();
}

Status Auth::check_range(const Identity& who, std::string_view key, std::string_view range_end, bool write) const {
  if (!enabled_) return {};
  if (who.auth_revision == 0) return mvcc::err_user_empty();
  if (who.auth_revision < revision_) return mvcc::err_auth_old_revision();
  const User* found = user(who.user);
  if (!found) return mvcc::err_permission_denied();
  const Rights& r = rights(*found);
  return r.root || (write ? r.write : r.read).contains(key, range_end) ? Status() : mvcc::err_permission_denied();
}

Status Auth::check_read(const Identity& who, std::string_view key, std::string_view range_end) const {
  return check_range(who, key, range_end, false);
}
Status Auth::check_write(const Identity& who, std::string_view key, std::string_view range_end) const {
  return check_range(who, key, range_end, true);
}

Result<const KeyRanges*> Auth::readable_keys(std::string_view name) const {
  const KeyRanges* const all = nullptr;
  if (!enabled_) return all;
  const User* found = user(name);
  if (!found) return mvcc::err_permission_denied();
  const Rights& r = rights(*found);
  return r.root ? all : &r.read;
}

bool Auth::may_write_any_key(std::string_view name) const {
  if (!enabled_) return true;
  const User* found = user(name);
  if (!found) return false;
  const Rights& r = rights(*found);
  return r.root || r.write.first_from("") != nullptr;
}

// Who writes a key with a lease decides over its end, and with it over all keys of that lease.
Status Auth::check_lease_write(const Identity& who, int64_t lease, const mvcc::Keyspace& keyspace) const {
  if (!enabled_ || check_admin(who).is_ok()) return {};
  Status status;
  keyspace.for_each_lease_key(lease, [&](std::string_view key) {
    status = check_write(who, key, {});
    return status.is_ok();
  });
  return status;
}

Status Auth::check_lease_read(const Identity& who, int64_t lease, const mvcc::Keyspace& keyspace) const {
  if (!enabled_ || check_admin(who).is_ok()) return {};
  Status status;
  keyspace.for_each_lease_key(lease, [&](std::string_view key) {
    status = check_read(who, key, {});
    return status.is_ok();
  });
  return status;
}

Status Auth::check_put(const Identity& who, const mvcc::PutRequest& r, const mvcc::Keyspace& keyspace) const {
  RETURN_IF_ERROR(check_write(who, r.key, {}));
  if (r.lease != 0) RETURN_IF_ERROR(check_lease_write(who, r.lease, keyspace));
  // The value that is kept was never the writer's to know, but it stays where it is: ignore_value reads nothing out.
  return r.prev_kv ? check_read(who, r.key, {}) : Status();
}

Status Auth::check_delete(const Identity& who, const mvcc::DeleteRangeRequest& r) const {
  RETURN_IF_ERROR(check_write(who, r.key, r.range_end));
  return r.prev_kv ? check_read(who, r.key, r.range_end) : Status();
}

Status Auth::check_ops(const Identity& who, const std::vector<mvcc::RequestOp>& ops,
                       const mvcc::Keyspace& keyspace) const {
  for (const mvcc::RequestOp& op : ops) {
    if (const auto* range = std::get_if<mvcc::RangeRequest>(&op.op))
      RETURN_IF_ERROR(check_read(who, range->key, range->range_end));
    if (const auto* put = std::get_if<mvcc::PutRequest>(&op.op)) RETURN_IF_ERROR(check_put(who, *put, keyspace));
    if (const auto* del = std::get_if<mvcc::DeleteRangeRequest>(&op.op)) RETURN_IF_ERROR(check_delete(who, *del));
    if (const auto* txn = std::get_if<mvcc::TxnRequest>(&op.op)) RETURN_IF_ERROR(check(who, *txn, keyspace));
  }
  return {};
}

// Both branches, whichever is taken: which one it was says something about the keys compared.
Status Auth::check(const Identity& who, const mvcc::TxnRequest& request, const mvcc::Keyspace& keyspace) const {
  if (!enabled_) return {};
  for (const mvcc::Compare& c : request.compares) RETURN_IF_ERROR(check_read(who, c.key, c.range_end));
  RETURN_IF_ERROR(check_ops(who, request.success, keyspace));
  return check_ops(who, request.failure, keyspace);
}

Status Auth::check(const Identity& who, const mvcc::Command& command, const mvcc::Keyspace& keyspace) const {
  if (!enabled_) return {};
  if (const auto* put = std::get_if<mvcc::PutRequest>(&command)) return check_put(who, *put, keyspace);
  if (const auto* del = std::get_if<mvcc::DeleteRangeRequest>(&command)) return check_delete(who, *del);
  if (const auto* txn = std::get_if<mvcc::TxnRequest>(&command)) return check(who, *txn, keyspace);
  if (const auto* revoke = std::get_if<mvcc::LeaseRevokeRequest>(&command))
    return check_lease_write(who, revoke->id, keyspace);
  return {};  // compaction, grants: the caller's class was checked where the call came in
}

}  // namespace fairlead::state
