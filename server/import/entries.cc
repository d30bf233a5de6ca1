#include "server/import/entries.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/proto_message.h"
#include "base/text.h"
#include "server/import/fields.h"
#include "server/mvcc/lease.h"
#include "server/mvcc/proto_decode.h"
#include "server/state/alarm.h"
#include "server/state/auth.h"
#include "server/state/entry.h"
#include "server/state/member_change.h"
#include "server/state/version.h"

namespace fairlead::import {
namespace {

using AuthKind = state::AuthChange::Kind;
using ChangeKind = state::ChangeKind;

constexpr MemberId kNoProposer;  // Imported entries have no proposer that waits for them.
constexpr uint8_t kUser = 1;     // In kEntryAs, the request runs on behalf of a user.

// The user who sent a request, and the auth revision at that time.
struct Requester {
  std::string user;
  uint64_t auth_revision = 0;

  std::string prefix() const {
    std::string out;
    put_lengthed(out, user);
    put_varint(out, auth_revision);
    return out;
  }
};

bool is_empty_range(std::string_view key, std::string_view range_end) {
  return !range_end.empty() && range_end != std::string_view("\0", 1) && range_end <= key;
}

// Without a key, every number counts as 0 and no comparison of values holds.
bool holds_without_keys(const mvcc::Compare& compare) {
  if (compare.target == mvcc::CompareTarget::kValue) return false;
  switch (compare.result) {
    case mvcc::CompareResult::kEqual:
      return compare.number == 0;
    case mvcc::CompareResult::kNotEqual:
      return compare.number != 0;
    case mvcc::CompareResult::kGreater:
      return compare.number < 0;
    case mvcc::CompareResult::kLess:
      return compare.number > 0;
  }
  return true;
}

// Some members have applied an entry as etcd, and others apply it as Fairlead. This rewrites the operations for which
// the two would decide differently whether the transaction is applied:
//  - For an empty range, etcd needs only a permission for its first key.
//  - etcd rejects the revision -1 once there has been a compaction, and lower ones always.
void keep_outcome_of_etcd(mvcc::TxnRequest& txn) {
  for (mvcc::Compare& compare : txn.compares) {
    if (!is_empty_range(compare.key, compare.range_end)) continue;
    const auto result = holds_without_keys(compare) ? mvcc::CompareResult::kGreater : mvcc::CompareResult::kLess;
    compare = {result, mvcc::CompareTarget::kVersion, compare.key, "", -1, ""};
  }
  for (std::vector<mvcc::RequestOp>* branch : {&txn.success, &txn.failure}) {
    for (mvcc::RequestOp& op : *branch) {
      if (auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) {
        keep_outcome_of_etcd(*nested);
      } else if (auto* range = std::get_if<mvcc::RangeRequest>(&op.op)) {
        if (is_empty_range(range->key, range->range_end)) range->range_end = "";
        if (range->revision < 0) range->revision = range->revision == -1 ? 1 : INT64_MAX;
      } else if (const auto* deletion = std::get_if<mvcc::DeleteRangeRequest>(&op.op);
                 deletion != nullptr && is_empty_range(deletion->key, deletion->range_end)) {
        mvcc::TxnRequest unused;  // Permissions are also checked for the branch that does not run.
        unused.failure.push_back({mvcc::DeleteRangeRequest{deletion->key, "", deletion->prev_kv}});
        op.op = std::move(unused);
      }
    }
  }
}

template <typename Request>
Result<std::string> command_of(std::string_view message) {
  Request request;
  RETURN_IF_ERROR(mvcc::decode(message, request));
  if constexpr (std::is_same_v<Request, mvcc::TxnRequest>) keep_outcome_of_etcd(request);
  return mvcc::encode_command(std::move(request));
}

Result<std::string> lease_checkpoint_of(std::string_view message) {
  mvcc::LeaseCheckpointRequest request;
  for_each_field(message, [&](const ProtoField& f) {
    if (f.number == 1) {
      Message one(f.bytes);
      request.items.push_back({one.integer(1), one.integer(2)});
    }
  });
  return mvcc::encode_command(std::move(request));
}

// Returns the password hash. Before 3.5 the WAL had the plaintext, and each member computed its own hash.
Result<std::string> password_of(const Message& m, uint32_t clear, uint32_t hashed) {
  if (!m.bytes(clear).empty())
    return failed_precondition("a user's password is not hashed, because etcd before 3.5 wrote the WAL entry");
  std::optional<std::string> hash = decode_base64(m.bytes(hashed));
  if (!hash) return data_loss("a user's password hash is malformed");
  return *hash;
}

Result<state::AuthChange> auth_change_of(uint32_t request, std::string_view bytes) {
  Message m(bytes);
  state::AuthChange c;
  c.name = m.text(1);
  switch (request) {
    case 1000:
      c.kind = AuthKind::kEnable;
      break;
    case 1011:
      c.kind = AuthKind::kDisable;
      break;
    case 1100:
      c.kind = AuthKind::kUserAdd;
      c.no_password = Message(m.bytes(3)).number(1) != 0;
      if (!c.no_password) {
        ASSIGN_OR_RETURN(c.password, password_of(m, 2, 4));
      }
      break;
    case 1101:
      c.kind = AuthKind::kUserDelete;
      break;
    case 1103: {
      c.kind = AuthKind::kUserPassword;
      ASSIGN_OR_RETURN(c.password, password_of(m, 2, 3));
      break;
    }
    case 1104:
    case 1105:
      c.kind = request == 1104 ? AuthKind::kUserGrant : AuthKind::kUserRevoke;
      c.role = m.text(2);
      break;
    case 1200:
    case 1201:
      c.kind = request == 1200 ? AuthKind::kRoleAdd : AuthKind::kRoleDelete;
      break;
    case 1203: {
      Message permission(m.bytes(2));
      c.kind = AuthKind::kRoleGrant;
      c.permission = {static_cast<int32_t>(permission.number(1)), permission.text(2), permission.text(3)};
      break;
    }
    case 1204:
      c.kind = AuthKind::kRoleRevoke;
      c.permission.key = m.text(2);
      c.permission.range_end = m.text(3);
      break;
    default:
      return failed_precondition("");
  }
  return c;
}

// Reads, logins (whose tokens expire with the process) and probes change no persistent state.
bool has_no_effect(uint32_t request) {
  constexpr uint32_t kAll[] = {3, 1012, 1013, 1102, 1106, 1107, 1202, 9900};
  return std::find(std::begin(kAll), std::end(kAll), request) != std::end(kAll);
}

std::string attributes_of(uint64_t id, std::string name, std::vector<std::string> client_urls) {
  state::Member member;  // It has no store ID, because it has not run Fairlead yet.
  member.id = MemberId(id);
  member.name = std::move(name);
  member.client_urls = std::move(client_urls);
  return state::encode_member(member);
}

std::string version_of(std::string version) {
  return state::encode_version_change({state::VersionChange::Kind::kSet, std::move(version)});
}

}  // namespace

bool only_reads(const WalEntry& entry) {
  if (entry.type != 0) return false;
  const bool lists_alarms =
      entry.request == kAlarmRequest && Message(Message(entry.data).bytes(kAlarmRequest)).number(1) == 0;
  return lists_alarms || has_no_effect(entry.request);
}

raft::Entry v2_command_entry(const WalEntry& entry, std::string_view command) {
  raft::Entry out;
  out.term = Term(entry.term);
  out.index = Index(entry.index);
  std::string data;
  state::append_envelope(data, state::kEntryV2, kNoProposer, entry.index);
  data.append(command);
  out.data = Bytes::take(std::move(data));
  return out;
}

EntryConverter::EntryConverter(state::MemberMap members, std::vector<MemberId> removed, int64_t lease_ttl_min)
    : members_(std::move(members)), removed_(std::move(removed)), lease_ttl_min_(lease_ttl_min) {}

Result<raft::Entry> EntryConverter::convert(const WalEntry& entry) {
  raft::Entry out;
  out.term = Term(entry.term);
  out.index = Index(entry.index);
  if (entry.type == 0 && entry.empty) {
    out.type = raft::EntryType::kEmpty;
    return out;
  }
  auto refused = [&](const Status& why) {
    return failed_precondition(
        "entry " + std::to_string(entry.index) + " (" + wal_entry_name(entry) +
        ") of the WAL is not in the database yet, and cannot be imported" +
        (why.message().empty() ? "" : " (" + std::string(why.message()) + ")") +
        ": start etcd on this directory again (for 3.4, with --snapshot-count=1), shut it down gracefully, and retry");
  };
  if (entry.type != 0) {
    Result<raft::Entry> change = convert_members(entry);
    return change.is_ok() ? change : refused(change.status());
  }
  Result<Payload> payload = entry.v2 ? convert_v2(entry) : convert_request(entry);
  if (!payload.is_ok()) return refused(payload.status());
  std::string data;
  state::append_envelope(data, payload->kind, kNoProposer, entry.index);
  out.data = Bytes::take(data + payload->bytes);
  return out;
}

Result<EntryConverter::Payload> EntryConverter::convert_request(const WalEntry& entry) {
  Message request(entry.data), header(request.bytes(100));
  if (!request.valid() || entry.request == 0) return data_loss("the WAL entry cannot be decoded");
  if (only_reads(entry)) return Payload{state::kEntryProbe, ""};
  const Requester requester{header.text(2), header.number(3)};
  const std::string_view bytes = request.bytes(entry.request);
  const Message m(bytes);
  Result<std::string> command = std::string();
  switch (entry.request) {
    case 4:
      command = command_of<mvcc::PutRequest>(bytes);
      break;
    case 5:
      command = command_of<mvcc::DeleteRangeRequest>(bytes);
      break;
    case 6:
      command = command_of<mvcc::TxnRequest>(bytes);
      break;
    case 7:
      command = command_of<mvcc::CompactRequest>(bytes);
      break;
    case 8:
      command =
          mvcc::encode_command(mvcc::LeaseGrantRequest{m.integer(2), mvcc::granted_ttl(m.integer(1), lease_ttl_min_)});
      break;
    case 9:
      command = mvcc::encode_command(mvcc::LeaseRevokeRequest{m.integer(1)});
      break;
    case 11:
      command = lease_checkpoint_of(bytes);
      break;
    case kAlarmRequest: {
      const auto action = m.number(1);
      state::Alarm alarm{MemberId(m.number(2)), static_cast<state::AlarmType>(m.number(3))};
      return Payload{state::kEntryAlarm, state::encode_alarm({static_cast<state::AlarmAction>(action), alarm})};
    }
    case 1300:
      return Payload{state::kEntryVersion, version_of(m.text(1))};
    case 1301: {
      std::vector<std::string> urls;
      for_each_field(m.bytes(2), [&](const ProtoField& f) {
        if (f.number == 2) urls.emplace_back(f.bytes);
      });
      return Payload{state::kEntryAttributes, attributes_of(m.number(1), Message(m.bytes(2)).text(1), std::move(urls))};
    }
    case 1302: {
      using Kind = state::VersionChange::Kind;
      state::VersionChange change{m.number(1) != 0 ? Kind::kEnableDowngrade : Kind::kCancelDowngrade, m.text(2)};
      return Payload{state::kEntryVersion, state::encode_version_change(change)};
    }
    default: {
      ASSIGN_OR_RETURN(state::AuthChange change, auth_change_of(entry.request, bytes));
      return Payload{state::kEntryAuth, requester.prefix() + state::encode_auth_change(change)};
    }
  }
  if (!command.is_ok()) return command.status();
  if (requester.user.empty()) return Payload{state::kEntryCommand, *std::move(command)};
  return Payload{state::kEntryAs, std::string(1, static_cast<char>(kUser)) + requester.prefix() + *command};
}

// Up to 3.5, member attributes and the cluster version are v2 requests. V2Replay handles all other v2 requests.
EntryConverter::Payload EntryConverter::convert_v2(const WalEntry& entry) {
  constexpr std::string_view kMembers = "/0/members/", kAttributes = "/attributes";
  V2Request request = parse_v2_request(entry.data);
  if (request.method == "PUT" && request.path == "/0/version")
    return {state::kEntryVersion, version_of(std::string(request.value))};
  if (request.method == "PUT" && request.path.starts_with(kMembers) && request.path.ends_with(kAttributes)) {
    uint64_t id = 0;
    std::from_chars(request.path.data() + kMembers.size(), request.path.data() + request.path.size(), id, 16);
    nlohmann::json said = nlohmann::json::parse(request.value, nullptr, /*allow_exceptions=*/false);
    if (said.is_object())
      return {state::kEntryAttributes, attributes_of(id, json_text(said, "name"), strings_of(said, "clientURLs"))};
  }
  return {state::kEntryProbe, ""};
}

// Converts a raftpb.ConfChange (2: type, 3: member ID, 4: JSON context). A change that etcd rejects becomes a no-op.
Result<raft::Entry> EntryConverter::convert_members(const WalEntry& entry) {
  const Message m(entry.data);
  if (entry.type != 1 || !m.valid()) return failed_precondition("");
  state::MemberChange change;
  change.id = MemberId(m.number(3));
  nlohmann::json context = nlohmann::json::parse(m.bytes(4), nullptr, /*allow_exceptions=*/false);
  if (context.is_object()) change.peer_urls = strings_of(context, "peerURLs");
  std::sort(change.peer_urls.begin(), change.peer_urls.end());
  const uint64_t type = m.number(2);  // 0 adds or promotes, 1 removes, 2 updates, 3 adds a learner
  if (type > 3) return failed_precondition("");
  bool promotes = false;
  if (context.is_object())
    if (auto it = context.find("isPromote"); it != context.end()) promotes = type == 0 && *it == true;
  change.is_learner = type == 3;
  change.kind = promotes    ? ChangeKind::kPromote
                : type == 1 ? ChangeKind::kRemove
                : type == 2 ? ChangeKind::kUpdate
                            : ChangeKind::kAdd;

  raft::Entry out;
  out.term = Term(entry.term);
  out.index = Index(entry.index);
  std::string data;
  if (!state::check_change(members_, removed_, change, SIZE_MAX).is_ok()) {
    state::append_envelope(data, state::kEntryProbe, kNoProposer, entry.index);
    out.data = Bytes::take(std::move(data));
    return out;
  }
  state::append_envelope(data, state::kEntryMembers, kNoProposer, entry.index);
  data += state::encode_change(change);
  state::ChangeLog log;
  state::apply_change({members_, removed_, log}, change);
  if (change.kind == ChangeKind::kUpdate) {
    out.data = Bytes::take(std::move(data));
    return out;
  }
  out.type = raft::EntryType::kConfig;
  out.data = raft::ConfigEntry{state::configuration_of(members_), Bytes::take(std::move(data))}.encode();
  return out;
}

}  // namespace fairlead::import
