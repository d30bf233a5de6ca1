#include "operator/kube/subprocess.h"

#include <gtest/gtest.h>

namespace fairlead::kube {
namespace {

TEST(Subprocess, GetsArgumentsAndEnvironmentButNoInput) {
  EXPECT_EQ(output_of({.command = {"sh", "-c", "cat; echo \"$0,$HOME\"", "a b"}, .env = {{"HOME", "c"}}}).value(),
            "a b,c\n");
}

TEST(Subprocess, FailuresAreToldApart) {
  if (std::getenv("FAIRLEAD_EMULATOR") == nullptr) {  // Under qemu, posix_spawn cannot report a failed exec.
    EXPECT_EQ(output_of({.command = {"./no-such-program"}}).code(), Code::kNotFound);
  }
  EXPECT_EQ(output_of({.command = {"sh", "-c", "exit 3"}}).status().message(), "failed with exit code 3");
  EXPECT_EQ(output_of({.command = {"sh", "-c", "kill $$"}}).status().message(), "killed by signal 15");
}

TEST(Subprocess, OutputAndTimeAreBounded) {
  EXPECT_EQ(output_of({.command = {"head", "-c", "1M", "/dev/zero"}})->size(), kSubprocessOutputBytesMax);
  EXPECT_EQ(output_of({.command = {"yes"}}).code(), Code::kResourceExhausted);
  EXPECT_EQ(output_of({.command = {"sleep", "1000"}, .timeout = std::chrono::milliseconds(20)}).code(),
            Code::kDeadlineExceeded);
}

}  // namespace
}  // namespace fairlead::kube
