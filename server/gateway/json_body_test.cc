#include "server/gateway/json_body.h"

#include <gtest/gtest.h>

#include "proto/rpc.pb.h"
#include "server/gateway/proto_json.h"

namespace fairlead::gateway {
namespace {

namespace pb = etcdserverpb;

pb::RangeResponse range_of(int keys) {
  pb::RangeResponse range;
  range.mutable_header()->set_cluster_id(UINT64_MAX);
  for (int i = 0; i < keys; ++i) {
    mvccpb::KeyValue* kv = range.add_kvs();
    kv->set_key(std::to_string(i));
    kv->set_value(std::string(static_cast<size_t>(i), 'v'));
    kv->set_lease(-i);
  }
  range.set_more(keys > 0);
  range.set_count(keys);
  return range;
}

std::shared_ptr<net::BodySource> body_of(const google::protobuf::Message& message, size_t part_bytes) {
  std::string encoded = message.SerializeAsString();
  std::vector<Bytes> parts = {Bytes()};
  for (size_t at = 0; at < encoded.size(); at += part_bytes)
    parts.push_back(Bytes::copy(encoded.substr(at, part_bytes)));
  return json_body(*message.GetDescriptor(), parts);
}

void expect_same_text(const google::protobuf::Message& message) {
  for (size_t part_bytes : {7U, 4096U, 1U << 30}) {
    auto body = body_of(message, part_bytes);
    ASSERT_TRUE(body);
    std::string text;
    for (Bytes piece = body->next(); !piece.empty(); piece = body->next()) {
      EXPECT_LT(piece.size(), kJsonPieceBytes + 2000);
      text += piece.view();
    }
    EXPECT_TRUE(text == to_json(message)) << part_bytes;
    EXPECT_EQ(body->held_bytes(), 0U);
  }
}

TEST(JsonBody, PrintsWhatToJsonPrints) {
  expect_same_text(range_of(1000));

  pb::DeleteRangeResponse deleted;
  deleted.set_deleted(500);
  *deleted.mutable_prev_kvs() = range_of(500).kvs();
  expect_same_text(deleted);

  pb::TxnResponse txn;
  txn.set_succeeded(true);
  *txn.add_responses()->mutable_response_range() = range_of(0);
  txn.add_responses()->mutable_response_put()->mutable_prev_kv()->set_key("k");
  txn.add_responses()->mutable_response_txn();
  pb::TxnResponse* inner = txn.add_responses()->mutable_response_txn();
  inner->mutable_header();
  *inner->add_responses()->mutable_response_delete_range() = deleted;
  expect_same_text(txn);
}

TEST(JsonBody, ReleasesWhatItHasPrinted) {
  pb::RangeResponse range = range_of(1000);
  auto body = body_of(range, 4096);
  EXPECT_EQ(body->held_bytes(), range.ByteSizeLong());
  body->next();
  EXPECT_LT(body->held_bytes(), range.ByteSizeLong() - kJsonPieceBytes / 2);
}

TEST(JsonBody, LeavesSmallAndOtherResponses) {
  EXPECT_FALSE(body_of(range_of(10), 4096));
  pb::LeaseTimeToLiveResponse lease;
  lease.add_keys(std::string(2 * kJsonBufferedBytesMax, 'k'));
  EXPECT_FALSE(body_of(lease, 4096));
}

}  // namespace
}  // namespace fairlead::gateway
