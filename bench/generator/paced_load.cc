// Puts at a fixed rate (an open loop). Latency counts from the time at which a put was due, so a stalled server is
// charged for every put that it delays. A failed put counts until the next put succeeds.
//
// The mode prints a line when the warm-up is over. It ends after --seconds or on SIGUSR1, and then waits up to
// --timeout for the remaining responses.
#include <algorithm>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "bench/generator/messages.h"
#include "bench/generator/modes.h"
#include "bench/generator/result.h"
#include "bench/generator/values.h"

namespace fairlead::bench {
namespace {

volatile std::sig_atomic_t paced_stop_requested = 0;

class PacedPuts {
 public:
  PacedPuts(io::World& world, const Options& options) : options_(options), clients_(connect_all(world, options)) {}

  Result<std::string> run(io::RealLoop& loop) {
    while (monotonic_nanos() < due(first_)) step(loop);
    Window window;
    window.begin(options_);
    std::puts(Json().text("part", "started").line().c_str());
    std::fflush(stdout);
    while (paced_stop_requested == 0 && monotonic_nanos() < due(end_)) step(loop);
    window.end(options_);

    const int64_t stopped = monotonic_nanos();
    gap_max_ = std::max(gap_max_, stopped - last_success_);
    if (stopped < due(end_)) end_ = puts_in(static_cast<double>(stopped - start_) * 1e-9);
    const int64_t deadline = stopped + std::llround(options_.timeout_seconds * 1e9);
    while ((open_ > 0 || next_ < end_) && monotonic_nanos() < deadline) step(loop);
    clients_.clear();  // fails the open calls
    for (; next_ < end_; ++next_) on_result(next_, unavailable("not sent before the timeout"));
    charge_failed(monotonic_nanos());
    if (successes_ == 0) return unavailable("no put succeeded: " + first_error_);

    Json json;
    put_rates(json, options_, "net", successes_, errors_, window, latencies_);
    json.number("p999_ms", latencies_.quantile_ms(0.999)).number("gap_ms", static_cast<double>(gap_max_) * 1e-6);
    if (errors_ > 0) json.text("first_error", first_error_);
    return json.line();
  }

 private:
  int64_t puts_in(double seconds) const { return std::llround(seconds * options_.put_rate); }
  int64_t due(int64_t put) const { return start_ + std::llround(static_cast<double>(put) * 1e9 / options_.put_rate); }

  void step(io::RealLoop& loop) {
    const int64_t now = monotonic_nanos(), before = next_;
    for (; next_ < end_ && due(next_) <= now && open_ < options_.in_flight; ++next_) {
      const std::string key = key_name(random_.next() % options_.keys, options_.key_bytes);
      ++open_;
      net::Client& client = *clients_[static_cast<size_t>(next_) % clients_.size()];
      client.unary("/etcdserverpb.KV/Put", put_request(key, values_.next(random_)),
                   [this, put = next_](const Status& status, Bytes) {
                     --open_;
                     on_result(put, status);
                   });
    }
    // Requests are written at the end of an iteration. The loop keeps a sleep exact only if it is below a millisecond.
    const int64_t until_due = next_ < end_ && open_ < options_.in_flight ? due(next_) - now : io::kMillisecond;
    loop.run_turn(next_ == before ? std::min(until_due, io::kMillisecond) : 0);
  }

  void on_result(int64_t put, const Status& status) {
    if (put < first_) return;
    if (!status.is_ok()) {
      if (errors_++ == 0) first_error_ = status.to_string();
      failed_.push_back(put);
      return;
    }
    const int64_t now = monotonic_nanos();
    ++successes_;
    latencies_.add(now - due(put));
    charge_failed(now);
    gap_max_ = std::max(gap_max_, now - last_success_);
    last_success_ = now;
  }

  void charge_failed(int64_t now) {
    for (int64_t put : failed_) latencies_.add(now - due(put));
    failed_.clear();
  }

  const Options& options_;
  const int64_t start_ = monotonic_nanos();
  // Puts are numbered from 0. Those in [first_, end_) are measured.
  const int64_t first_ = puts_in(options_.warmup_seconds);
  int64_t end_ = first_ + puts_in(options_.seconds);
  int64_t next_ = 0;
  int open_ = 0;
  int64_t last_success_ = due(first_);
  int64_t gap_max_ = 0;  // the longest time without a success
  uint64_t successes_ = 0, errors_ = 0;
  std::string first_error_;
  std::vector<int64_t> failed_;  // since the last success
  Latencies latencies_;
  Random random_{static_cast<uint64_t>(start_)};  // successive runs overwrite different keys
  FreshValues values_{options_};
  std::vector<std::unique_ptr<net::Client>> clients_;
};

}  // namespace

Result<std::string> run_paced(io::RealWorld& real, const Options& options) {
  ASSIGN_OR_RETURN(io::World world, world_of(real, options));
  std::signal(SIGUSR1, [](int) { paced_stop_requested = 1; });
  return PacedPuts(world, options).run(real.loop());
}

}  // namespace fairlead::bench
