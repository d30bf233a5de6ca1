#include "server/process/commands/server_command.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <fstream>

#include "base/build_info.h"
#include "base/text.h"
#include "base/url.h"
#include "server/api/api.h"
#include "server/bootstrap/bootstrap.h"
#include "server/bootstrap/rebootstrap.h"
#include "server/config/options.h"
#include "server/failpoints/failpoints.h"
#include "server/identity/passwords.h"
#include "server/io/memory.h"
#include "server/io/periodic.h"
#include "server/io/real/process_stats.h"
#include "server/io/real/thread.h"
#include "server/io/real/watchdog.h"
#include "server/io/real/world.h"
#include "server/limits/limits_file.h"
#include "server/member/member.h"
#include "server/node/autocompact.h"
#include "server/node/memory_plan.h"
#include "server/node/node.h"
#include "server/process/allocator.h"
#include "server/process/commands/drop_in_warnings.h"
#include "server/process/commands/etcd_swap.h"
#include "server/process/commands/proxy_mode.h"
#include "server/process/environment.h"
#include "server/process/exit_reason.h"
#include "server/process/notify.h"
#include "server/process/settings/member_settings.h"
#include "server/process/settings/settings_log.h"
#include "server/process/settings/tls_setup.h"
#include "server/state/feature_level.h"

namespace fairlead::server {
namespace {

constexpr io::Nanos kTrimInterval = 5 * io::kSecond;
constexpr uint64_t kMemoryPerThreadCache = 512 << 20;  // An I/O thread's allocator cache is never trimmed.
constexpr int kExitBadUsage = 2;                       // as etcd

Result<std::shared_ptr<io::LogSink>> open_log_sink(const Options& o) {
  std::vector<std::string> outputs = split_items(o.log_outputs);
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

// The file may be a pipe. The last line ending and any blank lines after it are not part of the password.
Result<std::string> read_root_password(const std::string& path) {
  if (path.empty()) return std::string();
  const std::string flag = "--fairlead-root-password-file: ";
  std::ifstream file(path);
  if (!file) return io_error(flag + "cannot read " + path, errno);
  std::string password(4096, '\0');
  file.read(password.data(), static_cast<std::streamsize>(password.size()));
  password.resize(static_cast<size_t>(file.gcount()));
  // In a file with only white space, which earlier releases accepted, just the last line ending is dropped.
  const size_t last = password.find_last_not_of(" \t\r\n");
  const size_t end = password.find('\n', last == std::string::npos ? password.size() - 1 : last);
  if (end != std::string::npos) password.resize(end - (end > 0 && password[end - 1] == '\r' ? 1 : 0));
  if (password.empty() || password.size() > identity::kPasswordBytesMax || password.find('\0') != std::string::npos)
    return invalid_argument(flag + path + " must contain a password of 1 to 72 bytes, without NUL bytes");
  return password;
}

// Runs a member: sets up TLS, imports data and runs discovery, then handles signals, systemd and the watchdog.
class ServerProcess {
 public:
  ServerProcess(std::unique_ptr<io::RealWorld> world, const Options& options, std::vector<std::string> command_line)
      : world_(std::move(world)), w_(world_->world()), options_(options), command_line_(std::move(command_line)) {
    world_->logger().install_check_handler();
  }

  // The member starts inside this call, or later on the loop after an import or if discovery needs the network.
  Status start() {
    ASSIGN_OR_RETURN(tls_, TlsSetup::create(w_, world_->lookups(), options_));
    tls_net_ = std::make_unique<tls::Net>(*w_.loop, *w_.net, [this] { return tls_->dial(); });
    w_.net = tls_net_.get();
    ASSIGN_OR_RETURN(node::Config config, node_config(options_));
    config.start_as_standby = options_.fairlead_start_as_standby;
    // Validate all flags and addresses before writing to the disk.
    ASSIGN_OR_RETURN(settings_.auto_compaction,
                     node::parse_auto_compaction(options_.auto_compaction_mode, options_.auto_compaction_retention));
    settings_.primary_gate_file = options_.fairlead_primary_gate_file;
    settings_.limits_file = options_.fairlead_limits_file;
    if (!settings_.limits_file.empty())
      RETURN_IF_ERROR(limits::read_limits_file(*w_.disk, settings_.limits_file).status());
    ASSIGN_OR_RETURN(settings_.audit, audit_options(options_));
    if (settings_.audit.write_to_stream && options_.given.contains("fairlead-audit-log-size"))
      w_.log->warn("--fairlead-audit-log-size has no effect, because the audit log goes to standard output");
    // Tools that rotate logs send SIGHUP. The audit log notices a moved file by itself.
    if (!settings_.audit.path.empty()) std::signal(SIGHUP, SIG_IGN);
    settings_.blocking_workers = &world_->lookups();
    if (Status s = api::check_auth_token(*w_.disk, options_.auth_token); !s.is_ok())
      return Status(s.code(), "--auth-token: " + std::string(s.message()));
    ASSIGN_OR_RETURN(settings_.listeners, listeners(options_, *tls_));
    bootstrap_ = std::make_unique<Bootstrap>(w_, world_->lookups(), options_, [this] { return tls_->dial(); });
    ASSIGN_OR_RETURN(const bool as_proxy, starts_as_proxy(w_, options_));
    if (as_proxy) return start_proxy();
    RETURN_IF_ERROR(server_member::check_addresses(world_->net(), settings_.listeners));
    check_permission(config.data_dir);
    if (config.quota_bytes < 0) w_.log->info("disabled backend quota", {{"quota-size-bytes", config.quota_bytes}});
    ASSIGN_OR_RETURN(settings_.root_password, read_root_password(options_.fairlead_root_password_file));
    if (settings_.root_password.empty()) warn_of_unused_root_password(*w_.log, environment);
    RETURN_IF_ERROR(rebootstrap(w_, options_, config).status());
    ASSIGN_OR_RETURN(swap_, EtcdSwap::open(w_, options_, config, settings_.listeners));
    if (!swap_->needs_import()) return bootstrap(std::move(config));
    swap_->import([this, config](const Status& status) { fail_late(status.is_ok() ? bootstrap(config) : status); });
    return {};
  }

  // Logs a fatal error, writes the exit reason and returns the exit code.
  int fail(const Status& why) {
    w_.log->log(io::LogLevel::kFatal, "fatal error; exiting", {{"error", why.message()}});
    write_exit_reason(options_, why);
    return 1;
  }

  int run() {
    for (int signal_number : {SIGTERM, SIGINT})
      world_->loop().on_signal(signal_number, [this, signal_number] {
        stop(signal_number == SIGTERM ? "received signal terminated" : "received signal interrupt");
      });
    world_->loop().run();
    if (removed_) swap_->after_removal();
    return exit_code_;
  }

 private:
  Status bootstrap(node::Config config) {
    if (!w_.disk->exists(config.data_dir + "/manifest")) warn_of_etcd_data_elsewhere(w_, options_);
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

  Status fall_back(const Status& why) {
    if (!bootstrap_->cluster_is_full() || options_.discovery_fallback != "proxy") return why;
    w_.log->warn("discovery cluster is full, falling back to proxy", {{"data-dir", options_.data_dir}});
    return start_proxy();
  }

  Status start_proxy() {
    if (!settings_.limits_file.empty() || !settings_.audit.path.empty())
      return invalid_argument("a proxy has no limits file or audit log; set these flags on the members");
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
    swap_->before_member_starts(options_, config);
    settings_.node = std::move(config);
    complete_settings(options_, settings_);
    add_debug(settings_.api.debug);
    start_io_threads();
    member_ = std::make_unique<server_member::Member>(w_, std::move(settings_));
    RETURN_IF_ERROR(member_->start(callbacks()));
    swap_->after_member_started();
    member_->api().set_tls(
        {{"client", &member_->client_server(), tls_->client()}, {"peer", &member_->peer_server(), tls_->peer()}});
    RETURN_IF_ERROR(start_watchdog());
    trim_allocator();  // Release the memory used during startup.
    // Each checkpoint frees about this much.
    const node::Config& limits = member_->node().config();
    cache_large_blocks(std::min(limits.checkpoint_tail_bytes, node::MemoryPlan{limits.memory_bytes}.checkpoint()));
    trim_later();
    return {};
  }

  void start_io_threads() {
    const double cpus = io::cpus_max();
    const int count = fairlead::parse_integer<int>(options_.fairlead_io_threads).value_or(io::io_threads_for(cpus));
    for (int i = 0; i < count; ++i) {
      io::Thread& thread = world_->start_io_thread();
      if (settings_.node.memory_bytes / count >= kMemoryPerThreadCache)
        thread.run_and_wait(cache_allocations_on_this_thread);
      settings_.client_server.io_threads.push_back(&thread);
    }
    if (count > 0) w_.log->info("started I/O threads", {{"threads", count}, {"cpus", cpus}});
  }

  server_member::Callbacks callbacks() {
    server_member::Callbacks c;
    c.before_serving = [this] { swap_->before_clients_are_served(); };
    c.on_ready = [this](const Status& status) {
      if (!status.is_ok()) return fail_late(status);
      notifier_.say("READY=1");
    };
    c.on_fatal = [this](const Status& why) {
      write_exit_reason(options_, why);
      exit_code_ = 1;
      world_->loop().stop();
    };
    c.on_stopping = [this](std::string_view reason) {
      node::Node& node = member_->node();
      removed_ = reason == server_member::kReasonRemoved || node.state().is_removed(node.member_id());
      report_stopping(reason);
    };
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

  // The watchdog responds to probes on the plaintext --listen-metrics-urls while the event loop is blocked.
  Status start_watchdog() {
    watchdog_ = std::make_unique<io::Watchdog>(*w_.loop, world_->logger(), api::stalled_probe_response);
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

  // Logs the same warning as etcd.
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

  // Returns free memory to the system, except during heavy writes, which would allocate it again at once. Unmapping
  // takes milliseconds, so a worker does it.
  void trim_later() {
    world_->loop().add_timer(io::next_period(world_->loop(), kTrimInterval), [this] {
      free_cached_blocks();
      const uint64_t checkpoints = member_->node().stats().checkpoints;
      if (std::exchange(checkpoints_seen_, checkpoints) != checkpoints)
        trim_due_ = true;
      else if (std::exchange(trim_due_, false) || io::allocator_cached_bytes > 0)
        w_.workers->run(trim_allocator, [] {});
      trim_later();
    });
  }

  void stop(std::string_view reason) {
    if (member_) return member_->stop(reason);
    report_stopping(reason);  // This is a proxy, or the import or discovery has not finished.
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
  std::unique_ptr<EtcdSwap> swap_;
  server_member::Settings settings_;  // until the member takes them
  std::unique_ptr<server_member::Member> member_;
  std::unique_ptr<io::Watchdog> watchdog_;  // destroyed before the listeners that it shares
  uint64_t checkpoints_seen_ = 0;
  bool trim_due_ = false;
  bool inside_start_ = false;
  bool stopping_ = false;
  bool removed_ = false;
  int exit_code_ = 0;
};

int exit_code_of(const Status& status) { return status.code() == Code::kInvalidArgument ? kExitBadUsage : 1; }

int fail(const Status& status, int code) {
  fprintf(stderr, "fairlead: %s\n", std::string(status.message()).c_str());
  return code;
}

}  // namespace

int run_server(const std::string& program, const std::vector<std::string>& args) {
  Result<Options> options = parse_options(args, environment);
  if (!options.is_ok()) return fail(options.status(), exit_code_of(options.status()));
  if (options->show_help) return fputs(help_text(program.substr(program.rfind('/') + 1)).c_str(), stdout), 0;
  if (options->show_help_markdown) return fputs(flags_markdown().c_str(), stdout), 0;
  if (options->show_version) {
    static_assert(kBuildFeatureLevel == state::kLevelNewest);
    printf("etcd Version: %s\nGit SHA: not etcd: fairlead\nGo Version: none\nGo OS/Arch: linux/%s\n%s\n",
           std::string(api::kEtcdVersion).c_str(), kBuildArchitecture, version_text("Fairlead Version:").c_str());
    return 0;
  }
  warn_unknown_environment(environment_lines(), *options);
  if (Status s = complete_options(*options); !s.is_ok()) return fail(s, exit_code_of(s));
  prepare_process();
#ifdef FAIRLEAD_FAILPOINTS
  if (Status s =
          start_failpoints(environment("GOFAIL_HTTP").value_or(""), environment("GOFAIL_FAILPOINTS").value_or(""));
      !s.is_ok())
    return fail(s, 1);
#endif
  if (options->memory_mlock && mlockall(MCL_CURRENT | MCL_FUTURE) != 0)
    return fail(io_error("--memory-mlock: mlockall failed", errno), 1);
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
        "--unsafe-no-fsync is set: this member loses acknowledged writes if its machine fails, and so does the cluster "
        "if other members use the flag too; never use it with important data");
  (*world)->logger().info("starting fairlead", {{"fairlead-version", api::kFairleadVersion},
                                                {"etcd-version", api::kEtcdVersion},
                                                {"name", options->name},
                                                {"data-dir", options->data_dir}});
  std::vector<std::string> command_line = {program};
  command_line.insert(command_line.end(), args.begin(), args.end());
  ServerProcess process(std::move(*world), *options, without_passwords(std::move(command_line)));
  if (Status s = process.start(); !s.is_ok()) return process.fail(s);
  return process.run();
}

}  // namespace fairlead::server
