// Gives a command access to the selected FairleadCluster and its objects. The objects stay untyped JSON, so that the
// plugin also works with other releases of the operator.
#pragma once

#include <string>
#include <vector>

#include "operator/kube/api.h"
#include "operator/kubectl/verbs.h"

namespace fairlead::kubectl {

using kube::at;
using kube::bool_at;
using kube::Gvr;
using kube::int_at;
using kube::Json;
using kube::name_of;
using kube::string_at;
using Objects = std::vector<Json>;

inline const Gvr kClusters{"fairlead.io", "v1alpha1", "fairleadclusters"};
inline const Gvr kMembers{"fairlead.io", "v1alpha1", "fairleadmembers"};
inline const Gvr kOperations{"fairlead.io", "v1alpha1", "fairleadoperations"};
inline const Gvr kBackups{"fairlead.io", "v1alpha1", "fairleadbackups"};
inline const Gvr kSchedules{"fairlead.io", "v1alpha1", "fairleadbackupschedules"};
inline const Gvr kRestores{"fairlead.io", "v1alpha1", "fairleadrestores"};
inline const kube::WriteOptions kPluginWriteOptions{.field_manager = "kubectl-fairlead", .subresource = ""};

struct Target {
  kube::Api& api;
  std::string server, ns, name;  // the API server's URL, and the cluster's namespace and name
  Json cluster;                  // read when the command started

  std::string description() const { return "cluster " + ns + "/" + name + " on " + server; }
  // Lists the cluster's objects. Custom resources are selected by spec.clusterRef, built-in resources by label.
  Result<Objects> list(const Gvr& gvr, const std::string& label = "fairlead.io/cluster") const;
  // Returns the Events for `about` and for earlier objects of the same name, oldest first.
  Result<Objects> events(const Objects& about) const;
};

// Returns the condition of this type, or null.
const Json& condition(const Json& object, std::string_view type);
bool is_true(const Json& object, std::string_view type);             // whether that condition has the status "True"
std::string explanation(const Json& object, std::string_view type);  // "Reason: message", or empty
bool status_is_current(const Json& object);  // whether the operator has observed the latest spec
std::string event_time(const Json& event);   // when the Event last occurred

Status with_advice(const Status& status, const std::string& advice);  // appends a line to the message

}  // namespace fairlead::kubectl
