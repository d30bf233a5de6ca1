#include "server/proxy/grpc/read_only.h"

#include <algorithm>
#include <array>
#include <string>

#include "proto/rpc.pb.h"
#include "proto/serialize.h"

namespace fairlead::proxy {
namespace {

// Authenticate is included, because reads require it when authentication is enabled.
constexpr auto kReads = std::to_array<std::string_view>(
    {"Range", "RangeStream", "Watch", "LeaseTimeToLive", "LeaseLeases", "MemberList", "Status", "Hash", "HashKV",
     "Snapshot", "AuthStatus", "Authenticate", "UserGet", "UserList", "RoleGet", "RoleList", "Leader", "Observe"});

bool only_reads(const etcdserverpb::TxnRequest& txn) {
  auto reads = [](const etcdserverpb::RequestOp& op) {
    return op.has_request_range() || (op.has_request_txn() && only_reads(op.request_txn()));
  };
  return std::all_of(txn.success().begin(), txn.success().end(), reads) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), reads);
}

}  // namespace

Status check_read_only(std::string_view method, const Bytes* request) {
  if (std::ranges::find(kReads, method) != kReads.end()) return {};
  if (method == "Txn" && request) {
    etcdserverpb::TxnRequest txn;
    RETURN_IF_ERROR(proto::parse(*request, txn));
    if (only_reads(txn)) return {};
  } else if (method == "Alarm" && request) {
    etcdserverpb::AlarmRequest alarm;
    RETURN_IF_ERROR(proto::parse(*request, alarm));
    if (alarm.action() == etcdserverpb::AlarmRequest::GET) return {};
  }
  return {Code::kUnimplemented,
          "this proxy is read-only (--proxy readonly): send " + std::string(method) + " to a member"};
}

}  // namespace fairlead::proxy
