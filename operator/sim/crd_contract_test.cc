// What the definitions in manifests/crds accept and refuse, on the simulated server and, when
// FAIRLEAD_KUBECONFIG names a kubeconfig, on a real kube-apiserver: both must agree, or the tests
// on the simulated one prove nothing.
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

#include "operator/apiserver/client.h"
#include "operator/apiserver/server.h"
#include "operator/controller/objects.h"
#include "operator/crd/types.h"
#include "operator/kube/http_api.h"
#include "operator/kube/yaml.h"

namespace fairlead::apisim {
namespace {

namespace gvr = ops::gvr;

class CrdContract : public testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    const char* kubeconfig = std::getenv("FAIRLEAD_KUBECONFIG");
    if (std::string_view(GetParam()) == "Real") {
      if (kubeconfig == nullptr) GTEST_SKIP() << "FAIRLEAD_KUBECONFIG is not set";
      real_ = kube::connect(kube::load_kubeconfig(kubeconfig).value()).value();
    }
    for (const char* kind : {"fairleadclusters", "fairleadmembers", "fairleadoperations", "fairleadbackups",
                             "fairleadbackupschedules", "fairleadrestores"}) {
      const Json definition = kube::parse_yaml_file(std::string("manifests/crds/") + kind + ".yaml").value().at(0);
      kube::WriteOptions options;
      options.field_manager = "crd-contract";
      options.force = true;
      const Status applied = api().apply(kube::gvr::kCustomResourceDefinitions, definition, options).status();
      ASSERT_TRUE(applied.is_ok()) << applied.to_string();
    }
    static int counter = 0;  // a namespace that is being deleted takes nothing new
    ns_ = "crd-" + std::to_string(getpid()) + "-" + std::to_string(++counter);
    const Status made = api()
                            .create(kube::gvr::kNamespaces,
                                    {{"apiVersion", "v1"}, {"kind", "Namespace"}, {"metadata", {{"name", ns_}}}})
                            .status();
    ASSERT_TRUE(made.is_ok()) << made.to_string();
    // A definition is served a moment after it is accepted; a minute is "never".
    for (int i = 0;
         i < 600 && !api().list(gvr::kClusters, {.ns = ns_, .label_selector = "", .resource_version = ""}).is_ok();
         ++i) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }
  void TearDown() override {
    if (real_ != nullptr) (void)real_->remove(kube::gvr::kNamespaces, {"", ns_});
  }

  kube::Api& api() { return real_ != nullptr ? *real_ : static_cast<kube::Api&>(simulated_); }

  Json cluster(const std::string& name, Json spec) const {
    return {{"apiVersion", crd::kApiVersion},
            {"kind", crd::kClusterKind},
            {"metadata", {{"name", name}, {"namespace", ns_}}},
            {"spec", std::move(spec)}};
  }
  Status create(const std::string& name, Json spec) {
    return api().create(gvr::kClusters, cluster(name, std::move(spec))).status();
  }
  Status patch(const std::string& name, Json patch, const char* subresource = "") {
    kube::WriteOptions options;
    options.subresource = subresource;
    return api().merge_patch(gvr::kClusters, {ns_, name}, std::move(patch), options).status();
  }

  Server server_;
  Client simulated_{server_, "user"};
  std::unique_ptr<kube::Api> real_;
  std::string ns_;
};

TEST_P(CrdContract, DefaultsAreThoseOfTheTypes) {
  ASSERT_TRUE(create("plain", Json::object()).is_ok());
  const Json live = api().get(gvr::kClusters, {ns_, "plain"}).value();
  const auto parsed = crd::parse_cluster(live);
  ASSERT_TRUE(parsed.is_ok()) << parsed.status().to_string();
  Json bare = live;
  bare["spec"] = Json::object();
  EXPECT_EQ(crd::to_json(parsed->spec), crd::to_json(crd::parse_cluster(bare)->spec)) << "schema and types disagree";
  EXPECT_EQ(kube::int_at(live, {"spec", "replicas"}), 3);
}

TEST_P(CrdContract, RefusesAtCreation) {
  const std::pair<const char*, Json> cases[] = {
      {"replicas", {{"replicas", 8}}},
      {"retention", {{"autoCompaction", {{"retention", "soon"}}}}},
      {"mode", {{"bootstrap", {{"mode", "Magic"}}}}},
      {"no-registry", {{"bootstrap", {{"mode", "Discovery"}}}}},
      {"empty-registry", {{"bootstrap", {{"mode", "Discovery"}, {"discovery", Json::object()}}}}},
      {"two-registries",
       {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"endpoints", {"a:1"}}, {"embedded", true}}}}}}},
      {"token-of-nobody",
       {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"embedded", true}, {"token", "t"}}}}}}},
      {"registry-by-https", {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"endpoints", {"https://a:1"}}}}}}}},
      {"url-and-embedded",
       {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "http://a/t"}, {"embedded", true}}}}}}},
      {"url-and-endpoints",
       {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "http://a/t"}, {"endpoints", {"a:1"}}}}}}}},
      {"url-and-token",
       {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "http://a/t"}, {"token", "t"}}}}}}},
      {"url-of-no-token", {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "https://a"}}}}}}},
      {"url-of-new", {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "https://a/new?size=3"}}}}}}},
      {"url-with-password", {{"bootstrap", {{"mode", "Discovery"}, {"discovery", {{"url", "https://u:p@a/t"}}}}}}},
      {"name-of-no-domain", {{"bootstrap", {{"mode", "DNSSRV"}, {"dnsSRV", {{"serviceName", "blue"}}}}}}},
      {"no-members", {{"bootstrap", {{"mode", "JoinExisting"}}}}},
      {"members-of-nobody", {{"bootstrap", {{"mode", "Static"}, {"joinExisting", {{"endpoints", {"http://a:1"}}}}}}}},
      {"other-block", {{"bootstrap", {{"mode", "Static"}, {"dnsSRV", {{"domain", "example.com"}}}}}}},
      {"size", {{"storage", {{"size", "lots"}}}}},
      {"reclaim", {{"storage", {{"reclaim", "Burn"}}}}},
      {"image", {{"image", ""}}},
      {"type", {{"storage", 7}}},
      {"1digit-first", Json::object()},
      {"dotted.name", Json::object()},
  };
  for (const auto& [name, spec] : cases) {
    EXPECT_EQ(create(name, spec).code(), Code::kInvalidArgument) << name << " " << spec;
  }
  EXPECT_EQ(create(std::string(53, 'n'), Json::object()).code(), Code::kInvalidArgument) << "a name that is too long";
  EXPECT_TRUE(create(std::string(52, 'n'), Json::object()).is_ok());
}

// The journal has whole bytes, rounded up: 1.1Gi is 1181116006.4.
TEST_P(CrdContract, ASizeThatIsNoWholeNumberOfBytesDoesNotBlockUpdates) {
  ASSERT_TRUE(create("c", {{"storage", {{"size", "1.1Gi"}}}}).is_ok());
  const Json intent = {{"token", "t"}, {"members", {{{"name", "a"}}}}, {"target", {{"storageSize", "1181116007"}}}};
  ASSERT_TRUE(patch("c", {{"status", {{"intent", intent}}}}, "status").is_ok());
  const Status status = patch("c", {{"status", {{"replicas", 1}}}}, "status");
  EXPECT_TRUE(status.is_ok()) << status.to_string();
  EXPECT_TRUE(patch("c", {{"spec", {{"replicas", 5}}}}).is_ok());
}

TEST_P(CrdContract, AcceptsEachModeOfBootstrap) {
  const std::pair<const char*, Json> modes[] = {
      {"static", {{"mode", "Static"}, {"static", Json::object()}}},
      {"registry", {{"mode", "Discovery"}, {"discovery", {{"endpoints", {"http://a:2379"}}, {"token", "t"}}}}},
      {"embedded", {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}}},
      {"url", {{"mode", "Discovery"}, {"discovery", {{"url", "https://discovery.example.com/0a1b"}}}}},
      {"url-of-keys", {{"mode", "Discovery"}, {"discovery", {{"url", "http://[::1]:2379/v2/keys/discovery/a-b"}}}}},
      {"names", {{"mode", "DNSSRV"}}},
      {"running", {{"mode", "JoinExisting"}, {"joinExisting", {{"endpoints", {"http://a:2379"}}}}}},
      {"domain", {{"mode", "DNSSRV"}, {"dnsSRV", {{"domain", "example.com"}, {"serviceName", "blue"}}}}}};
  for (const auto& [name, mode] : modes) {
    const Status made = create(name, {{"bootstrap", mode}});
    EXPECT_TRUE(made.is_ok()) << name << ": " << made.to_string();
  }
}

TEST_P(CrdContract, WhatMayChange) {
  ASSERT_TRUE(create("c", {{"replicas", 3}, {"storage", {{"size", "1Gi"}}}}).is_ok());
  EXPECT_TRUE(patch("c", {{"spec", {{"replicas", 5}}}}).is_ok());
  const auto resize = [this](const char* size) { return patch("c", {{"spec", {{"storage", {{"size", size}}}}}}); };
  const Json intent = {{"token", "t"}, {"members", {{{"name", "a"}}}}, {"target", {{"storageSize", "1Gi"}}}};
  ASSERT_TRUE(patch("c", {{"status", {{"intent", intent}}}}, "status").is_ok());
  EXPECT_TRUE(resize("1.5Gi").is_ok());
  EXPECT_TRUE(resize("1Gi").is_ok()) << "taken back before all volumes have grown";
  EXPECT_TRUE(resize("500Mi").is_ok());
  EXPECT_TRUE(patch("c", {{"spec", {{"storage", {{"storageClassName", "fast"}}}}}}).is_ok());
  for (const int replicas : {0, 1, 2, 4, 7}) EXPECT_TRUE(patch("c", {{"spec", {{"replicas", replicas}}}}).is_ok());
  EXPECT_EQ(patch("c", {{"spec", {{"replicas", -1}}}}).code(), Code::kInvalidArgument);
}

// The API server itself keeps the record of what was promised: even a broken operator cannot grant
// "new" twice.
TEST_P(CrdContract, TheIntentIsWrittenOnce) {
  ASSERT_TRUE(create("c", Json::object()).is_ok());
  const auto status = [this](Json fields) { return patch("c", {{"status", std::move(fields)}}, "status"); };
  const auto intent = [&](Json a) {
    return status({{"intent", {{"token", "t"}, {"members", {std::move(a), {{"name", "b"}}}}}}});
  };
  const Json named = {{"name", "a"}};
  const Json granted = {{"name", "a"}, {"memberUID", "m1"}, {"volumeUID", "v1"}};
  Json other_volume = granted, heard = granted;
  other_volume["volumeUID"] = "v2";
  heard["memberID"] = "0b";
  ASSERT_TRUE(intent(named).is_ok());
  EXPECT_EQ(status({{"intent", {{"token", "t2"}}}}).code(), Code::kInvalidArgument);
  ASSERT_TRUE(intent(granted).is_ok());
  EXPECT_EQ(intent(other_volume).code(), Code::kInvalidArgument) << "granted twice";
  EXPECT_EQ(intent(named).code(), Code::kInvalidArgument) << "a grant taken back";
  ASSERT_TRUE(intent(heard).is_ok());
  EXPECT_EQ(intent(granted).code(), Code::kInvalidArgument) << "unheard";
  Json started = heard;
  started["started"] = true;
  ASSERT_TRUE(intent(started).is_ok());
  EXPECT_EQ(intent(heard).code(), Code::kInvalidArgument) << "its data forgotten";
  // Members come and go, numbers only grow.
  EXPECT_TRUE(status({{"intent", {{"members", {started}}, {"operations", 2}}}}).is_ok());
  EXPECT_TRUE(status({{"intent", {{"members", {started, {{"name", "d"}, {"joined", true}}}}, {"operations", 3}}}}).is_ok());
  EXPECT_EQ(status({{"intent", {{"operations", 2}}}}).code(), Code::kInvalidArgument);
  EXPECT_EQ(status({{"intent", nullptr}}).code(), Code::kInvalidArgument);
  EXPECT_EQ(patch("c", {{"status", nullptr}}, "status").code(), Code::kInvalidArgument);
  ASSERT_TRUE(status({{"clusterID", "ab"}}).is_ok());
  EXPECT_EQ(status({{"clusterID", "ac"}}).code(), Code::kInvalidArgument);
  EXPECT_EQ(status({{"clusterID", nullptr}}).code(), Code::kInvalidArgument);
  // Only the recovery of a lost quorum makes another cluster.
  Json next = {{"token", "t-4"}, {"members", {{{"name", "e"}}}}, {"operations", 4}};
  EXPECT_EQ(status({{"clusterID", nullptr}, {"intent", next}}).code(), Code::kInvalidArgument);
  next["operation"] = {{"kind", "RecoverQuorum"}, {"member", "e"}, {"survivor", "a"}};
  EXPECT_TRUE(status({{"clusterID", nullptr}, {"intent", next}}).is_ok());
}

TEST_P(CrdContract, TheSpecOfAMemberIsFixed) {
  Json member = {{"apiVersion", crd::kApiVersion},
                 {"kind", crd::kMemberKind},
                 {"metadata", {{"name", "m"}, {"namespace", ns_}}},
                 {"spec", crd::to_json(crd::MemberSpec{"c", "data-m"})}};
  ASSERT_TRUE(api().create(gvr::kMembers, member).is_ok());
  EXPECT_EQ(api().merge_patch(gvr::kMembers, {ns_, "m"}, {{"spec", {{"volumeName", "other"}}}}).code(),
            Code::kInvalidArgument);
  EXPECT_EQ(api()
                .create(gvr::kMembers, {{"apiVersion", crd::kApiVersion},
                                        {"kind", crd::kMemberKind},
                                        {"metadata", {{"name", "n"}, {"namespace", ns_}}},
                                        {"spec", Json::object()}})
                .code(),
            Code::kInvalidArgument);
}

TEST_P(CrdContract, AnOperationIsOneTaskAndFixed) {
  const auto ask = [&](const std::string& name, Json spec) {
    spec["clusterRef"] = {{"name", "c"}};
    return api().create(gvr::kOperations, {{"apiVersion", crd::kApiVersion},
                                           {"kind", crd::kOperationKind},
                                           {"metadata", {{"name", name}, {"namespace", ns_}}},
                                           {"spec", std::move(spec)}});
  };
  const Result<Json> made = ask("a", {{"moveLeader", {{"to", "c-1"}}}});
  ASSERT_TRUE(made.is_ok()) << made.status().to_string();
  EXPECT_EQ(kube::int_at(*made, {"spec", "ttlSecondsAfterFinished"}), 86400);
  EXPECT_TRUE(ask("b", {{"replaceMember", {{"name", "c-1"}}}}).is_ok());
  EXPECT_TRUE(ask("c", {{"recoverQuorum", {{"from", "c-1"}, {"acceptDataLoss", true}}}}).is_ok());
  EXPECT_EQ(ask("d", {{"recoverQuorum", {{"from", "c-1"}}}}).code(), Code::kInvalidArgument);
  EXPECT_EQ(ask("d", {{"recoverQuorum", {{"from", "c-1"}, {"acceptDataLoss", false}}}}).code(), Code::kInvalidArgument);
  EXPECT_EQ(ask("none", Json::object()).code(), Code::kInvalidArgument);
  EXPECT_EQ(ask("both", {{"moveLeader", {{"to", "c-1"}}}, {"replaceMember", {{"name", "c-1"}}}}).code(),
            Code::kInvalidArgument);
  EXPECT_EQ(api().merge_patch(gvr::kOperations, {ns_, "a"}, {{"spec", {{"moveLeader", {{"to", "c-2"}}}}}}).code(),
            Code::kInvalidArgument);
}

INSTANTIATE_TEST_SUITE_P(All, CrdContract, testing::Values("Simulated", "Real"),
                         [](const auto& backend) { return std::string(backend.param); });

}  // namespace
}  // namespace fairlead::apisim
