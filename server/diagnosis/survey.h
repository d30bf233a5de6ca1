// What can be learnt of a cluster from outside, gathered at one moment from all of its members at once: who answers,
// what each says of itself, its alarms, its page of metrics, its clock. Facts only; findings.h judges them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proto/rpc.pb.h"
#include "server/diagnosis/metrics.h"

namespace fairlead::diagnosis {

namespace pb = etcdserverpb;

// The checks may use only metrics with these prefixes, because the console collects no others.
inline constexpr std::string_view kSurveyMetrics[] = {"etcd_debugging_mvcc_compact_revision",
                                                      "etcd_debugging_mvcc_current_revision",
                                                      "etcd_debugging_mvcc_keys_total",
                                                      "etcd_disk_wal_fsync_",
                                                      "etcd_network_active_peers",
                                                      "etcd_network_peer_round_trip_",
                                                      "fairlead_audit_",
                                                      "fairlead_build_info",
                                                      "fairlead_data_memory_",
                                                      "fairlead_disk_free_bytes",
                                                      "fairlead_history_bytes",
                                                      "fairlead_limits_",
                                                      "fairlead_memory_limit_bytes",
                                                      "fairlead_quota_",
                                                      "fairlead_replication_",
                                                      "fairlead_tls_certificate_",
                                                      "fairlead_unix_time_seconds",
                                                      "fairlead_uptime_seconds",
                                                      "process_"};

struct ThrottledUser {
  std::string name;
  uint64_t requests = 0;  // above the rate limit
  bool enforced = true;
};

// One member, or a given endpoint that belongs to none.
struct MemberView {
  bool listed = false;   // the cluster knows it
  pb::Member member;     // if so
  std::string endpoint;  // where it was asked; "" where it has no address yet
  std::string same_ids_as;  // the endpoint of a separate cluster that has the same cluster ID and member ID

  bool answers = false;
  std::string error;          // why not
  pb::StatusResponse status;  // where it answers
  std::string read_error;     // of a linearizable read through it; "" where that went well
  bool read_throttled = false;  // The caller's rate limit has caused that error.
  double round_trip_seconds = 0;  // of the fastest of some short calls

  std::optional<Metrics> metrics;
  std::string metrics_error;
  std::vector<ThrottledUser> throttled_users;  // Only root may ask for their names.
  std::optional<double> clock_ahead_seconds;  // of this machine's clock, half a round trip taken off
  double clock_error_seconds = 0;             // at most so much wrong

  std::string name() const;  // for people: its name, or its id, or its endpoint
  bool is_leader() const { return answers && status.leader() != 0 && status.leader() == status.header().member_id(); }
  bool is_rate_limited() const { return read_throttled; }
  // Returns "ok", "failing", or "unknown" if the caller's rate limit has prevented the read.
  std::string health() const;
  bool fairlead() const { return metrics && metrics->has("fairlead_uptime_seconds"); }
  // Bytes that the quota counts: etcd compares the size of its file, Fairlead what the records need.
  int64_t quota_bytes_used() const { return fairlead() ? status.dbsizeinuse() : status.dbsize(); }
  // Says what a compaction would free, and how to run it. Returns "" if that is little or unknown.
  std::string compaction_advice() const;
};

// Returns whether an item of a member's Status.errors says that its writes make no progress.
inline bool is_stall_error(std::string_view error) { return error.starts_with("writes are stalled"); }

struct Survey {
  std::vector<MemberView> members;    // of the cluster, in the list's order; without a list, whoever answers
  std::vector<MemberView> strangers;  // given endpoints of another cluster, or that no member answers at
  std::vector<std::string> proxies;   // given endpoints that list proxies instead of members
  bool have_list = false;
  std::string list_error;
  bool list_may_be_old = false;  // read from one member without asking the others
  uint64_t cluster_id = 0;
  std::vector<pb::AlarmMember> alarms;
  std::string alarms_error;

  size_t voters() const;
  size_t voters_answering() const;
  size_t quorum() const { return voters() / 2 + 1; }
  const MemberView* leader() const;
  const MemberView* by_id(uint64_t id) const;
  std::string name_of(uint64_t id) const;
};

}  // namespace fairlead::diagnosis
