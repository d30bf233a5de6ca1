#include "server/node/replica.h"

#include <algorithm>
#include <utility>

#include "server/node/tick_interval.h"

namespace fairlead::node {

// Falls back to --initial-cluster until the member has published its name. Returns "" if neither has a name.
std::string Replica::name_of(MemberId id) const {
  auto it = state().members().find(id);
  if (it == state().members().end()) return {};
  if (!it->second.name.empty()) return it->second.name;
  for (const auto& [name, urls] : config.initial_cluster)
    if (std::ranges::is_permutation(urls, it->second.peer_urls)) return name;
  return {};
}

void Replica::post(std::function<void()> closure) { world.loop->post(lifetime_.guard(std::move(closure))); }

io::TimerId Replica::after_about(io::Nanos delay, std::function<void()> closure) {
  const io::Nanos past_tick = (now() + delay - last_tick) % leader_tick_interval(*this);
  // Only a multiple of the tick keeps its period.
  const bool shares = delay % config.heartbeat_interval == 0 && past_tick <= delay / 4;
  return after(shares ? delay - past_tick : delay, std::move(closure));
}

io::TimerId Replica::after(io::Nanos delay, std::function<void()> closure) {
  return world.loop->add_timer(now() + delay, lifetime_.guard(std::move(closure)));
}

void Replica::run_on_worker(std::function<void()> work, std::function<void()> done) {
  world.workers->run(std::move(work), lifetime_.guard(std::move(done)));
}

void Replica::schedule_iteration() {
  if (!std::exchange(iteration_scheduled_, true)) world.loop->post([] {});
}

void Replica::fatal(const Status& reason) {
  if (failed_) return;
  failed_ = true;
  logger().log(io::LogLevel::kFatal, "fatal error; exiting", {{"error", reason.message()}});
  stopping = true;
  stopped = true;
  if (on_fatal_) on_fatal_(reason);
}

}  // namespace fairlead::node
