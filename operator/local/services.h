// Emulates Kubernetes Services for pods that run as local processes: cluster IPs through a TCP proxy, and DNS names
// through files that the pods' resolver (pod_resolver.cc) reads. Each file is named after its record, without the
// cluster domain. It contains one address as text, or a DNS response for an SRV record. Not thread-safe.
#pragma once

#include "operator/local/node.h"
#include "operator/local/service_proxy.h"

namespace fairlead::local {

class Services {
 public:
  Services(const apisim::Server& server, const Node& node) : server_(server), node_(node) {}
  Status step();  // updates the routes and the DNS records

 private:
  std::vector<ObjectPtr> endpoints_of(const Json& service) const;

  const apisim::Server& server_;
  const Node& node_;
  ServiceProxy proxy_;
  Files records_;  // the DNS files that were last written
};

}  // namespace fairlead::local
