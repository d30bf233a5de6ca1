// How simulated members speak with each other and with the operator: http, https or both, by their listen URLs, and
// with the certificates of the Secret that their pod mounts. A node fetches a changed Secret when the pod changes, and
// else after a minute, as a kubelet does.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "operator/sim/raft_members_container.h"

namespace fairlead::apisim {

class RaftMembers::Tls {
 public:
  explicit Tls(Server& server) : server_(server) {}

  bool fetch_certificates(const Json& pod, Container& container) const;  // false: its Secret is not there yet
  bool handshake(const member::Credentials* from, const Speaks& speaks, const Container& to, bool https);
  bool finds(const Container& from, const Container& to);

 private:
  bool believes(const member::Credentials& who, const member::Credentials& whom);

  Server& server_;
  std::map<std::pair<std::string, std::string>, bool> believed_;  // authorities and a certificate
};

}  // namespace fairlead::apisim
