#include "server/proxy/leasing/owned_keys.h"

#include <gtest/gtest.h>

#include <vector>

#include "server/proxy/leasing/leasing_protocol.h"

namespace fairlead::proxy {
namespace {

using etcdserverpb::RangeResponse;
using Names = std::vector<std::string>;

constexpr int64_t kLease = 7;
constexpr io::Nanos kUntil = 9 * io::kSecond;

RangeResponse value_of(const std::string& text, int64_t lease = 0) {
  RangeResponse out;
  out.add_kvs()->set_value(text);
  out.mutable_kvs(0)->set_lease(lease);
  return out;
}

struct Keys : OwnedKeys {
  explicit Keys(OwnedKeysLimits limits = {})
      : OwnedKeys(limits, [this](const std::string& key, int64_t, int64_t revision) {
          released.push_back(key + "@" + std::to_string(revision));
        }) {
    session_renewed(kLease, kUntil, true);
  }
  void own(const std::string& key, int64_t revision, const std::string& text = "old") {
    ASSERT_TRUE(begin_acquire(key, kLease, 0));
    acquired(key, revision, value_of(text));
  }
  std::string get(const std::string& key, const std::string& reader = "", io::Nanos now = 0) {
    Hit hit = find(key, reader, now);
    return hit.value ? hit.value->kvs(0).value() : "miss";
  }
  void answer(const Read& read, const std::string& text, int64_t lease = 0) {
    RangeResponse value = value_of(text, lease);
    end_read(read, &value);
  }
  Names released;
};

TEST(OwnedKeys, AnswersOnlyWhileTheLeaseCertainlyExists) {
  Keys keys;
  keys.own("a", 5);
  EXPECT_EQ(keys.get("a", "", kUntil - 1), "old");
  EXPECT_EQ(keys.get("a", "", kUntil), "miss");
  keys.session_ended(kLease);
  EXPECT_EQ(keys.get("a"), "miss");
  EXPECT_EQ(keys.bytes(), 0u);
}

TEST(OwnedKeys, AReadThatOverlapsAWriteIsNotKept) {
  Keys keys;
  keys.own("a", 5);
  OwnedKeys::Read before = keys.begin_read("a", "", 0);
  EXPECT_EQ(keys.begin_write("a"), 5);
  EXPECT_EQ(keys.get("a"), "miss");
  keys.answer(keys.begin_read("a", "", 0), "old");
  EXPECT_EQ(keys.get("a"), "miss");
  OwnedKeys::Read during = keys.begin_read("a", "", 0);
  keys.end_write("a", 5, true);
  keys.answer(before, "old");
  keys.answer(during, "old");
  EXPECT_EQ(keys.get("a"), "miss");
  keys.answer(keys.begin_read("a", "", 0), "new");
  EXPECT_EQ(keys.get("a"), "new");
  EXPECT_TRUE(keys.released.empty());
}

TEST(OwnedKeys, AWriteOfUnknownOutcomeAndALeaseEndTheOwnership) {
  Keys keys;
  keys.own("a", 5);
  keys.own("b", 6);
  keys.end_write("a", keys.begin_write("a"), false);
  keys.end_write("b", keys.begin_write("b"), true);
  keys.answer(keys.begin_read("b", "", 0), "leased", 99);
  EXPECT_EQ(keys.released, (Names{"a@5", "b@6"}));
  EXPECT_EQ(keys.size(), 0u);
}

TEST(OwnedKeys, IgnoresEventsOfAnEarlierOwnership) {
  Keys keys;
  keys.own("a", 5);
  keys.lost("a", 4);
  keys.end_write("a", 3, false);
  EXPECT_FALSE(keys.release_if_owned("a", 3));
  EXPECT_EQ(keys.get("a"), "old");
  keys.lost("a", 5);
  EXPECT_EQ(keys.get("a"), "miss");
}

TEST(OwnedKeys, ARevocationCanOvertakeTheAcquisition) {
  Keys keys;
  ASSERT_TRUE(keys.begin_acquire("a", kLease, 0));
  keys.lost("a", 5);
  keys.acquired("a", 5, value_of("old"));
  EXPECT_EQ(keys.get("a"), "miss");
}

TEST(OwnedKeys, AReaderNeedsARecentPermit) {
  Keys keys;
  keys.own("a", 5);
  keys.own("b", 6);
  EXPECT_EQ(keys.get("a", "ann"), "miss");
  keys.end_read(keys.begin_read("a", "ann", 0), nullptr);
  EXPECT_EQ(keys.get("a", "ann", kPermitTime - 1), "old");
  EXPECT_EQ(keys.get("a", "ann", kPermitTime), "miss");
  EXPECT_EQ(keys.get("b", "ann"), "miss");
  EXPECT_EQ(keys.get("a", "bob"), "miss");
  OwnedKeys::Read under_way = keys.begin_read("a", "ann", 0);
  keys.forget_permits();
  keys.end_read(under_way, nullptr);
  EXPECT_EQ(keys.get("a", "ann"), "miss");
  keys.session_renewed(kLease, kUntil, false);
  EXPECT_EQ(keys.get("a", ""), "miss");
}

TEST(OwnedKeys, EvictionReleasesTheKeyThatWasNotReadForLongest) {
  Keys keys({.keys = 2, .bytes = 100});
  keys.own("a", 5);
  keys.own("b", 6);
  keys.get("a");
  keys.own("c", 7);
  EXPECT_EQ(keys.released, Names{"b@6"});
  keys.own("d", 8, std::string(90, 'x'));
  EXPECT_EQ(keys.released, (Names{"b@6", "a@5", "c@7"}));
  EXPECT_EQ(keys.stats().evicted, 3u);
}

TEST(OwnedKeys, AcquisitionsPausesAndPermitsAreBounded) {
  Keys keys({.acquiring = 1, .permit_bytes = 0, .pause_bytes = 150});
  keys.own("x", 5);
  keys.end_read(keys.begin_read("x", "ann", 0), nullptr);
  EXPECT_EQ(keys.get("x", "ann"), "miss");
  ASSERT_TRUE(keys.begin_acquire("a", kLease, 0));
  EXPECT_FALSE(keys.begin_acquire("b", kLease, 0));
  keys.not_acquired("a", 0);
  EXPECT_FALSE(keys.begin_acquire("a", kLease, kNotAcquiredPause - 1));
  EXPECT_FALSE(keys.begin_acquire("b", kLease, 0));
  keys.expire(kNotAcquiredPause);
  EXPECT_TRUE(keys.begin_acquire("a", kLease, kNotAcquiredPause));
  EXPECT_EQ(keys.stats().declined, 3u);
  EXPECT_FALSE(Keys().begin_acquire(std::string(kOwnedKeyBytesMax + 1, 'k'), kLease, 0));
}

Names guards_of_delete(const LeasingProtocol& protocol, const std::string& key, const std::string& end) {
  etcdserverpb::RequestOp op;
  op.mutable_request_delete_range()->set_key(key);
  op.mutable_request_delete_range()->set_range_end(end);
  Names out;
  for (const Guard& guard : protocol.guards(op)) out.push_back(guard.key + ".." + guard.range_end);
  return out;
}

TEST(LeasingProtocol, GuardsOfRanges) {
  LeasingProtocol plain("", "own/"), spaced("ns/", "own/");
  EXPECT_EQ(guards_of_delete(plain, "a", ""), Names{"own/a.."});
  EXPECT_EQ(guards_of_delete(plain, "a", "b"), Names{"own/a..own/b"});
  EXPECT_EQ(guards_of_delete(plain, "x", std::string(1, '\0')), Names{"own/x..own0"});
  EXPECT_EQ(guards_of_delete(plain, "n", "p"), (Names{"own/..own0", "own/n..own/p"}));
  EXPECT_EQ(guards_of_delete(spaced, "ns/a", "ns/b"), Names{"ns/own/a..ns/own/b"});
  EXPECT_EQ(guards_of_delete(spaced, "ns/x", "ns0"), Names{"ns/own/x..ns/own0"});
  EXPECT_EQ(spaced.key_of(spaced.owner_key("ns/a")), "ns/a");
}

}  // namespace
}  // namespace fairlead::proxy
