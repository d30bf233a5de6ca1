// Decisions and conditions that depend on nodes, space, container failures and earlier data.
#include <gtest/gtest.h>

#include <algorithm>

#include "operator/plan/notation.h"
#include "operator/plan/plan.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

class Conditions : public testing::Test {
 protected:
  void given(std::initializer_list<std::string> lines) {
    for (const std::string& line : lines) ASSERT_TRUE(apply_line(line, &o_).is_ok()) << line;
  }
  Decision decide() {
    label_volumes(&o_);
    return plan(o_);
  }
  std::string action() { return decide().action.value_or(Action{}).reason; }
  void write_journal() {
    o_.cluster.journal = std::get<WriteJournal>(decide().action.value_or(Action{}).change).journal;
  }
  std::string condition(const std::string& type) {
    for (const Condition& c : decide().report.conditions)
      if (c.type == type) return std::string(truth_name(c.status)) + "/" + c.reason;
    return "";
  }
  void place(std::vector<Node> nodes) {
    for (size_t i = 0; i < o_.pods.size(); ++i) o_.pods[i].node = nodes[i].name;
    o_.nodes = std::move(nodes);
  }
  void earlier_volume(const std::string& member, const std::string& founder, int voters) {
    given({"volume " + member + " in=" + founder});
    o_.volumes.back().labels.voters = voters;
    o_.cluster.restores_earlier_data = true;
  }

  Observed o_ = formed_observed(3);
};

TEST_F(Conditions, MembersThatDoNotAnswerAfterTheFinalBackupKeepTheirVolumes) {
  o_.cluster.has_store = o_.cluster.terminating = true;
  o_.backup = TaskState{Progress::kDone, "Saved", ""};
  o_.backup_revision = 5;
  for (Endpoint& endpoint : o_.endpoints) {
    endpoint.answered = false;
    endpoint.unknown_since_ms = o_.now_ms;
  }
  EXPECT_EQ(action(), "");
  o_.now_ms += 60'000;
  EXPECT_EQ(action(), "VolumesKept");
}

TEST_F(Conditions, AWriteAfterTheFinalBackupKeepsTheVolumes) {
  o_.cluster.has_store = o_.cluster.terminating = true;
  o_.backup = TaskState{Progress::kDone, "Saved", ""};
  o_.backup_revision = 5;
  for (Endpoint& endpoint : o_.endpoints) endpoint.revision = 5;
  for (Member& member : o_.members) member.terminating = true;
  o_.pods.erase(o_.pods.begin());
  EXPECT_EQ(action(), "VolumeDeleted");
  o_.endpoints.back().revision = 6;
  EXPECT_EQ(action(), "VolumesKept");
  write_journal();
  o_.pods.clear();
  o_.endpoints.clear();
  EXPECT_TRUE(std::get<ReleaseMember>(decide().action.value_or(Action{}).change).keep_volume);
}

TEST_F(Conditions, AdoptedVolumesThatAreBehindTheirBackupsAreReported) {
  o_.cluster.has_store = o_.cluster.journal.store_search.pending = true;
  o_.cluster.journal.founding_uid = "founder";
  o_.replication = {.role = Role::kPrimary, .revision = 2, .ancestry = {{1}}};
  o_.replication.records_ancestry = true;
  Job& job = o_.jobs.emplace_back();
  job.name = child_name(o_.cluster.name, task_name(Task::kList), o_.cluster.uid + "/0/");
  job.task = Task::kList;
  job.state.progress = Progress::kDone;
  job.listed = true;
  Snapshot& backup = job.histories.emplace_back();
  backup.cluster_uid = "founder";
  backup.timeline = 1;
  backup.revision = 7;
  EXPECT_EQ(condition("EarlierData"), "Unknown/CheckingStore");
  const Journal before = o_.cluster.journal;
  write_journal();
  o_.replication.revision = 100;  // Other writes have reused the revisions.
  EXPECT_EQ(condition("EarlierData"), "True/VolumesOutdated");

  backup.cluster_uid = "another";
  backup.timeline = 2;
  o_.cluster.journal = before;
  write_journal();
  EXPECT_EQ(condition("EarlierData"), "True/UnusedData");
}

TEST_F(Conditions, AFullStoreIsNotAvailableAndWarnsBefore) {
  o_.endpoints[1].space_used_percent = 80;
  EXPECT_EQ(condition("SpaceAvailable"), "False/SpaceLow");
  EXPECT_EQ(condition("Ready"), "True/AllMembersHealthy");
  o_.endpoints[2].no_space = true;
  for (const char* type : {"Ready", "Available", "SpaceAvailable", "Reconciling"})
    EXPECT_EQ(condition(type), "False/NoSpace");
  EXPECT_EQ(condition("Stalled"), "True/NoSpace");
}

TEST_F(Conditions, ADemotedClusterIsNotAvailable) {
  o_.replication.role = Role::kStandby;
  EXPECT_EQ(condition("Available"), "True/WriteCommitted");
  o_.replication.role = Role::kDemoted;
  for (const char* type : {"Ready", "Available"}) EXPECT_EQ(condition(type), "False/Demoted");
}

TEST_F(Conditions, MembersWithoutMemoryAreNeitherReplacedNorALostQuorum) {
  given({"pod demo-b cause=OOMKilled restarts=9", "endpoint demo-b silent=900"});
  EXPECT_EQ(action(), "");
  given({"pod demo-c cause=OOMKilled restarts=9", "endpoint demo-c silent=900", "endpoint demo-a id=1", "list failed"});
  for (const char* type : {"Ready", "Available", "QuorumHealthy"}) EXPECT_EQ(condition(type), "False/OOMKilled");
  given({"cluster demo resources=more"});
  write_journal();
  write_journal();
  EXPECT_EQ(action(), "PodCorrected");
}

TEST_F(Conditions, ANewPodThatNeverGetsReadyStallsTheRollout) {
  given({"journal id=7 demo-a:Ma:Va:1 demo-b:Mb:Vb:2:served=v0:updating demo-c:Mc:Vc:3", "pod demo-b age=600",
         "endpoint demo-b silent=600"});
  EXPECT_EQ(condition("Stalled"), "True/RolloutStalled");
}

TEST_F(Conditions, AMemberThatJoinsIsNoVoter) {
  given({"journal id=7 add=demo-d demo-a:Ma:Va:1 demo-b:Mb:Vb:2 demo-c:Mc:Vc:3 demo-d::::joined", "list failed"});
  EXPECT_EQ(decide().report.voters, 3);
}

TEST_F(Conditions, ZonesCountWhereThereAreThree) {
  place({{"n1", "a"}, {"n2", "a"}, {"n3", "b"}, {"n4", "b", true, true}});
  EXPECT_EQ(condition("FaultTolerant"), "True/SpareMembers");
  o_.nodes.push_back({"n5", "c"});
  EXPECT_EQ(condition("FaultTolerant"), "False/SharedZone");
  EXPECT_EQ(action(), "");
  o_.nodes.back().usable = true;
  write_journal();
  EXPECT_EQ(o_.cluster.journal.move.member, "demo-b");
}

TEST_F(Conditions, AFailedMoveWaitsForOtherNodesOrADay) {
  place({{"n1", ""}, {"n1", ""}, {"n2", ""}, {"n3", "", true, true}});
  write_journal();
  o_.cluster.journal.move.member.clear();
  o_.now_ms += 3'600'000;
  EXPECT_EQ(action(), "");
  o_.nodes.push_back({"n4", "", true, true});
  EXPECT_EQ(action(), "Spreading");
  o_.nodes.pop_back();
  o_.now_ms += 86'400'000;
  EXPECT_EQ(action(), "Spreading");
}

TEST_F(Conditions, AVolumeOnADeletedNode) {
  given({"pod demo-b Pending problem=Unschedulable age=400", "endpoint demo-b gone"});
  EXPECT_EQ(condition("Stalled"), "True/Unschedulable");
  o_.volumes[1].backing.deleted_node = "n2";
  EXPECT_EQ(action(), "NodeDeleted");
  given({"formed 1", "pod demo-a Pending problem=Unschedulable", "endpoint demo-a gone", "list none"});
  o_.volumes[0].backing.deleted_node = "n1";
  EXPECT_EQ(condition("Stalled"), "True/NodeDeleted");
}

TEST_F(Conditions, AVolumeThatDoesNotGrowInUseIsReplaced) {
  given({"cluster demo size=6", "volume demo-a size=6", "volume demo-b size=6 capacity=1", "volume demo-c size=6"});
  o_.volumes[1].grow_requested_ms = o_.now_ms;
  EXPECT_EQ(condition("Reconciling"), "True/Pending");
  o_.now_ms += kGrowthTimeoutMs;
  write_journal();
  EXPECT_EQ(action(), "ScaledUp");
  EXPECT_EQ(decide().report.members[1].reason, "VolumeResized");
}

TEST_F(Conditions, MissingProtectionIsReportedAndStallsNothing) {
  o_.cluster.deletion_protection = true;
  o_.volumes[0].backing.name = "pv";
  given({"refused ProtectVolume data-demo-a"});
  EXPECT_EQ(condition("VolumesProtected"), "False/ProtectionMissing");
  EXPECT_EQ(condition("Ready"), "True/AllMembersHealthy");
}

TEST_F(Conditions, AnAbsentImageGoesBackOnlyBeforeAllMembersRunTheNewOne) {
  given({"journal id=7 image=v2 demo-a:Ma:Va:1:served=v1 demo-b:Mb:Vb:2 demo-c:Mc:Vc:3"});
  o_.cluster.journal.previous_image = "v1";
  EXPECT_EQ(implied_image(o_, "default"), "v1");
  o_.cluster.journal.members[0].updating = true;
  EXPECT_EQ(implied_image(o_, "default"), "v2");
}

TEST_F(Conditions, DoubtfulVolumesNeverLeadToAnEmptyCluster) {
  given({"reset", "cluster demo"});
  earlier_volume("demo-w", "A", VolumeLabels::kNoData);
  EXPECT_EQ(action(), "BootstrapPlanned");
  earlier_volume("demo-x", "A", 3);
  EXPECT_EQ(condition("Stalled"), "True/EarlierDataUnusable");
  earlier_volume("demo-y", "A", 3);
  EXPECT_EQ(action(), "Adopted");
  earlier_volume("demo-z", "B", 1);
  EXPECT_EQ(condition("Stalled"), "True/EarlierDataUnusable");
}

TEST_F(Conditions, OrphansAreAdoptedOnlyWithTheirIdentity) {
  given({"cluster demo uid=D", "journal none"});
  for (Member& m : o_.members) m.cluster_uid = "C";
  EXPECT_EQ(condition("Ready"), "False/PredecessorExists");
  for (Member& m : o_.members) m.owner_uid.clear();
  const Observed good = o_;
  EXPECT_EQ(action(), "Adopted");
  for (const char* line : {"volume demo-b of=other in=C", "pod demo-b of=other", "endpoint demo-b id=2 cluster=8"}) {
    o_ = good;
    given({line});
    EXPECT_EQ(condition("Stalled"), "True/AdoptionBlocked") << line;
  }
}

TEST_F(Conditions, AServingPodWithAFailingSidecarIsReplacedOnlyWhileAllMembersServe) {
  for (const std::string name : {"demo-a", "demo-b", "demo-c"})
    given({"pod " + name + " image=v0 cause=OtherContainerFailed"});
  EXPECT_EQ(action(), "PodCorrected");
  given({"pod demo-a terminating"});
  EXPECT_EQ(action(), "");
  given({"pod demo-a", "endpoint demo-a silent=5"});
  EXPECT_EQ(action(), "");
}

TEST_F(Conditions, AFailedPullSelectsTheDefaultImageOnlyDuringTheFirstBootstrap) {
  given({"journal demo-a:Ma:Va", "pod demo-a Pending problem=ErrImagePull"});
  EXPECT_EQ(implied_image(o_, "default"), "default");
  o_.cluster.journal.operations = 1;
  o_.cluster.journal.operation = Operation{OperationKind::kRestore, "demo-a"};
  EXPECT_EQ(implied_image(o_, "default"), "v1");
}

TEST_F(Conditions, OnlyARefusalForTheSuccessorEndsAMove) {
  o_.cluster.journal.move.member = "demo-b";
  const auto fails_after = [&](const char* refused) {
    o_.refusals = {{refused, "forbidden"}};
    return move_has_failed(o_, {"demo-d"});
  };
  EXPECT_FALSE(fails_after("ProtectVolume data-demo-a"));
  EXPECT_FALSE(fails_after("ProtectVolume data-demo-d"));
  EXPECT_TRUE(fails_after("CreateMember demo-d"));
  EXPECT_TRUE(fails_after("CreateVolume data-demo-d"));
  EXPECT_TRUE(fails_after("CreatePod demo-d"));
}

TEST_F(Conditions, SurvivorsAreListedTogetherWithTheCause) {
  given({"pod demo-b cause=OOMKilled", "endpoint demo-b gone", "pod demo-c gone", "endpoint demo-c gone",
         "endpoint demo-a id=1", "list failed"});
  EXPECT_EQ(condition("QuorumHealthy"), "False/OOMKilled");
  const Condition quorum = decide().report.conditions[2];
  EXPECT_NE(quorum.message.find("Surviving members with data: demo-a"), std::string::npos) << quorum.message;
}

TEST_F(Conditions, HistoryThatNothingCompactsIsReported) {
  o_.endpoints[0].history_percent = 49;
  EXPECT_EQ(condition("SpaceAvailable"), "True/EnoughSpace");
  o_.endpoints[0].history_percent = 50;
  EXPECT_EQ(condition("SpaceAvailable"), "False/HistoryNotCompacted");
  o_.cluster.spec.auto_compaction = "Periodic 1h";
  EXPECT_EQ(condition("SpaceAvailable"), "True/EnoughSpace");
}

TEST_F(Conditions, AClusterIsNotReadyUntilItServesTheRequestedTls) {
  o_.cluster.spec.peers = o_.cluster.spec.clients = Transport::kTls;
  EXPECT_EQ(condition("Ready"), "False/ChangingMembers");
}

class Pairs : public Conditions {
 protected:
  Pairs() {
    o_.cluster.source = SourceKind::kCluster;
    o_.replication = {.role = Role::kStandby, .timelines = {1}, .revision = 9, .ancestry = {{1}}};
    o_.source = {.answered = true, .state = o_.replication};
    o_.source.state.role = Role::kPrimary;
  }
  std::string request(RequestKind kind, bool source_isolated = false) {
    Request& q = o_.requests.emplace_back();
    q.name = q.uid = std::to_string(o_.requests.size());
    q.kind = kind;
    q.created_ms = o_.now_ms;
    q.timeline = 1;
    q.source_isolated = source_isolated;
    return report_request(o_, q).reason;
  }
};

TEST_F(Pairs, ACopiedCertificateIsReportedBeforeAndAfterItExpires) {
  const auto with_remaining_days = [&](TimeMs days) {
    constexpr TimeMs kDayMs = 86'400'000;
    o_.now_ms = 1000 * kDayMs;
    o_.source.certificate = {"the client certificate", "", o_.now_ms + (days - 90) * kDayMs, o_.now_ms + days * kDayMs};
    return condition("PairHealthy") + " " + condition("Replicating");
  };
  EXPECT_EQ(with_remaining_days(30), "True/SourceServes True/InSync");
  EXPECT_EQ(with_remaining_days(22), "False/CertificateExpiring True/InSync");
  EXPECT_EQ(with_remaining_days(0), "False/CertificateExpired False/CertificateExpired");
  EXPECT_EQ(request(RequestKind::kSwitchover), "CertificateExpired");
}

TEST_F(Pairs, ASwitchoverThatConfirmsTheIsolationOfEtcdDoesNotQueue) {
  EXPECT_EQ(request(RequestKind::kSwitchover), "JobStarting");
  EXPECT_EQ(request(RequestKind::kSwitchover), "OtherOperation");
  EXPECT_EQ(request(RequestKind::kSwitchover, true), "JobStarting");
  EXPECT_EQ(request(RequestKind::kSwitchover, true), "OtherOperation");
}

TEST_F(Pairs, APromotionDoesNotWaitForAMissingSecret) {
  o_.source = {.missing_secret = "source"};
  o_.replication.lag_ms = 60'000;
  EXPECT_EQ(condition("Replicating"), "False/SourceUnreachable");
  EXPECT_EQ(request(RequestKind::kPromote), "SecretMissing");
  EXPECT_EQ(request(RequestKind::kPromote, true), "JobStarting");
}

TEST_F(Pairs, APrimaryReportsWhatItsStandbyLacks) {
  std::swap(o_.replication, o_.source.state);
  EXPECT_EQ(condition("PairHealthy"), "True/StandbyFollows");
  o_.source.state.lag_ms = 91'000;
  EXPECT_EQ(condition("PairHealthy"), "False/StandbyLagging");
  o_.source.state.timelines = {7};
  EXPECT_EQ(condition("PairHealthy"), "False/NoStandby");
  o_.source.state.role = Role::kPrimary;
  EXPECT_EQ(condition("Ready"), "False/TwoPrimaries");
  o_.source.state.instance = o_.replication.instance = 5;  // The source's address has moved to this cluster.
  EXPECT_EQ(condition("Ready"), "True/AllMembersHealthy");
}

TEST_F(Pairs, ARecoveredClusterServesOnlyIfItsSourceHasNoMore) {
  o_.cluster.journal.gate = Gate::kUntilChecked;
  o_.replication = {.role = Role::kPrimary, .revision = 1000, .ancestry = {{1}, {2, Origin::kQuorumRecovery, 8}}};
  EXPECT_EQ(condition("Stalled"), "True/SourceIsPrimary");
  o_.source.state.role = Role::kStandby;
  EXPECT_EQ(condition("Stalled"), "True/SourceIsStandby");
  o_.replication.ancestry.add({3, Origin::kQuorumRecovery, 1000});
  EXPECT_EQ(condition("Stalled"), "True/SourceIsStandby");
  o_.source.state.revision = 8;
  EXPECT_EQ(action(), "SourceChecked");
}

TEST_F(Pairs, TestDataStaysTestDataAfterAQuorumRecovery) {
  o_.source.state.ancestry = {{1, Origin::kCreated}, {2, Origin::kDrill, 9}, {3, Origin::kQuorumRecovery, 12}};
  EXPECT_EQ(condition("Replicating"), "False/SourceIsDrill");
  EXPECT_EQ(condition("PairHealthy"), "False/NoPrimary");
}

TEST_F(Pairs, TheStandbyOfASourceThatStartedOverIsToldThatItMayHaveTheOnlyCopy) {
  o_.source.state.timelines = {7};
  o_.source.state.ancestry = {{7, Origin::kCreated}};
  const auto advises = [](const Condition& c) {
    return c.reason == "Diverged" && c.message.find("only copy") != c.message.npos;
  };
  EXPECT_TRUE(std::ranges::any_of(decide().report.conditions, advises));
}

TEST_F(Pairs, AClusterWithOnlyV2KeysIsNotMadeAStandby) {
  o_.cluster.journal.gate = Gate::kUntilChecked;
  o_.replication = {.role = Role::kPrimary, .revision = 1, .ancestry = {{5}}, .has_v2_writes = true};
  EXPECT_EQ(condition("Stalled"), "True/SourceIsPrimary");
}

TEST_F(Pairs, WritesThatOnlyTheStoreHasAreReported) {
  o_.cluster.journal.seeded = o_.replication.records_ancestry = true;
  o_.replication.ancestry.add({2, Origin::kForcedPromotion, 3});
  const auto with_backup = [&](uint64_t timeline, int64_t revision) {
    Snapshot& found = o_.cluster.journal.candidates[Candidate::kEarlier];
    found.cluster_uid = "earlier";
    found.timeline = timeline;
    found.revision = revision;
    return condition("EarlierData");
  };
  EXPECT_EQ(with_backup(1, 3), "False/NoEarlierData");
  EXPECT_EQ(with_backup(1, 4), "True/SourceLacksData");
  EXPECT_EQ(with_backup(2, 9), "False/NoEarlierData");
  EXPECT_EQ(with_backup(7, 2), "True/SourceLacksData");
}

TEST_F(Pairs, APromotedFollowerOfAnArchiveReportsThatItsSourceMayStillServe) {
  o_.cluster.source = SourceKind::kArchive;
  o_.replication.role = Role::kPrimary;
  o_.replication.timelines = {1, 2};
  o_.replication.forced = true;
  EXPECT_EQ(condition("Replicating"), "False/SourceNotDemoted");
}

TEST_F(Pairs, AFollowerOfAnArchiveThatIsStuckIsAdvisedToReseed) {
  o_.cluster.source = SourceKind::kArchive;
  o_.replication.lag_ms = kReplicationLagMaxMs + 1;
  EXPECT_EQ(condition("Replicating"), "False/Lagging");
  const auto advises = [](const Condition& c) { return c.message.find("fairlead reseed") != std::string::npos; };
  EXPECT_TRUE(std::ranges::any_of(decide().report.conditions, advises));
}

TEST_F(Pairs, AClusterThatDoesNotFollowIsNotAHealthyStandby) {
  o_.replication.role = Role::kDemoted;
  EXPECT_EQ(condition("PairHealthy"), "False/NoStandby");
}

TEST_F(Conditions, AClusterIsNotReadyUntilItAsksForPasswords) {
  o_.replication.role = Role::kPrimary;
  o_.auth.wanted = o_.auth.answered = true;
  EXPECT_EQ(condition("Ready"), "False/AuthPlanned");
  o_.auth.enabled = true;
  EXPECT_EQ(condition("Ready"), "True/AllMembersHealthy");
}

}  // namespace
}  // namespace fairlead::plan
