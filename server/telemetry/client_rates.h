// Estimates the request rate of each client host over the last 10 to 20 seconds. The first requests of a window are all
// counted, and later ones are sampled ever more rarely, so the cost hardly grows with the load.
#pragma once

#include <map>
#include <string>

#include "server/io/io.h"

namespace fairlead::telemetry {

class ClientRates {
 public:
  static constexpr size_t kHostsMax = 256;  // Further hosts are counted as "other".

  explicit ClientRates(const io::Loop& loop) : loop_(loop), began_(loop.now()) {}

  // Call this for each request, and add() if it returns true.
  bool should_sample(io::Nanos now) { return --countdown_ == 0 || now - began_ >= kWindow; }
  void add(std::string_view address);
  std::map<std::string, double> per_second();

 private:
  static constexpr io::Nanos kWindow = 10 * io::kSecond;
  void start_window_if_due();

  const io::Loop& loop_;
  io::Nanos began_, previous_length_ = 0;
  std::map<std::string, uint64_t> current_, previous_;
  uint64_t total_ = 0, stride_ = 1, countdown_ = 1;
};

}  // namespace fairlead::telemetry
