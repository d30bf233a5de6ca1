// Server-side apply, watches, leases and events: contract_fixture.h says against what.
#include "operator/apiserver/contract_fixture.h"

namespace fairlead::apisim {
namespace {

INSTANTIATE_TEST_SUITE_P(Servers, Contract, testing::Values("InProcess", "Http", "Real"),
                         [](const auto& test) { return std::string(test.param); });

// ---- server-side apply ----

TEST_P(Contract, ApplyCreatesAndOwns) {
  const Json made = must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "hello"}}), by("one")));
  EXPECT_EQ(kube::generation_of(made), 1);
  EXPECT_EQ(string_at(made, {"metadata", "managedFields"}), "");
  const Json& entry = at(made, {"metadata", "managedFields"}).at(0);
  EXPECT_EQ(string_at(entry, {"manager"}), "one");
  EXPECT_EQ(string_at(entry, {"operation"}), "Apply");
  EXPECT_EQ(at(entry, {"fieldsV1", "f:spec"}), Json({{"f:replicas", Json::object()}, {"f:note", Json::object()}}));

  const Json same = must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "hello"}}), by("one")));
  EXPECT_EQ(resource_version_of(same), resource_version_of(made));
  // a field left out goes away; a default stays
  const Json less = must(api().apply(kWidgets, widget("a", {{"replicas", 1}}), by("one")));
  EXPECT_TRUE(at(less, {"spec", "note"}).is_null());
  EXPECT_EQ(string_at(less, {"spec", "mode"}), "Large");
  EXPECT_CODE(Code::kInvalidArgument, api().apply(kWidgets, widget("a"), by("")).status());
}

TEST_P(Contract, ApplyConflictsAndForce) {
  must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "one"}}), by("one")));
  EXPECT_CODE(Code::kAborted, api().apply(kWidgets, widget("a", {{"replicas", 2}}), by("two")).status());
  // the same value is shared ownership, not a conflict
  must(api().apply(kWidgets, widget("a", {{"replicas", 1}}), by("two")));
  EXPECT_CODE(Code::kAborted, api().apply(kWidgets, widget("a", {{"replicas", 2}}), by("two")).status());
  const Json forced = must(api().apply(kWidgets, widget("a", {{"replicas", 2}}), by("two", true)));
  EXPECT_EQ(kube::int_at(forced, {"spec", "replicas"}), 2);
  EXPECT_EQ(string_at(forced, {"spec", "note"}), "one");
  EXPECT_CODE(Code::kAborted,
              api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "one"}}), by("one")).status());
  // a plain write takes the field as well
  must(api().merge_patch(kWidgets, key("a"), {{"spec", {{"replicas", 4}}}}, by("kubectl")));
  EXPECT_CODE(Code::kAborted, api().apply(kWidgets, widget("a", {{"replicas", 2}}), by("two")).status());
}

TEST_P(Contract, ApplySharedFieldsOutliveOneOwner) {
  must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "shared"}}), by("one")));
  must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"note", "shared"}}), by("two")));
  EXPECT_EQ(string_at(must(api().apply(kWidgets, widget("a", {{"replicas", 1}}), by("one"))), {"spec", "note"}),
            "shared");
  EXPECT_TRUE(at(must(api().apply(kWidgets, widget("a", {{"replicas", 1}}), by("two"))), {"spec", "note"}).is_null());
}

TEST_P(Contract, ApplyLists) {
  const Json port_a = {{"name", "a"}, {"number", 1}}, port_b = {{"name", "b"}, {"number", 2}};
  must(api().apply(kWidgets,
                   widget("a", {{"replicas", 1}, {"ports", {port_a}}, {"tags", {"x"}}, {"order", {"1", "2"}}}),
                   by("one")));
  const Json both =
      must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"ports", {port_b}}, {"tags", {"y"}}}), by("two")));
  EXPECT_EQ(at(both, {"spec", "ports"}), Json({port_a, port_b}));
  EXPECT_EQ(at(both, {"spec", "tags"}), Json({"x", "y"}));
  EXPECT_CODE(Code::kAborted,
              api().apply(kWidgets, widget("a", {{"replicas", 1}, {"order", {"3"}}}), by("two")).status());
  const Json one = must(api().apply(kWidgets, widget("a", {{"replicas", 1}, {"order", {"1", "2"}}}), by("one")));
  EXPECT_EQ(at(one, {"spec", "ports"}), Json::array({port_b}));
  EXPECT_EQ(at(one, {"spec", "tags"}), Json({"y"}));
}

TEST_P(Contract, ApplyMetadata) {
  Json config = config_map("a", {{"mine", "1"}});
  config["metadata"]["finalizers"] = {"contract.fairlead.io/a"};
  must(api().apply(gvr::kConfigMaps, config, by("one")));
  must(api().merge_patch(gvr::kConfigMaps, key("a"), {{"metadata", {{"labels", {{"theirs", "2"}}}}}}, by("kubectl")));
  config["metadata"].erase("finalizers");
  config["metadata"]["labels"] = {{"other", "3"}};
  const Json after = must(api().apply(gvr::kConfigMaps, config, by("one")));
  EXPECT_EQ(kube::labels_of(after), (std::map<std::string, std::string>{{"theirs", "2"}, {"other", "3"}}));
  EXPECT_TRUE(at(after, {"metadata", "finalizers"}).is_null());
}

TEST_P(Contract, ApplyPreconditionsAndStatus) {
  Json absent = widget("a");
  absent["metadata"]["uid"] = "11111111-2222-3333-4444-555555555555";
  EXPECT_CODE(Code::kAborted, api().apply(kWidgets, absent, by("one")).status());
  const Json made = must(api().apply(kWidgets, widget("a"), by("one")));
  // of another object than the one that is there: "immutable", not a conflict
  EXPECT_CODE(Code::kInvalidArgument, api().apply(kWidgets, absent, by("one")).status());
  EXPECT_CODE(Code::kInvalidArgument,
              api().merge_patch(kWidgets, key("a"), {{"metadata", {{"uid", uid_of(absent)}}}}).status());
  Json versioned = widget("a", {{"replicas", 4}});
  versioned["metadata"]["uid"] = uid_of(made);
  versioned["metadata"]["resourceVersion"] = resource_version_of(made);
  must(api().apply(kWidgets, versioned, by("one")));
  versioned["spec"]["replicas"] = 1;
  EXPECT_CODE(Code::kAborted, api().apply(kWidgets, versioned, by("one")).status());
  must(api().apply(kWidgets, widget("a"), by("one")));

  Json status = {{"apiVersion", "contract.fairlead.io/v1"},
                 {"kind", "Widget"},
                 {"metadata", {{"namespace", ns_}, {"name", "a"}}},
                 {"status", {{"phase", "Good"}, {"replicas", 1}}}};
  status["metadata"]["uid"] = uid_of(made);
  const Json reported = must(api().apply(kWidgets, status, by("one", true, "status")));
  EXPECT_EQ(string_at(reported, {"status", "phase"}), "Good");
  EXPECT_EQ(kube::int_at(reported, {"spec", "replicas"}), 1);
  status["status"].erase("phase");
  const Json less = must(api().apply(kWidgets, status, by("one", true, "status")));
  EXPECT_TRUE(at(less, {"status", "phase"}).is_null());
  EXPECT_EQ(kube::int_at(less, {"status", "replicas"}), 1);
  EXPECT_EQ(kube::generation_of(less), 3);
  // applying the main resource again leaves the status alone
  const Json main = must(api().apply(kWidgets, widget("a", {{"replicas", 2}}), by("one")));
  EXPECT_EQ(kube::int_at(main, {"status", "replicas"}), 1);
}

TEST_P(Contract, ApplyPodAgainChangesNothing) {
  const Json made = must(api().apply(gvr::kPods, pod("a"), by("one")));
  const Json again = must(api().apply(gvr::kPods, pod("a"), by("one")));
  EXPECT_EQ(resource_version_of(again), resource_version_of(made));
  Json other = pod("a");
  other["spec"]["containers"][0]["command"] = {"sh"};
  EXPECT_CODE(Code::kInvalidArgument, api().apply(gvr::kPods, other, by("one")).status());
}

// The same manager owns everything by "Apply", from the first write on; what somebody else made stays as it is.
TEST_P(Contract, ApplyOwnCreatesWhatIsNotThere) {
  const auto note_owned = [](const Json& object) {
    std::string text;
    for (const Json& entry : at(object, {"metadata", "managedFields"})) {
      text += string_at(entry, {"manager"}) + " " + string_at(entry, {"operation"}) + ";";
    }
    return text;
  };
  const Json made = must(api().apply_own(kWidgets, widget("a", {{"replicas", 1}, {"note", "x"}}), "", by("one", true)));
  EXPECT_EQ(note_owned(made), "one Apply;");
  EXPECT_CODE(Code::kAlreadyExists,
              api().apply_own(kWidgets, widget("a", {{"replicas", 2}}), "", by("one", true)).status());
  EXPECT_EQ(must(api().get(kWidgets, key("a"))), made);
  const Json less = must(api().apply_own(kWidgets, widget("a", {{"replicas", 1}}), uid_of(made), by("one", true)));
  EXPECT_TRUE(at(less, {"spec", "note"}).is_null());
  EXPECT_CODE(Code::kInvalidArgument,
              api().apply_own(kWidgets, widget("a"), "11111111-2222-3333-4444-555555555555", by("one", true)).status());
  EXPECT_CODE(Code::kAborted,
              api().apply_own(kWidgets, widget("b"), "11111111-2222-3333-4444-555555555555", by("one", true)).status());
  EXPECT_CODE(Code::kNotFound, api().get(kWidgets, key("b")).status());
}

// An earlier release wrote it with a create.
TEST_P(Contract, ApplyOwnTakesAwayWhatACreateWrote) {
  if (backend_->simulated()) GTEST_SKIP() << "the simulated server does not let managedFields be written";
  Json service = {
      {"apiVersion", "v1"},
      {"kind", "Service"},
      {"metadata", {{"namespace", ns_}, {"name", "s"}, {"labels", {{"old", "1"}}}}},
      {"spec", {{"selector", {{"app", "x"}, {"old", "1"}}}, {"ports", Json::array({{{"name", "c"}, {"port", 2379}}})}}}};
  const Json made = must(api().create(gvr::kServices, service, by("one")));
  service["metadata"].erase("labels");
  service["spec"]["selector"] = {{"app", "x"}};
  const Json plain = service;
  const Json after = must(api().apply_own(gvr::kServices, service, uid_of(made), by("one", true)));
  EXPECT_EQ(at(after, {"spec", "selector"}), Json({{"app", "x"}}));
  EXPECT_TRUE(kube::labels_of(after).empty());
  EXPECT_EQ(at(after, {"metadata", "managedFields"}).size(), 1u) << at(after, {"metadata", "managedFields"});
  const Json again = must(api().apply_own(gvr::kServices, plain, uid_of(made), by("one", true)));
  EXPECT_EQ(resource_version_of(again), resource_version_of(after));
}

// ---- watch ----

TEST_P(Contract, WatchDeliversInOrderAndResumes) {
  const std::string start = api().list(kWidgets, in_ns()).value().resource_version;
  const Json made = must(api().create(kWidgets, widget("a")));
  const Json changed = must(api().merge_patch(kWidgets, key("a"), {{"spec", {{"replicas", 2}}}}));
  EXPECT_OK(api().remove(kWidgets, key("a")));
  std::vector<WatchEvent> events = watch_some(kWidgets, start, 3);
  EXPECT_EQ(events[0].type, WatchEventType::kAdded);
  EXPECT_EQ(resource_version_of(events[0].object), resource_version_of(made));
  EXPECT_EQ(string_at(events[0].object, {"kind"}), "Widget");
  EXPECT_EQ(events[1].type, WatchEventType::kModified);
  EXPECT_EQ(kube::int_at(events[1].object, {"spec", "replicas"}), 2);
  EXPECT_EQ(events[2].type, WatchEventType::kDeleted);
  EXPECT_EQ(uid_of(events[2].object), uid_of(made));
  EXPECT_NE(resource_version_of(events[2].object), resource_version_of(changed));

  std::vector<WatchEvent> rest = watch_some(kWidgets, resource_version_of(made), 2);
  EXPECT_EQ(rest[0].type, WatchEventType::kModified);
  EXPECT_EQ(rest[1].type, WatchEventType::kDeleted);
}

TEST_P(Contract, WatchSeesObjectsEnterAndLeaveItsSelector) {
  const std::string start = api().list(gvr::kConfigMaps, in_ns()).value().resource_version;
  must(api().create(gvr::kConfigMaps, config_map("a", {{"on", "no"}})));
  must(api().merge_patch(gvr::kConfigMaps, key("a"), {{"metadata", {{"labels", {{"on", "yes"}}}}}}));
  must(api().merge_patch(gvr::kConfigMaps, key("a"), {{"data", {{"a", "2"}}}}));
  must(api().merge_patch(gvr::kConfigMaps, key("a"), {{"metadata", {{"labels", {{"on", "no"}}}}}}));
  std::vector<WatchEvent> events = watch_some(gvr::kConfigMaps, start, 3, "on=yes");
  EXPECT_EQ(events[0].type, WatchEventType::kAdded);
  EXPECT_EQ(events[1].type, WatchEventType::kModified);
  EXPECT_EQ(events[2].type, WatchEventType::kDeleted);
}

TEST_P(Contract, WatchFromForgottenHistoryIsRefused) {
  must(api().create(kWidgets, widget("a")));
  backend_->forget_history();
  kube::WatchOptions options;
  options.ns = ns_;
  options.resource_version = "1";
  options.timeout = std::chrono::seconds(5);
  EXPECT_CODE(Code::kOutOfRange, api().watch(
                                     kWidgets, options, [](WatchEvent) { return true; }, std::stop_token()));
}

TEST_P(Contract, WatchEndsAtItsTimeoutAndStopsPromptly) {
  kube::WatchOptions options;
  options.ns = ns_;
  options.resource_version = api().list(kWidgets, in_ns()).value().resource_version;
  options.timeout = std::chrono::seconds(1);
  const auto start = std::chrono::steady_clock::now();
  EXPECT_OK(api().watch(
      kWidgets, options, [](WatchEvent) { return true; }, std::stop_token()));
  EXPECT_GE(std::chrono::steady_clock::now() - start, std::chrono::milliseconds(900));

  options.timeout = std::chrono::minutes(5);
  std::stop_source stop;
  std::thread stopper([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    stop.request_stop();
  });
  const auto begin = std::chrono::steady_clock::now();
  EXPECT_CODE(Code::kCancelled, api().watch(
                                    kWidgets, options, [](WatchEvent) { return true; }, stop.get_token()));
  EXPECT_LT(std::chrono::steady_clock::now() - begin, std::chrono::seconds(5));
  stopper.join();
}

TEST_P(Contract, InformerFollows) {
  must(api().create(kWidgets, widget("before")));
  std::mutex mutex;
  std::vector<std::string> seen;
  kube::InformerOptions options;
  options.ns = ns_;
  kube::Informer informer(api(), kWidgets, options, [&](const auto& before, const auto& after) {
    std::lock_guard lock(mutex);
    seen.push_back((before ? after ? "~" : "-" : "+") + kube::name_of(after ? *after : *before));
    return true;
  });
  informer.start();
  ASSERT_TRUE(informer.wait_synced(std::stop_token()));
  must(api().create(kWidgets, widget("later")));
  must(api().merge_patch(kWidgets, key("before"), {{"spec", {{"replicas", 2}}}}));
  EXPECT_OK(api().remove(kWidgets, key("later")));
  const std::vector<std::string> want = {"+before", "+later", "~before", "-later"};
  eventually([&] {
    std::lock_guard lock(mutex);
    return seen.size() >= want.size();
  });
  informer.stop();
  EXPECT_EQ(seen, want);
  EXPECT_EQ(informer.list().size(), 1u);
  EXPECT_EQ(kube::int_at(*informer.get(key("before")), {"spec", "replicas"}), 2);
}

// ---- lease and events ----

TEST_P(Contract, LeaderLease) {
  kube::LeaseOptions options;
  options.ns = ns_;
  options.name = "operator";
  options.identity = "one";
  kube::LeaderLease one(api(), options);
  options.identity = "two";
  kube::LeaderLease two(api(), options);
  const int64_t wall = 1'790'000'000'000;
  EXPECT_OK(one.step(1'000, wall));
  EXPECT_TRUE(one.held(1'000));
  EXPECT_OK(two.step(2'000, wall + 1'000));
  EXPECT_FALSE(two.held(2'000));
  EXPECT_EQ(two.holder(), "one");
  EXPECT_OK(one.step(3'000, wall + 2'000));  // renews: the other's waiting starts afresh
  EXPECT_OK(two.step(16'900, wall + 15'000));
  EXPECT_FALSE(two.held(16'900));
  EXPECT_TRUE(one.held(12'999));
  EXPECT_FALSE(one.held(13'000));  // 10 s after its last renewal
  EXPECT_OK(two.step(31'900, wall + 30'000));
  EXPECT_TRUE(two.held(31'900));
  EXPECT_EQ(two.transitions(), 1);
  EXPECT_OK(one.step(32'000, wall + 31'000));
  EXPECT_FALSE(one.held(32'000));
  EXPECT_OK(two.release(wall + 32'000));
  EXPECT_OK(one.step(33'000, wall + 33'000));
  EXPECT_TRUE(one.held(33'000));
  EXPECT_EQ(one.transitions(), 2);
}

TEST_P(Contract, EventsAreCounted) {
  const Json about = must(api().create(kWidgets, widget("a")));
  const int64_t wall = 1'790'000'000'000;
  {
    kube::EventRecorder recorder(api(), "fairlead-operator", "host-1");
    recorder.emit(about, kube::EventType::kWarning, "VolumeLost", "member a-0 lost its volume", wall);
    recorder.emit(about, kube::EventType::kWarning, "VolumeLost", "member a-0 lost its volume",
                  wall + 1'000);  // held back
    recorder.emit(about, kube::EventType::kWarning, "VolumeLost", "member a-0 lost its volume", wall + 20'000);
    recorder.emit(about, kube::EventType::kNormal, "Created", std::string(2'000, 'x'), wall + 20'000);
    EXPECT_EQ(recorder.failures(), 0u);
  }
  kube::EventRecorder restarted(api(), "fairlead-operator", "host-1");
  restarted.emit(about, kube::EventType::kWarning, "VolumeLost", "member a-0 lost its volume", wall + 40'000);
  EXPECT_EQ(restarted.failures(), 0u);
  const std::vector<Json> events = api().list(gvr::kEvents, in_ns()).value().items;
  ASSERT_EQ(events.size(), 2u);
  for (const Json& event : events) {
    EXPECT_EQ(string_at(event, {"involvedObject", "uid"}), uid_of(about));
    if (string_at(event, {"reason"}) == "VolumeLost") {
      EXPECT_EQ(kube::int_at(event, {"count"}), 4);
      EXPECT_EQ(string_at(event, {"type"}), "Warning");
    } else {
      EXPECT_EQ(string_at(event, {"message"}).size(), kube::kEventMessageBytesMax);
    }
  }
}

}  // namespace
}  // namespace fairlead::apisim
