// The life of one pod: volumes, init containers in their order, then its containers. Threads: the main thread.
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

  // Does what is due. `object`: the pod as the API server has it now.
  void step(ObjectPtr object);
  bool may_be_removed() const;  // it was deleted, and its processes have ended
  const std::string& ip() const { return sandbox_.ip; }
  Json status() const;  // a PodStatus

 private:
  const char* phase() const;
  Json condition(const char* type, bool holds) const;

  Sandbox sandbox_;
  const std::string start_time_;
  std::list<Container> init_containers_, containers_;
  std::optional<Clock::time_point> deleted_at_;
  Status volumes_;
  uint64_t volumes_version_ = 0;  // of the API server, when they were last brought up to date
};

}  // namespace fairlead::local
