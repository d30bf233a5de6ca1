// Runs one pod as local processes, like a kubelet: volumes, init containers, then containers. Main thread only.
#pragma once

#include <list>
#include <string>

#include "operator/local/container.h"

namespace fairlead::local {

class Pod {
 public:
  explicit Pod(Sandbox sandbox);
  Pod(const Pod&) = delete;
  Pod& operator=(const Pod&) = delete;
  ~Pod();  // kills its processes and removes its directory

  // Advances the pod's state. `object` is the current Pod from the API server.
  void step(ObjectPtr object);
  bool may_be_removed() const;  // true if the pod was deleted and its processes have exited
  const std::string& ip() const { return sandbox_.ip; }
  Json status() const;  // a PodStatus

 private:
  const char* phase() const;
  Json condition(const char* type, bool is_true) const;

  Sandbox sandbox_;  // the pod-level settings that its containers share
  const std::string start_time_;
  std::list<Container> init_containers_, containers_;
  std::optional<Clock::time_point> deleted_at_;
  Status volumes_;                // the result of the last volume sync
  uint64_t volumes_version_ = 0;  // the resource version at which the volumes were last updated
};

}  // namespace fairlead::local
