// Reads what the planner needs to know about the cluster in spec.replication.source.
#pragma once

#include "operator/controller/observe.h"

namespace fairlead::ops {

std::string client_service_url(const std::string& ns, const std::string& cluster, bool tls);
// Returns the client URLs of the source, or nothing if the cluster has no source or follows an archive.
std::vector<std::string> source_endpoints(const crd::Cluster& cluster);

Status observe_source_secrets(kube::Api& api, View* view);
void ask_source(member::Client& members, View* view);  // after observe_source_secrets()

}  // namespace fairlead::ops
