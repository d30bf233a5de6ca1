#include "ctl/doctor/etcd_settings.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace fairlead::ctl {
namespace {

using diagnosis::count_findings;
using diagnosis::Level;

TEST(EtcdSettings, EveryRefusedSettingIsReported) {
  const EtcdSettings settings{{"--data-dir", "/d", "--quota-backend-bytes", "-1", "--no-such-flag", "--log-level=loud"},
                              {{"ETCD_ELECTION_TIMEOUT", "soon"}}};
  EXPECT_EQ(count_findings(check_etcd_settings(settings, "m"), Level::kFail), 3U);
}

TEST(EtcdSettings, AMalformedInitialClusterIsReported) {
  EXPECT_EQ(count_findings(check_etcd_settings({{"--initial-cluster=m=127.0.0.1:2380"}, {}}, "m"), Level::kFail), 1U);
}

TEST(EtcdSettings, TheEmulatedV2ApiIsReported) {
  EXPECT_EQ(count_findings(check_etcd_settings({{}, {{"ETCD_EXPERIMENTAL_ENABLE_V2V3", "/v2"}}}, "m"), Level::kFail),
            1U);
}

TEST(EtcdSettings, ASourceAddressThatPeersCheckIsReported) {
  for (const char* flag : {"--peer-client-cert-auth", "--peer-trusted-ca-file=ca.crt"}) {
    const EtcdSettings settings{{"--experimental-set-member-localaddr", flag}, {}};
    EXPECT_EQ(count_findings(check_etcd_settings(settings, "m"), Level::kFail), 1U) << flag;
  }
}

TEST(EtcdSettings, AConfigurationFileOnAnotherMachineIsUnknown) {
  const diagnosis::Findings findings = check_etcd_settings({{"--config-file=/no/such/file"}, {}}, "m");
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_EQ(findings[0].level, Level::kUnknown);
}

TEST(EtcdSettings, AConfigurationFileCountsOnlyForTheMemberThatItNames) {
  const std::string path = testing::TempDir() + "etcd-settings-" + std::to_string(getpid()) + ".yaml";
  std::ofstream(path) << "name: m1\ndata-dir: /d\n";
  EXPECT_EQ(diagnosis::worst(check_etcd_settings({{"--config-file", path}, {}}, "m1")), Level::kOk);
  const diagnosis::Findings other = check_etcd_settings({{"--config-file", path}, {}}, "m2");
  std::filesystem::remove(path);
  ASSERT_EQ(other.size(), 1U);
  EXPECT_EQ(other[0].level, Level::kUnknown);
}

TEST(EtcdSettings, EnvironmentFilesOfBothKindsAreRead) {
  const std::map<std::string, std::string> expected = {{"ETCD_A", "1 2"}, {"ETCD_B", "x=y"}};
  EXPECT_EQ(parse_environment_file("# ETCD_C=3\r\nexport ETCD_A=\"1 2\"\r\nPATH=/bin\nETCD_B='x=y'"), expected);
  using namespace std::string_view_literals;
  EXPECT_EQ(parse_environment_file("ETCD_A=1 2\0ETCD_B=x=y\0"sv), expected);
  for (const char* text : {"Environment=\"ETCD_PROXY=on\"", "- ETCD_PROXY=on", "ETCD_PROXY: on", "- name: ETCD_PROXY",
                           "export ETCD_A=1 ETCD_PROXY=on"})
    EXPECT_EQ(find_skipped_variable(text), "ETCD_PROXY") << text;
  EXPECT_EQ(find_skipped_variable("# ETCD_PROXY=on\nETCD_NAME=ETCD_01\nARGS=$ETCD_DATA_DIR"), "");
}

}  // namespace
}  // namespace fairlead::ctl
