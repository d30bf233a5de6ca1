#include "server/diagnosis/findings.h"

#include <gtest/gtest.h>

namespace fairlead::diagnosis {
namespace {

constexpr int64_t kNow = 1'800'000'000;
constexpr int64_t kDay = 86400;

MemberView member(uint64_t id, const std::string& page = "") {
  MemberView v;
  v.listed = v.answers = true;
  v.member.set_id(id);
  v.member.set_name("m" + std::to_string(id));
  v.member.add_peerurls("http://10.0.0." + std::to_string(id) + ":2380");
  v.endpoint = "10.0.0." + std::to_string(id) + ":2379";
  v.status.mutable_header()->set_member_id(id);
  v.status.mutable_header()->set_cluster_id(7);
  v.status.set_leader(1);
  v.status.set_version("3.7.1");
  v.status.set_raftterm(3);
  v.status.set_raftappliedindex(20'000);
  v.status.set_dbsize(1000);
  v.status.set_dbsizeinuse(500);
  v.status.set_dbsizequota(10'000);
  v.round_trip_seconds = 0.001;
  v.clock_ahead_seconds = 0;
  v.metrics = Metrics("fairlead_uptime_seconds 5\netcd_debugging_mvcc_current_revision 100\n" + page);
  return v;
}

Survey healthy() {
  Survey s;
  s.have_list = true;
  s.cluster_id = 7;
  s.members = {member(1), member(2), member(3)};
  return s;
}

Findings diagnose_all(const Survey& s, const Survey* earlier = nullptr) {
  Findings out = judge_service(s, Limits());
  for (Finding& f : judge_health(s, earlier, Limits())) out.push_back(std::move(f));
  return out;
}

// "level check member" of all that is not well.
std::vector<std::string> complaints(const Findings& findings) {
  std::vector<std::string> out;
  for (const Finding& f : findings) {
    EXPECT_FALSE(f.text.empty());
    EXPECT_EQ(f.advice.empty(), f.level == Level::kOk) << f.text;
    if (f.level != Level::kOk)
      out.push_back(std::string(level_name(f.level)) + " " + f.check + (f.member.empty() ? "" : " " + f.member));
  }
  return out;
}
using Lines = std::vector<std::string>;

TEST(Findings, AHealthyClusterHasNone) {
  Findings all = diagnose_all(healthy());
  EXPECT_EQ(complaints(all), Lines());
  EXPECT_GE(all.size(), 8u) << "what was looked at is said";
}

TEST(Findings, ASplitClusterFailsWhicheverPartListsTheMembers) {
  Survey s = healthy();
  s.members[1].status.set_leader(2);
  EXPECT_EQ(complaints(judge_service(s, Limits())), Lines{"fail leader"});
  s.strangers = {s.members[0]};
  s.members = {s.members[1]};
  EXPECT_EQ(complaints(judge_service(s, Limits())), Lines{"fail leader 10.0.0.1:2379"});
}

TEST(Findings, WhoDoesNotAnswer) {
  Survey s = healthy();
  s.members[1].answers = false;
  s.members[1].error = "connection refused";
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail members m2", "warn quorum"}));
  s.members[2].answers = false;
  s.list_may_be_old = true;
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail members m2", "fail members m3", "fail quorum"}));
  s.members[0].answers = false;
  EXPECT_EQ(complaints(diagnose_all(s)),
            (Lines{"fail members m1", "fail members m2", "fail members m3", "fail quorum"}));
}

// Behind a load balancer or outside of Kubernetes.
TEST(Findings, MembersThatOnlyTheOthersReach) {
  Survey s = healthy();
  for (size_t i : {1, 2}) {
    s.members[i].answers = false;
    s.members[i].error = "no answer in time";
  }
  s.list_may_be_old = false;
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn members m2", "warn members m3", "warn quorum"}));
}

TEST(Findings, DamagedFilesAreNamed) {
  Survey s = healthy();
  s.members[1].status.add_errors("damaged data: seg-0000000000000007 at offset 4160: damaged block");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail damage m2"}));
  s.members[1].status.set_errors(0, "memberID:2  alarm:NOSPACE");
  EXPECT_EQ(complaints(diagnose_all(s)), Lines()) << "alarms have a rule of their own";
}

TEST(Findings, MembersThatWereForgotten) {
  Survey s = healthy();
  s.members.push_back(member(4));
  s.members[3].answers = false;
  s.members[3].member.clear_name();
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn members 4", "warn quorum", "warn size"}))
      << "unstarted, and four votes";
  s.members[3] = member(4);
  s.members[3].member.set_islearner(true);
  s.members[3].status.set_islearner(true);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn learners m4"}));
  s.members.resize(1);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn size"}));
}

TEST(Findings, LeaderReadsLagAndAnotherCluster) {
  Survey s = healthy();
  for (MemberView& v : s.members) v.status.set_leader(0);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail leader m1", "fail leader m2", "fail leader m3"}));
  s = healthy();
  s.members[2].status.set_leader(2);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn leader"}));
  s = healthy();
  s.members[2].read_error = "etcdserver: request timed out";
  s.members[1].status.set_raftappliedindex(14'999);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail reads m3", "fail lag m2"}));
  s = healthy();
  MemberView other = member(9);
  other.status.mutable_header()->set_cluster_id(8);
  s.strangers.push_back(other);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail cluster-id 10.0.0.9:2379"}));
}

TEST(Findings, AnAlarmListThatTimesOutMeansThatWritesDoNotCommit) {
  Survey s = healthy();
  s.alarms_error = "timed out";
  EXPECT_EQ(worst(diagnose_all(s)), Level::kFail);
}

TEST(Findings, AlarmsAndQuota) {
  Survey s = healthy();
  pb::AlarmMember alarm;
  alarm.set_memberid(2);
  alarm.set_alarm(pb::NOSPACE);
  s.alarms = {alarm};
  s.members[1].status.set_dbsizeinuse(9900);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail alarms m2", "fail quota m2"}));
  s.alarms.clear();
  s.members[1].status.set_dbsizeinuse(8500);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn quota m2"}));
  s.members[1].status.set_dbsizeinuse(500);
  s.members[1].status.set_dbsize(9900);
  EXPECT_EQ(complaints(diagnose_all(s)), Lines()) << "files with dead records in them are not the quota's";
  s.members[1].metrics = Metrics("");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail quota m2"})) << "but an etcd's file is";
  alarm.set_alarm(pb::CORRUPT);
  s = healthy();
  s.alarms = {alarm};
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail alarms m2"}));
}

TEST(Findings, DifferentRevisionsAfterTheSameEntry) {
  Survey s = healthy();
  s.members[2].status.mutable_header()->set_revision(7);
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail revisions m3"}));
  s.members[2].status.set_raftappliedindex(20'007);
  EXPECT_EQ(complaints(diagnose_all(s)), Lines()) << "a member that has applied more entries";
}

TEST(Findings, ClocksThatAreSurelyApart) {
  Survey s = healthy();
  s.members[1].clock_ahead_seconds = 0.9;
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn clock m2"}));
  s.members[1].clock_ahead_seconds = -60;
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail clock m1"})) << "the one ahead is named";
  s.members[1].clock_ahead_seconds = 0.9;
  s.members[1].clock_error_seconds = 0.5;
  EXPECT_EQ(complaints(diagnose_all(s)), Lines()) << "it may be the measurement";
}

std::string log_writes(int fast, int slow) {
  std::string name = "etcd_disk_wal_fsync_duration_seconds";
  return name + "_bucket{le=\"0.008\"} " + std::to_string(fast) + "\n" + name + "_bucket{le=\"0.256\"} " +
         std::to_string(fast + slow) + "\n" + name + "_bucket{le=\"+Inf\"} " + std::to_string(fast + slow) + "\n" +
         name + "_sum 1\n" + name + "_count " + std::to_string(fast + slow) + "\n";
}

TEST(Findings, ASlowDiskNowOrEver) {
  Survey s = healthy(), before = healthy();
  s.members[0] = member(1, log_writes(900, 100));
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn disk m1"}));
  before.members[0] = member(1, log_writes(700, 100));
  EXPECT_EQ(complaints(diagnose_all(s, &before)), Lines()) << "it was slow, and is no more";
  before.members[0] = member(1, log_writes(900, 50));
  EXPECT_EQ(complaints(diagnose_all(s, &before)), (Lines{"warn disk m1"}));
  s.members[0] = member(1, log_writes(0, 5));
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"unknown disk m1"})) << "five writes say nothing";
}

TEST(Findings, TheMemoryForDataWarnsAt80Percent) {
  Survey s = healthy();
  const std::string used = "fairlead_data_memory_limit_bytes 100\nfairlead_data_memory_bytes ";
  s.members = {member(1, used + "79\n"), member(2, used + "80\n"), member(3, used + "100\n")};
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn memory m2", "fail memory m3"}));
}

TEST(Findings, WhatMetricsSayOfAMachine) {
  Survey s = healthy();
  s.members[0] = member(1,
                        "process_open_fds 900\nprocess_max_fds 1000\nprocess_resident_memory_bytes "
                        "97\nfairlead_memory_limit_bytes 100\n");
  s.members[1] = member(2,
                        "fairlead_disk_free_bytes 1000\netcd_network_active_peers{Local=\"2\",Remote=\"1\"} 0\n"
                        "etcd_network_active_peers{Local=\"2\",Remote=\"3\"} 1\n");
  s.members[2].round_trip_seconds = 0.2;
  EXPECT_EQ(complaints(diagnose_all(s)),
            (Lines{"warn free-disk m2", "warn files m1", "fail memory m1", "fail peers m2", "warn network m3"}));
}

TEST(Findings, RoundTripsBetweenMembers) {
  Survey s = healthy();
  std::string name = "etcd_network_peer_round_trip_time_seconds";
  s.members[0] = member(1, name + "_bucket{To=\"3\",le=\"0.1\"} 2\n" + name + "_bucket{To=\"3\",le=\"0.4\"} 30\n" +
                               name + "_bucket{To=\"3\",le=\"+Inf\"} 30\n" + name + "_sum{To=\"3\"} 6\n" + name +
                               "_count{To=\"3\"} 30\n");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn peers m1"}));
}

TEST(Findings, HistoryAndVersions) {
  Survey s = healthy();
  s.members[0] = member(1, "etcd_debugging_mvcc_keys_total 10\n");
  s.members[0].metrics = Metrics(
      "fairlead_uptime_seconds 5\netcd_debugging_mvcc_current_revision 50000\netcd_debugging_mvcc_keys_total 10\n");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn compaction"}));
  s.members[0].metrics = Metrics(
      "fairlead_uptime_seconds 5\netcd_debugging_mvcc_current_revision 50000\n"
      "etcd_debugging_mvcc_compact_revision 49000\netcd_debugging_mvcc_keys_total 10\n");
  EXPECT_EQ(complaints(diagnose_all(s)), Lines());
  s.members[1].status.set_version("3.6.0");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn version"}));
  s.members[2].status.set_version("3.5.9");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"fail version"}));
}

TEST(Findings, ThePrimaryMissesItsArchiver) {
  const auto after = [](int64_t silence) {
    Survey s = healthy();
    s.members[0] = member(1,
                          "fairlead_replication_info{role=\"primary\",timeline=\"a\"} 1\n"
                          "fairlead_replication_reader_last_seen_timestamp_seconds{reader=\"archive prod\"} 1000\n"
                          "fairlead_unix_time_seconds " +
                              std::to_string(1000 + silence) + "\n");
    return complaints(diagnose_all(s));
  };
  EXPECT_EQ(after(30), Lines{});
  EXPECT_EQ(after(90), Lines{"warn replication"});
  EXPECT_EQ(after(8 * kDay), Lines{});
}

TEST(Findings, Certificates) {
  Certificate good{"CN=m1", kNow - kDay, kNow + 365 * kDay, false};
  Certificate soon = good, ended = good, later = good;
  soon.not_after = kNow + 5 * kDay;
  ended.not_after = kNow - 2 * kDay;
  later.not_before = kNow + kDay;
  auto of = [&](const Certificate& c, const std::string& verify = "", const std::string& error = "") {
    return complaints(judge_certificates({{"m1", "https://m1:2379", {c}, verify, error}}, Limits(), kNow));
  };
  EXPECT_EQ(of(good), Lines());
  EXPECT_EQ(of(soon), (Lines{"warn certificates m1"}));
  EXPECT_EQ(of(ended, "certificate has expired"), (Lines{"fail certificates m1"})) << "said once";
  EXPECT_EQ(of(later), (Lines{"fail certificates m1"}));
  EXPECT_EQ(of(good, "it is not for m2"), (Lines{"fail certificates m1"}));
  EXPECT_EQ(of(good, "", "no such file"), (Lines{"fail certificates m1"}));
  EXPECT_TRUE(judge_certificates({}, Limits(), kNow).empty());
}

TEST(Findings, TheDiskHere) {
  EXPECT_EQ(judge_disk({"/d", "", std::vector<double>(256, 0.001)}, Limits()).level, Level::kOk);
  EXPECT_EQ(judge_disk({"/d", "", std::vector<double>(256, 0.2)}, Limits()).level, Level::kWarn);
  EXPECT_EQ(judge_disk({"/d", "", std::vector<double>(256, 0.9)}, Limits()).level, Level::kFail);
  EXPECT_EQ(judge_disk({"/d", "Permission denied", {}}, Limits()).level, Level::kFail);
}

TEST(Metrics, ReadsPagesAndQuantiles) {
  Metrics m(
      "# HELP x y\n# TYPE x counter\nx 3\ny{a=\"1\",b=\"q\\\"\\\\\\n,}\"} 4\ny{a=\"2\"} 5 1234567\nbroken{ 1\nz "
      "+Inf\n");
  EXPECT_EQ(m.value("x"), 3);
  EXPECT_EQ(m.value("y"), 9);
  EXPECT_EQ(m.value("y", {{"b", "q\"\\\n,}"}}), 4);
  EXPECT_FALSE(m.has("broken"));
  Metrics::Histogram h = Metrics(log_writes(90, 10)).histogram("etcd_disk_wal_fsync_duration_seconds");
  EXPECT_EQ(h.count, 100);
  EXPECT_NEAR(h.quantile(0.45), 0.004, 1e-9);
  EXPECT_NEAR(h.quantile(0.95), 0.132, 1e-9);
  EXPECT_EQ(Metrics::Histogram().quantile(0.5), 0);
  Metrics::Histogram earlier = Metrics(log_writes(90, 0)).histogram("etcd_disk_wal_fsync_duration_seconds");
  EXPECT_EQ(h.since(earlier).count, 10);
  EXPECT_GT(h.since(earlier).quantile(0.01), 0.008);
  EXPECT_EQ(earlier.since(h).count, 90) << "a server that began anew";
}

TEST(Findings, SummaryHasCorrectPlurals) {
  Findings all(8);
  all[0].level = Level::kWarn;
  EXPECT_EQ(findings_summary(all), "0 errors, 1 warning, 7 OK");
  all[1].level = Level::kWarn;
  all[2].level = Level::kFail;
  all[3].level = Level::kUnknown;
  EXPECT_EQ(findings_summary(all), "1 error, 2 warnings, 4 OK, 1 unknown");
}

TEST(Findings, TextsUseBinaryUnitsAndCorrectPlurals) {
  Survey s = healthy();
  s.members[0] = member(1, "etcd_debugging_mvcc_keys_total 1\n" + log_writes(1, 0));
  s.members[0].status.set_dbsizequota(int64_t{2} << 30);
  s.members[0].status.set_dbsizeinuse(512 << 20);
  std::map<std::string, std::string> texts;
  for (const Finding& f : diagnose_all(s)) texts[f.check] = f.text;
  EXPECT_EQ(texts["quota"], "512 MiB of the 2 GiB quota used (25%)");
  EXPECT_EQ(texts["size"], "3 voting members tolerate 1 failure");
  EXPECT_EQ(texts["disk"], "too few samples: only 1 WAL fsync measured");
  EXPECT_EQ(texts["compaction"], "history holds 100 revisions for 1 key and was never compacted");
}

TEST(Findings, AMemberIsHealthyOnlyIfItsReadsAndWritesWork) {
  Survey s = healthy();
  EXPECT_EQ(s.members[0].health(), "ok");
  s.members[1].status.add_errors("writes are stalled");
  EXPECT_EQ(s.members[1].health(), "failing");
  s.members[2].read_error = "the user's rate limit is exceeded";
  s.members[2].read_throttled = true;
  EXPECT_EQ(s.members[2].health(), "unknown");
  EXPECT_EQ(complaints(diagnose_all(s)), (Lines{"warn reads m3", "fail writes m2"}));
}

}  // namespace
}  // namespace fairlead::diagnosis
