// Wraps the operator's client for cluster members and records its requests, so that test runs can be compared.
// Responses are deterministic and are not recorded. It is not thread-safe. A registry is a v3 discovery service; the
// *_size() calls return the cluster size that is configured for discovery, and prepare_registry() sets it.
#pragma once

#include <string>
#include <vector>

#include "operator/member/member.h"

namespace fairlead::apisim {

class RecordedMembers : public member::Client {
 public:
  explicit RecordedMembers(member::Client& members) : members_(members) {}

  const std::string& record() const { return record_; }
  void clear() { record_.clear(); }

  // Health-checks the members of the cluster with the UID `scope`. A Round holds the results.
  member::Round ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) override {
    append({"ask", scope, std::to_string(now_ms)});
    for (const member::Target& target : targets) append_target(target);
    return members_.ask(scope, targets, now_ms);
  }
  void forget(const std::string& scope) override {  // Drops a deleted cluster's state.
    append({"forget", scope});
    members_.forget(scope);
  }
  // Changes the membership. The server uses `change.guards` to detect repeated or stale requests. For example, it
  // rejects a request whose `fence` number is lower than that of an earlier change.
  Result<member::Changed> change(const member::Target& voter, const member::Change& change) override {
    append_target(voter);
    append({"change", std::to_string(static_cast<int>(change.kind)), std::to_string(change.id.value),
            change.guards.request_id, change.guards.expected_members, std::to_string(change.guards.fence)});
    append(change.peer_urls);
    return members_.change(voter, change);
  }
  Result<member::AuthState> auth_state(const member::Target& voter, const std::string& password) override {
    append_target(voter);
    append({"auth state", password});
    return members_.auth_state(voter, password);
  }
  std::string archiver_status(const member::Target& pod) override { return members_.archiver_status(pod); }
  plan::SourceState ask_source(const member::Source& source) override { return members_.ask_source(source); }
  Status demote(const member::Target& voter, const member::Demotion& demotion) override {
    append_target(voter);
    append({"demote", std::to_string(demotion.epoch), std::to_string(demotion.timeline)});
    return members_.demote(voter, demotion);
  }
  Status set_auth(const member::Target& voter, const std::string& password) override {
    append_target(voter);
    append({"set auth", password});
    return members_.set_auth(voter, password);
  }
  Result<int> registry_size(const std::vector<std::string>& endpoints, const std::string& token) override {
    append({"registry size", token});
    append(endpoints);
    return members_.registry_size(endpoints, token);
  }
  Result<int> discovery_url_size(const std::string& url, const std::vector<std::string>& names) override {
    append({"discovery URL size", url});
    append(names);
    return members_.discovery_url_size(url, names);
  }
  Status prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) override {
    append({"prepare registry", token, std::to_string(size)});
    append(endpoints);
    return members_.prepare_registry(endpoints, token, size);
  }

 private:
  void append(const std::vector<std::string>& words) {
    for (const std::string& word : words) record_ += word + '\n';
  }
  void append_target(const member::Target& target) {
    append({target.name, target.endpoint, target.key, target.host});
    if (target.credentials) append({target.credentials->authorities, target.credentials->certificate});
  }

  member::Client& members_;
  std::string record_;
};

}  // namespace fairlead::apisim
