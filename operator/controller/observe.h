// Reads everything one decision needs, live from the API server and from the members (rule 13). No
// cache in between.
//
// Order matters: the cluster first (its resourceVersion guards every record written later), pods
// after the volumes, the members themselves last.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/status.h"
#include "operator/controller/defaults.h"
#include "operator/controller/jobs.h"
#include "operator/controller/pod_secrets.h"
#include "operator/crd/types.h"
#include "operator/kube/api.h"
#include "operator/member/member.h"
#include "operator/plan/observed.h"

namespace fairlead::ops {

// null: there is none.
struct Secrets {
  kube::Json authority, members, clients;  // of the cluster
  kube::Json given;                        // that the spec names, or cert-manager writes
};

struct View {
  kube::Json cluster;  // as the API server sent it
  crd::Cluster parsed;
  std::map<std::string, kube::Json> members;  // FairleadMembers by name
  std::map<std::string, kube::Json> requests;  // FairleadOperations by name
  std::vector<member::Target> targets;         // the members that were asked
  member::Target archiver;                     // has no endpoint unless the pod runs
  member::Source source;                       // has no endpoints unless it can be asked
  std::map<plan::Task, SecretVersions> agent_secrets;
  struct Restore {
    kube::Json object;
    RestoreSource source;
  };
  std::map<std::string, Restore> restores;  // unfinished FairleadRestores by name
  std::map<std::string, std::pair<kube::Gvr, kube::Json>> orphans;  // by UID
  Defaults defaults;
  Secrets secrets;
  std::string root_password;                  // of spec.auth
  std::vector<std::string> service_names;     // addresses of the clients' Service, and names of its load balancer
  bool ipv6 = false;                          // the addresses of pods
  bool budget_has_max_unavailable = false;
  plan::Observed observed;
};

struct ObserveOptions {
  int64_t now_ms = 0;
  std::vector<std::string> random_suffixes;
  Defaults defaults;
  std::vector<plan::Refusal> refusals;
};

// kNotFound: the cluster is gone. After another error `view` has what was read until then, at least the cluster if its
// uid is set.
Status observe(kube::Api& api, member::Client& members, const kube::ObjectKey& key, ObserveOptions options, View* view);

Result<std::optional<kube::Json>> get_optional(kube::Api& api, const kube::Gvr& gvr, const kube::ObjectKey& key);

// Notes an object for adoption if it has no owner and is of the adopted cluster.
void note_orphan(const kube::Gvr& gvr, const kube::Json& object, View* view);

// Asks view->targets (again), and replaces what is known of the members.
void ask_members(member::Client& members, View* view);

}  // namespace fairlead::ops
