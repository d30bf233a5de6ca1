// Tests that the v2 checker detects violations. Each test introduces one error into a valid history.
#include "server/sim/v2_checker.h"

#include <gtest/gtest.h>

#include "server/sim/v2_model.h"

namespace fairlead::sim::v2 {
namespace {

using io::kSecond;

constexpr int64_t kUnixStart = 1'000'000 * kSecond;

Request request(const char* method, const char* path, const char* value = "") {
  Request r;
  r.method = method;
  r.path = path;
  r.value = value;
  return r;
}

// Builds a valid history with the model, one operation per second.
class V2Checker : public testing::Test {
 public:
  V2Checker() { evidence.level_proposed = 0; }

  Op& ask(const Request& r, Op::Outcome outcome = Op::Outcome::kExecuted) {
    now += kSecond;
    Op& op = evidence.ops.emplace_back();
    op.id = evidence.ops.size();
    op.request = r;
    op.invoked = now;
    op.returned = now + kSecond / 2;
    op.outcome = outcome;
    const Reply reply = model.preview(r, kUnixStart + now);
    if (reply.change) apply(*reply.change, r.refresh);
    if (outcome == Op::Outcome::kExecuted) op.reply = reply;
    op.index = model.index();
    return op;
  }
  Op& set(const char* path, const char* value, int64_t ttl = 0) {
    Request r = request("PUT", path, value);
    r.ttl = ttl;
    return ask(r);
  }
  void apply(const Change& change, bool refresh = false) {
    model.commit(change);
    evidence.applied.push_back({change, refresh, kUnixStart + now, now + kSecond / 4});
    evidence.stamps.emplace(kUnixStart + now, now);
  }
  void expire(const char* path, int64_t seconds_later) {
    now += seconds_later * kSecond;
    apply(*model.expiry(path, INT64_MAX));
  }
  Watch& watch_all() {
    Watch& watch = evidence.watches.emplace_back();
    watch.request.recursive = watch.request.stream = watch.open_at_end = true;
    watch.from = kEmptyIndex;
    for (const Applied& applied : evidence.applied) watch.seen.push_back(applied.change);
    return watch;
  }
  testing::AssertionResult finds(const char* words) const {
    const std::string violation = check_evidence(evidence);
    return testing::AssertionResult(violation.find(words) != std::string::npos)
           << "the result is '" << violation << "'";
  }

  Evidence evidence;
  Model model;
  Nanos now = 0;
};

TEST_F(V2Checker, AcceptsWhatIsRight) {
  set("/a/k", "1", 3);
  EXPECT_EQ(ask(request("POST", "/a", "2")).reply.change->node.path, "/a/00000000000000000003");
  EXPECT_EQ(ask(request("DELETE", "/a")).reply.error, kNotFile);
  EXPECT_EQ(ask(request("GET", "/a")).reply.listing.size(), 3U);
  expire("/a/k", 1);
  ask(request("PUT", "/b", "3"), Op::Outcome::kUnknown);
  watch_all();
  EXPECT_EQ(check_evidence(evidence), "");
}

TEST_F(V2Checker, FindsAnIndexThatWasGivenTwice) {
  Op twin = set("/k", "1");
  evidence.ops.push_back(twin);
  EXPECT_TRUE(finds("assigned twice"));
}

TEST_F(V2Checker, FindsALostWrite) {
  set("/k", "1");
  evidence.applied.clear();
  EXPECT_TRUE(finds("no member has"));
}

TEST_F(V2Checker, FindsAnUnknownWriteThatTookEffectTwice) {
  const Op& op = ask(request("PUT", "/k", "1"), Op::Outcome::kUnknown);
  apply(*model.preview(op.request, 0).change);
  EXPECT_TRUE(finds("no operation is left"));
}

TEST_F(V2Checker, FindsARefusedWriteThatTookEffect) {
  ask(request("PUT", "/k", "1"), Op::Outcome::kRefused);
  EXPECT_TRUE(finds("no operation is left"));
}

TEST_F(V2Checker, LetsTheMoreGeneralOfTwoUnknownDeletesComeLate) {
  set("/k", "1");
  ask(request("DELETE", "/k"), Op::Outcome::kUnknown);
  set("/k/x", "2");
  Request recursive = request("DELETE", "/k");
  recursive.recursive = true;
  ask(recursive, Op::Outcome::kUnknown).invoked = 0;
  std::swap(evidence.ops[1], evidence.ops[3]);
  EXPECT_EQ(check_evidence(evidence), "");
}

TEST_F(V2Checker, FindsACompareThatFailedThoughEqual) {
  set("/k", "1");
  Request swap = request("PUT", "/k", "2");
  swap.prev_index = 7;
  Op& op = ask(swap);
  EXPECT_EQ(op.reply.cause, "[7 != 2]");
  op.request.prev_index = 2;
  EXPECT_TRUE(finds("the model expects compareAndSwap"));
}

TEST_F(V2Checker, FindsAStaleReadOnlyIfItAskedForAQuorum) {
  Op& read = ask(request("GET", "/k"));
  set("/k", "1");
  read.invoked = read.returned = now + kSecond;
  EXPECT_EQ(check_evidence(evidence), "");
  read.request.quorum = true;
  EXPECT_TRUE(finds("stale"));
}

TEST_F(V2Checker, FindsAnEarlyExpiry) {
  set("/k", "1", 3);
  expire("/k", 2);
  EXPECT_TRUE(finds("too early"));
}

TEST_F(V2Checker, FindsAnExpiryByAStampFromTheFuture) {
  set("/k", "1", 3);
  expire("/k", 3);
  evidence.applied.back().first_seen -= kSecond;
  EXPECT_TRUE(finds("too early"));
}

TEST_F(V2Checker, FindsAStampFromBeforeTheRequest) {
  set("/k", "1");
  evidence.stamps.begin()->second -= kSecond;
  EXPECT_TRUE(finds("timestamp is not from"));
}

TEST_F(V2Checker, FindsANodeThatNeverExpires) {
  set("/k", "1", 3);
  EXPECT_TRUE(finds("never expires"));
}

TEST_F(V2Checker, FindsAMemberThatStaysBehind) {
  ask(request("GET", "")).last_read = true;
  set("/k", "1");
  EXPECT_TRUE(finds("stays behind"));
}

TEST_F(V2Checker, FindsEventsThatAreMissedRepeatedOrForeign) {
  set("/k", "1");
  set("/k", "2");
  Watch& watch = watch_all();
  const std::vector<Change> all = watch.seen;
  watch.seen = {all[1]};
  EXPECT_TRUE(finds("misses"));
  watch.seen = {all[0]};
  EXPECT_TRUE(finds("misses"));
  watch.seen = {all[0], all[0], all[1]};
  EXPECT_TRUE(finds("out-of-order"));
  watch.seen = all;
  watch.request.path = "/other";
  EXPECT_TRUE(finds("must not see"));
}

TEST_F(V2Checker, FindsAHistoryThatIsClearedTooSoon) {
  for (uint64_t i = 0; i <= kEventsKept; ++i) set("/k", "1");
  Watch& watch = evidence.watches.emplace_back();
  watch.cleared_at = model.index();
  watch.from = 2;
  EXPECT_EQ(check_evidence(evidence), "");
  watch.from = 3;
  EXPECT_TRUE(finds("cleared"));
}

TEST_F(V2Checker, FindsAWriteBelowTheFeatureLevel) {
  set("/k", "1");
  evidence.level_proposed = kNever;
  EXPECT_TRUE(finds("expected a feature level error"));
}

}  // namespace
}  // namespace fairlead::sim::v2
