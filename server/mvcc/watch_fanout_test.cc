#include "server/mvcc/watch_test_util.h"

namespace fairlead::mvcc {
namespace {

using namespace test;

TEST(FanOut, AStepServesABoundedNumberOfWatchersAndStreams) {
  constexpr size_t kWatchers = 10'000;
  for (size_t per_stream : {size_t{1}, kWatchers}) {
    WatchFixture w;
    for (size_t i = 0; i < kWatchers; ++i) {
      if (i % per_stream == 0) w.stream = w.hub.open_stream();
      w.watch("a");
    }
    w.hub.take();
    w.apply(put("a", "1"));
    do {
      w.hub.catch_up(100);
      ASSERT_LE(w.hub.stats().pending_events, 1'400u);
      ASSERT_LE(w.hub.take().size(), 300u);
    } while (w.hub.catching_up());
    EXPECT_EQ(w.hub.stats().events_total, kWatchers);
  }
}

// Three watchers of "a", of which a step serves one.
struct ThreeWatchers : WatchFixture {
  explicit ThreeWatchers(size_t stream_bytes_max = 1 << 20)
      : WatchFixture({}, {.stream_bytes_max = stream_bytes_max,
                          .direct_watchers_max = 2,
                          .fan_out_step = 1,
                          .backlog_revisions_max = 4,
                          .backlog_bytes_max = 1000}) {
    for (int i = 0; i < 3; ++i) watch("a", "", 0, true);
    take_messages();
  }
  std::string step() {
    hub.catch_up(100);
    return take_messages();
  }
  std::string finish() {
    catch_up();
    return take_messages();
  }
};

TEST(FanOut, AFutureStartHoldsAfterASnapshotOfTheSameRevision) {
  ThreeWatchers w;
  w.watch("a", "", 3);
  w.hub.continue_on(&w.store().keyspace);
  w.apply(put("a", "1"));
  w.finish();
  EXPECT_EQ(w.hub.stats().events_total, 3u);
  w.apply(put("a", "2"));
  w.finish();
  EXPECT_EQ(w.hub.stats().events_total, 7u);
}

TEST(FanOut, AVisitServesAllThatTheWatcherLacksAndOtherRangesDoNotWait) {
  ThreeWatchers w;
  w.apply(put("a", "1"));
  EXPECT_EQ(w.step(), "0@2 a=1");
  w.watch("a");
  w.watch("a", "b");
  w.apply(put("a", "2"));
  EXPECT_EQ(w.take_messages(), "3@2 created; 4@2 created; 4@3 a=2");
  EXPECT_EQ(w.finish(), "1@3 a=1 a=2[1]; 2@3 a=1 a=2[1]; 3@3 a=2; 0@3 a=2[1]");
}

TEST(FanOut, CancelAndProgressComeAfterTheEvents) {
  ThreeWatchers w;
  w.apply(put("a", "1"));
  w.hub.cancel(w.stream, 1);
  w.hub.request_progress(w.stream);
  EXPECT_EQ(w.take_messages(), "1@2 a=1; 1@2 canceled; 0@2 a=1; 2@2 a=1; -1@2");
  EXPECT_EQ(w.finish(), "");
}

TEST(FanOut, ACompactionCancelsNoWatcherWhoseStreamWasReady) {
  ThreeWatchers w;
  w.apply(put("a", "1"));
  w.apply(put("a", "2"));
  EXPECT_EQ(w.step(), "0@3 a=1 a=2[1]");
  w.hub.set_ready(w.stream, false);
  w.apply(CompactRequest{3});
  w.store().keyspace.compact_slice(100);
  EXPECT_EQ(w.finish(), "1@3 a=1 a=2[1]; 2@3 a=1 a=2[1]");
  w.apply(put("a", "3"));
  w.apply(put("a", "4"));
  w.apply(CompactRequest{5});
  EXPECT_EQ(w.finish(), "0@0 canceled compacted 5; 1@0 canceled compacted 5; 2@0 canceled compacted 5");
}

TEST(FanOut, AFullStreamTakesOneRevisionForEachWatcher) {
  ThreeWatchers w(1);
  w.apply(put("a", "1"));
  w.apply(put("a", "2"));
  w.hub.set_ready(w.stream, false);
  EXPECT_EQ(w.finish(), "0@3 a=1; 1@3 a=1; 2@3 a=1");
  EXPECT_EQ(w.hub.stats().cursors, 3u);
}

TEST(FanOut, TheBacklogIsBoundedByRevisionsAndByBytes) {
  ThreeWatchers w;
  for (int i = 0; i < 4; ++i) {
    EXPECT_FALSE(w.hub.backlog_full());
    w.apply(put("a", "1"));
  }
  w.apply(put("b", "1"));
  EXPECT_TRUE(w.hub.backlog_full());
  EXPECT_EQ(w.hub.stats().events_total, 0u);
  w.apply(put("a", "1"));
  EXPECT_FALSE(w.hub.backlog_full());
  EXPECT_EQ(w.hub.stats().events_total, 15u);
  w.apply(put("a", std::string(1000, 'x')));
  EXPECT_TRUE(w.hub.backlog_full());
  w.step();
  w.hub.close_stream(w.stream);
  EXPECT_EQ(w.finish(), "");
  EXPECT_FALSE(w.hub.backlog_full());
}

TEST(FanOut, TheBacklogComesBeforeAnEntryThatIsReadFromHistory) {
  ThreeWatchers w;
  for (size_t i = 0; i <= kEventsMax; ++i) w.apply(put("k" + std::to_string(i), "v"));
  w.apply(put("a", "1"));
  ASSERT_TRUE(w.apply(del("a", "z")).events_omitted);
  w.finish();
  EXPECT_EQ(w.hub.stats().events_total, 6u);
}

}  // namespace
}  // namespace fairlead::mvcc
