// Replays the load of kube-apiserver. The output is one line of JSON for each "sample" of the members' CPU time and
// memory, and then the "result". A trial also prints "kill-leader", which the caller has to act on.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <deque>
#include <fstream>
#include <thread>
#include <utility>

#include "base/proto_message.h"
#include "bench/generator/modes.h"
#include "bench/kubernetes/kubernetes_cache.h"
#include "bench/kubernetes/kubernetes_writer.h"

namespace fairlead::bench {

namespace {

constexpr io::Nanos kTick = io::kMillisecond, kMaintenanceInterval = 10 * io::kMillisecond;
constexpr size_t kOpenWritesMax = 500'000;
constexpr uint64_t kUndeliveredEventsMax = 4096;  // at saturation
constexpr uint64_t kBusyTickBytes = 128 * 1024;   // After reading this much, a socket probably has more.
// A cycle has five steps, of which the burst is the third. These actions occur at the start of a step.
constexpr int kStepsPerCycle = 5, kCompactionStep = 1, kRestartStep = 3;
constexpr double kFailoverSecondsMax = 20, kSecondsAfterFailover = 2, kRestartSecondsMax = 60;

int64_t to_nanos(double seconds) { return static_cast<int64_t>(seconds * 1e9); }
double to_seconds(int64_t nanos) { return static_cast<double>(nanos) * 1e-9; }

double main_thread_cpu_seconds(int pid) {
  int64_t nanos = 0;
  std::ifstream("/proc/" + std::to_string(pid) + "/schedstat") >> nanos;
  return to_seconds(nanos);
}

void print_now(const Json& json) {
  std::puts(json.line().c_str());
  std::fflush(stdout);
}

Workload capped_workload(const Options& options) {
  Workload workload = Workload::for_nodes(options.nodes);
  for (auto& resource : workload.resources) resource.objects = std::min(resource.objects, options.objects_max);
  workload.resources[kPods].objects = std::min(workload.resources[kPods].objects, options.pods_max);
  return workload;
}

class Replay {
 public:
  Replay(io::RealLoop& loop, io::World world, const Options& options)
      : loop_(loop),
        options_(options),
        trial_(options.mode == "kubernetes-trial"),
        saturate_(options.mode == "kubernetes-saturate"),
        workload_(capped_workload(options)),
        connections_(world, options, seen_),
        writer_(connections_, workload_, seen_) {}
  ~Replay() { connections_.close(); }  // Open calls end in the writer and the caches.

  Result<std::string> run() {
    prepare();
    if (!seen_.failure.empty()) return unavailable(seen_.failure);
    if (options_.mode == "kubernetes-fill") return result();
    start_watches();
    start_arrivals();
    run_cycles();
    if (trial_) fail_over();
    drain();
    if (!trial_) sample();  // This includes the work that was outstanding at the end.
    for (WatchCache& cache : caches_) cache.check_for_gaps(writer_.acknowledged(cache.type()));
    return result();
  }

 private:
  struct Source {
    Arrivals arrivals;
    std::function<void(int64_t scheduled)> send;
    double next = 0;
    uint64_t sent = 0;
  };

  // Sends what is due, reads what has arrived, and sleeps. Waking up for each response would cost more CPU time.
  void tick() {
    const int64_t now = monotonic_nanos();
    if (now >= next_maintenance_) maintain(now);
    send_due(now);
    const uint64_t before = seen_.watch_bytes + seen_.listed_bytes;
    loop_.run_turn(0);
    if (seen_.watch_bytes + seen_.listed_bytes - before >= kBusyTickBytes) return;
    std::this_thread::sleep_for(std::chrono::nanoseconds(now + kTick - monotonic_nanos()));
  }

  // Like run_to(), this returns at once if the run has failed.
  void wait_for(const std::string& what, double seconds, const std::function<bool()>& done) {
    const int64_t end = monotonic_nanos() + to_nanos(seconds);
    while (seen_.failure.empty() && !done()) {
      if (monotonic_nanos() > end) seen_.fail("timed out waiting for " + what);
      tick();
    }
  }

  void run_to(int64_t time) {
    while (seen_.failure.empty() && monotonic_nanos() < time) tick();
  }

  void wait_for_responses() {
    wait_for("responses", options_.timeout_seconds,
             [this] { return writer_.open_writes() + connections_.open_calls() == 0; });
  }

  bool has_capacity() const { return writer_.open_writes() < static_cast<size_t>(options_.in_flight); }

  bool caches_ready() const {
    return std::all_of(serving_.begin(), serving_.end(), [](const WatchCache* cache) { return cache->ready(); });
  }

  void measure_from(int64_t time) {
    seen_.write_latency.ignore_scheduled_before(time);
    seen_.event_delay.ignore_scheduled_before(time);
  }

  void prepare() {
    measure_from(INT64_MAX);
    // On a busy machine, handshakes would time out if all API servers connected at once.
    for (size_t i = 0; i < workload_.api_servers; ++i) {
      connections_.add_server();
      wait_for("connections", options_.timeout_seconds, [this] { return connections_.all_ready(); });
    }
    writer_.read_keys();
    wait_for_responses();
    writer_.prepare_leases();
    wait_for_responses();
    while (seen_.failure.empty() && writer_.resize_step()) {
      if (!has_capacity()) wait_for("the fill", options_.timeout_seconds, [this] { return has_capacity(); });
    }
    wait_for_responses();
    if (!seen_.failure.empty()) return;
    if (writer_.finish_resize()) compact(seen_.revision, true);
    connections_.get_revision(0, kPods, [this](int64_t revision) { seen_.revision = revision; });
    wait_for_responses();
  }

  void start_watches() {
    for (size_t server = 0; server < workload_.api_servers; ++server) {
      for (size_t type = 0; type < kResourceTypes; ++type) {
        if (type == kEvents) continue;
        serving_.push_back(&caches_.emplace_back(connections_, server, type, seen_));
        serving_.back()->start(seen_.revision);
      }
    }
    wait_for("watches", options_.timeout_seconds, [this] { return caches_ready(); });
  }

  void start_arrivals() {
    const auto add = [this](Arrivals arrivals, std::function<void(int64_t)> send) {
      sources_.push_back({arrivals, std::move(send), arrivals.time_of(0)});
    };
    const double from = -options_.warmup_seconds;
    // At saturation the bursts are spread out, so that the mix does not depend on how far a store gets.
    const auto bursts = [&](double writes_per_pod) {
      const double rate = workload_.pod_starts * writes_per_pod;
      return saturate_ ? Arrivals{rate * kBurstShare, from} : Arrivals{rate, 0, options_.cycle_seconds};
    };
    add({workload_.lease_updates, from}, [this](int64_t at) { writer_.update(kNodeLeases, at); });
    add({workload_.node_updates, from}, [this](int64_t at) { writer_.update(kNodes, at); });
    add(bursts(kWritesPerPod), [this](int64_t at) { writer_.write_pod(at); });
    add(bursts(kEventsPerPod), [this](int64_t at) { writer_.create_event(at); });
    add({workload_.consistent_lists, from}, [this](int64_t at) {
      serving_[connections_.pick_server() * kCachedTypes + lists_++ % kCachedTypes]->consistent_list(at);
    });
    // At saturation, events expire as fast as they are created. The usual rate would soon delete all of them.
    add({saturate_ ? bursts(kEventsPerPod).rate / kEventsPerLease : workload_.lease_expiries},
        [this](int64_t) { expired_leases_ += writer_.expire_lease() ? 1 : 0; });
    add({static_cast<double>(workload_.api_servers) / 60}, [this](int64_t) {
      std::string request = resource_range(kEvents);
      put_proto_number(request, 9, 1);  // count_only
      connections_.call(connections_.pick_server(), kEvents, kRangeMethod, std::move(request));
    });
    start_ = monotonic_nanos() + to_nanos(options_.warmup_seconds);
    measure_from(start_);
  }

  void send_due(int64_t now) {
    while (!sources_.empty()) {
      Source& source = *std::min_element(sources_.begin(), sources_.end(),
                                         [](const Source& a, const Source& b) { return a.next < b.next; });
      const int64_t scheduled = saturate_ ? monotonic_nanos() : start_ + to_nanos(source.next);
      if (saturate_) {
        if (!has_capacity()) return;
        if (seen_.watched_writes * workload_.api_servers > seen_.watch_events + kUndeliveredEventsMax) return;
      } else {
        if (scheduled > now) return;
        lag_.add(now - scheduled);
      }
      source.send(scheduled);
      source.next = source.arrivals.time_of(++source.sent);
    }
  }

  void maintain(int64_t now) {
    next_maintenance_ = now + kMaintenanceInterval;
    connections_.maintain();
    for (WatchCache* cache : serving_) cache->maintain(now);
    if (connections_.restarting() && caches_ready()) {
      connections_.end_restart();
      restart_seconds_ = to_seconds(now - restarted_at_);
    }
    if (writer_.open_writes() > kOpenWritesMax) seen_.fail("too many writes are waiting");
    if (!trial_ || !options_.abort_early) return;
    const double seconds = planned_seconds() + added_seconds_ + kSecondsAfterFailover;
    if (seen_.write_latency.missed(workload_.writes(kBurstShare) * seconds)) seen_.fail("too many slow writes");
    if (seen_.event_delay.missed(workload_.watch_events(kBurstShare) * seconds)) seen_.fail("too many late events");
  }

  // A trial has whole cycles, and enough of them for the restart of the API server.
  double planned_seconds() const {
    if (!trial_) return options_.seconds;
    const double cycle = options_.cycle_seconds;
    const double restarted =
        cycle * kRestartStep / kStepsPerCycle + 1.4 * workload_.stored_bytes() / kListBytesPerSecond;
    return cycle * std::ceil(std::max(options_.seconds, restarted) / cycle - 1e-9);
  }

  void run_cycles() {
    int64_t end = start_ + to_nanos(planned_seconds());
    int64_t compact_to = seen_.revision;
    for (int step = 0;; ++step) {
      const int64_t time = start_ + to_nanos(options_.cycle_seconds * step / kStepsPerCycle);
      run_to(std::min(time, end));
      if (time + kTick >= end && connections_.restarting() && time - restarted_at_ < to_nanos(kRestartSecondsMax)) {
        end += to_nanos(options_.cycle_seconds);
        added_seconds_ += options_.cycle_seconds;
      }
      const bool last = time + kTick >= end || !seen_.failure.empty();
      if (trial_ || !last) sample();
      if (last) return;
      if (trial_ && step == kRestartStep) restart_api_server();
      if (step % kStepsPerCycle != kCompactionStep) continue;
      // A real list has five minutes before its revision is compacted. The shorter cycle must not break it.
      compact(connections_.restarting() ? std::min(compact_to, restart_revision_) : compact_to, false);
      compact_to = seen_.revision;
    }
  }

  void compact(int64_t revision, bool physical) {
    compacted_ = std::max(compacted_, revision);
    std::string request;
    put_proto_number(request, 1, static_cast<uint64_t>(revision));
    put_proto_number(request, 2, physical ? 1 : 0);
    connections_.call(
        connections_.pick_server(), kResourceTypes - 1, "/etcdserverpb.KV/Compact", std::move(request),
        [this, physical](std::string_view response) { compactions_ += physical || response.empty() ? 0 : 1; },
        Code::kOutOfRange);
  }

  void restart_api_server() {
    restarted_at_ = monotonic_nanos();
    restart_revision_ = seen_.revision;
    for (size_t i = 0; i < kCachedTypes; ++i) serving_[i]->stop();
    connections_.begin_restart();
    for (size_t i = 0; i < kCachedTypes; ++i) {
      const size_t type = serving_[i]->type();
      const uint64_t objects = workload_.resources[type].objects;
      serving_[i] = &caches_.emplace_back(connections_, 0, type, seen_);
      serving_[i]->fill(type == kPods ? objects * 9 / 10 : objects);  // Some pods are being replaced.
    }
  }

  // The leader is killed last, because two members would leave more CPU time to each other than three.
  void fail_over() {
    wait_for("the restarted API server to catch up", options_.abort_early ? 0 : options_.timeout_seconds,
             [this] { return !connections_.restarting(); });
    // With real cycles, progress notifications keep idle watches ahead of compaction, so that they can resume.
    const auto can_resume = [this](const WatchCache* cache) { return cache->revision() >= compacted_; };
    for (WatchCache* cache : serving_) {
      if (!can_resume(cache)) cache->consistent_list(monotonic_nanos());
    }
    wait_for("idle watches", options_.timeout_seconds, [&] { return std::ranges::all_of(serving_, can_resume); });
    if (!seen_.failure.empty()) return;
    seen_.failover = true;
    print_now(Json().text("phase", "kill-leader"));
    wait_for("the leader to be killed", kFailoverSecondsMax, [this] { return !connections_.all_ready(); });
    const int64_t killed = monotonic_nanos();
    measure_from(INT64_MAX);
    wait_for("a new leader", kFailoverSecondsMax, [&] { return seen_.newest_write > killed; });
    failover_seconds_ = to_seconds(monotonic_nanos() - killed);
    wait_for("write latency to recover after the failover", kFailoverSecondsMax,
             [&] { return seen_.newest_timely_write > killed && connections_.all_ready(); });
    const int64_t recovered = monotonic_nanos() + 500 * io::kMillisecond;  // Resumed watches need time to catch up.
    measure_from(recovered);
    run_to(recovered + to_nanos(kSecondsAfterFailover));
  }

  void drain() {
    sources_.clear();
    wait_for_responses();
    for (const WatchCache* cache : serving_) {
      const std::vector<int64_t>& revisions = writer_.acknowledged(cache->type());
      wait_for("the last events of " + resource_prefix(cache->type()), options_.timeout_seconds,
               [&] { return revisions.empty() || cache->revision() >= revisions.back(); });
    }
  }

  // Counters are printed relative to the first sample.
  void sample() {
    Json json;
    size_t index = 0;
    const auto counter = [&](const std::string& name, double value) {
      if (index == first_sample_.size()) first_sample_.push_back(value);
      json.number(name, value - first_sample_[index++]);
    };
    json.text("phase", "sample");
    counter("seconds", to_seconds(monotonic_nanos()));
    counter("writes", static_cast<double>(seen_.writes));
    counter("watch_events", static_cast<double>(seen_.watch_events));
    counter("watch_bytes", static_cast<double>(seen_.watch_bytes));
    counter("generator_cpu", own_usage().cpu_seconds);
    for (size_t i = 0; i < options_.server_pids.size(); ++i) {
      const Usage usage = usage_of({options_.server_pids[i]});
      counter("cpu_" + std::to_string(i), usage.cpu_seconds);
      counter("main_thread_cpu_" + std::to_string(i), main_thread_cpu_seconds(options_.server_pids[i]));
      json.number("memory_" + std::to_string(i), usage.anonymous_bytes);
    }
    print_now(json);
  }

  std::string result() {
    Json json;
    const auto count = [&](const std::string& name, uint64_t value) { json.number(name, static_cast<double>(value)); };
    json.text("phase", "result").text("failure", seen_.failure);
    count("nodes", options_.nodes);
    count("api_servers", workload_.api_servers);
    count("pods", workload_.resources[kPods].objects);
    count("pods_uncapped", Workload::for_nodes(options_.nodes).resources[kPods].objects);
    count("failed_compares", seen_.failed_compares);
    count("retries", seen_.retries);
    count("watches_resumed", seen_.watches_resumed);
    count("consistent_lists", seen_.list_latency.size());
    count("list_timeouts", seen_.list_timeouts);
    count("listed_bytes", seen_.listed_bytes);
    count("compactions", compactions_);
    count("expired_leases", expired_leases_);
    return json.number("stored_bytes", workload_.stored_bytes())
        .number("write_p50_ms", seen_.write_latency.quantile_ms(0.5))
        .number("write_p99_ms", seen_.write_latency.quantile_ms(0.99))
        .number("event_p99_ms", seen_.event_delay.quantile_ms(0.99))
        .number("list_p99_ms", seen_.list_latency.quantile_ms(0.99))
        .number("generator_lag_p99_ms", lag_.quantile_ms(0.99))
        .number("restart_seconds", restart_seconds_)
        .number("failover_seconds", failover_seconds_)
        .line();
  }

  static constexpr size_t kCachedTypes = kResourceTypes - 1;

  io::RealLoop& loop_;
  const Options& options_;
  const bool trial_, saturate_;
  const Workload workload_;
  Observations seen_;
  ApiConnections connections_;
  ObjectWriter writer_;
  std::deque<WatchCache> caches_;     // includes those from before the restart
  std::vector<WatchCache*> serving_;  // ordered by API server
  std::vector<Source> sources_;
  std::vector<double> first_sample_;
  Latencies lag_;
  int64_t start_ = 0, next_maintenance_ = 0, restarted_at_ = 0, restart_revision_ = 0, compacted_ = 0;
  uint64_t lists_ = 0, compactions_ = 0, expired_leases_ = 0;
  double restart_seconds_ = 0, failover_seconds_ = 0;
  double added_seconds_ = 0;  // of cycles that were added because the restart took longer than planned
};

}  // namespace

Result<std::string> run_kubernetes(io::RealWorld& real, const Options& options) {
  ASSIGN_OR_RETURN(io::World world, world_of(real, options));
  return Replay(real.loop(), world, options).run();
}

}  // namespace fairlead::bench
