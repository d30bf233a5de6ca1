#include "server/net/h2_input.h"

#include <utility>

namespace fairlead::net {

InputWindows::~InputWindows() {
  if (timer_ != 0) core_.loop.cancel_timer(timer_);
}

void InputWindows::consume_in_turn(int32_t stream, size_t bytes, bool inside_large_request) {
  if (inside_large_request && !admitted_.contains(stream) && (is_short_of_memory() || is_congested())) {
    const auto [entry, is_new] = withheld_.try_emplace(stream, 0);
    entry->second += bytes;
    core_.stats.requests_delayed += is_new ? 1 : 0;
    return admit_waiting();
  }
  if (const auto earlier = withheld_.extract(stream)) bytes += earlier.mapped();
  nghttp2_session_consume_stream(h2_, stream, bytes);
  if (!inside_large_request) forget(stream);
}

void InputWindows::forget(int32_t stream) {
  withheld_.erase(stream);
  has_completed_ |= admitted_.erase(stream) != 0;
  admit_waiting();
}

void InputWindows::admit_waiting() {
  constexpr io::Nanos kPollInterval = 5 * io::kMillisecond;
  if (withheld_.empty() || timer_ != 0) return;
  if (is_congested()) {
    timer_ = core_.loop.add_timer(core_.loop.now() + kPollInterval, [this] {
      timer_ = 0;
      admit_waiting();
    });
    return;
  }
  // Each admitted request may still grow to the largest size.
  const auto fits = [this] {
    return core_.input_bytes + admitted_.size() * core_.options.message_bytes_max <= core_.options.input_bytes_max;
  };
  while (!withheld_.empty() && (admitted_.empty() || fits())) admit_oldest();
}

void InputWindows::admit_oldest() {
  const auto oldest = withheld_.extract(withheld_.begin());
  admitted_.insert(oldest.key());
  nghttp2_session_consume_stream(h2_, oldest.key(), oldest.mapped());
  if (!connection_.dead()) connection_.mark_dirty();
}

void InputWindows::sweep() {
  if (!std::exchange(has_completed_, false) && !withheld_.empty()) admit_oldest();
  admit_waiting();
}

}  // namespace fairlead::net
