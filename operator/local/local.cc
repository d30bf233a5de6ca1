#include "operator/local/local.h"

#include <malloc.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>

#include "operator/kube/yaml.h"
#include "operator/local/admission.h"
#include "operator/local/api_extension.h"
#include "operator/local/console.h"
#include "operator/local/control_plane.h"
#include "operator/local/embedded.h"
#include "operator/local/kubelet.h"
#include "operator/local/network.h"
#include "operator/local/services.h"

namespace fairlead::local {
namespace {

constexpr timespec kTick{0, 50'000'000};
constexpr std::chrono::seconds kResync{1};  // without a change of objects: for deadlines and retries
constexpr size_t kHistoryMax = 500;         // changes kept for watches
constexpr int kApiThreads = 64;             // each watch holds one

void warn(std::string_view text) {
  std::fprintf(stderr, "fairlead-operator local: %.*s\n", static_cast<int>(text.size()), text.data());
}

int64_t wall_ms() { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

// The main thread waits for these; every other thread inherits the block.
sigset_t block_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM, SIGCHLD}) sigaddset(&signals, number);
  if (std::signal(SIGHUP, SIG_IGN) != SIG_IGN) {  // unless under nohup
    std::signal(SIGHUP, SIG_DFL);
    sigaddset(&signals, SIGHUP);
  }
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, exit codes are lost
  return signals;
}

void set_limits() {
  ::mallopt(M_ARENA_MAX, 2);  // else each of the many threads keeps freed memory of its own
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;  // the proxy needs two for each connection
  ::setrlimit(RLIMIT_NOFILE, &files);
}

Status find_programs(const Options& options, Node& node) {
  std::error_code error;
  node.operator_program = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename("fairlead-operator");
  if (error) return io_error("cannot read /proc/self/exe", error.value());
  if (::access(node.operator_program.c_str(), X_OK) != 0)
    return not_found(node.operator_program.string() + " not found; install it in the same directory as this program");
  node.bin_directory = options.bin_directory.empty() ? node.operator_program.parent_path()
                                                     : std::filesystem::absolute(options.bin_directory, error);
  for (const char* name : {"fairlead", "fairleadctl"}) {
    const std::string path = node.bin_directory / name;
    if (::access(path.c_str(), X_OK) != 0)
      return not_found(path + " not found; set --bin-dir to the directory that contains it");
  }
  return {};
}

// The directory must be new, so that removing it cannot delete the user's files.
Result<Path> make_directory(const std::string& given) {
  std::error_code error;
  Path path = given;
  if (given.empty()) path = std::filesystem::temp_directory_path(error) / ("fairlead-local-" + random_text(8));
  if (!error) path = std::filesystem::absolute(path, error);
  if (error) return io_error("cannot find a directory for the volumes", error.value());
  if (::mkdir(path.c_str(), 0700) == 0) return path;
  if (errno != EEXIST) return io_error("cannot create " + path.string(), errno);
  return invalid_argument(path.string() + " exists: --dir must name a new directory, because it is removed on exit");
}

apisim::ServerOptions server_options(const Node& node) {
  apisim::ServerOptions options;
  options.history_max = kHistoryMax;
  options.keep_log = false;
  options.start_ms = wall_ms();
  // Backups are filed under a cluster's UID, and outlive this process.
  options.uid_prefix = random_text(8) + "-" + random_text(4) + "-4" + random_text(3) + "-8" + random_text(3) + "-";
  options.service_network = node.network + "0.";
  return options;
}

std::string kubeconfig_text(const std::string& url, const std::string& token) {
  const std::string name = "fairlead-local";
  Json config = {{"apiVersion", "v1"}, {"kind", "Config"}, {"current-context", name}};
  config["clusters"][0] = {{"name", name}, {"cluster", {{"server", url}}}};
  config["users"][0] = {{"name", name}, {"user", {{"token", token}}}};
  config["contexts"][0] = {{"name", name}, {"context", {{"cluster", name}, {"user", name}}}};
  return config.dump(2) + "\n";
}

// Owns the parts in the order in which they depend on each other.
class Instance {
 public:
  explicit Instance(const Node& node) : node_(node) {}

  Status run(const Options& options, const sigset_t& signals) {
    ASSIGN_OR_RETURN(const std::vector<Json> crds, kube::parse_yaml(std::string(kCrdsYaml)));
    for (const Json& crd : crds) RETURN_IF_ERROR(server_.load_crd(crd));
    for (const std::string& file : options.files) RETURN_IF_ERROR(create_from_file(server_, file));
    RETURN_IF_ERROR(serve(options.port));
    if (!can_restrict_writes())
      warn("this kernel does not support Landlock: pods can write to every file that you can");
    for (int signal = 0; signal <= 0 || signal == SIGCHLD; signal = ::sigtimedwait(&signals, nullptr, &kTick)) step();
    return {};
  }

 private:
  Status serve(int port) {
    apisim::HttpFrontOptions options;
    options.port = port;
    options.threads = kApiThreads;
    // After some errors httplib takes an unread body for the next request, whose headers a web page could choose.
    options.keep_alive = false;
    options.extension = &extension_;
    auto front = apisim::HttpFront::start(server_, api_, options);
    if (!front.is_ok()) return unavailable(std::string(front.status().message()) + ": choose another --port");
    front_ = std::move(*front);
    RETURN_IF_ERROR(write_file(node_.kubeconfig(), kubeconfig_text(front_->url(), token_)));
    print_line("API server:  kubectl --server " + front_->url() + " get flc,pods");
    print_line("or:          export KUBECONFIG=" + shell_quote(node_.kubeconfig()));
    print_line("Ctrl-C stops all clusters and deletes their data.");
    return {};
  }

  void step() {
    server_.set_time_ms(wall_ms());
    const uint64_t version = server_.resource_version();
    if (std::exchange(version_, version) != version || Clock::now() >= resync_at_) {
      resync_at_ = Clock::now() + kResync;
      report("controllers", catch_malformed([this] {
               control_plane_.step();
               return Status();
             }));
      kubelet_.admit();
      report("Services", services_.step());
      report("client configuration files", console_.step());
    }
    kubelet_.step();
  }

  // Prints an error only when it changes.
  void report(const std::string& part, const Status& status) {
    if (std::exchange(reported_[part], status) != status && !status.is_ok())
      warn(part + ": " + std::string(status.message()));
  }

  const Node& node_;
  const std::string token_ = random_text(32);
  apisim::Server server_{server_options(node_)};
  apisim::Client api_{server_, "http"};
  ApiExtension extension_{server_, node_, token_};
  std::unique_ptr<apisim::HttpFront> front_;
  ControlPlane control_plane_{server_, node_};
  Services services_{server_, node_};
  Console console_{server_, node_};
  Kubelet kubelet_{server_, node_};
  uint64_t version_ = 0;
  Clock::time_point resync_at_;
  std::map<std::string, Status> reported_;
};

Status run_until_signal(const Options& options) {
  const sigset_t signals = block_signals();
  set_limits();
  Node node;
  RETURN_IF_ERROR(find_programs(options, node));
  ASSIGN_OR_RETURN(const Network network, reserve_network());
  node.network = network.prefix;
  ASSIGN_OR_RETURN(node.directory, make_directory(options.directory));
  Status status = Instance(node).run(options, signals);
  remove_tree(node.directory);
  return status;
}

}  // namespace

int run(const Options& options) {
  const Status status = run_until_signal(options);
  if (!status.is_ok()) warn(status.message());
  return status.is_ok() ? 0 : 1;
}

}  // namespace fairlead::local
