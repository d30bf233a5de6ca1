#include "ctl/doctor/top.h"

#include <gtest/gtest.h>

#include "base/join.h"

namespace fairlead::ctl {
namespace {

fairleadpb::TopResponse top_report(double seconds, const std::map<std::string, uint64_t>& reads) {
  fairleadpb::TopResponse report;
  report.set_seconds(seconds);
  for (const auto& [prefix, count] : reads) {
    fairleadpb::HotPrefix& entry = *report.add_prefixes();
    entry.set_prefix(prefix);
    entry.set_reads(count);
  }
  return report;
}

TEST(Top, KeyRatesCoverOnlyTheInterval) {
  KeyRates rates;
  add_key_rates({top_report(12, {{"/idle/", 9000}, {"/busy/", 100}}),
                 top_report(14, {{"/idle/", 9000}, {"/busy/", 300}, {"/new/", 32}})},
                rates);
  EXPECT_EQ(rates.size(), 2U);
  EXPECT_EQ(rates.at({"/busy/", false}).reads, 100);
  EXPECT_EQ(rates.at({"/new/", false}).reads, 16);
}

TEST(Top, KeyRatesSkipTheStepInWhichTheMemberDropsOldCounts) {
  KeyRates rates;
  add_key_rates(
      {top_report(19.5, {{"/a/", 1950}}), top_report(10.5, {{"/a/", 1050}}), top_report(11.5, {{"/a/", 1150}})}, rates);
  EXPECT_EQ(rates.at({"/a/", false}).reads, 100);
}

TEST(Top, APrefixThatWasHiddenByALongerOneIsNotCountedAsNew) {
  KeyRates rates;
  add_key_rates({top_report(11, {{"/a/b/", 900}}), top_report(12, {{"/a/b/", 900}, {"/a/", 1100}})}, rates);
  EXPECT_TRUE(rates.empty());
}

TEST(Top, MemberRowHasIntegerCountsBinarySizesAndNoOldFsyncs) {
  MemberView view;
  view.answers = true;
  view.endpoint = "m";
  view.metrics = Metrics(
      "fairlead_connections 2\netcd_debugging_mvcc_watcher_total 3\nprocess_resident_memory_bytes 2147483648\n"
      "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"1\"} 5\netcd_disk_wal_fsync_duration_seconds_count 5\n");
  EXPECT_EQ(join(top_member_row(view, &view, 2), "|"), "m|follower|0|0%|2 GiB|2|0 B/s|0 B/s|3|0|-");
}

}  // namespace
}  // namespace fairlead::ctl
