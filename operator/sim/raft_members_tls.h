// Simulates TLS between members and with the operator, based on their listen URLs and mounted certificates. Like a
// kubelet, a node refreshes a changed Secret when the pod changes, and otherwise after a minute.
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
  bool handshake(const member::Credentials* from, const Schemes& speaks, const Container& to, bool https);
  bool finds(const Container& from, const Container& to);

 private:
  bool verifies(const member::Credentials& who, const member::Credentials& whom);

  Server& server_;
  std::map<std::pair<std::string, std::string>, bool> verified_;  // cached results by CA bundle and certificate
};

}  // namespace fairlead::apisim
