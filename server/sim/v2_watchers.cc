#include "server/sim/v2_watchers.h"

#include <algorithm>
#include <cstdio>

namespace fairlead::sim::v2 {
namespace {

using io::kMillisecond;

constexpr size_t kMoving = 3;
constexpr Nanos kPauseMax = 400 * kMillisecond;
constexpr Nanos kTendInterval = 500 * kMillisecond;

}  // namespace

Watchers::Watchers(const Context& context, io::sim::Prng prng) : context_(context), prng_(prng) {
  for (size_t i = 0; i < kMembers + kMoving; ++i) {
    Watcher& watcher = watchers_.emplace_back(context_.net);
    watcher.member = i % kMembers;
    watcher.stays = i < kMembers;
    Request& request = watcher.request;
    request.wait = true;
    request.stream = watcher.stays || (i > kMembers && prng_.chance(0.4));
    request.recursive = watcher.stays || prng_.chance(0.7);
    if (!watcher.stays) request.path = prng_.chance(0.5) ? random_directory(prng_) : random_file(prng_);
    if (prng_.chance(0.5)) request.wait_index = kEmptyIndex;
  }
}

void Watchers::start() {
  for (Watcher& watcher : watchers_) open(watcher);
  check_connections();
}

void Watchers::open(Watcher& watcher) {
  watcher.watch = &context_.evidence->watches.emplace_back();
  watcher.watch->member = watcher.member;
  watcher.watch->request = watcher.request;
  watcher.watch->from = watcher.request.wait_index;
  if (context_.trace) print_trace(watcher, "asks");
  // A connection that was kept from the last poll may lead to a process that has gone.
  const io::sim::Life life = context_.cluster->world().life(context_.cluster->host(watcher.member));
  if (std::exchange(watcher.life, life) != life) watcher.connection.close();
  watcher.connection.send_request(
      Cluster::client_address(watcher.member), watcher.request,
      [this, &watcher](Response& response, bool finished) { progress(watcher, response, finished); });
}

void Watchers::progress(Watcher& watcher, Response& response, bool finished) {
  if (response.status == 200) record_events(watcher, response);
  if (response.status != 200 && response.complete) record_error(watcher, response);
  if (!finished) return;
  const bool failed = !response.complete || response.status != 200;
  if (failed && context_.trace)
    print_trace(watcher, "ends, status " + std::to_string(response.status) + " " + response.body);
  open_later(watcher, failed);
}

void Watchers::print_trace(const Watcher& watcher, const std::string& what) const {
  std::fprintf(stderr, "%.6f v2 watcher of %s at m%zu: %s\n", static_cast<double>(context_.cluster->now()) / 1e9,
               target_of(watcher.watch->request).c_str(), watcher.member + 1, what.c_str());
}

void Watchers::record_events(Watcher& watcher, Response& response) {
  watcher.received_at = context_.cluster->now();
  if (watcher.watch->from == 0) watcher.request.wait_index = watcher.watch->from = response.index + 1;
  for (size_t end = response.body.find('\n'); end != std::string::npos; end = response.body.find('\n')) {
    const std::optional<Reply> reply = parse_reply(std::string_view(response.body).substr(0, end + 1));
    if (!reply || !reply->change) return context_.fail("a v2 watcher received an invalid event: " + response.body);
    response.body.erase(0, end + 1);
    if (context_.trace) print_trace(watcher, describe(*reply));
    watcher.watch->seen.push_back(*reply->change);
    watcher.request.wait_index = reply->change->index() + 1;
    ++context_.counters->v2_events;
  }
}

void Watchers::record_error(Watcher& watcher, const Response& response) {
  const std::optional<Reply> reply = parse_reply(response.body);
  if (!reply || reply->error != kCleared) return;
  ++context_.counters->v2_cleared;
  watcher.watch->cleared_at = response.index;
  watcher.request.wait_index = response.index + 1;
}

// A poll comes after a pause, so that it often finds its event in the history.
void Watchers::open_later(Watcher& watcher, bool elsewhere) {
  watcher.watch = nullptr;
  watcher.received_at = kNever;
  if (elsewhere && (faults_stopped_ || !watcher.stays)) watcher.member = prng_.below(kMembers);
  const Nanos pause = prng_.between(0, faults_stopped_ ? 20 * kMillisecond : kPauseMax * (elsewhere ? 4 : 1));
  context_.cluster->world().scheduler().after(pause, nullptr, "v2.watch", [this, &watcher] { open(watcher); });
}

void Watchers::reconnect(Watcher& watcher) {
  watcher.connection.close();
  open_later(watcher, true);
}

// Models TCP keepalive, because a host that loses power does not close its connections.
void Watchers::check_connections() {
  for (Watcher& watcher : watchers_) {
    if (watcher.watch == nullptr) continue;
    const bool moves = !faults_stopped_ && !watcher.stays && prng_.chance(0.05);
    if (moves || !watcher.life || !watcher.life->alive) reconnect(watcher);
  }
  context_.cluster->world().scheduler().after(kTendInterval, nullptr, "v2.tend", [this] { check_connections(); });
}

void Watchers::rewind() {
  Watcher& watcher = watchers_.back();
  if (watcher.watch != nullptr) reconnect(watcher);
  watcher.request.wait_index = kEmptyIndex;
}

bool Watchers::quiet_since(Nanos time) const {
  return std::ranges::all_of(watchers_, [time](const Watcher& watcher) {
    return watcher.received_at <= time && watcher.life && watcher.life->alive;
  });
}

void Watchers::mark_open_watches() {
  for (Watcher& watcher : watchers_) watcher.watch->open_at_end = true;
}

}  // namespace fairlead::sim::v2
