#include "server/node/handshake_check.h"

#include <gtest/gtest.h>

namespace fairlead::node {
namespace {

class HandshakeCheck : public testing::Test {
 protected:
  HandshakeCheck() {
    own.from = MemberId(1);
    remote.from = MemberId(2);
    remote.store = StoreId(20);
  }
  HandshakeResult check() const { return check_handshake(own, remote, record); }
  peer::Refusal refusal() const { return check().reply.refusal; }
  static void set_origin(peer::Hello& hello, uint64_t hash, int64_t revision) {
    hello.restored_hash = hash;
    hello.restored_revision = revision;
  }

  peer::Hello own, remote;
  PeerRecord record;
};

TEST_F(HandshakeCheck, AMemberMustKeepItsDataDirectory) {
  record.applied_store = remote.store;
  EXPECT_EQ(refusal(), peer::Refusal::kNone);
  record.logged_store = StoreId(21);
  EXPECT_EQ(refusal(), peer::Refusal::kAmnesia);
}

TEST_F(HandshakeCheck, AFormerEtcdMemberMustNotStartEmpty) {
  record.ran_only_as_etcd = true;
  EXPECT_EQ(refusal(), peer::Refusal::kNone);
  set_origin(remote, 0, 1);
  EXPECT_EQ(refusal(), peer::Refusal::kAmnesia);
  set_origin(remote, 7, 1);  // an empty snapshot
  EXPECT_EQ(refusal(), peer::Refusal::kNone);
}

TEST_F(HandshakeCheck, RestoredMembersNeedTheSameData) {
  set_origin(own, 7, 100);
  set_origin(remote, 7, 100);
  EXPECT_EQ(refusal(), peer::Refusal::kNone);
  set_origin(remote, 9, 100);
  EXPECT_EQ(refusal(), peer::Refusal::kRestore);
  for (const int64_t revision : {0, 1, 99, 100}) {
    set_origin(remote, 0, revision);
    EXPECT_EQ(check().lacks_restored_data, revision == 1 || revision == 99) << revision;
  }
}

TEST_F(HandshakeCheck, OnlyAResponsiveProcessMakesASecondOneStop) {
  record.connected = PeerRecord::OtherProcess::kSilent;
  EXPECT_EQ(refusal(), peer::Refusal::kUnknown);
  record.connected = PeerRecord::OtherProcess::kResponsive;
  EXPECT_EQ(refusal(), peer::Refusal::kOldStart);
}

TEST_F(HandshakeCheck, ARejectedHandshakeChangesNothing) {
  set_origin(own, 7, 100);
  set_origin(remote, 0, 1);
  record.newest_start = 5;
  remote.start_counter = 4;
  const HandshakeResult result = check();
  EXPECT_EQ(result.reply.refusal, peer::Refusal::kOldStart);
  EXPECT_FALSE(result.lacks_restored_data || result.adopts_starts || result.divergence);
}

TEST_F(HandshakeCheck, AMissingStartIsAdoptedUnlessThisMemberHasReplacedThePeersEntries) {
  record.knows_missing_start = true;
  EXPECT_TRUE(check().adopts_starts);
  record.overruled_term = "term 3";
  EXPECT_FALSE(check().adopts_starts);
  EXPECT_EQ(check().divergence, "term 3");
}

}  // namespace
}  // namespace fairlead::node
