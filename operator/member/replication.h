// The operator's calls of the replication service, to its own members and to a cluster's source.
#pragma once

#include <map>
#include <mutex>
#include <string>

#include "operator/member/member.h"
#include "proto/replication.pb.h"

namespace fairlead::member {

plan::ReplicationState replication_state(const fairleadpb::ReplicationStatus& status);

// Thread-safe. It keeps the tokens of its logins, because each login costs the source a password hash and a Raft entry.
class SourceReader {
 public:
  plan::SourceState read(const Source& source);  // It asks all endpoints at once.

 private:
  static constexpr size_t kTokensMax = 4096;

  plan::SourceState read_endpoint(const Source& source, const std::string& endpoint);

  std::mutex mutex_;
  std::map<std::string, std::string> tokens_;  // by endpoint, user and password
};

Status demote_cluster(const Target& voter, const Demotion& demotion);

}  // namespace fairlead::member
