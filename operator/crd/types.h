// The two kinds of fairlead.io/v1alpha1 as C++ types: FairleadCluster (flc) and FairleadMember
// (flm).
//
// The schemas in manifests/crds are the definition; operator/sim/crd_fields_test.cc checks these types against them.
// Parse errors name the field ("spec.replicas: expected integer, got string"). Unknown fields are ignored, because a
// newer CRD may have them. Absent fields get the defaults of the schema.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/status.h"
#include "operator/crd/fields.h"
#include "operator/plan/observed.h"

namespace fairlead::crd {

inline constexpr std::string_view kApiVersion = "fairlead.io/v1alpha1";
inline constexpr std::string_view kClusterKind = "FairleadCluster";
inline constexpr std::string_view kMemberKind = "FairleadMember";
inline constexpr std::string_view kOperationKind = "FairleadOperation";
inline constexpr std::string_view kBackupKind = "FairleadBackup";
inline constexpr std::string_view kScheduleKind = "FairleadBackupSchedule";
inline constexpr std::string_view kRestoreKind = "FairleadRestore";
inline constexpr std::string_view kClusterFinalizer = "fairlead.io/cluster";
inline constexpr std::string_view kMemberFinalizer = "fairlead.io/member";
inline constexpr int kReplicasMax = 7;
inline constexpr size_t kNameLengthMax = 52;  // <name>-<suffix> must fit a DNS label
inline constexpr std::array kProtocols = {"HTTP", "Both", "HTTPS"};  // indexed by plan::Transport

// The parts of metadata that the operator looks at, of any object.
struct Meta {
  std::string name_space;
  std::string name;
  std::string uid;
  std::string resource_version;
  int64_t generation = 0;
  bool terminating = false;  // deletionTimestamp is set
  std::vector<std::string> finalizers;
  std::string owner_uid;  // of the owner with controller: true; empty: none

  bool has_finalizer(std::string_view name) const;
};

struct Issuer {  // of cert-manager
  std::string name;
  std::string kind = "Issuer";
  std::string group = "cert-manager.io";

  bool operator==(const Issuer&) const = default;
};

enum class TlsMode : uint8_t { kOff, kAuto, kSecret, kCertManager };

struct Tls {
  TlsMode mode = TlsMode::kOff;
  std::string secret_name;         // Secret: has tls.crt, tls.key and ca.crt
  Issuer issuer;                   // CertManager
  std::vector<std::string> names;  // DNS names and addresses of the certificate, beside those of the cluster's Services
  bool allow_http = false;         // clients may do without TLS
  int64_t lifetime_ms = 2160LL * 3'600'000;  // of certificates that the operator asks for or issues
  int64_t overlap_ms = 24LL * 3'600'000;     // how long two authorities are trusted when one follows the other

  bool operator==(const Tls&) const = default;
};

struct ClientService {  // how clients outside of this Kubernetes come in
  std::string type;  // ClusterIP | NodePort | LoadBalancer; empty: as it is
  std::map<std::string, std::string> annotations;

  bool operator==(const ClientService&) const = default;
};

struct ReplicationSource {
  std::string name, name_space;  // of a FairleadCluster
  std::vector<std::string> endpoints;
  std::string archive_path, archive_store;  // The store is canonical text.
  std::string tls_secret, password_secret;
  std::string username = "root";
  bool drop_v2 = false;

  bool operator==(const ReplicationSource&) const = default;
};

struct ReplicationSpec {
  bool starts_as_standby = true;
  ReplicationSource source;

  bool operator==(const ReplicationSpec&) const = default;
};

struct ContinuousBackup {
  int64_t window_ms = 168LL * 3'600'000;

  bool operator==(const ContinuousBackup&) const = default;
};

struct ClusterSpec {
  ClusterSpec() {
    target.replicas = 3;
    target.storage_size_bytes = int64_t{1} << 30;
  }

  plan::Target target;  // The controller adds the default image, the quota and the transports.
  plan::Reclaim reclaim = plan::Reclaim::kDelete;
  ClientService client_service;
  Tls tls;
  std::string root_secret;  // with root's password; empty: no authentication
  bool deletion_protection = false;
  bool paused = false;
  std::string store;                 // spec.backup.store as canonical text
  bool begins_with_restore = false;  // Bootstrap mode Restore, which otherwise works like Static.
  std::string restore_source;        // spec.bootstrap.restore.source as canonical text
  bool restore_if_exists = false;
  bool restores_total_loss = false;
  std::string limits;          // as canonical text, which is also a valid limits file
  json jobs = json::object();  // pod settings for Jobs
  std::optional<ReplicationSpec> replication;
  std::optional<ContinuousBackup> continuous;
};

struct Condition {
  std::string type;
  std::string status;  // True | False | Unknown
  std::string reason;
  std::string message;
  int64_t observed_generation = 0;
  std::string last_transition_time;
};

struct MemberSummary {  // status.members[]
  std::string name;
  std::string id;  // hex
  bool ready = false;
  std::string role;  // Leader | Follower | Learner | Unknown
  std::string version;
  std::string volume_uid;
  std::string reason;
  std::string fairlead_version = {};
};

struct ClusterStatus {
  int64_t observed_generation = 0;
  plan::Journal journal;  // status.intent and status.clusterID
  int replicas = 0;
  int ready_replicas = 0;
  int voters = 0;
  std::string selector;
  std::string leader;
  std::string quorum;  // "2/3 healthy, needs 2"
  std::string version, fairlead_version;
  std::string db_size;
  std::vector<MemberSummary> members;
  std::string plan_next;
  std::string plan_why;
  std::string operator_lease;
  plan::ReplicationState replication;
  std::optional<plan::ArchiveState> archive;
  std::vector<Condition> conditions;
};

struct Cluster {
  Meta meta;
  ClusterSpec spec;
  ClusterStatus status;
};

struct MemberSpec {
  std::string cluster_name;
  std::string volume_name;
};
struct MemberStatus {
  int64_t observed_generation = 0;
  std::string member_id;
  std::string role;
  std::string version, fairlead_version;
  std::string db_size;
  std::string pod_uid;
  std::string volume_uid;
  std::vector<Condition> conditions;
};
struct Member {
  Meta meta;
  MemberSpec spec;
  MemberStatus status;
};

Result<Meta> parse_meta(const nlohmann::json& object);
Result<Cluster> parse_cluster(const nlohmann::json& object);
Result<Member> parse_member(const nlohmann::json& object);

// Field lists for to_json() and read_fields().
void map_fields(Fields& f, Cluster& c);
void map_fields(Fields& f, ClusterSpec& s);
void map_fields(Fields& f, ClusterStatus& s);
void map_fields(Fields& f, Condition& c);
void map_fields(Fields& f, plan::ArchiveState& s);
void map_fields(Fields& f, Member& m);
void map_fields(Fields& f, MemberSpec& s);
void map_fields(Fields& f, MemberStatus& s);

// "1Gi", "500M", "1073741824", "1.5Gi" -> bytes, rounded up.
Result<int64_t> parse_quantity(std::string_view text);
std::string format_quantity(int64_t bytes);  // exact: "1Gi", "1500Ki", "1001"

using plan::to_hex;
Result<uint64_t> parse_hex(std::string_view text);

// Writes `next` conditions over `previous` ones: lastTransitionTime stays where the status did not
// change.
std::vector<Condition> merge_conditions(const std::vector<Condition>& previous, std::vector<Condition> next,
                                        const std::string& now_rfc3339);

}  // namespace fairlead::crd
