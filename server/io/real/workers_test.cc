#include "server/io/real/workers.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <future>

#include "server/io/real/loop.h"

namespace fairlead::io {
namespace {

TEST(BackgroundWorkers, DoNotBlockOtherJobs) {
  RealLoop loop;
  std::promise<void> foreground_ran;
  const std::shared_future<void> released = foreground_ran.get_future();
  RealWorkers workers(&loop, 1);
  int finished = 0;
  for (int i = 0; i <= kBackgroundThreads; ++i)
    workers.run_background([released] { released.wait(); }, [&] { ++finished; });
  workers.run([] {},
              [&] {
                EXPECT_EQ(finished, 0);
                foreground_ran.set_value();
              });
  while (finished <= kBackgroundThreads) loop.run_turn(kSecond);
}

TEST(BackgroundWorkers, LowerOnlyTheirOwnPriority) {
  RealLoop loop;
  RealWorkers workers(&loop, 1);
  const int normal = getpriority(PRIO_PROCESS, 0);
  workers.run_background(
      [&] {
        EXPECT_EQ(getpriority(PRIO_PROCESS, 0), std::min(19, normal + kBackgroundNice));
        EXPECT_NE(sched_getscheduler(0), SCHED_OTHER);
      },
      [&] { loop.stop(); });
  loop.run();
  workers.run([&] { EXPECT_EQ(getpriority(PRIO_PROCESS, 0), normal); }, [&] { loop.stop(); });
  loop.run();
  EXPECT_EQ(getpriority(PRIO_PROCESS, 0), normal);
}

}  // namespace
}  // namespace fairlead::io
