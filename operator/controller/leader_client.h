// Wraps the operator's client for cluster members so that it writes only while this operator holds the leader election
// Lease, which api.permit() checks. Reads always pass. A registry is a v3 discovery service; the *_size() calls return
// the cluster size that is configured for discovery, and prepare_registry() sets it.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/http/client.h"
#include "operator/controller/read_discovery_url.h"
#include "operator/kube/leader_api.h"
#include "operator/member/member.h"

namespace fairlead::ops {

class LeaderClient : public member::Client {
 public:
  LeaderClient(std::unique_ptr<member::Client> members, const kube::LeaderApi& api)
      : members_(std::move(members)), api_(api) {}

  // Health-checks the members. `scope` is the cluster's UID. The check includes a write, so a non-leader skips it.
  member::Round ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) override {
    return api_.permit().is_ok() ? members_->ask(scope, targets, now_ms) : member::Round();
  }
  void forget(const std::string& scope) override { members_->forget(scope); }  // Drops a deleted cluster's state.
  Result<member::Changed> change(const member::Target& voter, const member::Change& change) override {
    RETURN_IF_ERROR(api_.permit());
    return members_->change(voter, change);
  }
  Result<member::AuthState> auth_state(const member::Target& voter, const std::string& password) override {
    return members_->auth_state(voter, password);
  }
  Status set_auth(const member::Target& voter, const std::string& password) override {
    RETURN_IF_ERROR(api_.permit());
    return members_->set_auth(voter, password);
  }
  plan::SourceState ask_source(const member::Source& source) override { return members_->ask_source(source); }
  Status demote(const member::Target& voter, const member::Demotion& demotion) override {
    RETURN_IF_ERROR(api_.permit());
    return members_->demote(voter, demotion);
  }
  std::string archiver_status(const member::Target& pod) override {
    const auto deadline = http::Clock::now() + std::chrono::milliseconds(member::kCallTimeoutMs);
    return http::Client()
        .send({.url = "http://" + pod.endpoint + "/status", .deadline = deadline, .response_bytes_max = 16 << 10})
        .body;
  }
  // Reads the size from a v2 discovery URL, and fails if a member of that cluster is not in `names`.
  Result<int> discovery_url_size(const std::string& url, const std::vector<std::string>& names) override {
    return read_discovery_url(url, names);
  }
  Result<int> registry_size(const std::vector<std::string>& endpoints, const std::string& token) override {
    return members_->registry_size(endpoints, token);
  }
  Status prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) override {
    RETURN_IF_ERROR(api_.permit());
    return members_->prepare_registry(endpoints, token, size);
  }

 private:
  const std::unique_ptr<member::Client> members_;
  const kube::LeaderApi& api_;
};

}  // namespace fairlead::ops
