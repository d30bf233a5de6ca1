#include "server/telemetry/client_rates.h"

#include <algorithm>
#include <utility>

namespace fairlead::telemetry {

void ClientRates::add(std::string_view address) {
  constexpr uint64_t kRequestsPerStride = 512;
  start_window_if_due();
  std::string host(address.substr(0, address.rfind(':')));
  if (current_.size() >= kHostsMax && !current_.contains(host)) host = "other";
  current_[host] += stride_;
  total_ += stride_;
  countdown_ = stride_ = 1 + total_ / kRequestsPerStride;
}

void ClientRates::start_window_if_due() {
  const io::Nanos length = loop_.now() - began_;
  if (length < kWindow) return;
  previous_ = std::exchange(current_, {});
  if (length >= 2 * kWindow) previous_.clear();
  previous_length_ = previous_.empty() ? 0 : length;
  began_ = loop_.now();
  total_ = 0;
  countdown_ = stride_ = 1;
}

std::map<std::string, double> ClientRates::per_second() {
  start_window_if_due();
  const double seconds = std::max(1.0, static_cast<double>(loop_.now() - began_ + previous_length_) / 1e9);
  std::map<std::string, double> rates;
  for (const auto* window : {&previous_, &current_})
    for (const auto& [host, requests] : *window) rates[host] += static_cast<double>(requests) / seconds;
  return rates;
}

}  // namespace fairlead::telemetry
