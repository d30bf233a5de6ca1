// The hand-written codec against the generated one, on random messages.
#include "server/api/kv_codec.h"

#include <gtest/gtest.h>

#include <random>

#include "proto/rpc.pb.h"

namespace fairlead::api {
namespace {

namespace pb = etcdserverpb;
using Rng = std::mt19937_64;

std::string some_bytes(Rng& rng) {
  const char filler = static_cast<char>(rng());
  return std::string(rng() % 40, filler);
}
int64_t some_number(Rng& rng) {
  return rng() % 3 == 0 ? 0 : static_cast<int64_t>(rng() >> (rng() % 64)) * (rng() % 5 == 0 ? -1 : 1);
}

pb::RangeRequest random_range(Rng& rng) {
  pb::RangeRequest m;
  m.set_key(some_bytes(rng)), m.set_range_end(some_bytes(rng)), m.set_limit(some_number(rng)),
      m.set_revision(some_number(rng));
  m.set_sort_order(static_cast<pb::RangeRequest::SortOrder>(rng() % 3)),
      m.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(rng() % 5));
  m.set_serializable(rng() % 2), m.set_keys_only(rng() % 2), m.set_count_only(rng() % 2);
  m.set_min_mod_revision(some_number(rng)), m.set_max_mod_revision(some_number(rng));
  m.set_min_create_revision(some_number(rng)), m.set_max_create_revision(some_number(rng));
  return m;
}

void expect_equal(const pb::RangeRequest& m, const mvcc::RangeRequest& r) {
  EXPECT_EQ(m.key(), r.key);
  EXPECT_EQ(m.range_end(), r.range_end);
  EXPECT_EQ(m.limit(), r.limit);
  EXPECT_EQ(m.revision(), r.revision);
  EXPECT_EQ(static_cast<int>(m.sort_order()), static_cast<int>(r.sort_order));
  EXPECT_EQ(static_cast<int>(m.sort_target()), static_cast<int>(r.sort_target));
  EXPECT_EQ(m.serializable(), r.serializable);
  EXPECT_EQ(m.keys_only(), r.keys_only);
  EXPECT_EQ(m.count_only(), r.count_only);
  EXPECT_EQ(m.min_mod_revision(), r.min_mod_revision);
  EXPECT_EQ(m.max_mod_revision(), r.max_mod_revision);
  EXPECT_EQ(m.min_create_revision(), r.min_create_revision);
  EXPECT_EQ(m.max_create_revision(), r.max_create_revision);
}

void random_txn(Rng& rng, pb::TxnRequest& m, int depth) {
  for (size_t n = rng() % 3; n > 0; --n) {
    pb::Compare* c = m.add_compare();
    c->set_result(static_cast<pb::Compare::CompareResult>(rng() % 4));
    c->set_key(some_bytes(rng));
    if (rng() % 2) c->set_range_end(some_bytes(rng));
    auto target = static_cast<pb::Compare::CompareTarget>(rng() % 5);
    c->set_target(target);
    switch (rng() % 6) {  // sometimes not the one that fits the target
      case 0:
        c->set_version(some_number(rng));
        break;
      case 1:
        c->set_create_revision(some_number(rng));
        break;
      case 2:
        c->set_mod_revision(some_number(rng));
        break;
      case 3:
        c->set_value(some_bytes(rng));
        break;
      case 4:
        c->set_lease(some_number(rng));
        break;
      default:
        break;
    }
  }
  for (int branch = 0; branch < 2; ++branch) {
    for (size_t n = rng() % 3; n > 0; --n) {
      pb::RequestOp* op = branch ? m.add_success() : m.add_failure();
      switch (rng() % (depth > 0 ? 5 : 4)) {
        case 0:
          *op->mutable_request_range() = random_range(rng);
          break;
        case 1:
          op->mutable_request_put()->set_key(some_bytes(rng));
          op->mutable_request_put()->set_value(some_bytes(rng));
          op->mutable_request_put()->set_lease(some_number(rng));
          break;
        case 2:
          op->mutable_request_delete_range()->set_key(some_bytes(rng));
          op->mutable_request_delete_range()->set_prev_kv(rng() % 2);
          break;
        case 3:
          break;  // an operation without content
        default:
          random_txn(rng, *op->mutable_request_txn(), depth - 1);
      }
    }
  }
}

void expect_equal(const pb::TxnRequest& m, const mvcc::TxnRequest& r);
void expect_equal(const pb::RequestOp& m, const mvcc::RequestOp& r) {
  switch (m.request_case()) {
    case pb::RequestOp::kRequestRange:
      return expect_equal(m.request_range(), std::get<mvcc::RangeRequest>(r.op));
    case pb::RequestOp::kRequestPut: {
      const auto& put = std::get<mvcc::PutRequest>(r.op);
      EXPECT_EQ(m.request_put().key(), put.key);
      EXPECT_EQ(m.request_put().value(), put.value);
      EXPECT_EQ(m.request_put().lease(), put.lease);
      return;
    }
    case pb::RequestOp::kRequestDeleteRange: {
      const auto& del = std::get<mvcc::DeleteRangeRequest>(r.op);
      EXPECT_EQ(m.request_delete_range().key(), del.key);
      EXPECT_EQ(m.request_delete_range().prev_kv(), del.prev_kv);
      return;
    }
    case pb::RequestOp::kRequestTxn:
      return expect_equal(m.request_txn(), std::get<mvcc::TxnRequest>(r.op));
    default:
      EXPECT_TRUE(std::holds_alternative<std::monostate>(r.op));
  }
}
void expect_equal(const pb::TxnRequest& m, const mvcc::TxnRequest& r) {
  ASSERT_EQ(static_cast<size_t>(m.compare_size()), r.compares.size());
  for (int i = 0; i < m.compare_size(); ++i) {
    const pb::Compare& c = m.compare(i);
    const mvcc::Compare& d = r.compares[static_cast<size_t>(i)];
    EXPECT_EQ(static_cast<int>(c.result()), static_cast<int>(d.result));
    EXPECT_EQ(static_cast<int>(c.target()), static_cast<int>(d.target));
    EXPECT_EQ(c.key(), d.key);
    EXPECT_EQ(c.range_end(), d.range_end);
    int64_t number = c.target() == pb::Compare::VERSION  ? c.version()
                     : c.target() == pb::Compare::CREATE ? c.create_revision()
                     : c.target() == pb::Compare::MOD    ? c.mod_revision()
                     : c.target() == pb::Compare::LEASE  ? c.lease()
                                                         : 0;
    EXPECT_EQ(number, d.number);
    EXPECT_EQ(c.value(), d.value);
  }
  ASSERT_EQ(static_cast<size_t>(m.success_size()), r.success.size());
  for (int i = 0; i < m.success_size(); ++i) expect_equal(m.success(i), r.success[static_cast<size_t>(i)]);
  ASSERT_EQ(static_cast<size_t>(m.failure_size()), r.failure.size());
  for (int i = 0; i < m.failure_size(); ++i) expect_equal(m.failure(i), r.failure[static_cast<size_t>(i)]);
}

TEST(KvCodec, DecodesRangesAsTheGeneratedCodeWroteThem) {
  Rng rng(1);
  for (int i = 0; i < 2000; ++i) {
    pb::RangeRequest m = random_range(rng);
    mvcc::RangeRequest r;
    std::string bytes = m.SerializeAsString();
    ASSERT_TRUE(decode(bytes, r).is_ok());
    expect_equal(m, r);
  }
}

TEST(KvCodec, DecodesTransactionsOfAnyShape) {
  Rng rng(2);
  for (int i = 0; i < 2000; ++i) {
    pb::TxnRequest m;
    random_txn(rng, m, 3);
    mvcc::TxnRequest r;
    std::string bytes = m.SerializeAsString();
    ASSERT_TRUE(decode(bytes, r).is_ok());
    expect_equal(m, r);
  }
}

TEST(KvCodec, WhatIsTakenTheGeneratedCodeReadsAlike) {
  Rng rng(3);
  int refused = 0, stricter = 0;
  for (int i = 0; i < 20000; ++i) {
    pb::PutRequest m;
    m.set_key(some_bytes(rng)), m.set_value(some_bytes(rng)), m.set_lease(some_number(rng)), m.set_prev_kv(rng() % 2);
    std::string bytes = m.SerializeAsString();
    if (bytes.empty()) continue;
    bytes[rng() % bytes.size()] = static_cast<char>(rng());
    mvcc::PutRequest r;
    pb::PutRequest again;
    bool ok = decode(bytes, r).is_ok();
    bool theirs = again.ParseFromString(bytes);
    refused += !ok;
    // The C++ parser also takes groups and varints of more than 64 bits; Go's, which etcd uses, refuses the latter, and
    // nobody sends either.
    stricter += !ok && theirs;
    if (!ok) continue;
    ASSERT_TRUE(theirs) << i;
    EXPECT_EQ(again.key(), r.key);
    EXPECT_EQ(again.lease(), r.lease);
  }
  EXPECT_GT(refused, 1000);
  EXPECT_LT(stricter, 200);
}

// What nobody's encoder writes and every decoder takes: a field of a known number and another type is unknown, the last
// of several alternatives counts, and a message given in parts is one.
TEST(KvCodec, OddButValidTransactionsMeanTheSame) {
  const std::string value_then_number = "\x3a\x01v\x30\x02";  // value "v", mod_revision 2
  const std::string number_of_another_type = "\x22\x01x";     // version as bytes
  const std::string value_of_another_type = "\x38\x01";       // value as a number
  const std::string key = "\x1a\x01k", by_value = "\x10\x03", by_mod = "\x10\x02";
  for (const std::string& compare :
       {key + by_value + value_then_number + value_of_another_type, key + by_mod + value_then_number,
        key + by_mod + value_then_number + number_of_another_type,
        key + by_value + "\x3a\x01v" + number_of_another_type}) {
    std::string bytes = std::string("\x0a") + static_cast<char>(compare.size()) + compare;
    pb::TxnRequest theirs;
    ASSERT_TRUE(theirs.ParseFromString(bytes));
    mvcc::TxnRequest ours;
    ASSERT_TRUE(decode(bytes, ours).is_ok());
    ASSERT_EQ(ours.compares.size(), 1u);
    EXPECT_EQ(theirs.compare(0).value(), ours.compares[0].value);
    if (theirs.compare(0).target() == pb::Compare::MOD)
      EXPECT_EQ(theirs.compare(0).mod_revision(), ours.compares[0].number);
  }
  // success: a put whose key and value come in two parts
  const std::string parts =
      "\x12\x05\x0a\x03key"
      "\x12\x05\x12\x03val";
  const std::string bytes = std::string("\x12") + static_cast<char>(parts.size()) + parts;
  mvcc::TxnRequest ours;
  ASSERT_TRUE(decode(bytes, ours).is_ok());
  ASSERT_EQ(ours.success.size(), 1u);
  const auto* put = std::get_if<mvcc::PutRequest>(&ours.success[0].op);
  ASSERT_TRUE(put);
  EXPECT_EQ(put->key, "key");
  EXPECT_EQ(put->value, "val");
}

TEST(KvCodec, NestingIsLimited) {
  std::string bytes;
  for (int i = 0; i < 2 * kNestingMax; ++i) {
    pb::TxnRequest outer;
    pb::RequestOp op;
    std::string wrapped;
    auto field = [](int number, const std::string& body) {
      std::string out(1, static_cast<char>(number << 3 | 2));
      for (size_t n = body.size();; n >>= 7) {
        out.push_back(static_cast<char>(n < 128 ? n : (n & 127) | 128));
        if (n < 128) break;
      }
      return out + body;
    };
    bytes = field(2, field(4, bytes));
  }
  mvcc::TxnRequest r;
  EXPECT_FALSE(decode(bytes, r).is_ok());
}

mvcc::KeyValues some_kvs() {
  mvcc::KeyValues out;
  Bytes key = Bytes::literal("key"), value = Bytes::literal("value");
  out.items.push_back({key.view(), value.view(), 5, 7, 2, 99});
  out.items.push_back({key.view(), "", 5, 300, 1, 0});
  return out;
}

TEST(KvCodec, RepliesAreWhatTheGeneratedCodeReads) {
  Header header{0xcdf818194e3a8c32ull, 0x8e9e05c52164694dull, 300, 4};
  mvcc::RangeResult range{300, 12, true, some_kvs()};
  pb::RangeResponse r;
  Bytes bytes = encode_range_response(header, range);
  ASSERT_TRUE(r.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  EXPECT_EQ(r.header().cluster_id(), header.cluster_id);
  EXPECT_EQ(r.header().member_id(), header.member_id);
  EXPECT_EQ(r.header().revision(), 300);
  EXPECT_EQ(r.header().raft_term(), 4u);
  EXPECT_EQ(r.count(), 12);
  EXPECT_TRUE(r.more());
  ASSERT_EQ(r.kvs_size(), 2);
  EXPECT_EQ(r.kvs(0).value(), "value");
  EXPECT_EQ(r.kvs(0).lease(), 99);
  EXPECT_EQ(r.SerializeAsString(), bytes.to_string()) << "canonical bytes";

  mvcc::TxnResult txn;
  txn.revision = 301;
  txn.succeeded = true;
  txn.results.push_back({range});
  mvcc::PutResult put{301, some_kvs()};
  put.prev.items.resize(1);  // a put has one previous value at most
  txn.results.push_back({put});
  txn.results.push_back({mvcc::DeleteRangeResult{301, 2, some_kvs()}});
  txn.results.push_back({mvcc::TxnResult{301, false, {}}});
  pb::TxnResponse t;
  bytes = encode_txn_response(header, txn);
  ASSERT_TRUE(t.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  ASSERT_EQ(t.responses_size(), 4);
  EXPECT_TRUE(t.succeeded());
  EXPECT_EQ(t.responses(0).response_range().header().revision(), 300);
  EXPECT_EQ(t.responses(1).response_put().header().cluster_id(), 0u);
  EXPECT_EQ(t.responses(2).response_delete_range().deleted(), 2);
  EXPECT_TRUE(t.responses(3).has_response_txn());
  EXPECT_EQ(t.SerializeAsString(), bytes.to_string());
}

TEST(KvCodec, PiecesAreTheWholeReply) {
  Header header{1, 2, 300, 4};
  Bytes key = Bytes::literal("key");
  for (size_t value_size : {size_t{0}, size_t{1000}, kPieceBytes - 20, kPieceBytes, 3 * kPieceBytes}) {
    for (size_t count : {0u, 1u, 2u, 200u}) {
      mvcc::RangeResult range{300, static_cast<int64_t>(count), count == 1, {}};
      std::string value(value_size, 'v');
      for (size_t i = 0; i < count; ++i)
        range.kvs.items.push_back({key.view(), value, 5, 7, 2, static_cast<int64_t>(i)});
      std::string joined;
      Pieces pieces = encode_range_pieces(header, range);
      for (const Bytes& piece : pieces) {
        joined += piece.view();
        EXPECT_LE(piece.size(), std::max(kPieceBytes, value_size + 100));
      }
      EXPECT_TRUE(joined == encode_range_response(header, range).view()) << count << " values of " << value_size;
      if (value_size == 1000 && count == 200) {
        EXPECT_LE(pieces.size(), 6u);
      }
    }
  }
}

TEST(KeepAliveResponse, IsTheGeneratedEncoding) {
  Rng rng(1);
  for (int i = 0; i < 1000; ++i) {
    const Header h{rng(), rng(), some_number(rng), rng() % 3};
    pb::LeaseKeepAliveResponse m;
    m.mutable_header()->set_cluster_id(h.cluster_id), m.mutable_header()->set_member_id(h.member_id);
    m.mutable_header()->set_revision(h.revision), m.mutable_header()->set_raft_term(h.raft_term);
    m.set_id(some_number(rng)), m.set_ttl(some_number(rng));
    ASSERT_EQ(encode_keep_alive_response(h, m.id(), m.ttl()).view(), m.SerializeAsString());
  }
}

}  // namespace
}  // namespace fairlead::api
