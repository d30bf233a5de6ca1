// Tests the conversion of entries as etcd 3.5 and 3.7 encode them. e2e/interop/storage/takeover_test.sh covers real WALs.
#include "server/import/entries.h"

#include <gtest/gtest.h>

#include "base/proto_message.h"
#include "base/text.h"
#include "server/mvcc/types.h"
#include "server/state/alarm.h"
#include "server/state/auth.h"
#include "server/state/entry.h"
#include "server/state/member_change.h"
#include "server/state/version.h"

namespace fairlead::import {
namespace {

// {field, number} or {field, bytes}, in order.
struct Part {
  Part(uint32_t f, int n) : field(f), number(static_cast<uint64_t>(n)) {}
  Part(uint32_t f, std::string b) : field(f), bytes(std::move(b)), lengthed(true) {}
  Part(uint32_t f, const char* b) : Part(f, std::string(b)) {}
  uint32_t field;
  uint64_t number = 0;
  std::string bytes;
  bool lengthed = false;
};
std::string message(const std::vector<Part>& parts) {
  std::string out;
  for (const Part& p : parts)
    p.lengthed ? put_proto_bytes(out, p.field, p.bytes) : put_proto_number(out, p.field, p.number);
  return out;
}

WalEntry entry_of(uint32_t request, const std::string& content, const std::string& header = "") {
  WalEntry e;
  e.index = 41;
  e.term = 3;
  e.request = request;
  e.data = message({{request, content}, {100, header}});
  return e;
}
WalEntry v2_entry(const std::string& method, const std::string& path, const std::string& value) {
  WalEntry e = entry_of(0, "");
  e.data = message({{1, 7}, {2, method}, {3, path}, {4, value}});
  e.v2 = is_v2_request(e.data);
  return e;
}
WalEntry change_of(int type, int member, const std::string& context) {
  WalEntry e = entry_of(0, "");
  e.type = 1;
  e.data = message({{2, type}, {3, member}, {4, context}});
  return e;
}

state::MemberMap members() {
  state::MemberMap out;
  out[MemberId(0xA)].id = MemberId(0xA);
  out[MemberId(0xA)].peer_urls = {"http://a:1"};
  return out;
}

class Entries : public ::testing::Test {
 protected:
  // Returns the kind and payload of the converted entry.
  std::pair<int, std::string> convert(const WalEntry& entry) {
    Result<raft::Entry> out = converter.convert(entry);
    if (!out.is_ok()) return {-1, std::string(out.status().message())};
    EXPECT_EQ(out->index, Index(entry.index));
    EXPECT_EQ(out->term, Term(entry.term));
    last = *out;
    if (out->type == raft::EntryType::kEmpty) return {0, ""};
    Bytes data = out->type == raft::EntryType::kConfig ? raft::ConfigEntry::decode(out->data)->context : out->data;
    Result<state::Envelope> envelope = state::decode_envelope(data.view());
    EXPECT_TRUE(envelope.is_ok());
    EXPECT_EQ(envelope->request, entry.index);
    return {envelope->kind, std::string(envelope->payload)};
  }
  template <typename Request>
  Request command(const WalEntry& entry) {
    auto [kind, payload] = convert(entry);
    EXPECT_EQ(kind, state::kEntryCommand);
    bytes = payload;
    Result<mvcc::Command> c = mvcc::decode_command(bytes);
    EXPECT_TRUE(c.is_ok());
    return std::get<Request>(*c);
  }

  EntryConverter converter{members(), {}, 2};
  raft::Entry last;
  std::string bytes;
};

TEST_F(Entries, CommandsOfTheKeyspace) {
  EXPECT_EQ(command<mvcc::PutRequest>(entry_of(4, message({{1, "k"}, {2, "v"}, {3, 7}}))).value, "v");
  EXPECT_EQ(command<mvcc::DeleteRangeRequest>(entry_of(5, message({{1, "k"}, {2, "l"}}))).range_end, "l");
  std::string txn = message({{2, message({{2, message({{1, "k"}, {2, "v"}})}})}});
  EXPECT_EQ(command<mvcc::TxnRequest>(entry_of(6, txn)).success.size(), 1u);
  EXPECT_EQ(command<mvcc::CompactRequest>(entry_of(7, message({{1, 30}}))).revision, 30);
  auto grant = command<mvcc::LeaseGrantRequest>(entry_of(8, message({{1, 1}, {2, 99}})));
  EXPECT_EQ(grant.id, 99);
  EXPECT_EQ(grant.ttl, 2);  // raised to the minimum, as each member of etcd does when it applies it
  EXPECT_EQ(command<mvcc::LeaseRevokeRequest>(entry_of(9, message({{1, 99}}))).id, 99);
  auto checkpoint = command<mvcc::LeaseCheckpointRequest>(
      entry_of(11, message({{1, message({{1, 5}, {2, 50}})}, {1, message({{1, 6}, {2, 60}})}})));
  ASSERT_EQ(checkpoint.items.size(), 2u);
  EXPECT_EQ(checkpoint.items[1].remaining_ttl, 60);
}

TEST_F(Entries, InTheNameOfAUser) {
  auto [kind, payload] = convert(entry_of(4, message({{1, "k"}, {2, "v"}}), message({{1, 1}, {2, "ann"}, {3, 9}})));
  EXPECT_EQ(kind, state::kEntryAs);
  Reader in(payload);
  EXPECT_EQ(in.fixed<uint8_t>(), 1);
  EXPECT_EQ(in.lengthed(), "ann");
  EXPECT_EQ(in.varint(), 9u);
  EXPECT_TRUE(mvcc::decode_command(in.rest()).is_ok());
}

TEST_F(Entries, UsersAndRoles) {
  auto change = [&](uint32_t request, const std::string& content) {
    auto [kind, payload] = convert(entry_of(request, content));
    EXPECT_EQ(kind, state::kEntryAuth) << payload;
    Reader in(payload);
    EXPECT_EQ(in.lengthed(), "");
    in.varint();
    return *state::decode_auth_change(in.rest());
  };
  using Kind = state::AuthChange::Kind;
  state::AuthChange added = change(1100, message({{1, "ann"}, {4, base64("$2a$10$hash")}}));
  EXPECT_EQ(added.kind, Kind::kUserAdd);
  EXPECT_EQ(added.password, "$2a$10$hash");
  EXPECT_TRUE(change(1100, message({{1, "ann"}, {3, message({{1, 1}})}})).no_password);
  EXPECT_EQ(change(1104, message({{1, "ann"}, {2, "readers"}})).role, "readers");
  state::AuthChange granted = change(1203, message({{1, "readers"}, {2, message({{1, 2}, {2, "a"}, {3, "b"}})}}));
  EXPECT_EQ(granted.permission, (state::Permission{2, "a", "b"}));
  EXPECT_EQ(change(1204, message({{1, "readers"}, {2, "a"}, {3, "b"}})).permission.range_end, "b");
  EXPECT_EQ(change(1000, "").kind, Kind::kEnable);
  // Each member of an older etcd made a hash of its own.
  EXPECT_NE(convert(entry_of(1103, message({{1, "ann"}, {2, "clear"}}))).second.find("entry 41 (Auth request 1103)"),
            std::string::npos);
}

TEST_F(Entries, ClusterMetadata) {
  auto [kind, payload] = convert(entry_of(10, message({{1, 1}, {2, 0xA}, {3, 1}})));
  EXPECT_EQ(kind, state::kEntryAlarm);
  EXPECT_EQ(state::decode_alarm(payload)->alarm, (state::Alarm{MemberId(0xA), state::AlarmType::kNoSpace}));
  for (const WalEntry& e : {entry_of(1300, message({{1, "3.6.0"}})), v2_entry("PUT", "/0/version", "3.6.0")}) {
    std::tie(kind, payload) = convert(e);
    EXPECT_EQ(kind, state::kEntryVersion);
    EXPECT_EQ(state::decode_version_change(payload)->version, "3.6.0");
  }
  for (const WalEntry& e :
       {entry_of(1301, message({{1, 0xA}, {2, message({{1, "m1"}, {2, "http://a:2"}})}})),
        v2_entry("PUT", "/0/members/a/attributes", R"({"name":"m1","clientURLs":["http://a:2"]})")}) {
    std::tie(kind, payload) = convert(e);
    EXPECT_EQ(kind, state::kEntryAttributes);
    state::Member member = *state::decode_member(payload);
    EXPECT_EQ(member.id, MemberId(0xA));
    EXPECT_EQ(member.name + member.client_urls.at(0), "m1http://a:2");
  }
  for (const WalEntry& e :
       {entry_of(1012, ""), entry_of(9900, message({{1, "3.6.0"}})), entry_of(3, message({{1, "k"}})),
        v2_entry("PUT", "/1/shop", "x"), v2_entry("SYNC", "", "")})
    EXPECT_EQ(convert(e).first, state::kEntryProbe);
  WalEntry empty = entry_of(0, "");
  empty.data.clear();
  empty.empty = true;
  EXPECT_EQ(convert(empty).first, 0);
}

TEST_F(Entries, ChangesOfTheMembersFollowEachOther) {
  EXPECT_EQ(convert(change_of(3, 0xB, R"({"id":11,"peerURLs":["http://b:1"],"isLearner":true})")).first,
            state::kEntryMembers);
  EXPECT_EQ(raft::ConfigEntry::decode(last.data)->config.learners, std::vector<MemberId>{MemberId(0xB)});
  EXPECT_EQ(convert(change_of(0, 0xB, R"({"id":11,"isPromote":true})")).first, state::kEntryMembers);
  EXPECT_EQ(raft::ConfigEntry::decode(last.data)->config.voters, (std::vector<MemberId>{MemberId(0xA), MemberId(0xB)}));
  auto [kind, payload] = convert(change_of(2, 0xB, R"({"id":11,"peerURLs":["http://b:2"]})"));
  EXPECT_EQ(state::decode_change(payload)->peer_urls, std::vector<std::string>{"http://b:2"});
  EXPECT_EQ(last.type, raft::EntryType::kNormal);
  // etcd rejects this change when applying it, because the member exists.
  EXPECT_EQ(convert(change_of(0, 0xB, R"({"id":11,"peerURLs":["http://b:3"]})")).first, state::kEntryProbe);
  EXPECT_EQ(convert(change_of(1, 0xB, "")).first, state::kEntryMembers);
  EXPECT_EQ(raft::ConfigEntry::decode(last.data)->config.voters, std::vector<MemberId>{MemberId(0xA)});
}

TEST_F(Entries, ReportsUnsupportedEntries) {
  WalEntry newer = entry_of(77, message({{1, "k"}}));
  EXPECT_NE(convert(newer).second.find("entry 41 (request 77) of the WAL is not in the database yet"),
            std::string::npos);
  WalEntry joint = change_of(0, 0xB, "");
  joint.type = 2;
  EXPECT_NE(convert(joint).second.find("entry 41 (ConfChangeV2)"), std::string::npos);
  WalEntry broken = entry_of(4, "\x0a\x7f");
  EXPECT_NE(convert(broken).second.find("entry 41 (Put)"), std::string::npos);
}

}  // namespace
}  // namespace fairlead::import
