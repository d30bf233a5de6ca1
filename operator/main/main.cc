// fairlead-operator: flags, signals, leader election, and the parts put together.
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <random>
#include <thread>

#include "base/build_info.h"
#include "base/version.h"
#include "operator/controller/leader_client.h"
#include "operator/controller/log.h"
#include "operator/controller/metrics.h"
#include "operator/controller/operator.h"
#include "operator/controller/reconciler.h"
#include "operator/kube/events.h"
#include "operator/kube/http_api.h"
#include "operator/kube/leader_api.h"
#include "operator/kube/lease.h"

namespace fairlead::ops {
namespace {

constexpr std::chrono::seconds kEventFlush{5};  // at the end; the pod has 30 s for all

struct Flags {
  std::string kubeconfig, context, ns, lease_ns, log_level = "info", metrics_address = ":8080";
  Defaults defaults;
  bool leader_elect = true;
  int workers = 4;
};

int64_t wall_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

// No vowels and no look-alikes: names should neither spell nor deceive. 27^5 = 14 million.
std::string random_suffix() {
  static constexpr std::string_view kLetters = "bcdfghjklmnpqrstvwxz2456789";
  thread_local std::mt19937_64 random = [] {
    std::random_device device;
    std::seed_seq seed{device(), device(), device(), device()};
    return std::mt19937_64(seed);
  }();
  std::uniform_int_distribution<size_t> pick(0, kLetters.size() - 1);
  std::string text;
  for (int i = 0; i < 5; ++i) text += kLetters[pick(random)];
  return text;
}

std::string host_name() {
  char text[256] = {};
  return ::gethostname(text, sizeof text - 1) == 0 ? text : "unknown";
}

// Out of a cluster by kubeconfig, in one by the service account. Files of $KUBECONFIG that do not exist do not count.
Result<kube::ConnectionConfig> load_connection(const Flags& flags) {
  if (!flags.kubeconfig.empty()) return kube::load_kubeconfig(flags.kubeconfig, flags.context);
  const char* paths = std::getenv("KUBECONFIG");
  if (paths == nullptr || *paths == '\0') return kube::load_in_cluster();
  Result<kube::ConnectionConfig> listed = kube::load_kubeconfig_list(paths, flags.context);
  if (listed.code() != Code::kNotFound) return listed;
  Result<kube::ConnectionConfig> in_cluster = kube::load_in_cluster();
  return in_cluster.is_ok() ? in_cluster : listed;
}

std::string file_text(const char* path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// SIGTERM and SIGINT are taken by the main thread, which waits for them; every other thread
// inherits the block.
void block_signals(sigset_t* set) {
  sigemptyset(set);
  sigaddset(set, SIGTERM);
  sigaddset(set, SIGINT);
  pthread_sigmask(SIG_BLOCK, set, nullptr);
  signal(SIGPIPE, SIG_IGN);
}

int fail(const std::string& what, const Status& status) {
  log_error(what, {{"error", status.to_string()}});
  return 1;
}

// Owns the parts in the order in which they depend on each other.
class Process {
 public:
  explicit Process(Flags flags) : flags_(std::move(flags)) {}

  int run() {
    sigset_t signals;
    block_signals(&signals);
    Result<kube::ConnectionConfig> config = load_connection(flags_);
    if (!config.is_ok()) return fail("cannot load the Kubernetes client configuration", config.status());
    if (flags_.lease_ns.empty())
      flags_.lease_ns = config->default_namespace.empty() ? "default" : config->default_namespace;
    Result<std::unique_ptr<kube::Api>> api = kube::connect(*config);
    if (!api.is_ok()) return fail("cannot create the Kubernetes client", api.status());
    api_ = std::move(*api);
    build();
    const Status served = serve();
    if (!served.is_ok()) return fail("cannot serve metrics", served);
    log_info("fairlead-operator started", {{"version", std::string(kFairleadVersion)},
                                           {"server", config->server},
                                           {"namespace", flags_.ns.empty() ? "(all)" : flags_.ns},
                                           {"metrics_port", std::to_string(server_->port())}});
    return flags_.leader_elect ? run_elected(signals) : run_alone(signals);
  }

 private:
  void build() {
    identity_ = host_name() + "_" + random_suffix() + random_suffix();
    if (flags_.leader_elect) {
      kube::LeaseOptions options;
      options.ns = flags_.lease_ns;
      options.name = "fairlead-operator";
      options.identity = identity_;
      flags_.defaults.lease = options.ns + "/" + options.name;
      lease_ = std::make_unique<kube::LeaderLease>(*api_, options);
    }
    leader_api_ = std::make_unique<kube::LeaderApi>(*api_, [this] { return time_left(); });
    members_ = std::make_unique<LeaderClient>(member::make_grpc_client(), *leader_api_);
    events_ = std::make_unique<kube::EventRecorder>(*leader_api_, "fairlead-operator", host_name());
    events_->start();
    reconciler_ = std::make_unique<Reconciler>(*leader_api_, *members_, *events_,
                                               Reconciler::Options{wall_ms, random_suffix, flags_.defaults});
    operator_ = std::make_unique<Operator>(*api_, *reconciler_, metrics_, Operator::Options{flags_.ns, flags_.workers});
  }

  // How long this process may still write.
  std::chrono::milliseconds time_left() const {
    return lease_ ? lease_->time_left(kube::steady_now_ms()) : std::chrono::milliseconds::max();
  }

  Status serve() {
    StatusServer::Pages pages;
    pages.metrics = [this] {
      return metrics_.scrape({[this] { return reconciler_->facts(); }, [this] { return operator_->queue_depth(); },
                              [this] { return events_->failures(); }, [this] { return events_->dropped(); },
                              [this] { return reconciler_->backups().schedule_metrics(); }});
    };
    pages.unhealthy = [this] { return leading_ ? operator_->unhealthy() : std::string(); };
    // A process that waits for the lease is ready: it does what it is there for.
    pages.unready = [this] { return leading_ ? operator_->unready() : std::string(); };
    ASSIGN_OR_RETURN(server_, StatusServer::start(flags_.metrics_address, std::move(pages)));
    return {};
  }

  // operator_->start() fills lists that the pages read: publish only afterwards.
  // Called on the lease's thread, perhaps while a signal stops everything on the main one.
  void lead() {
    std::lock_guard lock(life_);
    if (stopping_) return;
    operator_->start();
    leading_ = true;
    metrics_.set_leader(true);
    log_info("leading", {{"identity", identity_}});
  }

  int run_alone(const sigset_t& signals) {
    lead();
    int signal = 0;
    sigwait(&signals, &signal);
    return stop(signal);
  }

  int run_elected(const sigset_t& signals) {
    std::atomic<bool> ended{false};
    Status result;
    std::stop_source stop_lease;
    std::thread thread([&] {
      result = lease_->run(stop_lease.get_token(), [this] { lead(); });
      ended = true;
    });
    int signal = 0;
    const timespec tick{0, 200'000'000};
    while (!ended && signal <= 0 && (!leading_ || time_left().count() > 0)) {
      signal = sigtimedwait(&signals, nullptr, &tick);
    }
    if (signal <= 0) end_at_once(ended ? result : Status(Code::kAborted, "renewing the leader Lease timed out"));
    // Rounds end before the lease is given up: the next leader must not meet us at work.
    const int code = stop(signal);
    stop_lease.request_stop();
    thread.join();
    return code;
  }

  // No orderly end: rounds may wait for a server that is gone, and can write no more in any case.
  [[noreturn]] static void end_at_once(const Status& why) { std::_Exit(fail("leader lease lost; exiting", why)); }

  int stop(int signal) {
    log_info("stopping", {{"signal", std::to_string(signal)}});
    {
      std::lock_guard lock(life_);
      stopping_ = true;
      operator_->stop();
    }
    events_->stop(kEventFlush);
    log_info("stopped");
    return 0;
  }

  Flags flags_;
  std::string identity_;
  Metrics metrics_;
  std::unique_ptr<kube::Api> api_;
  std::unique_ptr<kube::LeaderLease> lease_;  // null: this process always leads
  std::unique_ptr<kube::LeaderApi> leader_api_;
  std::unique_ptr<member::Client> members_;
  std::unique_ptr<kube::EventRecorder> events_;
  std::unique_ptr<Reconciler> reconciler_;
  std::unique_ptr<Operator> operator_;
  std::atomic<bool> leading_{false};
  std::mutex life_;
  bool stopping_ = false;                 // guarded by life_
  std::unique_ptr<StatusServer> server_;  // last: its pages read all of the above
};

// Replaces this process with fairlead-local. `argv` starts at the word "local".
int exec_local_mode(char** argv) {
  std::error_code error;
  std::string path = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename("fairlead-local");
  argv[0] = path.data();
  ::execv(argv[0], argv);
  std::fprintf(stderr,
               "cannot start %s: %s\nThe subcommand \"local\" needs this program, which is not in the operator's "
               "image. Run ./dev build in the source tree to build it.\n",
               path.c_str(), std::strerror(errno));
  return 1;
}

}  // namespace
}  // namespace fairlead::ops

int main(int argc, char** argv) {
  using namespace fairlead::ops;  // NOLINT: an entry point
  if (argc > 1 && std::string_view(argv[1]) == "local") return exec_local_mode(argv + 1);
  Flags flags;
  flags.defaults.cluster_domain = cluster_domain_of(file_text("/etc/resolv.conf"));
  CLI::App app{"Runs FairleadClusters on Kubernetes."};
  app.set_version_flag("--version", fairlead::version_text("fairlead-operator"));
  app.add_option("--kubeconfig", flags.kubeconfig,
                 "kubeconfig file (default: $KUBECONFIG, or the pod's service account)");
  app.add_option("--context", flags.context, "kubeconfig context (default: current-context)");
  app.add_option("--namespace", flags.ns, "namespace to watch (default: all)");
  app.add_option("--default-image", flags.defaults.image, "image for clusters without spec.image")
      ->capture_default_str();
  app.add_option("--image-pull-secrets", flags.defaults.image_pull_secrets,
                 "comma-separated image pull Secrets for member pods; they must exist in each cluster's namespace")
      ->delimiter(',');
  app.add_option("--cluster-domain", flags.defaults.cluster_domain,
                 "DNS domain of the Kubernetes cluster; detected from /etc/resolv.conf")
      ->capture_default_str();
  app.add_option("--metrics-address", flags.metrics_address, "listen address for /metrics, /healthz and /readyz")
      ->capture_default_str();
  app.add_option("--leader-elect", flags.leader_elect, "enable leader election")->capture_default_str();
  app.add_option("--leader-elect-namespace", flags.lease_ns,
                 "namespace of the leader Lease (default: the operator's namespace)");
  app.add_option("--workers", flags.workers, "number of clusters to reconcile concurrently")
      ->check(CLI::Range(1, kWorkersMax))
      ->capture_default_str();
  app.add_option("--log-level", flags.log_level, "log level: debug, info, warn or error")->capture_default_str();
  // This entry only appears in the help and rejects flags before "local".
  CLI::App* local = app.add_subcommand("local", "Runs FairleadClusters as local processes, without Kubernetes.");
  for (CLI::Option* flag : app.get_options()) local->excludes(flag);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error);
  }
  if (local->parsed()) return app.exit(CLI::ValidationError("the subcommand \"local\" must be the first argument"));
  const auto level = parse_log_level(flags.log_level);
  if (!level.is_ok()) return fail("invalid --log-level", level.status());
  set_log_level(*level);
  return Process(std::move(flags)).run();
}
