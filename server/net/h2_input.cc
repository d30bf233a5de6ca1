#include "server/net/h2_input.h"

#include <utility>

#include "server/net/h2_session.h"

namespace fairlead::net {

void InputWindows::consume(uint32_t stream, size_t bytes, bool inside_large_request) {
  if (!inside_large_request && withheld_.empty() && admitted_.empty()) return session_.return_window(stream, bytes);
  const bool must_wait = core_.input_bytes > core_.options.input_bytes_max || is_congested(core_);
  if (inside_large_request && must_wait && !admitted_.contains(stream)) {
    const auto [entry, is_new] = withheld_.try_emplace(stream, 0);
    entry->second += bytes;
    core_.stats.requests_delayed += is_new ? 1 : 0;
    return join_queue();
  }
  if (const auto earlier = withheld_.extract(stream)) bytes += earlier.mapped();
  session_.return_window(stream, bytes);
  if (withheld_.empty()) leave_queue();
  if (!inside_large_request) forget(stream);
}

void InputWindows::forget(uint32_t stream) {
  withheld_.erase(stream);
  if (withheld_.empty()) leave_queue();
  if (admitted_.erase(stream) != 0) admit_next(core_);
}

void InputWindows::join_queue() {
  if (!place_) place_ = core_.input_queue.insert(core_.input_queue.end(), this);
  schedule_admission(core_);
}

void InputWindows::leave_queue() {
  if (const auto place = std::exchange(place_, std::nullopt)) core_.input_queue.erase(*place);
  if (core_.input_queue.empty() && core_.input_timer != 0) core_.loop.cancel_timer(std::exchange(core_.input_timer, 0));
}

void InputWindows::schedule_admission(Core& core) {
  constexpr io::Nanos kAdmissionInterval = 5 * io::kMillisecond;
  if (core.input_timer != 0 || core.input_queue.empty()) return;
  core.input_timer = core.loop.add_timer(core.loop.now() + kAdmissionInterval, [&core] {
    core.input_timer = 0;
    admit_next(core);
    schedule_admission(core);
  });
}

void InputWindows::admit_next(Core& core) {
  if (core.input_queue.empty() || is_congested(core)) return;
  InputWindows& next = *core.input_queue.front();
  core.input_queue.splice(core.input_queue.end(), core.input_queue, core.input_queue.begin());
  const auto oldest = next.withheld_.extract(next.withheld_.begin());
  if (next.withheld_.empty()) next.leave_queue();
  if (next.session_.connection().dead()) return;
  next.admitted_.insert(oldest.key());
  next.session_.return_window(oldest.key(), oldest.mapped());
  next.session_.mark_dirty();
}

}  // namespace fairlead::net
