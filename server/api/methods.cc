#include "server/api/methods.h"

#include <unordered_map>

namespace fairlead::api {
namespace method_table {

using enum Access;
using enum OnLearner;
using enum Duration;
using enum RateLimit;
using enum StrictAudit;

// A learner's Range handler rejects linearizable reads. Fairlead's own Put needs root, because it drops history.
// clang-format off
constexpr Method kMethods[] = {
  // path                                     access      data             learner    duration    rate limit     audit event        strict audit
  {"/etcdserverpb.KV/Range",                  kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/etcdserverpb.KV/RangeStream",            kKeys,      Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/etcdserverpb.KV/Put",                    kKeys,      Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kWrites,    kRejects},
  {"/etcdserverpb.KV/DeleteRange",            kKeys,      Data::kKeys,     kRejected, kFinite,    kUnlessUnlock, audit::kWrites,    kRejects},
  {"/etcdserverpb.KV/Txn",                    kKeys,      Data::kKeys,     kRejected, kFinite,    kUnlessUnlock, audit::kWrites,    kRejects},
  {"/etcdserverpb.KV/Compact",                kAdmin,     Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kAdmin,     kRejects},
  {"/etcdserverpb.Watch/Watch",               kKeys,      Data::kKeys,     kRejected, kEndless,   kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Lease/LeaseGrant",          kAnyUser,   Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kWrites,    kRejects},
  {"/etcdserverpb.Lease/LeaseRevoke",         kAnyUser,   Data::kKeys,     kRejected, kFinite,    kExempt,       audit::kWrites,    kRejects},
  {"/etcdserverpb.Lease/LeaseKeepAlive",      kKeys,      Data::kKeys,     kRejected, kKeepAlive, kExempt,       audit::kReads,     kServes},
  {"/etcdserverpb.Lease/LeaseTimeToLive",     kAnyUser,   Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/etcdserverpb.Lease/LeaseLeases",         kAnyUser,   Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Probe/Write",                 kAnyUser,   Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kServes},
  {"/fairleadpb.Top/Look",                    kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Browse/List",                 kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/History",              kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/Changes",              kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/Authors",              kAnyUser,   Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/Usage",                kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/Quotas",               kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Browse/Leases",               kKeys,      Data::kKeys,     kServed,   kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/Session",         kDiagnosis, Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/Overview",        kDiagnosis, Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/Samples",         kDiagnosis, Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/Activity",        kAdmin,     Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/Audit",           kAdmin,     Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Diagnostics/SignIn",          kOpen,      Data::kNone,     kServed,   kFinite,    kExempt,       audit::kLogins,    kRejects},
  {"/fairleadpb.Diagnostics/SignOut",         kOpen,      Data::kNone,     kServed,   kFinite,    kExempt,       audit::kLogins,    kRejects},
  {"/fairleadpb.KV/Put",                      kAdmin,     Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kWrites,    kRejects},
  {"/fairleadpb.Cluster/ReplaceMember",       kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/fairleadpb.Cluster/Endpoints",           kOpen,      Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Replication/Status",          kAnyUser,   Data::kMetadata, kServed,   kFinite,    kExempt,       audit::kReads,     kServes},
  {"/fairleadpb.Replication/ReadChanges",     kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Replication/ReadMetadata",    kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/fairleadpb.Replication/Apply",           kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kWrites,    kRejects},
  {"/fairleadpb.Replication/ChangeRole",      kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/fairleadpb.Replication/Range",           kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Cluster/MemberAdd",         kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Cluster/MemberRemove",      kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Cluster/MemberUpdate",      kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Cluster/MemberPromote",     kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Cluster/MemberList",        kAnyUser,   Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Maintenance/Alarm",         kAnyUser,   Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Maintenance/Status",        kAnyUser,   Data::kNone,     kServed,   kFinite,    kExempt,       audit::kReads,     kServes},
  {"/etcdserverpb.Maintenance/Defragment",    kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Maintenance/Hash",          kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Maintenance/HashKV",        kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Maintenance/Snapshot",      kAdmin,     Data::kSnapshot, kServed,   kFinite,    kExempt,       audit::kSnapshots, kRejects},
  {"/etcdserverpb.Maintenance/MoveLeader",    kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Maintenance/Downgrade",     kAdmin,     Data::kNone,     kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/AuthEnable",           kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/AuthDisable",          kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/AuthStatus",           kOpen,      Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Auth/Authenticate",         kOpen,      Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kLogins,    kRejects},
  {"/etcdserverpb.Auth/UserAdd",              kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/UserGet",              kAnyUser,   Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Auth/UserList",             kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Auth/UserDelete",           kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/UserChangePassword",   kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/UserGrantRole",        kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/UserRevokeRole",       kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/RoleAdd",              kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/RoleGet",              kAnyUser,   Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Auth/RoleList",             kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kReads,     kRejects},
  {"/etcdserverpb.Auth/RoleDelete",           kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/RoleGrantPermission",  kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/etcdserverpb.Auth/RoleRevokePermission", kAdmin,     Data::kMetadata, kRejected, kFinite,    kExempt,       audit::kAdmin,     kRejects},
  {"/v3lockpb.Lock/Lock",                     kKeys,      Data::kKeys,     kRejected, kWait,      kApplies,      audit::kWrites,    kRejects},
  {"/v3lockpb.Lock/Unlock",                   kKeys,      Data::kKeys,     kRejected, kFinite,    kExempt,       audit::kWrites,    kRejects},
  {"/v3electionpb.Election/Campaign",         kKeys,      Data::kKeys,     kRejected, kWait,      kApplies,      audit::kWrites,    kRejects},
  {"/v3electionpb.Election/Proclaim",         kKeys,      Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kWrites,    kRejects},
  {"/v3electionpb.Election/Leader",           kKeys,      Data::kKeys,     kRejected, kFinite,    kApplies,      audit::kReads,     kRejects},
  {"/v3electionpb.Election/Observe",          kKeys,      Data::kKeys,     kRejected, kEndless,   kApplies,      audit::kReads,     kRejects},
  {"/v3electionpb.Election/Resign",           kKeys,      Data::kKeys,     kRejected, kFinite,    kExempt,       audit::kWrites,    kRejects},
  {"/grpc.health.v1.Health/Check",            kOpen,      Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kServes},
  {"/grpc.health.v1.Health/List",             kOpen,      Data::kNone,     kRejected, kFinite,    kExempt,       audit::kReads,     kServes},
  {"/grpc.health.v1.Health/Watch",            kOpen,      Data::kNone,     kRejected, kEndless,   kExempt,       audit::kReads,     kServes},
  {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
                                              kOpen,      Data::kNone,     kRejected, kEndless,   kExempt,       audit::kReads,     kRejects},
  {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
                                              kOpen,      Data::kNone,     kRejected, kEndless,   kExempt,       audit::kReads,     kRejects},
};
// clang-format on

constexpr Method kUnlisted{"", kAdmin, Data::kMetadata, kRejected, kFinite, kApplies, audit::kAdmin, kRejects};

}  // namespace method_table

const Method& method_of(std::string_view path) {
  static const auto kByPath = [] {
    std::unordered_map<std::string_view, const Method*> methods;
    for (const Method& method : method_table::kMethods) methods.emplace(method.path, &method);
    return methods;
  }();
  const auto found = kByPath.find(path);
  return found == kByPath.end() ? method_table::kUnlisted : *found->second;
}

}  // namespace fairlead::api
