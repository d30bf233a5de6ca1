#include <gtest/gtest.h>
#include <zstd.h>

#include "bench/kubernetes/kubernetes_objects.h"
#include "bench/kubernetes/kubernetes_workload.h"
#include "proto/rpc.pb.h"

namespace fairlead::bench {
namespace {

etcdserverpb::TxnRequest encoded_txn(TxnEncoder& encoder, const GuardedWrite& write) {
  std::string message;
  for (const Bytes& part : encoder.encode(write)) message += part.view();
  etcdserverpb::TxnRequest txn;
  EXPECT_TRUE(txn.ParseFromString(message));
  EXPECT_EQ(txn.SerializeAsString(), message);
  return txn;
}

TEST(KubernetesWorkload, MatchesTheDocumentedPeaks) {
  const double rows[][3] = {{500, 170, 370}, {5'000, 1'700, 3'700}, {100'000, 16'300, 83'000}, {1e6, 115'000, 550'000}};
  for (const auto& row : rows) {
    const Workload workload = Workload::for_nodes(static_cast<uint64_t>(row[0]));
    EXPECT_NEAR(workload.writes(1) / row[1], 1, 0.02);
    EXPECT_NEAR(workload.watch_events(1) / row[2], 1, 0.02);
  }
}

TEST(KubernetesWorkload, InterpolatesStoredObjects) {
  EXPECT_EQ(Workload::for_nodes(500).resources[kPods].objects, 15'000u);
  EXPECT_EQ(Workload::for_nodes(500).resources[kPods].bytes, 10'000u);
  EXPECT_EQ(Workload::for_nodes(52'500).resources[kPods].objects, 525'000u);
  EXPECT_EQ(Workload::for_nodes(52'500).resources[kEvents].objects, 900'000u);
  EXPECT_EQ(Workload::for_nodes(550'000).resources[kPods].bytes, 7'000u);
}

TEST(KubernetesWorkload, BurstsTakeAFifthOfEachCycle) {
  const Arrivals bursts{.rate = 100, .cycle = 20};
  EXPECT_NEAR(bursts.time_of(0), 8, 0.01);
  EXPECT_NEAR(bursts.time_of(399), 12, 0.01);
  EXPECT_NEAR(bursts.time_of(400), 28, 0.01);
  EXPECT_NEAR((Arrivals{.rate = 100, .start = -1}.time_of(400)), 3, 0.01);
}

TEST(KubernetesWorkload, OnePercentMayBeLate) {
  LatencyLimit limit(50);
  limit.ignore_scheduled_before(1);
  limit.add(0, 900'000'000);
  limit.add(1, 49'000'000);
  limit.add(1, 51'000'000);
  EXPECT_FALSE(limit.missed(100));
  EXPECT_TRUE(limit.missed(99));
  EXPECT_NEAR(limit.quantile_ms(1), 51, 0.01);
}

TEST(KubernetesWorkload, FindsGapsInAWatch) {
  EXPECT_EQ(first_missing({2, 5, 7, 9}, {5, 6, 7}, 2, 8), 0);
  EXPECT_EQ(first_missing({2, 5, 7, 9}, {5, 9}, 2, 9), 7);
  EXPECT_EQ(first_missing({2, 5, 7, 9}, {5, 7}, 2, 9), 9);  // A progress notification overtook the event.
}

TEST(KubernetesObjects, EncodesTxns) {
  TxnEncoder encoder(1);
  const std::string key = object_key(kEvents, 42);
  EXPECT_EQ(object_id(key), 42u);
  const auto create =
      encoded_txn(encoder, {.key = key, .value_bytes = 700, .lease = 300, .scheduled = 77, .get_on_failure = false});
  EXPECT_EQ(create.compare(0).target(), etcdserverpb::Compare::MOD);
  EXPECT_EQ(create.compare(0).key(), key);
  EXPECT_EQ(create.failure_size(), 0);
  const auto& put = create.success(0).request_put();
  EXPECT_EQ(put.value().size(), 700u);
  EXPECT_EQ(put.lease(), 300);
  EXPECT_EQ(scheduled_time(put.value()), 77);
  const auto remove = encoded_txn(encoder, {.key = key, .revision = 1000});
  EXPECT_EQ(remove.compare(0).mod_revision(), 1000);
  EXPECT_EQ(remove.success(0).request_delete_range().key(), key);
  EXPECT_EQ(remove.failure(0).request_range().key(), key);
}

// Copies of a few templates would compress much better in large blocks than in small ones.
TEST(KubernetesObjects, CompressAboutFourTimesInSmallAndLargeBlocks) {
  TxnEncoder encoder(1);
  for (size_t pods : {6, 25, 400}) {
    std::string block;
    for (size_t i = 0; i < pods; ++i) {
      block += encoded_txn(encoder, {.key = "pod", .value_bytes = 10'000}).success(0).request_put().value();
    }
    for (int level : {1, 3}) {
      std::string out(ZSTD_compressBound(block.size()), '\0');
      const size_t size = ZSTD_compress(out.data(), out.size(), block.data(), block.size(), level);
      const double ratio = static_cast<double>(block.size()) / static_cast<double>(size);
      RecordProperty("pods_" + std::to_string(pods) + "_level_" + std::to_string(level), std::to_string(ratio));
      EXPECT_NEAR(ratio, 4, 0.5) << pods << " pods at level " << level;
    }
  }
}

}  // namespace
}  // namespace fairlead::bench
