#include "server/config/options.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "base/time.h"
#include "base/url.h"
#include "server/config/config_file.h"
#include "server/config/discovery_service_options.h"
#include "server/config/flags.h"
#include "server/config/gates.h"
#include "server/config/values.h"

namespace fairlead::server {
namespace {

Status unknown_flag(std::string_view name) {
  constexpr std::string_view kOldPrefix = "experimental-";
  std::string_view core = name.starts_with(kOldPrefix) ? name.substr(kOldPrefix.size()) : name;
  const Flag* nearest = nullptr;
  size_t distance = std::max<size_t>(1, core.size() / 4) + 1;  // further away it is no guess
  for (const Flag& flag : all_flags()) {
    size_t d = edit_distance(core, flag.name);
    if (d < distance) nearest = &flag, distance = d;
  }
  return invalid_argument("flag provided but not defined: -" + std::string(name) +
                          (nearest ? "; the nearest known flag is --" + std::string(nearest->name) : "") +
                          " (see --help)");
}

// What a name of the command line or the environment stands for today.
struct Target {
  const Flag* flag = nullptr;
  std::string gate;  // of --feature-gates, where the old name was a flag of its own
};

Target target_of(std::string_view name, Options& options) {
  Target target;
  if (std::optional<std::string_view> now = renamed_flag(name)) {
    options.warnings.push_back("--" + std::string(name) + " was renamed to --" + std::string(*now) + " after etcd 3.5");
    size_t equals = std::min(now->find('='), now->size());
    target.flag = find_flag(now->substr(0, equals));
    if (equals < now->size()) target.gate = now->substr(equals + 1);
  } else {
    target.flag = find_flag(name);
  }
  return target;
}

Status assign_target(const Target& target, Options& options, std::string_view value, const char* from) {
  std::string text(value);
  if (!target.gate.empty()) {  // gates add up
    std::string before = options.given.contains(target.flag->name) ? options.feature_gates + "," : "";
    text = before + target.gate + "=" + text;
  }
  RETURN_IF_ERROR(assign(*target.flag, options, text));
  options.given[target.flag->name] = from;
  return {};
}

bool takes_no_value(const Target& target) { return target.flag->kind == Kind::kBool || !target.gate.empty(); }

// A flag wins over its variable, with a warning where they differ. (etcd 3.7 ends the start there, which would make
// variables useless as the defaults of an image.)
Status apply_variable(const Environment& environment, const std::string& name, Options& options) {
  std::string variable = environment_name(name);
  std::optional<std::string> value = environment(variable);
  if (!value || value->empty()) return {};
  Target target = target_of(name, options);
  if (auto given = options.given.find(target.flag->name); given != options.given.end() && given->second == "flag") {
    options.warnings.push_back("environment variable " + variable + " is shadowed by its command-line flag");
    return {};
  }
  if (Status s = assign_target(target, options, *value, "env"); !s.is_ok())
    return Status(s.code(), "invalid value \"" + *value + "\" for " + variable + ": " + std::string(s.message()));
  return {};
}

Status apply_environment(const Environment& environment, Options& options) {
  for (const Flag& flag : all_flags())
    if (std::string_view(flag.group) != "Other") RETURN_IF_ERROR(apply_variable(environment, flag.name, options));
  for (const RenamedFlag& renamed : renamed_flags())
    RETURN_IF_ERROR(apply_variable(environment, renamed.old_name, options));
  return {};
}

// One argument, and the next one where it is the value. Go's grammar.
Status parse_argument(const std::vector<std::string>& args, size_t& i, Options& options) {
  std::string_view arg = args[i];
  if (arg.size() < 2 || arg[0] != '-' || arg == "--")
    return failed_precondition("\"" + std::string(arg) +
                               "\" is not a valid flag; the server accepts no positional arguments (see --help)");
  std::string_view name = arg.substr(arg[1] == '-' ? 2 : 1);
  size_t equals = name.find('=');
  std::string_view value = equals == std::string_view::npos ? std::string_view() : name.substr(equals + 1);
  name = name.substr(0, equals);
  if (name.empty() || name[0] == '-') return invalid_argument("bad flag syntax: " + std::string(arg));
  if (is_ancient_flag(name)) {
    if (equals == std::string_view::npos) ++i;
    options.warnings.push_back("flag \"-" + std::string(name) + "\" is no longer supported - ignoring.");
    return {};
  }
  Target target = target_of(name, options);
  if (!target.flag) return unknown_flag(name);
  if (equals == std::string_view::npos) {
    if (takes_no_value(target))
      value = "true";
    else if (++i < args.size())
      value = args[i];
    else
      return invalid_argument("flag needs an argument: -" + std::string(name));
  }
  return assign_target(target, options, value, "flag");
}

bool is_one_of(std::string_view value, std::initializer_list<std::string_view> values) {
  return std::find(values.begin(), values.end(), value) != values.end();
}

std::string given_beside_file(const Options& options, const Environment& environment) {
  std::string out;
  auto add = [&out](const std::string& name) { out += (out.empty() ? "" : ", ") + name; };
  for (const auto& [name, from] : options.given)
    if (name != "config-file") add("--" + name);
  for (const Flag& flag : all_flags()) {
    std::string variable = environment_name(flag.name);
    if (std::string_view(flag.group) != "Other" && !environment(variable).value_or("").empty()) add(variable);
  }
  return out;
}

}  // namespace

Result<Options> parse_options(const std::vector<std::string>& args, const Environment& environment) {
  Options options;
  options.discovery_command = !args.empty() && args[0] == "discovery";
  for (size_t i = options.discovery_command ? 1 : 0; i < args.size(); ++i)
    RETURN_IF_ERROR(parse_argument(args, i, options));
  if (options.show_help || options.show_version || options.show_help_markdown) return options;
  if (options.config_file.empty()) options.config_file = environment("ETCD_CONFIG_FILE").value_or("");
  if (!options.config_file.empty()) {
    ASSIGN_OR_RETURN(Options from_file, options_from_file(options.config_file));
    if (std::string ignored = given_beside_file(options, environment); !ignored.empty())
      from_file.warnings.insert(from_file.warnings.begin(),
                                "the config file " + options.config_file +
                                    " overrides all flags and environment variables; ignored: " + ignored);
    if (from_file.given.empty())
      from_file.warnings.push_back("the config file " + options.config_file +
                                   " has no settings, so this member starts as a cluster of its own with the defaults");
    from_file.discovery_command = options.discovery_command;
    return from_file;
  }
  RETURN_IF_ERROR(apply_environment(environment, options));
  return options;
}

void warn_unknown_environment(const std::vector<std::string>& variables, Options& options) {
  if (!options.config_file.empty()) return;
  std::set<std::string> known = {"ETCD_UNSUPPORTED_ARCH", "ETCD_CONFIG_FILE"};
  for (const Flag& flag : all_flags()) known.insert(environment_name(flag.name));
  for (const RenamedFlag& renamed : renamed_flags()) known.insert(environment_name(renamed.old_name));
  for (const std::string& line : variables) {
    const std::string name = line.substr(0, line.find('='));  // The value may be a password.
    if (name.starts_with("ETCD_") && !known.contains(name))
      options.warnings.push_back("unrecognized environment variable " + name);
  }
}

Result<std::vector<std::string>> split_urls(std::string_view flag, const std::string& urls) {
  Result<std::vector<std::string>> out = parse_member_urls(urls);
  if (!out.is_ok()) return invalid_argument("--" + std::string(flag) + ": " + std::string(out.status().message()));
  return out;
}

Result<std::map<std::string, std::vector<std::string>>> parse_initial_cluster(const std::string& text) {
  std::map<std::string, std::vector<std::string>> out;
  for (const std::string& item : split_items(text)) {
    size_t equals = item.find('=');
    std::string name(trimmed(std::string_view(item).substr(0, equals)));
    if (equals == std::string::npos || name.empty())
      return invalid_argument("--initial-cluster: \"" + item + "\" must have the form NAME=http://HOST:PORT");
    ASSIGN_OR_RETURN(std::vector<std::string> urls, split_urls("initial-cluster", item.substr(equals + 1)));
    out[name].push_back(urls[0]);
  }
  for (auto& [name, urls] : out) std::sort(urls.begin(), urls.end());
  return out;
}

Status check_log_flags(const Options& o) {
  if (!is_one_of(o.log_format, {"json", "console"}))
    return failed_precondition("unknown log format: " + o.log_format + ", supported values json, console");
  std::vector<std::string> outputs = split_items(o.log_outputs);
  for (const std::string& output : outputs) {
    if (output == "default" && outputs.size() > 1)
      return failed_precondition("multi logoutput for \"default\" is not supported yet");
    if (output == "systemd/journal")
      return failed_precondition(
          "--log-outputs: systemd/journal is not supported; use stderr, which systemd sends to the journal");
  }
  if (!o.enable_log_rotation) return {};
  auto files = std::count_if(outputs.begin(), outputs.end(), [](const std::string& to) {
    return !is_one_of(to, {"default", "stderr", "stdout"});
  });
  if (files != 1)
    return failed_precondition("--log-outputs requires a single file path when --log-rotate-config-json is defined");
  return parse_log_rotation(o.log_rotation_config_json).status();
}

// As etcd: one way to find the peers, and nothing half said.
Status check_discovery(const Options& o) {
  bool by_token = !o.discovery_endpoints.empty(), by_names = !o.discovery_srv.empty();
  bool by_url = !o.discovery.empty();
  if (!is_one_of(o.discovery_fallback, {"exit", "proxy"}))
    return invalid_argument("invalid value \"" + o.discovery_fallback +
                            "\" for flag -discovery-fallback: expected exit or proxy");
  if (!o.initial_cluster.empty() + by_url + by_token + by_names > 1)
    return failed_precondition(
        "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\", "
        "\"discovery-endpoints\" or \"discovery-srv\"");
  if (!o.discovery_proxy.empty() && !by_url) return failed_precondition("--discovery-proxy requires --discovery");
  if (by_token == o.discovery_token.empty())
    return failed_precondition("both --discovery-token and --discovery-endpoints must be set");
  if (o.fairlead_discovery_srv_size != 0 && !by_names)
    return failed_precondition("--fairlead-discovery-srv-size requires --discovery-srv");
  if (("," + o.discovery_endpoints + ",").find(",,") != std::string::npos && by_token)
    return failed_precondition("--discovery-endpoints must not contain empty endpoints");
  return {};
}

// As etcd: looked at only where tracing is on.
Status check_tracing(const Options& o) {
  if (!o.enable_distributed_tracing) return {};
  const char* wrong = nullptr;
  if (o.distributed_tracing_sampling_rate < 0) wrong = "tracing sampling rate must be positive";
  if (o.distributed_tracing_sampling_rate > 1'000'000) wrong = "tracing sampling rate must be less than 1000000";
  if (!wrong) return {};
  return failed_precondition("distributed tracing configuration is not valid: (" + std::string(wrong) + ")");
}

// etcd reads an empty retention as 0, and a duration in revision mode as its number of nanoseconds.
static void complete_retention(Options& o) {
  std::string& retention = o.auto_compaction_retention;
  if (retention.empty()) retention = "0";
  const int64_t nanoseconds = parse_duration(retention).value_or(-1);
  if (o.auto_compaction_mode != "revision" || nanoseconds < 0) return;
  if (nanoseconds > 0)
    o.warnings.push_back("--auto-compaction-retention=" + retention + " keeps " + std::to_string(nanoseconds) +
                         " revisions, as in etcd; to compact by time, set --auto-compaction-mode=periodic");
  retention = std::to_string(nanoseconds);
}

// With the gateway off, etcd changes nothing through such a port, so users leave it open for probes.
static void close_v2_on_open_port(Options& o) {
  const bool requires_certificates = o.client_cert_auth || !o.trusted_ca_file.empty();
  const bool has_open_port = lower_case(o.listen_client_http_urls).find("http://") != std::string::npos;
  if (o.enable_grpc_gateway || !requires_certificates || !has_open_port || o.given.contains("enable-v2")) return;
  o.enable_v2 = false;
  o.given.emplace("enable-v2", o.given.at("listen-client-http-urls"));
  o.warnings.emplace_back(
      "the v2 API is off, because --listen-client-http-urls would serve it without client certificates; "
      "set --enable-v2=true to serve it anyway");
}

Status complete_options(Options& o) {
  complete_retention(o);
  close_v2_on_open_port(o);
  RETURN_IF_ERROR(check_discovery(o));
  if (!o.discovery.empty() && !o.given.contains("discovery-fallback")) o.discovery_fallback = "proxy";
  if (!is_one_of(o.proxy, {"off", "readonly", "on"}))
    return invalid_argument("invalid value \"" + o.proxy + "\" for flag -proxy: expected off, readonly or on");
  for (const auto& [flag, from] : o.given)
    if (flag.starts_with("proxy-") && o.proxy == "off" && o.discovery_fallback != "proxy")
      o.warnings.push_back("--" + flag + " has no effect without --proxy");
  RETURN_IF_ERROR(complete_discovery_service_options(o));
  RETURN_IF_ERROR(check_tracing(o));
  RETURN_IF_ERROR(check_gates(o.feature_gates, o.warnings));
  if (o.metrics != "basic" && o.metrics != "extensive")
    o.warnings.push_back("using --metrics=basic, because the value is neither basic nor extensive: " + o.metrics);
  if (o.name.empty()) return failed_precondition("--name must not be empty");
  if (o.data_dir.empty()) o.data_dir = o.name + ".etcd";
  if (o.wal_dir == o.data_dir) return failed_precondition("--wal-dir must not be the data directory itself");
  if (o.heartbeat_interval_ms == 0) return failed_precondition("--heartbeat-interval must be >0 (set to 0ms)");
  if (o.election_timeout_ms == 0) return failed_precondition("--election-timeout must be >0 (set to 0ms)");
  if (o.election_timeout_ms < 5 * o.heartbeat_interval_ms)
    return failed_precondition("--election-timeout[" + std::to_string(o.election_timeout_ms) +
                               "ms] should be at least as 5 times as --heartbeat-interval[" +
                               std::to_string(o.heartbeat_interval_ms) + "ms]");
  if (o.election_timeout_ms > 50'000)
    return failed_precondition("--election-timeout[" + std::to_string(o.election_timeout_ms) +
                               "ms] is too long, and should be set less than 50000ms");
  for (auto [flag, urls] :
       {std::pair{"listen-peer-urls", &o.listen_peer_urls}, std::pair{"listen-client-urls", &o.listen_client_urls},
        std::pair{"initial-advertise-peer-urls", &o.initial_advertise_peer_urls},
        std::pair{"advertise-client-urls", &o.advertise_client_urls}})
    RETURN_IF_ERROR(split_urls(flag, *urls).status());
  for (auto [flag, urls] : {std::pair{"listen-metrics-urls", &o.listen_metrics_urls},
                            std::pair{"listen-client-http-urls", &o.listen_client_http_urls}})
    if (!urls->empty()) RETURN_IF_ERROR(split_urls(flag, *urls).status());
  if (o.proxy == "off" && o.given.contains("listen-client-urls") && !o.given.contains("advertise-client-urls"))
    return failed_precondition("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  if (o.initial_cluster.empty() && o.discovery.empty() && o.discovery_endpoints.empty() && o.discovery_srv.empty()) {
    ASSIGN_OR_RETURN(std::vector<std::string> urls,
                     split_urls("initial-advertise-peer-urls", o.initial_advertise_peer_urls));
    for (const std::string& url : urls)
      o.initial_cluster += (o.initial_cluster.empty() ? "" : ",") + o.name + "=" + url;
  }
  if (o.initial_cluster_state != "new" && o.initial_cluster_state != "existing")
    return invalid_argument("invalid value \"" + o.initial_cluster_state +
                            "\" for flag -initial-cluster-state: expected new or existing");
  std::string level = lower_case(o.log_level);
  o.log_level = level == "warning" ? "warn" : level.empty() ? "info" : level;
  if (!is_one_of(o.log_level, {"debug", "info", "warn", "error", "dpanic", "panic", "fatal"}))
    return failed_precondition("unrecognized log level: \"" + o.log_level + "\" (--log-level)");
  RETURN_IF_ERROR(check_log_flags(o));
  if (o.logger != "zap") return failed_precondition("unknown logger option \"" + o.logger + "\" (--logger: zap)");
  if (o.max_request_bytes < 0 || o.max_request_bytes > kRequestBytesMax)
    return invalid_argument("--max-request-bytes must be from 0 to " + std::to_string(kRequestBytesMax));
  if (o.fairlead_snapshot_rate_bytes < (1 << 20))
    return invalid_argument("--fairlead-snapshot-rate must be at least 1MiB (bytes per second)");
  if (o.fairlead_scrub_rate_bytes < (1 << 20))
    return invalid_argument(
        "--fairlead-scrub-rate must be at least 1MiB; to disable data file checks, set --fairlead-scrub-interval=0");
  if (o.fairlead_compression != "zstd" && o.fairlead_compression != "none")
    return invalid_argument("invalid value \"" + o.fairlead_compression +
                            "\" for flag -fairlead-compression: expected zstd or none");
  if (o.fairlead_log_io != "auto" && o.fairlead_log_io != "uring" && o.fairlead_log_io != "pwrite")
    return invalid_argument("invalid value \"" + o.fairlead_log_io +
                            "\" for flag -fairlead-log-io: expected auto, uring or pwrite");
  if (const auto threads = fairlead::parse_integer<unsigned>(o.fairlead_io_threads);
      threads ? *threads > 64 : o.fairlead_io_threads != "auto")
    return invalid_argument("invalid value \"" + o.fairlead_io_threads +
                            "\" for flag -fairlead-io-threads: expected auto or a number from 0 to 64");
  return {};
}

}  // namespace fairlead::server
