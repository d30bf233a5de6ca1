#include "server/node/users.h"

#include <string>

#include "base/planted.h"

namespace fairlead::node {

void Users::change(const state::Caller& caller, const state::AuthChange& change, AuthDone done, CallActive active) {
  const std::string payload = state::auth_payload(caller, change);
  if (payload.size() > replica_.config.request_bytes_max)
    return replica_.post([done = std::move(done)] { done(err_request_too_large(), Index()); });
  if (PLANTED(kAuthAnsweredEarly)) replica_.post([done] { done(Status(), Index()); });
  auto applied = [this, done = std::move(done)](const Status& status, const mvcc::ApplyResult*) {
    done(status, status.is_ok() ? replica_.state().applied() : Index());
  };
  using Kind = state::AuthChange::Kind;
  const bool adds = change.kind == Kind::kUserAdd || change.kind == Kind::kRoleAdd || change.kind == Kind::kUserGrant ||
                    change.kind == Kind::kRoleGrant;
  if (adds && space_.exceeded_by(payload.size())) return space_.refuse(std::move(applied));
  constexpr size_t kRecordBytes = 512, kCopies = 4;
  proposals_.propose_entry(state::kEntryAuth, payload, OnFollower::kForward, std::move(applied), std::move(active),
                           adds ? kRecordBytes + kCopies * payload.size() : 0);
}

void Users::on_applied(const state::AuthChange& change) {
  using Kind = state::AuthChange::Kind;
  if (change.kind == Kind::kToken)
    tokens_.assign(change.token + "." + std::to_string(replica_.state().applied().value), change.name, replica_.now());
  if (change.kind == Kind::kUserDelete || change.kind == Kind::kUserPassword) tokens_.drop_user(change.name);
  if (change.kind == Kind::kDisable) tokens_.clear();
}

}  // namespace fairlead::node
