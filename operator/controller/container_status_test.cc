#include <gtest/gtest.h>

#include "operator/controller/convert.h"
#include "operator/controller/pod_check.h"

namespace fairlead::ops {
namespace {

plan::Pod waiting_pod(const std::string& reason, const kube::Json& terminated = {}, const char* name = "fairlead") {
  kube::Json pod;
  pod["status"]["containerStatuses"] = {{{"name", "mesh"}, {"restartCount", 9}},
                                        {{"name", name},
                                         {"image", "example:typo"},
                                         {"state", {{"waiting", {{"reason", reason}}}}},
                                         {"lastState", {{"terminated", terminated}}}}};
  return pod_to_plan(pod);
}
plan::Pod crashed_with(const std::string& message) {
  return waiting_pod("CrashLoopBackOff", {{"exitCode", 1}, {"message", message}});
}

TEST(ContainerStatus, NamesTheCause) {
  EXPECT_EQ(waiting_pod("ContainerCreating").cause, "");
  EXPECT_EQ(waiting_pod("ContainerCreating").restarts, 0);
  EXPECT_EQ(waiting_pod("ErrImagePull").problem, "ErrImagePull: image example:typo");
  EXPECT_EQ(waiting_pod("CreateContainerConfigError").cause, "ContainerCannotStart");
  EXPECT_EQ(waiting_pod("CrashLoopBackOff", {{"reason", "StartError"}}).cause, "ContainerCannotStart");
  EXPECT_EQ(waiting_pod("CrashLoopBackOff", {{"reason", "OOMKilled"}}).cause, "OOMKilled");
  EXPECT_EQ(waiting_pod("CrashLoopBackOff", {}, "logger").cause, "OtherContainerFailed");
}

TEST(ContainerStatus, TheExitReasonDecidesAndNotTheText) {
  const plan::Pod other = crashed_with(R"({"exitReason": "Error", "msg": "lost its data"})");
  EXPECT_FALSE(other.volume_empty || other.data_lost);
  const plan::Pod damaged = crashed_with(R"({"exitReason": "DataDamaged", "msg": "lost its data"})");
  EXPECT_TRUE(damaged.data_lost && !damaged.volume_empty);
  EXPECT_TRUE(crashed_with(R"({"exitReason": "DataMissing", "msg": "anything"})").volume_empty);
}

TEST(ContainerStatus, TheWholeLineOfAReleasedServerIsRead) {
  const plan::Pod pod = crashed_with(
      std::string(700, 'x') + "manifest is missing and data is there: add it again with an empty data directory\n");
  EXPECT_TRUE(pod.data_lost && !pod.volume_empty);
}

TEST(PodCheck, AQuotaIsCheckedWithoutTheOldPod) {
  const auto pod = kube::Json::parse(R"({"spec": {"containers": [{"resources": {"requests": {"cpu": "500m"}}}]}})");
  const auto fits = [&](const std::string& cpu) {
    return fits_quota_without(
        "exceeded quota: q, requested: pods=1,cpu=" + cpu + ", used: pods=3,cpu=1500m, limited: pods=3,cpu=2", pod);
  };
  EXPECT_TRUE(fits("1"));
  EXPECT_FALSE(fits("1001m"));
  EXPECT_FALSE(fits_quota_without("failed quota: q: must specify cpu", pod));
}

}  // namespace
}  // namespace fairlead::ops
