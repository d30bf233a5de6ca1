// Runs an httpGet probe. Each request has its own thread, so step() never blocks. Not thread-safe.
#pragma once

#include <future>
#include <string>

#include "operator/local/node.h"

namespace fairlead::local {

class Probe {
 public:
  enum class State : uint8_t { kUnknown, kSuccess, kFailure };

  // `kind` is a field name such as "readinessProbe". A probe that the container does not define always succeeds.
  Probe(const Json& container, std::string_view kind, std::string ip);
  State step();  // sends a request if one is due, and returns the current state

 private:
  void record_result(bool success);
  std::chrono::seconds seconds(std::string_view field, int64_t fallback) const;  // reads a duration from spec_

  Json spec_;
  std::string ip_;
  int port_;
  State state_ = State::kUnknown;
  int64_t successes_ = 0, failures_ = 0;           // consecutive results
  Clock::time_point next_request_, next_failure_;  // the earliest times to send a request and to count a failure
  std::future<bool> request_;
};

}  // namespace fairlead::local
