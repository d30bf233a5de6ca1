#include "ctl/cli/progress.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <utility>

#include "base/time.h"
#include "base/units.h"

namespace fairlead::ctl {
namespace {
constexpr size_t kColumnsDefault = 100;
constexpr size_t kBarColumnsMin = 5;
constexpr std::chrono::milliseconds kInterval{200};

double share_of(const ProgressState& s) {
  return s.total > 0 ? static_cast<double>(s.done) / static_cast<double>(s.total) : 1;
}

double rate_of(const ProgressState& s) { return s.seconds > 0 ? static_cast<double>(s.done) / s.seconds : 0; }

std::string percent_of(const ProgressState& s) { return std::to_string(static_cast<int>(100 * share_of(s))) + "%"; }

// Extrapolates the average rate so far.
std::string time_left(const ProgressState& s) {
  constexpr double kSecondsMax = 1e9;  // more would overflow as nanoseconds
  const bool too_early = s.seconds < 1 && s.done < s.total;  // The rate is still dominated by the startup.
  if (s.total == 0 || rate_of(s) <= 0 || too_early) return "time left unknown";
  const double seconds = std::min(std::ceil(static_cast<double>(s.total - s.done) / rate_of(s)), kSecondsMax);
  return format_short_duration(static_cast<int64_t>(seconds) * 1'000'000'000) + " left";
}
}  // namespace

std::string bytes_text(const ProgressState& s) {
  const std::string total = s.total > 0 ? " of " + format_bytes(s.total) + " (" + percent_of(s) + ")" : "";
  return format_bytes(s.done) + total + ", " + format_bytes(static_cast<uint64_t>(rate_of(s))) + "/s, " + time_left(s);
}

std::string keys_text(const ProgressState& s) {
  return std::to_string(s.done) + " of " + format_count(s.total, "key") + " (" + percent_of(s) + "), " +
         format_count(std::llround(rate_of(s)), "key") + "/s, " + time_left(s);
}

std::string bar_text(const ProgressState& s) {
  char percent[96];
  snprintf(percent, sizeof percent, " %.2f%% %.0f p/s, %s", 100 * share_of(s), rate_of(s), time_left(s).c_str());
  std::string head = std::to_string(s.done) + " / " + std::to_string(s.total) + " [";
  size_t around = head.size() + 1 + std::string(percent).size();
  size_t width = s.columns > around + kBarColumnsMin ? s.columns - around : kBarColumnsMin;
  auto filled = static_cast<size_t>(share_of(s) * static_cast<double>(width));
  std::string bar(filled, '-');
  if (filled > 0 && filled < width) bar.back() = '>';
  return head + bar + std::string(width - filled, '_') + "]" + percent;
}

Progress::Progress(uint64_t total, Text text) : terminal_(isatty(2)), text_(text), begin_(Clock::now()) {
  state_.total = total;
}

void Progress::show(uint64_t done, uint64_t total) {
  bool at_the_end = std::min(done, total) == total && (state_.done < total || state_.total < total);
  state_.done = total > 0 ? std::min(done, total) : done;
  state_.total = total;
  auto now = Clock::now();
  if (!terminal_ || (!at_the_end && now - shown_ < kInterval)) return;
  shown_ = now;
  winsize size{};
  size_t columns = ioctl(2, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : kColumnsDefault;
  state_.seconds = std::chrono::duration<double>(now - begin_).count();
  state_.columns = columns - 1;
  const std::string line = text_(state_);
  fprintf(stderr, "\r%-*s", static_cast<int>(std::exchange(shown_columns_, line.size())), line.c_str());
}

void Progress::finish(bool succeeded) {
  if (succeeded) show(state_.total);
  end();
}

void Progress::end() {
  if (shown_ != Clock::time_point{}) fprintf(stderr, "\n");
  shown_ = {};
}

}  // namespace fairlead::ctl
