// Values for puts. Each one is new, because a server that compresses would profit from repeated values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>

#include "bench/generator/options.h"
#include "bench/generator/result.h"

namespace fairlead::bench {

// One part in --compressibility of each value is random bytes, and the rest is constant.
class FreshValues {
 public:
  explicit FreshValues(const Options& options)
      : value_(options.value_bytes, 'v'), random_bytes_(options.value_bytes / options.compressibility) {}

  // The result is valid until the next call.
  const std::string& next(Random& random) {
    for (size_t at = 0; at < random_bytes_; at += sizeof(uint64_t)) {
      const uint64_t word = random.next();
      std::memcpy(value_.data() + at, &word, std::min(sizeof word, random_bytes_ - at));
    }
    return value_;
  }

 private:
  std::string value_;
  size_t random_bytes_;
};

}  // namespace fairlead::bench
