// A stand-in kubelet that runs pods as local processes, reports their status, and removes terminated ones. The operator
// is a static pod: it is created again when it is deleted. Use this only on the main thread.
#pragma once

#include <map>
#include <string>

#include "operator/apiserver/client.h"
#include "operator/local/pod.h"

namespace fairlead::local {

class Kubelet {
 public:
  Kubelet(apisim::Server& server, const Node& node);

  // Assigns addresses to new pods, so that their DNS names can be published before step() starts them.
  void admit();
  void step();  // syncs every pod once

 private:
  void ensure_operator_pod();
  void report_status(const Json& object, const Pod& pod);
  std::string allocate_ip();

  apisim::Server& server_;
  apisim::Client api_;
  const Node& node_;
  std::map<std::string, Pod> pods_;  // by UID
  std::string operator_uid_;
  uint32_t next_ip_ = 0;
};

}  // namespace fairlead::local
