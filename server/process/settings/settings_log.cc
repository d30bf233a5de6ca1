#include "server/process/settings/settings_log.h"

#include <sched.h>
#include <unistd.h>

#include <utility>

#include "server/api/api.h"
#include "server/config/gates.h"
#include "server/config/values.h"

namespace fairlead::server {
namespace {

constexpr int64_t kHourMs = 3600 * 1000;

constexpr std::pair<const char*, const char*> kDeprecated[] = {
    {"max-snapshots", "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."},
    {"v2-deprecation",
     "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user "
     "input."},
};

int processors() {
  cpu_set_t set;
  return sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 1;
}

// A number without a unit means hours in periodic mode, and otherwise revisions.
std::string retention_of(const Options& o) {
  int64_t number = 0;
  bool plain = parse_integer(o.auto_compaction_retention, number);
  if (o.auto_compaction_mode == "revision" || !plain) return o.auto_compaction_retention;
  return duration_text(number * kHourMs);
}

std::string gates_of(const Options& o) {
  std::string out;
  for (const Gate& gate : all_gates())
    out += (out.empty() ? "" : ",") + std::string(gate.name) +
           (gate_enabled(o.feature_gates, gate.name) ? "=true" : "=false");
  return out;
}

}  // namespace

void log_settings(io::Logger& log, const Options& o, int64_t quota_bytes, bool initialized) {
  std::string member_dir = o.data_dir + "/member";
  std::string heartbeat = duration_text(o.heartbeat_interval_ms), election = duration_text(o.election_timeout_ms);
  std::string corrupt_check = duration_text(o.corrupt_check_time_ms);
  std::string compact_check = duration_text(o.compact_hash_check_time_ms);
  std::string retention = retention_of(o), gates = gates_of(o);
  std::string dial = duration_text(o.discovery_dial_timeout_ms), ask = duration_text(o.discovery_request_timeout_ms);
  std::string keep_time = duration_text(o.discovery_keepalive_time_ms);
  std::string keep_timeout = duration_text(o.discovery_keepalive_timeout_ms);
  std::string downgrade_check = duration_text(o.downgrade_check_time_ms);
  std::string discovery_user = o.discovery_user.substr(0, o.discovery_user.find(':'));  // a password may follow
  log.info("starting an etcd server", {{"etcd-version", api::kEtcdVersion},
                                       {"fairlead-version", api::kFairleadVersion},
                                       {"max-cpu-set", processors()},
                                       {"max-cpu-available", static_cast<int64_t>(sysconf(_SC_NPROCESSORS_ONLN))},
                                       {"member-initialized", initialized},
                                       {"name", o.name},
                                       {"data-dir", o.data_dir},
                                       {"wal-dir", o.wal_dir},
                                       {"wal-dir-dedicated", o.wal_dir},
                                       {"member-dir", member_dir},
                                       {"force-new-cluster", o.force_new_cluster},
                                       {"heartbeat-interval", heartbeat},
                                       {"election-timeout", election},
                                       {"snapshot-catchup-entries", o.snapshot_catchup_entries},
                                       {"initial-advertise-peer-urls", o.initial_advertise_peer_urls},
                                       {"listen-peer-urls", o.listen_peer_urls},
                                       {"advertise-client-urls", o.advertise_client_urls},
                                       {"listen-client-urls", o.listen_client_urls},
                                       {"listen-metrics-urls", o.listen_metrics_urls},
                                       {"cors", o.cors},
                                       {"host-whitelist", o.host_whitelist},
                                       {"initial-cluster", o.initial_cluster},
                                       {"initial-cluster-state", o.initial_cluster_state},
                                       {"initial-cluster-token", o.initial_cluster_token},
                                       {"quota-backend-bytes", quota_bytes},
                                       {"max-request-bytes", o.max_request_bytes},
                                       {"max-concurrent-streams", o.max_concurrent_streams},
                                       {"pre-vote", true},
                                       {"feature-gates", gates},
                                       {"initial-corrupt-check", gate_enabled(o.feature_gates, "InitialCorruptCheck")},
                                       {"corrupt-check-time-interval", corrupt_check},
                                       {"compact-check-time-interval", compact_check},
                                       {"auto-compaction-mode", o.auto_compaction_mode},
                                       {"auto-compaction-retention", retention},
                                       {"auto-compaction-interval", retention},
                                       {"discovery-token", o.discovery_token},
                                       {"discovery-endpoints", o.discovery_endpoints},
                                       {"discovery-dial-timeout", dial},
                                       {"discovery-request-timeout", ask},
                                       {"discovery-keepalive-time", keep_time},
                                       {"discovery-keepalive-timeout", keep_timeout},
                                       {"discovery-insecure-transport", o.discovery_insecure_transport},
                                       {"discovery-insecure-skip-tls-verify", o.discovery_insecure_skip_tls_verify},
                                       {"discovery-cert", o.discovery_cert},
                                       {"discovery-key", o.discovery_key},
                                       {"discovery-cacert", o.discovery_cacert},
                                       {"discovery-user", discovery_user},
                                       {"downgrade-check-interval", downgrade_check},
                                       {"max-learners", o.max_learners},
                                       {"fairlead-compression", o.fairlead_compression},
                                       {"fairlead-commit-interval", duration_text(o.fairlead_commit_interval_ms)},
                                       {"fairlead-io-threads", o.fairlead_io_threads}});
}

void log_deprecated_flags(io::Logger& log, const Options& options) {
  for (auto [flag, message] : kDeprecated)
    if (options.given.contains(flag)) log.warn(message);
}

std::vector<std::string> without_passwords(std::vector<std::string> command_line) {
  for (size_t i = 0; i < command_line.size(); ++i) {
    const std::string word = command_line[i];
    const size_t dashes = word.find_first_not_of('-'), equals = word.find('=');
    if (dashes == 0 || dashes == std::string::npos) continue;
    const std::string flag = word.substr(dashes, equals - dashes);
    const bool is_url = flag == "discovery" || flag == "discovery-proxy";
    if (!is_url && flag != "discovery-user" && flag != "discovery-password") continue;
    if (equals == std::string::npos && ++i == command_line.size()) break;
    std::string& text = command_line[i];
    size_t begin = equals == std::string::npos ? 0 : equals + 1;
    const size_t end = is_url ? text.rfind('@') : text.size();
    if (is_url) begin = text.find("//", begin);
    if (begin < end && end != std::string::npos) text.replace(begin, end - begin, is_url ? "//***" : "***");
  }
  return command_line;
}

}  // namespace fairlead::server
