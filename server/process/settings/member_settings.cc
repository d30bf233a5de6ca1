#include "server/process/settings/member_settings.h"

#include <algorithm>
#include <cstdio>
#include <set>
#include <tuple>

#include "base/url.h"
#include "server/api/api.h"
#include "server/config/gates.h"
#include "server/io/real/disk.h"
#include "server/io/real/process_stats.h"
#include "server/io/real/standard_output.h"
#include "server/peer/channel.h"
#include "server/process/allocator.h"
#include "server/process/environment.h"

namespace fairlead::server {
namespace {

static_assert(kRequestBytesMax < peer::kBodyBytesMax, "a client request must fit in a peer message");
constexpr uint64_t kFloorShare = 8;  // The free space threshold for NOSPACE is at most 1/8 of the disk.
constexpr size_t kPublicRequestBytesMax = 16 << 10;
constexpr uint32_t kPublicStreamsMax = 128;  // per connection

// Anonymous clients can reach this port, and discovery requests are small.
void limit_public_port(net::ServerOptions& server) {
  server.message_bytes_max = server.http_body_bytes_max = server.http_header_bytes_max = server.header_bytes_max =
      kPublicRequestBytesMax;
  server.concurrent_streams_max = std::min(server.concurrent_streams_max, kPublicStreamsMax);
}

void set_discovery_service(const Options& options, server_member::Settings& settings) {
  if (!options.fairlead_discovery_service) return;
  settings.discovery_service =
      discovery_service::Options{.dedicated = options.discovery_command,
                                 .url = options.fairlead_discovery_service_url,
                                 .token_ttl = options.fairlead_discovery_token_ttl_ms * io::kMillisecond,
                                 .tokens_max = static_cast<size_t>(options.fairlead_discovery_tokens_max),
                                 .size_max = static_cast<size_t>(options.fairlead_discovery_size_max)};
  if (options.discovery_command) limit_public_port(settings.client_server);
}

void set_memory_limits(const Options& options, server_member::Settings& settings) {
  constexpr uint64_t kValueCacheInitial = 64 << 20, kValueCacheDefaultMax = uint64_t{2} << 30;
  constexpr uint64_t kHandshakeBytes = 64 << 10, kAcceptedBytes = 4 << 10;
  const node::MemoryPlan plan{io::memory_max_bytes()};
  const auto flag_or = [](int64_t flag, uint64_t otherwise) {
    return flag > 0 ? static_cast<uint64_t>(flag) : otherwise;
  };
  const uint64_t limit = flag_or(options.fairlead_memory_limit_bytes, plan.total / 2);

  node::Config& node = settings.node;
  node.memory_bytes = plan.total;
  node.skip_memory_check = options.fairlead_skip_memory_check;
  node.value_cache_bytes = flag_or(options.fairlead_value_cache_bytes, std::min(limit / 4, kValueCacheDefaultMax));
  if (options.fairlead_value_cache_bytes <= 0) node.value_cache_initial_bytes = kValueCacheInitial;
  node.recent_entries_bytes = plan.share(128, node.recent_entries_bytes);
  constexpr uint64_t kHistoryReadBytes = 4 << 20;
  size_t& history_reads = node.watch_limits.reads_in_flight_max;
  history_reads = std::max<size_t>(1, plan.share(16, history_reads * kHistoryReadBytes) / kHistoryReadBytes);
  // The entire log is read into memory at startup.
  node.checkpoint_log_bytes = plan.share(32, node.checkpoint_log_bytes);
  node.log_keep_bytes = plan.share(32, node.log_keep_bytes);
  if (!options.given.contains("fairlead-log-segment"))
    node.log_segment_bytes = plan.share(32, node.log_segment_bytes) / io::kDiskBlockBytes * io::kDiskBlockBytes;

  net::ServerOptions& server = settings.client_server;
  server.tls_begun_max = plan.share(32, server.tls_begun_max * kHandshakeBytes) / kHandshakeBytes;
  server.tls_fresh_max = plan.share(32, server.tls_fresh_max * kAcceptedBytes) / kAcceptedBytes;
  node.watch_limits.watchers_max = SIZE_MAX;  // Their memory is limited.
  settings.responses.bytes_max = std::max<size_t>(limit / 4, server_member::kResponseBudgetMin);
  settings.responses.txn_extra_bytes_max = 2 * settings.responses.bytes_max;
  settings.measure_memory = [](uint64_t trim_above) {
    if (const uint64_t bytes = io::anonymous_memory_bytes(); bytes <= trim_above) return bytes;
    trim_allocator();
    return io::anonymous_memory_bytes();
  };
}

// Prints a header as Go does with GODEBUG=http2debug=2, with credentials redacted. It may block on stderr.
void print_header(std::string_view name, std::string_view value) {
  bool secret = name == "token" || name == "authorization";
  std::string quoted;
  for (char c : secret ? std::string_view("***") : value) {
    if (c == '"' || c == '\\') quoted.push_back('\\');
    quoted.push_back(c);
  }
  fprintf(stderr, "http2: decoded hpack field header field \"%s\" = \"%s\"\n", std::string(name).c_str(),
          quoted.c_str());
}

std::set<std::string> split_names(const std::string& list) {
  std::vector<std::string> names = split_items(list);
  return {names.begin(), names.end()};
}

api::ApiOptions api_options(const Options& o) {
  api::ApiOptions a;
  a.auth = {o.auth_token, static_cast<int>(o.bcrypt_cost), o.fairlead_certificate_sign_in};
  a.gateway_enabled = o.enable_grpc_gateway;
  a.gateway.legacy_errors = o.fairlead_gateway_legacy_errors;
  a.cors = split_names(o.cors);
  a.host_whitelist = split_names(o.host_whitelist);
  a.warning_unary_request = o.warning_unary_request_duration_ms * io::kMillisecond;
  a.debug.enabled = o.enable_pprof || o.log_level == "debug";
  if (o.enable_distributed_tracing)
    a.tracing = {{o.distributed_tracing_address, o.distributed_tracing_service_name, o.distributed_tracing_instance_id},
                 o.distributed_tracing_sampling_rate};
  return a;
}

}  // namespace

Result<node::Config> node_config(const Options& o) {
  node::Config c;
  c.name = o.name;
  c.name_given = o.given.contains("name");
  c.data_dir = o.data_dir;
  c.log_dir = o.wal_dir;
  c.force_new_cluster = o.force_new_cluster;
  c.accept_old_data = o.fairlead_accept_old_data;
  c.catchup_entries = static_cast<uint64_t>(o.snapshot_catchup_entries);
  c.downgrade_check_interval = o.downgrade_check_time_ms * io::kMillisecond;
  ASSIGN_OR_RETURN(c.advertise_client_urls, split_urls("advertise-client-urls", o.advertise_client_urls));
  if (!o.initial_cluster.empty()) {
    ASSIGN_OR_RETURN(c.initial_cluster, parse_initial_cluster(o.initial_cluster));
  }
  c.initial_cluster_token = o.initial_cluster_token;
  c.token_given = o.given.contains("initial-cluster-token");
  c.initial_cluster_new = o.initial_cluster_state == "new";
  c.strict_reconfig_check = o.strict_reconfig_check;
  c.learners_max = static_cast<size_t>(std::max<int64_t>(o.max_learners, 0));
  c.heartbeat_interval = o.heartbeat_interval_ms * io::kMillisecond;
  c.election_timeout = o.election_timeout_ms * io::kMillisecond;
  if (o.auth_token_ttl_seconds > 0) c.auth_token_ttl = o.auth_token_ttl_seconds * io::kSecond;
  c.corrupt_check_interval = o.corrupt_check_time_ms * io::kMillisecond;
  c.compact_hash_check = gate_enabled(o.feature_gates, "CompactHashCheck");
  c.compact_hash_check_interval = o.compact_hash_check_time_ms * io::kMillisecond;
  c.initial_corrupt_check = gate_enabled(o.feature_gates, "InitialCorruptCheck");
  c.compression = o.fairlead_compression == "zstd";
  if (const std::optional<bool> periodic = gate_setting(o.feature_gates, "LeaseCheckpoint"))
    c.lease_checkpoints = *periodic ? mvcc::LeaseCheckpoints::kPeriodic : mvcc::LeaseCheckpoints::kNever;
  c.lease_checkpoint_interval = o.fairlead_lease_checkpoint_interval_ms * io::kMillisecond;
  c.free_space_floor_bytes = std::min({static_cast<uint64_t>(o.fairlead_free_space_floor_bytes),
                                       io::disk_total_bytes(c.data_dir) / kFloorShare,
                                       io::disk_total_bytes(c.log_dir.empty() ? c.data_dir : c.log_dir) / kFloorShare});
  c.quota_bytes = o.quota_backend_bytes;
  c.v2_quota_bytes = static_cast<uint64_t>(o.fairlead_v2_quota_bytes);
  c.auto_disarm_delay = o.fairlead_auto_disarm_delay_ms * io::kMillisecond;
  c.txn_ops_max = static_cast<size_t>(o.max_txn_ops);
  c.request_bytes_max = static_cast<size_t>(o.max_request_bytes);
  c.slow_apply = o.warning_apply_duration_ms * io::kMillisecond;
  c.watch_progress_interval = o.watch_progress_notify_interval_ms * io::kMillisecond;
  c.snapshot_bytes_per_second = static_cast<uint64_t>(o.fairlead_snapshot_rate_bytes);
  c.scrubber.interval = o.fairlead_scrub_interval_ms * io::kMillisecond;
  c.scrubber.bytes_per_second = static_cast<uint64_t>(o.fairlead_scrub_rate_bytes);
  c.checkpoint_tail_bytes = static_cast<size_t>(std::max<int64_t>(o.fairlead_checkpoint_tail_bytes, 1 << 20));
  c.log_segment_bytes = static_cast<size_t>(o.fairlead_log_segment_bytes) / io::kDiskBlockBytes * io::kDiskBlockBytes;
  if (c.log_segment_bytes < (1 << 20)) return invalid_argument("--fairlead-log-segment must be at least 1MiB");
  if (o.fairlead_commit_interval_ms < 0 || o.fairlead_commit_interval_ms > 50)
    return invalid_argument("--fairlead-commit-interval must be between 0 and 50ms");
  c.commit_interval = o.fairlead_commit_interval_ms * io::kMillisecond;
  c.detect_lost_leader = o.fairlead_detect_lost_leader;
  return c;
}

Result<audit::Options> audit_options(const Options& o) {
  for (const std::string name : {"events", "size", "strict"})
    if (o.fairlead_audit_log.empty() && o.given.contains("fairlead-audit-log-" + name))
      return invalid_argument("--fairlead-audit-log-" + name + " needs --fairlead-audit-log");
  if (o.fairlead_audit_log_size_bytes < (1 << 20))
    return invalid_argument("--fairlead-audit-log-size must be at least 1MiB");
  const Result<audit::Events> events = audit::parse_events(o.fairlead_audit_log_events);
  if (!events.is_ok())
    return invalid_argument("--fairlead-audit-log-events: " + std::string(events.status().message()));
  audit::Options options{o.fairlead_audit_log, static_cast<uint64_t>(o.fairlead_audit_log_size_bytes), *events,
                         o.fairlead_audit_log_strict};
  if (options.path == "-" || options.path == "/dev/stdout") options.write_to_stream = io::write_to_standard_output;
  return options;
}

net::ServerOptions client_options(const Options& o) {
  net::ServerOptions s;
  s.measure_handling = o.metrics == "extensive";
  s.message_bytes_max = static_cast<size_t>(o.max_request_bytes) + api::kGrpcOverheadBytes;
  s.http_body_bytes_max = 2 * s.message_bytes_max;  // as JSON, in base64
  s.fit_to_memory(io::memory_max_bytes(), o.max_concurrent_streams);
  s.connections_max = io::descriptor_limits().clients;
  s.tls_fresh_max = std::min(s.tls_fresh_max, s.connections_max / 2);
  s.ping_min_interval = o.grpc_keepalive_min_time_ms * io::kMillisecond;
  s.ping_interval =
      o.grpc_keepalive_timeout_ms > 0 ? o.grpc_keepalive_interval_ms * io::kMillisecond : 0;  // as in etcd
  s.ping_timeout = o.grpc_keepalive_timeout_ms * io::kMillisecond;
  if (environment("GODEBUG").value_or("").find("http2debug=2") != std::string::npos) s.trace_header = print_header;
  return s;
}

Result<server_member::Listeners> listeners(const Options& o, TlsSetup& tls) {
  server_member::Listeners all;
  for (auto [listener, urls, tls_of] :
       {std::tuple{&all.peer, &o.listen_peer_urls, &TlsSetup::for_peers},
        std::tuple{&all.client, &o.listen_client_urls, &TlsSetup::for_clients},
        std::tuple{&all.client_http, &o.listen_client_http_urls, &TlsSetup::for_clients},
        std::tuple{&all.metrics, &o.listen_metrics_urls, &TlsSetup::for_metrics}}) {
    if (urls->empty()) continue;
    ASSIGN_OR_RETURN(std::vector<ListenAt> list, listen_at(listener->flag, *urls));
    for (const ListenAt& at : list)
      listener->endpoints.push_back({at.address, at.tls ? std::optional((tls.*tls_of)(at)) : std::nullopt});
  }
  return all;
}

void complete_settings(const Options& options, server_member::Settings& settings) {
  settings.api = api_options(options);
  settings.console =
      options.fairlead_console && (options.enable_grpc_gateway || options.given.contains("fairlead-console"))
          ? server_member::ConsoleMode::kServicesAndPages
          : server_member::ConsoleMode::kServices;
  if (options.given.contains("enable-v2")) settings.api_v2.enabled = options.enable_v2;
  for (const Gate& gate : all_gates())
    settings.features.push_back({gate.name, gate.stage, gate_enabled(options.feature_gates, gate.name)});
  settings.client_server = client_options(options);
  set_memory_limits(options, settings);
  set_discovery_service(options, settings);  // last, because it lowers limits
}

}  // namespace fairlead::server
