// Makes Services work: cluster IPs through the proxy, and DNS names through the files that pod_resolver.cc reads.
// A file is named as its record, without the cluster domain. It holds one address as text, or for SRV a DNS response.
//
// Threads: one.
#pragma once

#include "operator/local/node.h"
#include "operator/local/service_proxy.h"

namespace fairlead::local {

class Services {
 public:
  Services(const apisim::Server& server, const Node& node) : server_(server), node_(node) {}
  Status step();

 private:
  std::vector<ObjectPtr> endpoints_of(const Json& service) const;

  const apisim::Server& server_;
  const Node& node_;
  ServiceProxy proxy_;
  Files records_;
};

}  // namespace fairlead::local
