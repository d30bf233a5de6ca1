// Simulates TLS between members and with the operator, based on their listen URLs and mounted certificates. As with a
// real kubelet, a changed Secret reaches a container after a minute, or immediately if the pod is updated too.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "operator/sim/raft_members_container.h"

namespace fairlead::apisim {

class RaftMembers::Tls {
 public:
  explicit Tls(Server& server) : server_(server) {}

  bool fetch_certificates(const Json& pod, Container& container) const;  // Returns false if the Secret is missing.
  // Returns true if a client with the credentials `from` can connect to a port of `to` that accepts `schemes`.
  bool handshake(const member::Credentials* from, const Schemes& schemes, const Container& to, bool https);
  bool can_reach_peer(const Container& from, const Container& to);

 private:
  bool trusts(const member::Credentials& verifier, const member::Credentials& peer);

  Server& server_;                                                // the simulated API server
  std::map<std::pair<std::string, std::string>, bool> verified_;  // cached results by CA bundle and certificate
};

}  // namespace fairlead::apisim
