// Tests TLS status reporting and the handling of user-provided certificates.
#include <gtest/gtest.h>

#include "base/text.h"
#include "operator/pki/pki.h"
#include "operator/sim/world_for_test.h"

namespace fairlead::apisim {
namespace {

constexpr int64_t kDayMs = 86'400'000;

struct Given {
  explicit Given(TestWorld& world) : w(world), authority(make()) {}

  x509::KeyPair make() const { return *pki::make_ca({"example", {}, 1000 * kDayMs}, w.server.time_ms()); }
  x509::KeyPair issue(std::vector<std::string> names, const std::string& common_name = "") const {
    return *pki::issue(authority, {common_name, std::move(names), 90 * kDayMs}, w.server.time_ms());
  }
  void put(const x509::KeyPair& pair, const std::string& authorities) {
    const Json secret = {
        {"apiVersion", "v1"},
        {"kind", "Secret"},
        {"metadata", {{"name", "web"}, {"namespace", "ns"}}},
        {"data",
         {{"ca.crt", base64(authorities)}, {"tls.crt", base64(pair.certificate)}, {"tls.key", base64(pair.key)}}}};
    const bool there = w.server.find(kube::gvr::kSecrets, {"ns", "web"}) != nullptr;
    w.user(there ? kube::Verb::kMergePatch : kube::Verb::kCreate, kube::gvr::kSecrets, secret, {"ns", "web"});
  }
  std::string shown() const {
    const auto secret = w.server.find(kube::gvr::kSecrets, {"ns", "demo-members"});
    return decode_base64(kube::string_at(*secret, {"data", "tls.crt"})).value_or("");
  }

  TestWorld& w;
  x509::KeyPair authority;
};

const std::vector<std::string> kNames = {"*.demo-peer.ns.svc", "demo-client.ns.svc"};

Json tls(const char* mode) {
  Json spec = {{"replicas", 3}, {"tls", {{"mode", mode}, {"overlap", "20s"}}}};
  if (std::string_view(mode) == "Secret") spec["tls"]["secretName"] = "web";
  return spec;
}

void create_root_secret(TestWorld& w) {
  w.user(kube::Verb::kCreate, kube::gvr::kSecrets,
         {{"apiVersion", "v1"},
          {"kind", "Secret"},
          {"metadata", {{"name", "root"}, {"namespace", "ns"}}},
          {"data", {{"password", base64("secret")}}}},
         {"ns", "root"});
}

TEST(Tls, ANewClusterRequiresALoginBeforeItHasAServiceAndWithoutItsLastMember) {
  Json spec = tls("Auto");
  spec["auth"]["rootSecretName"] = "root";
  TestWorld w(spec);
  create_root_secret(w);
  w.after_reconcile = [&] {
    if (w.count(kube::gvr::kPods) == 3) {
      EXPECT_TRUE(w.kubelet.fail_pod({"ns", w.member(2)}).is_ok());
    }
  };
  const auto has_service = [&] { return w.server.find(kube::gvr::kServices, {"ns", "demo-client"}) != nullptr; };
  for (int round = 0; round < 200 && !has_service(); ++round) w.round();
  EXPECT_TRUE(has_service());
  EXPECT_EQ(w.ready_pods(), 2);
  EXPECT_TRUE(w.members.auth_enabled());
}

TEST(Tls, ANewClusterHasNoServiceIfItsRootPasswordDisappears) {
  Json spec = tls("Auto");
  spec["auth"]["rootSecretName"] = "root";
  TestWorld w(spec);
  create_root_secret(w);
  for (int round = 0; round < 200 && w.count(kube::gvr::kPods) < 3; ++round) w.round();
  w.user(kube::Verb::kDelete, kube::gvr::kSecrets, {}, {"ns", "root"});
  w.drive_rounds(30);
  EXPECT_EQ(w.ready_pods(), 3);
  EXPECT_FALSE(w.members.auth_enabled());
  EXPECT_EQ(w.server.find(kube::gvr::kServices, {"ns", "demo-client"}), nullptr);
}

TEST(Tls, AStuckRollingUpdateDoesNotDelayAuthentication) {
  TestWorld w(tls("Auto"));
  ASSERT_TRUE(w.drive());
  create_root_secret(w);
  w.kubelet.set_ready_policy(
      [&](const Json& pod) { return pod.dump().find("broken:1") == std::string::npos && w.members.is_ready(pod); });
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters,
         {{"spec", {{"image", "broken:1"}, {"auth", {{"rootSecretName", "root"}}}}}});
  w.drive_rounds(50);
  EXPECT_EQ(w.ready_pods(), 2);
  EXPECT_TRUE(w.members.auth_enabled());
}

TEST(Tls, ANewClusterWaitsForItsRootPassword) {
  Json spec = tls("Auto");
  spec["auth"]["rootSecretName"] = "root";
  TestWorld w(spec);
  EXPECT_TRUE(w.drive());
  EXPECT_EQ(w.count(kube::gvr::kPods), 0u);
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/RootSecretUnusable");
  create_root_secret(w);
  EXPECT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
}

TEST(Tls, AGivenCertificateIsCheckedBeforeAnythingStarts) {
  TestWorld w(tls("Secret"));
  Given given(w);
  const auto stalled = [&] {
    EXPECT_TRUE(w.drive());
    EXPECT_EQ(w.count(kube::gvr::kPods), 0u);
    EXPECT_EQ(w.status_and_reason("Stalled"), "True/CertificateUnusable");
    return kube::string_at(w.condition("Stalled"), {"message"});
  };
  EXPECT_EQ(stalled(), "Secret web not found. Runbook: docs/kubernetes/conditions.md");
  given.put(given.issue({"demo.example.com"}), given.authority.certificate);
  EXPECT_EQ(stalled(),
            "Secret web: the certificate is not valid for *.demo-peer.ns.svc. Runbook: docs/kubernetes/conditions.md");
  given.put(given.issue(kNames), given.make().certificate);
  EXPECT_NE(stalled().find("Secret web: certificate verification failed"), std::string::npos);
  const x509::KeyPair right = given.issue(kNames);
  given.put({right.certificate, given.authority.key}, given.authority.certificate);
  EXPECT_EQ(stalled(),
            "Secret web: the private key does not match the certificate. Runbook: docs/kubernetes/conditions.md");
  given.put(right, given.authority.certificate);
  EXPECT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(given.shown(), right.certificate);
}

TEST(Tls, ACertificateFromANewCaIsUsedOnceTheCaIsTrusted) {
  TestWorld w(tls("Secret"));
  Given given(w);
  const x509::KeyPair first = given.issue(kNames);
  given.put(first, given.authority.certificate);
  ASSERT_TRUE(w.drive());
  given.authority = given.make();
  const x509::KeyPair second = given.issue(kNames);
  given.put(second, given.authority.certificate);
  w.restart();
  w.drive_rounds(3);
  EXPECT_EQ(given.shown(), first.certificate) << "not yet";
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(given.shown(), second.certificate);
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  // An invalid certificate is not passed to the members.
  given.put({second.certificate, first.key}, given.authority.certificate);
  w.restart();
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(given.shown(), second.certificate);
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/CertificateUnusable");
  EXPECT_EQ(w.ready_pods(), 3);
}

TEST(Tls, AForeignSecretIsNotAdopted) {
  TestWorld w(Json::object({{"replicas", 3}}));
  ASSERT_TRUE(w.drive());
  w.user(kube::Verb::kCreate, kube::gvr::kSecrets,
         {{"apiVersion", "v1"}, {"kind", "Secret"}, {"metadata", {{"name", "demo-client"}, {"namespace", "ns"}}}},
         {"ns", "demo-client"});
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"tls", {{"mode", "Auto"}}}}}});
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/SecretForeign");
  EXPECT_EQ(w.ready_pods(), 3) << "the members must keep serving HTTP";
}

TEST(Tls, CertificatesAreRenewedAndPodsStay) {
  TestWorld w(tls("Auto"));
  ASSERT_TRUE(w.drive());
  const Given given(w);
  const std::string first = given.shown();
  const std::string pod = kube::uid_of(*w.server.find(kube::gvr::kPods, {"ns", w.member(0)}));
  w.server.advance_ms(61 * kDayMs);  // of 90
  ASSERT_TRUE(w.drive());
  EXPECT_NE(given.shown(), first);
  EXPECT_EQ(kube::uid_of(*w.server.find(kube::gvr::kPods, {"ns", w.member(0)})), pod);
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
}

// An older operator drops unknown fields when it writes the status.
TEST(Tls, AnOperatorFromBeforeTlsDoesNoLastingHarm) {
  TestWorld w(tls("Auto"));
  ASSERT_TRUE(w.drive());
  const std::string pod = kube::uid_of(*w.server.find(kube::gvr::kPods, {"ns", w.member(0)}));
  Json cluster = *w.server.find(ops::gvr::kClusters, kKey);
  cluster["status"]["intent"].erase("secrets");
  cluster["status"]["intent"]["target"].erase("protocols");
  kube::Request request;
  request.verb = kube::Verb::kReplace;
  request.gvr = ops::gvr::kClusters;
  request.key = kKey;
  request.subresource = "status";
  request.body = cluster;
  ASSERT_TRUE(w.server.call(request, "older").is_ok());
  w.restart();
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
  EXPECT_EQ(kube::uid_of(*w.server.find(kube::gvr::kPods, {"ns", w.member(0)})), pod);
  const auto after = w.server.find(ops::gvr::kClusters, kKey);
  EXPECT_EQ(kube::string_at(*after, {"status", "intent", "target", "protocols", "peers"}), "HTTPS");
}

TEST(Tls, ItCanBeTakenBackAtAnyMoment) {
  const int step = std::getenv("FAIRLEAD_FULL_MATRIX") != nullptr ? 1 : 14;
  for (int rounds = 2; rounds <= 72 && !HasFailure(); rounds += step) {
    for (const char* first : {"Off", "Auto"}) {
      TestWorld w(tls(first));
      ASSERT_TRUE(w.drive());
      const auto set = [&w](const char* mode) {
        w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"tls", {{"mode", mode}}}}}});
      };
      set(std::string_view(first) == "Off" ? "Auto" : "Off");
      w.drive_rounds(rounds);
      set(first);
      EXPECT_TRUE(w.drive());
      EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy")
          << rounds << " rounds on the way from " << first;
      const auto cluster = w.server.find(ops::gvr::kClusters, kKey);
      EXPECT_EQ(kube::string_at(*cluster, {"status", "intent", "target", "protocols", "peers"}),
                std::string_view(first) == "Off" ? "" : "HTTPS")
          << rounds << " rounds on the way from " << first;
    }
  }
}

TEST(Tls, MembersOfASleepingClusterGetNewCertificates) {
  TestWorld w(tls("Auto"));
  ASSERT_TRUE(w.drive());
  w.scale(0);
  ASSERT_TRUE(w.drive());
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"tls", nullptr}}}});
  ASSERT_TRUE(w.drive());
  w.server.advance_ms(100 * kDayMs);  // they are valid for 90
  w.scale(3);
  ASSERT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Ready"), "True/AllMembersHealthy");
}

TEST(Tls, CertificatesOfAPausedClusterAreRenewed) {
  TestWorld w(tls("Auto"));
  ASSERT_TRUE(w.drive());
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"paused", true}}}});
  const Given given(w);
  const std::string first = given.shown();
  w.server.advance_ms(61 * kDayMs);
  ASSERT_TRUE(w.drive());
  EXPECT_NE(given.shown(), first);
}

// With outdated RBAC roles or without cert-manager, the operator continues its other work.
TEST(Tls, ARejectedCertificateBlocksNothingElse) {
  TestWorld w(Json::object({{"replicas", 3}}));
  ASSERT_TRUE(w.drive());
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters,
         {{"spec", {{"tls", {{"mode", "CertManager"}, {"issuerRef", {{"name", "ca"}}}}}}}});
  w.drive_rounds(5);
  w.user(kube::Verb::kDelete, kube::gvr::kPods, {}, {"ns", w.member(0)});
  w.drive_rounds(20);
  EXPECT_EQ(w.ready_pods(), 3);
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/ActionRefused");
}

TEST(Tls, RotationRequiresAGeneratedCa) {
  TestWorld w(Json::object({{"replicas", 1}}));
  ASSERT_TRUE(w.drive());
  w.user(kube::Verb::kCreate, ops::gvr::kOperations,
         {{"apiVersion", "fairlead.io/v1alpha1"},
          {"kind", "FairleadOperation"},
          {"metadata", {{"name", "task"}, {"namespace", "ns"}}},
          {"spec", {{"clusterRef", {{"name", "demo"}}}, {"rotateCertificates", Json::object()}}}},
         {"ns", "task"});
  ASSERT_TRUE(w.drive());
  EXPECT_NE(w.end_state().find("operation=Failed/NoOwnAuthority"), std::string::npos) << w.end_state();
}

}  // namespace
}  // namespace fairlead::apisim
