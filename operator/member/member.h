// The members of a cluster, by gRPC: the public etcd v3 API and fairleadpb.Probe. ask() reads their status, change()
// changes the membership or the leader.
//
// Threads: Client may be called from several threads; each call blocks until its answers are there or the deadline is
// over, whichever is first. Nothing here retries: the caller's next round does.
//
// ask() changes nothing that a client of the store could see. Its errors are values in the answers: an endpoint that
// does not answer says why and since when.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "operator/plan/replication.h"

namespace fairlead::member {

// For members that speak TLS. PEM texts.
struct Credentials {
  std::string authorities, certificate, key;
};

struct Target {
  std::string name;      // the member's pod
  std::string endpoint;  // "10.1.2.3:2379"; empty: it has no address yet, so it is not asked
  std::string key;       // changes with the pod (its UID): silence of an earlier pod is not held against
                         // this one
  std::shared_ptr<const Credentials> credentials;  // null: it speaks http
  std::string host;                                // with credentials: the name that its certificate must have
};

struct Answer {
  std::string name;
  bool asked = false;
  bool answered = false;
  int64_t unknown_since_ms = 0;  // Unix milliseconds; first round without an answer; when !answered
  std::string error;
  ClusterId cluster_id;
  MemberId member_id;
  MemberId leader_id;
  Term term;
  Index applied;
  bool learner = false;
  std::string version;
  int64_t db_size_bytes = 0;
  int64_t revision = 0;
  std::vector<std::string> errors;    // as Status has them: alarms, "etcdserver: no leader"
  std::string fairlead_version = {};  // empty while it cannot commit
  int space_used_percent = 0;
  int history_percent = 0;
};

struct ListedMember {
  MemberId id;
  std::string name;
  std::vector<std::string> peer_urls;
  bool learner = false;
};

// A linearizable MemberList: when it is answered, a quorum was there.
struct List {
  bool asked = false;
  bool answered = false;
  std::string answered_by;
  std::string error;
  std::vector<ListedMember> members;
};

// A proposal through Raft that changes nothing: when it is answered, the cluster takes writes.
struct WriteProbe {
  bool asked = false;
  bool answered = false;
  std::string answered_by;
  std::string error;
  uint64_t fence = 0;  // highest one that a change of the members had; 0: none, or a server that does not say
};

struct Round {
  std::vector<Answer> answers;  // in the order of the targets
  List list;
  WriteProbe write;
  plan::ReplicationState replication = {};  // confirmed by a quorum
};

// What the server checks together with a change (docs/decisions/0005-members-come-and-go.md). Empty or 0: not checked.
struct Guards {
  std::string request_id;        // a change repeated under the same one is done once and answered alike
  std::string expected_members;  // members_hash() of the list that the decision rests on
  uint64_t fence = 0;            // lower than the highest one seen: refused
};

enum class ChangeKind : uint8_t { kAddLearner, kPromote, kRemove, kUpdate, kMoveLeader };

struct Change {
  ChangeKind kind = ChangeKind::kAddLearner;
  MemberId id;                         // kPromote, kRemove, kUpdate: whom; kMoveLeader: who shall lead
  std::vector<std::string> peer_urls;  // kAddLearner, kUpdate
  Guards guards;                       // not for kMoveLeader, which changes no membership
  MemberId replaces{};  // kPromote: the cluster then removes this member, unless it is too old for ReplaceMember
};

struct Changed {
  MemberId id;                        // kAddLearner: the ID that the new member was given; else Change::id
  std::vector<ListedMember> members;  // after the change; empty for kMoveLeader
};

// As the server computes it: the first eight bytes of SHA-1, in 16 hex digits, over "<id in hex> voter\n" or
// "<id in hex> learner\n" of each member, by rising ID.
std::string members_hash(std::vector<ListedMember> members);

struct AuthState {
  bool enabled = false;
  bool accepted = false;  // root can log in with the password that was given
};

// The cluster in spec.replication.source.
struct Source {
  std::vector<std::string> endpoints;
  std::shared_ptr<const Credentials> credentials;  // null without a tlsSecret
  std::string user = {}, password = {};            // The password is empty without a passwordSecret.
};

struct Demotion {
  uint64_t epoch = 0;                   // The request fails if the cluster's role has changed since.
  uint64_t timeline = 0, instance = 0;  // of the cluster that has replaced it
};

class Client {
 public:
  virtual ~Client() = default;
  // Asks all targets at once. `scope` names the cluster (its UID) and keys the memory of silences;
  // `now_ms` stamps them.
  virtual Round ask(const std::string& scope, const std::vector<Target>& targets, int64_t now_ms) = 0;
  virtual void forget(const std::string& scope) = 0;  // the cluster is gone

  // Sends one change to one member: a voter, and for kMoveLeader the leader. kFailedPrecondition, kNotFound,
  // kInvalidArgument: refused as things are (a guard, a learner that is not in sync, a member that is none), and nothing
  // was done. With any other error THE OUTCOME IS UNKNOWN: repeat it under the same request id, or read the list. Of
  // etcd's refusals "unhealthy cluster" (kUnavailable) and "not enough started members" (kUnknown) are among those.
  virtual Result<Changed> change(const Target& voter, const Change& change) = 0;

  // Users. The caller is root by its certificate. `password`: of root; without one nobody logs in.
  virtual Result<AuthState> auth_state(const Target& /*voter*/, const std::string& /*password*/) {
    return Status(Code::kUnimplemented, "this client does not support user management");
  }
  // Gives root this password and enables authentication; without one disables it. May be repeated.
  virtual Status set_auth(const Target& /*voter*/, const std::string& /*password*/) {
    return Status(Code::kUnimplemented, "this client does not support user management");
  }

  // The registry of v3 discovery, in the key space of the cluster at `endpoints`: how many members a token is for; 0:
  // nobody has said.
  virtual Result<int> registry_size(const std::vector<std::string>& /*endpoints*/, const std::string& /*token*/) {
    return Status(Code::kUnimplemented, "this client does not support v3 discovery");
  }
  // Says it, unless somebody has.
  virtual Status prepare_registry(const std::vector<std::string>& /*endpoints*/, const std::string& /*token*/,
                                  int /*size*/) {
    return Status(Code::kUnimplemented, "this client does not support v3 discovery");
  }
  virtual plan::SourceState ask_source(const Source& /*source*/) {
    return {.error = "this client does not support replication"};
  }
  virtual Status demote(const Target& /*voter*/, const Demotion& /*demotion*/) {
    return Status(Code::kUnimplemented, "this client does not support replication");
  }
  // Returns the JSON at /status of an archiver pod, or an empty string if the pod does not respond.
  virtual std::string archiver_status(const Target& /*pod*/) { return ""; }
  // The size of a discovery URL; 0: it has none. An error if a member of its cluster is not among `names`.
  virtual Result<int> discovery_url_size(const std::string& /*url*/, const std::vector<std::string>& /*names*/) {
    return Status(Code::kUnimplemented, "this client does not support v2 discovery");
  }
};

inline constexpr int kCallTimeoutMs = 2000;    // each call of ask()
inline constexpr int kChangeTimeoutMs = 5000;  // the leader waits for a quorum, and a new leader for its election
inline constexpr int kTargetsMax = 64;         // more than any cluster has

// Remembers since when each target is silent. Bounded by the targets of the last round of each
// scope.
class SilenceLog {
 public:
  void note(const std::string& scope, const std::vector<Target>& targets, std::vector<Answer>& answers, int64_t now_ms);
  void forget(const std::string& scope);

 private:
  std::mutex mutex_;
  // scope -> name + key -> first silence
  std::map<std::string, std::map<std::string, int64_t>> since_;
};

std::unique_ptr<Client> make_grpc_client();

}  // namespace fairlead::member
