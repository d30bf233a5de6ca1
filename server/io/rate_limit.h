// A token bucket, used to close abusive connections and to rate-limit log lines.
#pragma once

#include <algorithm>
#include <cstdint>

#include "server/io/io.h"

namespace fairlead::io {

class RateLimit {
 public:
  bool allow(Nanos now, uint32_t per_second, uint32_t burst);  // a rate of 0 means no limit

 private:
  Nanos since_ = 0;     // time of the last refill
  double tokens_ = -1;  // negative until the first call
};

inline bool RateLimit::allow(Nanos now, uint32_t per_second, uint32_t burst) {
  if (per_second == 0) return true;
  if (tokens_ < 0) {
    tokens_ = burst;
  } else {
    double earned = static_cast<double>(now - since_) / static_cast<double>(kSecond) * per_second;
    tokens_ = std::min<double>(burst, tokens_ + earned);
  }
  since_ = now;
  if (tokens_ < 1) return false;
  tokens_ -= 1;
  return true;
}

}  // namespace fairlead::io
