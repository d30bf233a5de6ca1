// The server: flags become settings, then a member runs on the real operating system until a signal.
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <tuple>

#include "server/api/api.h"
#include "server/bootstrap/bootstrap.h"
#include "server/bootstrap/join.h"
#include "server/bootstrap/rebootstrap.h"
#include "server/config/gates.h"
#include "server/config/options.h"
#include "server/config/sub_command.h"
#include "server/failpoints/failpoints.h"
#include "server/import/takeover.h"
#include "server/io/real/process_stats.h"
#include "server/io/real/watchdog.h"
#include "server/io/real/world.h"
#include "server/member/member.h"
#include "server/mvcc/lease.h"
#include "server/net/server.h"
#include "server/node/autocompact.h"
#include "server/node/node.h"
#include "server/peer/channel.h"
#include "server/process/allocator.h"
#include "server/process/commands/gateway_command.h"
#include "server/process/commands/grpc_proxy_command.h"
#include "server/process/commands/proxy_mode.h"
#include "server/process/discovery_service_settings.h"
#include "server/process/exit_reason.h"
#include "server/process/notify.h"
#include "server/process/settings/member_settings.h"
#include "server/process/settings/settings_log.h"
#include "server/process/settings/tls_setup.h"

namespace fairlead::server {
namespace {

constexpr int64_t kRequestBytesMax = 100 << 20;
static_assert(kRequestBytesMax < peer::kBodyBytesMax, "what is accepted from clients can be sent to members");
constexpr io::Nanos kTrimInterval = 10 * io::kSecond;
constexpr uint64_t kFloorShare = 8;  // of a small disk, one in so many: the free space below which NOSPACE is raised
constexpr int kExitBadUsage = 2;     // as etcd

std::optional<std::string> environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value ? std::optional<std::string>(value) : std::nullopt;
}

std::vector<std::string> environment_lines() {
  std::vector<std::string> lines;
  for (char** line = environ; *line; ++line) lines.emplace_back(*line);
  return lines;
}

void raise_file_limit() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
}

void block_stop_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

Result<std::shared_ptr<io::LogSink>> open_log_sink(const Options& o) {
  std::vector<std::string> outputs = split_list(o.log_outputs);
  if (outputs.empty()) outputs.push_back("default");
  std::replace(outputs.begin(), outputs.end(), std::string("default"), std::string("stderr"));
  io::LogRotation rotation;
  if (o.enable_log_rotation) {
    ASSIGN_OR_RETURN(LogRotationConfig config, parse_log_rotation(o.log_rotation_config_json));
    rotation = {config.size_mb_max << 20, config.age_days_max, config.backups_max, config.local_time, config.compress};
  }
  ASSIGN_OR_RETURN(io::LogSink sink, io::LogSink::open(outputs, o.enable_log_rotation ? &rotation : nullptr));
  return std::make_shared<io::LogSink>(std::move(sink));
}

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
  c.lease_checkpoint = gate_enabled(o.feature_gates, "LeaseCheckpoint");
  c.lease_checkpoint_interval = o.fairlead_lease_checkpoint_interval_ms * io::kMillisecond;
  c.free_space_floor_bytes = std::min({static_cast<uint64_t>(o.fairlead_free_space_floor_bytes),
                                       io::disk_total_bytes(c.data_dir) / kFloorShare,
                                       io::disk_total_bytes(c.log_dir.empty() ? c.data_dir : c.log_dir) / kFloorShare});
  c.quota_bytes = o.quota_backend_bytes;
  c.v2_quota_bytes = static_cast<uint64_t>(o.fairlead_v2_quota_bytes);
  c.auto_disarm_delay = o.fairlead_auto_disarm_delay_ms * io::kMillisecond;
  c.txn_ops_max = static_cast<size_t>(o.max_txn_ops);
  if (o.max_request_bytes < 0 || o.max_request_bytes > kRequestBytesMax)
    return invalid_argument("--max-request-bytes must be from 0 to " + std::to_string(kRequestBytesMax));
  c.request_bytes_max = static_cast<size_t>(o.max_request_bytes);
  c.slow_apply = o.warning_apply_duration_ms * io::kMillisecond;
  c.watch_progress_interval = o.watch_progress_notify_interval_ms * io::kMillisecond;
  c.snapshot_bytes_per_second = static_cast<uint64_t>(o.fairlead_snapshot_rate_bytes);
  c.scrubber.interval = o.fairlead_scrub_interval_ms * io::kMillisecond;
  c.scrubber.bytes_per_second = static_cast<uint64_t>(o.fairlead_scrub_rate_bytes);
  c.checkpoint_tail_bytes = static_cast<size_t>(std::max<int64_t>(o.fairlead_checkpoint_tail_bytes, 1 << 20));
  c.log_segment_bytes = static_cast<size_t>(o.fairlead_log_segment_bytes) / io::kDiskBlockBytes * io::kDiskBlockBytes;
  if (c.log_segment_bytes < (1 << 20)) return invalid_argument("--fairlead-log-segment must be at least 1MiB");
  return c;
}

// As Go's HTTP/2 prints it where GODEBUG asks for it: for finding faults only, so it may wait for stderr. Credentials
// are left out.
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
  std::vector<std::string> names = split_list(list);
  return {names.begin(), names.end()};
}

api::ApiOptions api_options(const Options& o) {
  api::ApiOptions a;
  a.auth = {o.auth_token, static_cast<int>(o.bcrypt_cost)};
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

net::ServerOptions client_options(const Options& o) {
  net::ServerOptions s;
  s.measure_handling = o.metrics == "extensive";
  s.message_bytes_max = static_cast<size_t>(o.max_request_bytes) + api::kGrpcOverheadBytes;
  s.http_body_bytes_max = 2 * s.message_bytes_max;  // as JSON, in base64
  s.connection_partial_bytes_max = std::max(s.connection_partial_bytes_max, 4 * s.message_bytes_max);
  s.concurrent_streams_max =
      static_cast<uint32_t>(std::min<int64_t>(o.max_concurrent_streams, s.concurrent_streams_max));
  s.ping_min_interval = o.grpc_keepalive_min_time_ms * io::kMillisecond;
  s.ping_interval = o.grpc_keepalive_interval_ms * io::kMillisecond;
  s.ping_timeout = o.grpc_keepalive_timeout_ms * io::kMillisecond;
  if (environment("GODEBUG").value_or("").find("http2debug=2") != std::string::npos) s.trace_header = print_header;
  return s;
}

std::vector<api::Api::Feature> features(const Options& o) {
  std::vector<api::Api::Feature> all;
  for (const Gate& gate : all_gates()) all.push_back({gate.name, gate.stage, gate_enabled(o.feature_gates, gate.name)});
  return all;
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

// The process around a member: certificates, import and discovery before it; signals, systemd and the watchdog beside it.
class Process {
 public:
  Process(std::unique_ptr<io::RealWorld> world, const Options& options, std::vector<std::string> command_line)
      : world_(std::move(world)), w_(world_->world()), options_(options), command_line_(std::move(command_line)) {
    world_->logger().install_check_handler();
  }

  // The member starts inside this call, or later on the loop where discovery has to look something up first.
  Status start() {
    ASSIGN_OR_RETURN(tls_, TlsSetup::create(w_, world_->look_ups(), options_));
    tls_net_ = std::make_unique<tls::Net>(*w_.loop, *w_.net, [this] { return tls_->dial(); });
    w_.net = tls_net_.get();
    ASSIGN_OR_RETURN(node::Config config, node_config(options_));
    // Nothing is made on the disk before all that can be wrong with flags and addresses was looked at.
    ASSIGN_OR_RETURN(settings_.auto_compaction,
                     node::parse_auto_compaction(options_.auto_compaction_mode, options_.auto_compaction_retention));
    if (Status s = api::check_auth_token(*w_.disk, options_.auth_token); !s.is_ok())
      return Status(s.code(), "--auth-token: " + std::string(s.message()));
    ASSIGN_OR_RETURN(settings_.listeners, listeners(options_, *tls_));
    bootstrap_ = std::make_unique<Bootstrap>(w_, world_->look_ups(), options_, [this] { return tls_->dial(); });
    ASSIGN_OR_RETURN(const bool as_proxy, starts_as_proxy(w_, options_));
    if (as_proxy) return start_proxy();
    RETURN_IF_ERROR(server_member::check_addresses(world_->net(), settings_.listeners));
    check_permission(config.data_dir);
    if (config.quota_bytes < 0) w_.log->info("disabled backend quota", {{"quota-size-bytes", config.quota_bytes}});
    RETURN_IF_ERROR(import_data(config));
    RETURN_IF_ERROR(rebootstrap(w_, options_, config).status());
    Status outcome;
    inside_start_ = true;
    bootstrap_->run(std::move(config), [this, &outcome](Result<node::Config> found) {
      Status s = found.is_ok() ? start_member(std::move(*found)) : fall_back(found.status());
      if (!inside_start_) return fail_late(s);
      outcome = std::move(s);
    });
    inside_start_ = false;
    return outcome;
  }

  // The last line of a member that cannot go on, in the log as all others.
  int fail(const Status& why) {
    w_.log->log(io::LogLevel::kFatal, "fairlead ends", {{"error", why.message()}});
    write_exit_reason(options_, why);
    return 1;
  }

  int run() {
    for (int signal_number : {SIGTERM, SIGINT})
      world_->loop().on_signal(signal_number, [this, signal_number] {
        stop(signal_number == SIGTERM ? "received signal terminated" : "received signal interrupt");
      });
    world_->loop().run();
    return exit_code_;
  }

 private:
  // A directory that etcd has left behind becomes ours, beside etcd's own files.
  Status import_data(node::Config& config) {
    if (!import::is_etcd_directory(*w_.disk, config.data_dir))
      return import::check_etcd_is_unchanged(w_, config.data_dir, config.log_dir);
    w_.log->info("importing etcd's data", {{"data-dir", config.data_dir}});
    // Several releases of etcd let the databases of members diverge, which one directory does not show.
    if (!options_.given.contains("corrupt-check-time")) config.corrupt_check_interval = 10 * io::kSecond;
    import::TakeOverArgs args;
    args.dir = config.data_dir;
    args.wal_dir = config.log_dir;
    args.drop_v2_keys = options_.fairlead_drop_v2_keys;
    args.lease_ttl_min = mvcc::min_ttl(config.election_timeout / io::kMillisecond);
    ASSIGN_OR_RETURN(import::TakenOver report, import::take_over(w_, args));
    w_.log->info("imported etcd's data; its own files stay as they are", {{"data-dir", config.data_dir},
                                                                          {"revision", report.revision},
                                                                          {"records", report.records},
                                                                          {"leases", report.leases},
                                                                          {"users", report.users},
                                                                          {"keys-detached", report.keys_detached},
                                                                          {"log-entries", report.entries}});
    return {};
  }

  Status fall_back(const Status& why) {
    if (!bootstrap_->cluster_is_full() || options_.discovery_fallback != "proxy") return why;
    w_.log->warn("discovery cluster is full, falling back to proxy", {{"data-dir", options_.data_dir}});
    return start_proxy();
  }

  Status start_proxy() {
    proxy_ = std::make_unique<ProxyMode>(world_->world(), options_, *tls_);
    RETURN_IF_ERROR(proxy_->start(settings_.listeners, client_options(options_), *bootstrap_,
                                  [this](const Status& why) { fail_late(why); }));
    notifier_.say("READY=1");
    return {};
  }

  Status start_member(node::Config config) {
    ASSIGN_OR_RETURN(std::optional<storage::Identity> known, storage::Store::peek(w_, config.data_dir));
    const auto quota = config.quota_bytes == 0 ? static_cast<int64_t>(state::kQuotaDefaultBytes) : config.quota_bytes;
    log_settings(*w_.log, options_, quota, known.has_value());
    log_deprecated_flags(*w_.log, options_);
    settings_.node = std::move(config);
    settings_.api = api_options(options_);
    add_debug(settings_.api.debug);
    if (options_.given.contains("enable-v2")) settings_.api_v2.enabled = options_.enable_v2;
    settings_.features = features(options_);
    settings_.client_server = client_options(options_);
    set_memory_limits(options_, settings_);
    set_discovery_service(options_, settings_);
    member_ = std::make_unique<server_member::Member>(w_, std::move(settings_));
    RETURN_IF_ERROR(member_->start(callbacks()));
    member_->api().set_tls(
        {{"client", &member_->client_server(), tls_->client()}, {"peer", &member_->peer_server(), tls_->peer()}});
    RETURN_IF_ERROR(start_watchdog());
    trim_allocator();  // what the start has used
    trim_later();
    return {};
  }

  server_member::Callbacks callbacks() {
    server_member::Callbacks c;
    c.on_ready = [this](const Status& status) {
      if (!status.is_ok()) return fail_late(status);
      notifier_.say("READY=1");
    };
    c.on_fatal = [this](const Status& why) {
      write_exit_reason(options_, why);
      exit_code_ = 1;
      world_->loop().stop();
    };
    c.on_stopping = [this](std::string_view reason) { report_stopping(reason); };
    c.on_stopped = [this] { world_->loop().stop(); };
    return c;
  }

  void add_debug(api::DebugOptions& debug) {
    debug.command_line = command_line_;
    debug.log_level = [this] { return std::string(io::log_level_name(world_->logger().level())); };
    debug.set_log_level = [this](std::string_view name) -> Status {
      ASSIGN_OR_RETURN(io::LogLevel level, io::parse_log_level(name));
      world_->logger().set_level(level);
      return {};
    };
  }

  // Where probes ask, somebody answers also when the loop stands: on the plain listeners of --listen-metrics-urls.
  Status start_watchdog() {
    watchdog_ = std::make_unique<io::Watchdog>(*w_.loop, world_->logger(), api::answer_while_stalled);
    member_->api().set_watchdog(watchdog_.get());
    for (const std::string& address : member_->plain_metrics_addresses()) {
      ASSIGN_OR_RETURN(int fd, world_->net().share_listener(address));
      watchdog_->share(fd);
    }
    return {};
  }

  void fail_late(const Status& why) {
    if (why.is_ok()) return;
    exit_code_ = fail(why);
    world_->loop().stop();
  }

  // As etcd warns.
  void check_permission(const std::string& dir) {
    struct stat info {};
    constexpr mode_t kPrivate = 0700;
    if (stat(dir.c_str(), &info) != 0 || (info.st_mode & 0777) == kPrivate) return;
    char mode[8];
    snprintf(mode, sizeof mode, "%03o", info.st_mode & 0777);
    w_.log->warn("check file permission",
                 {{"error", "directory \"" + dir + "\" exist, but the permission is " + mode +
                                ". The recommended permission is 700 to prevent possible unprivileged access to the "
                                "data"}});
  }

  // What a checkpoint has freed goes back to the system.
  void trim_later() {
    world_->loop().add_timer(world_->loop().now() + kTrimInterval, [this] {
      const uint64_t checkpoints = member_->node().stats().checkpoints;
      if (std::exchange(checkpoints_seen_, checkpoints) != checkpoints) trim_allocator();
      trim_later();
    });
  }

  void stop(std::string_view reason) {
    if (member_) return member_->stop(reason);
    report_stopping(reason);  // a proxy, or discovery was still looking
    world_->loop().stop();
  }

  void report_stopping(std::string_view reason) {
    if (std::exchange(stopping_, true)) return;
    w_.log->info("shutting down", {{"reason", reason}});
    notifier_.say("STOPPING=1");
  }

  std::unique_ptr<io::RealWorld> world_;
  io::World w_;
  Options options_;
  std::vector<std::string> command_line_;
  Notifier notifier_{w_.loop, environment("NOTIFY_SOCKET").value_or(""),
                     [this](std::string_view state, const Status& s) {
                       w_.log->warn("cannot notify systemd", {{"state", state}, {"error", s.message()}});
                     }};
  std::unique_ptr<TlsSetup> tls_;
  std::unique_ptr<tls::Net> tls_net_;
  std::unique_ptr<Bootstrap> bootstrap_;
  std::unique_ptr<ProxyMode> proxy_;
  server_member::Settings settings_;  // until the member takes them
  std::unique_ptr<server_member::Member> member_;
  std::unique_ptr<io::Watchdog> watchdog_;      // goes before the listeners that it shares
  uint64_t checkpoints_seen_ = 0;
  bool inside_start_ = false;
  bool stopping_ = false;
  int exit_code_ = 0;
};

int exit_code_of(const Status& status) { return status.code() == Code::kInvalidArgument ? kExitBadUsage : 1; }

int fail(const Status& status, int code) {
  fprintf(stderr, "fairlead: %s\n", std::string(status.message()).c_str());
  return code;
}

int run_sub_command(const std::vector<std::string>& args) {
  Result<SubCommandLine> line = parse_sub_command(args);
  if (!line.is_ok()) return fail(line.status(), 1);
  if (!line->help.empty()) return fputs(line->help.c_str(), stdout), 0;
  signal(SIGPIPE, SIG_IGN);
  block_stop_signals();
  raise_file_limit();
  tune_allocator();
  return line->command == "gateway" ? run_gateway(line->options) : run_grpc_proxy(line->options);
}

int main_checked(const std::string& program, const std::vector<std::string>& given) {
  const std::vector<std::string> args = without_program_name(given);
  if (!args.empty() && is_sub_command(args[0])) return run_sub_command(args);
  Result<Options> options = parse_options(args, environment);
  if (!options.is_ok()) return fail(options.status(), exit_code_of(options.status()));
  if (options->show_help) return fputs(help_text(program.substr(program.rfind('/') + 1)).c_str(), stdout), 0;
  if (options->show_help_markdown) return fputs(flags_markdown().c_str(), stdout), 0;
  if (options->show_version) {
    printf(
        "etcd Version: %s\nGit SHA: not etcd: fairlead\nGo Version: none\nGo OS/Arch: linux/amd64\nFairlead Version: "
        "%s\n",
        std::string(api::kEtcdVersion).c_str(), std::string(api::kFairleadVersion).c_str());
    return 0;
  }
  warn_unknown_environment(environment_lines(), *options);
  if (Status s = complete_options(*options); !s.is_ok()) return fail(s, exit_code_of(s));
  signal(SIGPIPE, SIG_IGN);
  block_stop_signals();  // before any thread exists: only the loop takes them
#ifdef FAIRLEAD_FAILPOINTS
  if (Status s =
          start_failpoints(environment("GOFAIL_HTTP").value_or(""), environment("GOFAIL_FAILPOINTS").value_or(""));
      !s.is_ok())
    return fail(s, 1);
#endif
  raise_file_limit();
  tune_allocator();
  if (options->memory_mlock && mlockall(MCL_CURRENT | MCL_FUTURE) != 0)
    return fail(io_error("--memory-mlock: mlockall", errno), 1);
  Result<std::shared_ptr<io::LogSink>> log_sink = open_log_sink(*options);
  if (!log_sink.is_ok()) return fail(log_sink.status(), 1);
  io::RealWorld::Options world_options;
  Result<io::LogIo> log_io = io::parse_log_io(options->fairlead_log_io);
  Result<io::LogLevel> log_level = io::parse_log_level(options->log_level);
  if (!log_io.is_ok() || !log_level.is_ok())
    return fail(log_io.is_ok() ? log_level.status() : log_io.status(), kExitBadUsage);
  world_options.log_io = options->unsafe_no_fsync ? io::LogIo::kUnsafeNoSync : *log_io;
  world_options.reuse_port = options->socket_reuse_port;
  world_options.logger.level = *log_level;
  world_options.logger.sink = *log_sink;
  world_options.logger.console = options->log_format == "console";
  Result<std::unique_ptr<io::RealWorld>> world = io::RealWorld::create(world_options);
  if (!world.is_ok()) return fail(world.status(), 1);
  for (const std::string& warning : options->warnings) (*world)->logger().warn(warning);
  if (options->unsafe_no_fsync)
    (*world)->logger().error(
        "--unsafe-no-fsync: nothing is synced to the disk: what this member acknowledges is lost when its machine "
        "fails, and the cluster with it if others run so too; never use it with data that matters");
  (*world)->logger().info("starting fairlead", {{"fairlead-version", api::kFairleadVersion},
                                                {"etcd-version", api::kEtcdVersion},
                                                {"name", options->name},
                                                {"data-dir", options->data_dir}});
  std::vector<std::string> command_line = {program};
  command_line.insert(command_line.end(), args.begin(), args.end());
  Process process(std::move(*world), *options, without_passwords(std::move(command_line)));
  if (Status s = process.start(); !s.is_ok()) return process.fail(s);
  return process.run();
}

}  // namespace
}  // namespace fairlead::server

int main(int argc, char** argv) { return fairlead::server::main_checked(argv[0], {argv + 1, argv + argc}); }
