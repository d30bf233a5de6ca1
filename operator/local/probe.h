// An httpGet probe of one process. Threads: one; each request runs on a thread of its own, so that step() never waits.
#pragma once

#include <future>
#include <string>

#include "operator/local/node.h"

namespace fairlead::local {

class Probe {
 public:
  enum class Verdict : uint8_t { kUnknown, kSuccess, kFailure };

  // `kind`: "readinessProbe", for example. One that the container does not have always succeeds.
  Probe(const Json& container, std::string_view kind, std::string ip);
  Verdict step();

 private:
  void count(bool success);
  std::chrono::seconds seconds(std::string_view field, int64_t otherwise) const;

  Json spec_;
  std::string ip_;
  int port_;
  Verdict verdict_ = Verdict::kUnknown;
  int64_t successes_ = 0, failures_ = 0;  // in a row
  Clock::time_point next_request_, next_failure_;
  std::future<bool> request_;
};

}  // namespace fairlead::local
