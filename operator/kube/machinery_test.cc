// Tests informers, the work queue, leader election and Events against a fake API. See also
// operator/apiserver/contract_watch_test.cc.

#include <gtest/gtest.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "operator/kube/events.h"
#include "operator/kube/informer.h"
#include "operator/kube/leader_api.h"
#include "operator/kube/lease.h"

namespace fairlead::kube {
namespace {

using std::chrono::milliseconds;

// By default, returns an empty list and no watch events.
class FakeApi : public Api {
 public:
  std::function<Result<Json>(const Request&)> on_call = [](const Request&) -> Result<Json> {
    return Json{{"items", Json::array()}, {"metadata", {{"resourceVersion", "5"}}}};
  };
  std::function<Status(const WatchOptions&)> on_watch = [](const WatchOptions&) { return Status(); };
  std::atomic<int> calls{0}, watches{0};

  Result<Json> call(const Request& request) override {
    calls++;
    return on_call(request);
  }
  Status watch(const Gvr&, const WatchOptions& options, const WatchHandler&, std::stop_token) override {
    watches++;
    return on_watch(options);
  }
};

bool nothing(const Informer::ObjectPtr&, const Informer::ObjectPtr&) { return true; }

template <typename F>
void eventually(F condition) {
  for (int i = 0; i < 60'000 && !condition(); i++) std::this_thread::sleep_for(milliseconds(1));
  EXPECT_TRUE(condition()) << "did not happen";
}

// ---- informer ----

// With a frozen clock every watch appears to close immediately, and a backoff of an hour allows at most one retry.
InformerOptions patient() {
  InformerOptions options;
  options.backoff.first = options.backoff.max = std::chrono::hours(1);
  options.now_ms = [] { return 0; };
  return options;
}

TEST(InformerTest, WatchesThatEndAtOnceBackOff) {
  FakeApi api;
  Informer informer(api, gvr::kPods, patient(), nothing);
  informer.start();
  eventually([&] { return !informer.last_error().is_ok(); });
  std::this_thread::sleep_for(milliseconds(50));
  EXPECT_EQ(api.watches, 1);
  EXPECT_EQ(informer.last_error().code(), Code::kUnavailable);
}

TEST(InformerTest, HistoryThatIsAlwaysGoneBacksOff) {
  FakeApi api;
  api.on_watch = [](const WatchOptions&) { return Status(Code::kOutOfRange, "too old"); };
  std::atomic<int> errors{0};
  InformerOptions options = patient();
  options.on_error = [&](const Status&) { errors++; };
  Informer informer(api, gvr::kPods, options, nothing);
  informer.start();
  eventually([&] { return errors > 0; });
  std::this_thread::sleep_for(milliseconds(50));
  EXPECT_EQ(api.watches, 2);  // the first time it lists again at once
  EXPECT_EQ(api.calls, 2);
}

TEST(InformerTest, AListWithoutVersionBacksOff) {
  FakeApi api;
  api.on_call = [](const Request&) -> Result<Json> { return Json{{"items", Json::array()}}; };
  Informer informer(api, gvr::kPods, patient(), nothing);
  informer.start();
  eventually([&] { return !informer.last_error().is_ok(); });
  std::this_thread::sleep_for(milliseconds(50));
  EXPECT_EQ(api.calls, 1);
}

TEST(InformerTest, HonorsRetryAfter) {
  FakeApi api;
  api.on_call = [](const Request&) -> Result<Json> {
    return with_retry_after(Status(Code::kResourceExhausted, "busy"), std::chrono::hours(1));
  };
  InformerOptions options;
  options.backoff.first = options.backoff.max = milliseconds(1);
  Informer informer(api, gvr::kPods, options, nothing);
  informer.start();
  eventually([&] { return api.calls > 0; });
  std::this_thread::sleep_for(milliseconds(50));
  EXPECT_EQ(api.calls, 1);
}

TEST(InformerTest, AsksForStreamsOfFiveToTenMinutes) {
  FakeApi api;
  std::atomic<int64_t> now{0};
  std::mutex mutex;
  std::vector<milliseconds> asked;
  api.on_watch = [&](const WatchOptions& options) {
    now += options.timeout.count();  // each lasts as long as it may
    std::lock_guard lock(mutex);
    asked.push_back(options.timeout);
    return asked.size() < 50 ? Status() : Status(Code::kInternal, "enough");
  };
  InformerOptions options = patient();
  options.now_ms = [&] { return now.load(); };
  Informer informer(api, gvr::kPods, options, nothing);
  informer.start();
  eventually([&] { return !informer.last_error().is_ok(); });
  informer.stop();
  ASSERT_EQ(asked.size(), 50u);
  const auto [least, most] = std::minmax_element(asked.begin(), asked.end());
  EXPECT_GE(*least, std::chrono::minutes(5));
  EXPECT_LE(*most, std::chrono::minutes(10));
  EXPECT_NE(*least, *most);
}

// ---- work queue ----

TEST(WorkQueueTest, AnEventDoesNotShortenRetryAfter) {
  WorkQueue queue({milliseconds(1), milliseconds(1)});
  queue.add("a");
  EXPECT_EQ(queue.try_get(0), "a");
  queue.add("a");  // added while it is being processed
  queue.add_retry("a", 0, milliseconds(30'000));
  queue.done("a");
  queue.add("a");
  EXPECT_EQ(queue.try_get(29'999), std::nullopt);
  EXPECT_EQ(queue.try_get(30'000), "a");
  queue.done("a");
  queue.add("a");
  EXPECT_EQ(queue.try_get(30'000), "a") << "only once";
}

// ---- leadership ----

Request create_pod() {
  Request r;
  r.verb = Verb::kCreate;
  r.gvr = gvr::kPods;
  return r;
}

TEST(LeaderApiTest, WritesNeedTheLeaseAtTheMomentTheyLeave) {
  FakeApi api;
  milliseconds left{4'000};
  LeaderApi leader(api, [&] { return left; });
  api.on_call = [&](const Request& r) -> Result<Json> {
    EXPECT_LE(r.timeout, milliseconds(4'000));
    EXPECT_TRUE(r.permit().is_ok());
    left = milliseconds(0);  // lost while the connection is made
    return r.permit();
  };
  EXPECT_EQ(leader.call(create_pod()).code(), Code::kCancelled);
  EXPECT_EQ(leader.call(create_pod()).code(), Code::kCancelled);
  EXPECT_EQ(api.calls, 1);
  api.on_call = [](const Request&) -> Result<Json> { return Json(); };
  EXPECT_TRUE(leader.get(gvr::kPods, {"ns", "a"}).is_ok()) << "reading is harmless";
}

// Keeps the Lease of its only user.
FakeApi& keep_lease(FakeApi& api) {
  auto lease = std::make_shared<Json>();
  api.on_call = [lease](const Request& r) -> Result<Json> {
    if (r.verb == Verb::kGet) return lease->is_null() ? Result<Json>(not_found("no lease")) : Result<Json>(*lease);
    *lease = r.body;
    (*lease)["metadata"]["resourceVersion"] = "1";
    return *lease;
  };
  return api;
}

TEST(LeaseTest, AnExpiredLeaseStaysLost) {
  FakeApi api;
  LeaseOptions options;
  options.ns = "ns";
  options.name = "operator";
  options.identity = "one";
  options.retry_period = std::chrono::hours(1);
  LeaderLease lease(keep_lease(api), options);
  EXPECT_EQ(lease.time_left(steady_now_ms()).count(), 0) << "not led yet";
  std::stop_source stop;
  const Status ended = lease.run(stop.get_token(), [&] {
    const int64_t now = steady_now_ms();
    EXPECT_GT(lease.time_left(now).count(), 0);
    EXPECT_LE(lease.time_left(now), options.renew_deadline);
    EXPECT_EQ(lease.time_left(now + options.renew_deadline.count()).count(), 0);
    EXPECT_EQ(lease.time_left(now).count(), 0) << "once a write was refused, all later ones must be too";
    stop.request_stop();
  });
  EXPECT_TRUE(ended.is_ok()) << ended.to_string();
}

// ---- events ----

const Json kAbout = {{"apiVersion", "v1"}, {"kind", "Pod"}, {"metadata", {{"namespace", "ns"}, {"name", "a"}}}};

// Emitting an Event does not block while the API server is unresponsive.
TEST(EventsTest, ASlowServerDoesNotHoldUpTheWork) {
  FakeApi api;
  std::mutex mutex;
  std::condition_variable changed;
  bool answers = false;
  std::vector<std::string> written;
  api.on_call = [&](const Request& r) -> Result<Json> {
    std::unique_lock lock(mutex);
    if (!changed.wait_for(lock, std::chrono::seconds(20), [&] { return answers; })) ADD_FAILURE() << "emit() waits";
    written.push_back(string_at(r.body, {"message"}));
    return r.body;
  };
  EventRecorder recorder(api, "fairlead-operator", "host");
  recorder.start();
  const auto emit = [&](int i) {
    recorder.emit(kAbout, EventType::kNormal, "Reason", "message " + std::to_string(i), 1'790'000'000'000);
  };
  emit(0);
  eventually([&] { return api.calls == 1; });
  const int last = static_cast<int>(kEventQueueMax) + 10;
  for (int i = 1; i <= last; i++) emit(i);
  for (int i = 0; i < 100; i++) emit(last);  // aggregated into one Event
  EXPECT_EQ(recorder.dropped(), 10u);
  {
    std::lock_guard lock(mutex);
    answers = true;
  }
  changed.notify_all();
  recorder.stop(std::chrono::minutes(5));
  ASSERT_EQ(written.size(), kEventQueueMax + 1);
  EXPECT_EQ(written[1], "message 11") << "the oldest are dropped";
  EXPECT_EQ(written.back(), "message " + std::to_string(last));
  emit(0);
  EXPECT_EQ(recorder.dropped(), 11u) << "nothing is written after the end";
}

TEST(EventsTest, ShutdownDoesNotWaitForAnUnreachableServer) {
  FakeApi api;
  api.on_call = [](const Request& r) -> Result<Json> {
    EXPECT_LE(r.timeout, kEventTimeout);
    std::this_thread::sleep_for(std::min(r.timeout, milliseconds(100)));
    return unavailable("gone");
  };
  EventRecorder recorder(api, "fairlead-operator", "host");
  recorder.start();
  for (int i = 0; i < 200; i++) {
    recorder.emit(kAbout, EventType::kNormal, "Reason", "message " + std::to_string(i), 1'790'000'000'000);
  }
  recorder.stop(milliseconds(150));
  EXPECT_GT(recorder.dropped(), 100u);
  EXPECT_EQ(recorder.dropped() + recorder.failures(), 200u);
}

}  // namespace
}  // namespace fairlead::kube
