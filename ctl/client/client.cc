#include "ctl/client/client.h"

#include <termios.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <random>
#include <set>
#include <sstream>

#include <grpc/support/log.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#if GRPC_CPP_VERSION_MINOR >= 65
#include <absl/log/globals.h>
#endif

#include "base/backoff.h"
#include "base/proto_message.h"
#include "base/text.h"
#include "base/url.h"
#include "base/x509/x509.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/input.h"
#include "ctl/cli/suggest.h"
#include "ctl/client/address.h"
#include "ctl/client/outage.h"
#include "proto/grpc_channel.h"

namespace fairlead::ctl {
namespace {

// gRPC's messages would be mixed with the output that scripts read.
void silence_grpc_log() {
#if GRPC_CPP_VERSION_MINOR >= 65
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  gpr_set_log_function([](gpr_log_func_args*) {});
#endif
}

using Clock = Deadline::clock;

grpc::Status deadline_exceeded() { return {grpc::StatusCode::DEADLINE_EXCEEDED, "context deadline exceeded"}; }

// gRPC takes deadlines by the wall clock, and rounds them up. A deadline that has just expired would start a timer,
// which a fast reply can beat, so it is moved well into the past.
std::chrono::system_clock::time_point wall_time(Deadline deadline) {
  using Wall = std::chrono::system_clock;
  if (deadline == Deadline::max()) return Wall::time_point::max();
  const Clock::duration left = deadline - Clock::now();
  return Wall::now() + (left > Clock::duration::zero() ? left : -std::chrono::seconds(1));
}

// gRPC wants a root certificate even when it verifies nothing, and a bare machine has none. This one's key is dropped.
std::string unused_root_certificate() {
  const Result<x509::KeyPair> root = x509::issue({.common_name = "unused"});
  return root.is_ok() ? root->certificate : "";
}

constexpr const char* kClientApiVersion = "3.7";
constexpr useconds_t kRetryPauseMicros = 25'000;
constexpr std::chrono::milliseconds kConnectSlice{2};
constexpr std::chrono::seconds kAvoidFor{10};
constexpr std::chrono::milliseconds kWaitForAlternative{100};  // before an avoided endpoint is used after all
constexpr std::chrono::nanoseconds kFirstAttemptMax = std::chrono::seconds(1), kAttemptMax = std::chrono::seconds(30);

// --command-timeout was given to this process, which runs one verb: then it ends every call, also those that etcdctl
// lets wait for ever (txn, user add).
std::atomic<bool> timeout_given{false};

// However long a flag says: within what a clock holds.
Clock::time_point after(int64_t nanos) {
  return Clock::now() + std::chrono::nanoseconds(std::min<int64_t>(nanos, INT64_MAX / 4));
}

std::string read_file(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) fail(kExitBadArgs, "open " + path + ": " + lower_case(strerror(errno)));
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

// In gRPC's words.
std::string target_of(const Address& address) {
  return address.unix_path.empty() ? "dns:///" + address.text() : "unix:" + address.unix_path;
}

const char* code_name(grpc::StatusCode code) {
  static const char* kNames[] = {
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  return code >= 0 && code <= 16 ? kNames[code] : "Unknown";
}

}  // namespace

std::string ask_password(const std::string& prompt) {
  fprintf(stderr, "%s", prompt.c_str());
  termios before{}, silent{};
  bool terminal = tcgetattr(0, &before) == 0;
  if (terminal) {
    silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(0, TCSANOW, &silent);
  }
  std::string line;
  bool got = standard_input().next(line);
  if (terminal) {
    tcsetattr(0, TCSANOW, &before);
    fprintf(stderr, "\n");
  }
  if (!got) fail(kExitError, "EOF");
  return line;
}

// Returns an explanation if the server has named the limit that it applied.
static std::string limit_text(const grpc::Status& status) {
  const std::string details = status.error_details();
  const ProtoMessage any(ProtoMessage(details).bytes(3)), info(any.bytes(2));
  if (info.bytes(1) == "RATE_LIMIT_EXCEEDED") return " (the user has exceeded its rate limit)";
  if (info.bytes(1) != "PREFIX_QUOTA_EXCEEDED") return "";
  return " (the prefix " + go_quote(ProtoMessage(info.bytes(3)).bytes(2)) +
         " has reached its quota; see fairleadctl usage)";
}

std::string error_text(const grpc::Status& status) {
  std::string text = status.error_message();
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && !text.starts_with("etcdserver:"))
    return "context deadline exceeded";
  if (text.starts_with("etcdserver:")) return text + limit_text(status);
  for (auto [ours, gos] : {std::pair{"Sent message larger", "trying to send message larger"},
                           {"Received message larger", "grpc: received message larger"}})
    if (text.starts_with(ours)) text.replace(0, strlen(ours), gos);
  return std::string("rpc error: code = ") + code_name(status.error_code()) + " desc = " + text;
}

std::string short_error(const grpc::Status& status) {
  const std::string& text = status.error_message();
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && !text.starts_with("etcdserver:"))
    return "timed out";
  if (is_unknown_name(status)) {  // "DNS resolution failed for h:1: UNKNOWN:Name or service not known {details}"
    const std::string_view cause = std::string_view(text).substr(0, text.find(" {"));
    return "cannot resolve the host name: " + std::string(trimmed(cause.substr(cause.rfind(':') + 1)));
  }
  if (!is_connection_failure(status)) return error_text(status);
  // "...; last error: UNKNOWN: ipv4:127.0.0.1:1: Failed to connect to remote host: Connection refused"
  size_t last = text.rfind(": ");
  std::string why = last == std::string::npos ? text : text.substr(last + 2);
  if (!why.empty()) why[0] = static_cast<char>(tolower(why[0]));
  return why;
}

bool is_unknown_name(const grpc::Status& status) { return status.error_message().starts_with("DNS resolution failed"); }

bool is_connection_failure(const grpc::Status& status) {
  return status.error_message().starts_with("failed to connect to all addresses") ||
         status.error_message().starts_with("connections to all backends failing");
}

bool is_learner_error(const grpc::Status& status) { return is_etcd_error(status, "rpc not supported for learner"); }

// The reason is in the google.rpc.ErrorInfo of the status. Older servers and proxies send only the text.
static bool has_reason(const grpc::Status& status, std::string_view reason_prefix, std::string_view text_prefix) {
  const std::string details = status.error_details();
  if (details.empty()) return status.error_message().starts_with(text_prefix);
  const ProtoMessage any(ProtoMessage(details).bytes(3)), info(any.bytes(2));
  return info.bytes(2) == "fairlead" && info.bytes(1).starts_with(reason_prefix);
}

bool is_audit_error(const grpc::Status& status) {
  return has_reason(status, "AUDIT_LOG_FAILING", "fairlead: the audit log cannot be written");
}

bool is_rate_limit_error(const grpc::Status& status) {
  return !status.error_details().empty() && has_reason(status, "RATE_LIMIT_EXCEEDED", "");
}

bool is_role_error(const grpc::Status& status) { return has_reason(status, "ROLE_", "fairlead: this cluster "); }

// Older etcd releases do not translate the auth errors of the Maintenance service.
bool is_access_error(const grpc::Status& status) {
  return status.error_message().starts_with("auth: ") || is_token_error(status) ||
         is_etcd_error(status, "user name not found") || is_etcd_error(status, "permission denied");
}

// The token has expired, permissions have changed, or authentication was enabled. The reason for a canceled watch has
// the same texts after a prefix.
bool is_token_error(const grpc::Status& status) {
  const std::string text = status.error_message();
  return text.ends_with("etcdserver: invalid auth token") || text.ends_with("etcdserver: user name is empty") ||
         text.ends_with("etcdserver: revision of auth store is old");
}

// When etcd shuts down, it ends the streams of its TLS port without a status.
bool is_transient(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAVAILABLE || status.error_message() == "No status received" ||
         status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
}

bool is_etcd_error(const grpc::Status& status, std::string_view text) {
  return status.error_message() == "etcdserver: " + std::string(text);
}

namespace {

// What --debug shows; of secrets only that there are some.
void show_settings(const Command& command) {
  for (const Command* c = &command; c; c = c->parent())
    for (const Flag& f : c->global_flags()) {
      bool secret = f.name == "password" || f.name == "user" || f.name == "auth-jwt-token";
      std::string value = secret && !f.value.empty() ? "***" : f.kind == Kind::kList ? "[" + f.value + "]" : f.value;
      fprintf(stderr, "%s=%s\n", environment_name("ETCDCTL", f).c_str(), value.c_str());
    }
}

int as_int(int64_t n) { return static_cast<int>(std::clamp<int64_t>(n, INT_MIN, INT_MAX)); }

ClientOptions read_options(Context& context) {
  auto& command = const_cast<Command&>(context.command());
  std::vector<std::string> unknown;
  if (std::string e = command.set_from_environment("ETCDCTL", unknown); !e.empty()) fail(kExitError, e);
  for (const std::string& name : unknown) {
    bool of_watch = command.name() == "watch" && name.starts_with("ETCDCTL_WATCH_");
    // Set for tools that spoke an older protocol too.
    bool version = name == "ETCDCTL_API" && std::string_view(getenv(name.c_str())) == "3";
    if (of_watch || version) continue;
    const std::string meant = speaks_as_etcd ? "" : suggest_variable(command, "ETCDCTL", name);
    fprintf(stderr, "unrecognized environment variable %s: ignored%s\n", name.c_str(),
            meant.empty() ? "" : ("; did you mean " + meant + "?").c_str());
  }
  if (context.on("debug"))
    show_settings(command);
  else
    silence_grpc_log();
  proto::start_grpc();
  ClientOptions o;
  for (const std::string& text : context.list("endpoints"))
    if (std::string_view endpoint = trimmed(text); !endpoint.empty()) o.endpoints.emplace_back(endpoint);
  check_endpoints(o.endpoints, "--endpoints");
  if (std::string domain = context.text("discovery-srv"); !domain.empty()) {
    std::vector<std::string> found =
        discover_endpoints(domain, context.text("discovery-srv-name"), context.on("insecure-discovery"));
    if (!found.empty()) o.endpoints = found;
    if (!context.on("insecure-discovery")) o.tls.server_name = domain;
  }
  o.dial_timeout_nanos = context.nanos("dial-timeout");
  o.command_timeout_nanos = context.nanos("command-timeout");
  timeout_given = context.given("command-timeout");
  o.keepalive_time_nanos = context.nanos("keepalive-time");
  o.keepalive_timeout_nanos = context.nanos("keepalive-timeout");
  o.request_bytes_max = as_int(context.number("max-request-bytes"));
  o.reply_bytes_max = as_int(context.number("max-recv-bytes"));
  for (const char* flag : {"cert", "key", "cacert"})
    if (context.given(flag) && context.text(flag).empty())
      fail(kExitBadArgs, std::string("empty string is passed to --") + flag + " option");
  o.tls.cert = context.text("cert");
  o.tls.key = context.text("key");
  o.tls.cacert = context.text("cacert");
  if (o.tls.cert.empty() != o.tls.key.empty())
    explain_error([] { return "--cert and --key must be used together.\n"; });
  o.tls.insecure_transport = context.on("insecure-transport");
  o.tls.skip_verify = context.on("insecure-skip-tls-verify");
  o.token = context.text("auth-jwt-token");
  std::string user = context.text("user");
  if (o.token.empty() && !user.empty()) {
    o.user = user;
    o.password = context.text("password");
    if (o.password.empty()) {
      size_t colon = user.find(':');
      o.user = user.substr(0, colon);
      o.password = colon == std::string::npos ? ask_password("Password: ") : user.substr(colon + 1);
    }
  }
  return o;
}

}  // namespace

ClientOptions client_options(Context& context) {
  static const ClientOptions options = read_options(context);  // a process runs one verb, and asks for a password once
  return options;
}

Client::Client(ClientOptions options, Unconnected)
    : options_(std::move(options)), avoided_until_(options_.endpoints.size()), token_(options_.token) {
  if (!options_.user.empty()) add_login(options_.user, options_.password);
}

Client::Client(ClientOptions options) : Client(std::move(options), Unconnected()) {
  if (options_.endpoints.empty()) {
    explain_error([] { return kEndpointForm; });
    fail(kExitBadArgs, "etcdclient: no available endpoints");
  }
  for (const std::string& endpoint : options_.endpoints) channels_.push_back(open_channel(options_, endpoint));
  // Most processes make one call: each begins somewhere else.
  next_ = std::random_device()() % channels_.size();
  if (options_.user.empty()) return;
  if (const grpc::Status status = authenticate(command_deadline()); !status.ok())
    fail(kExitBadConnection, error_text(noted(status)));
}

std::shared_ptr<grpc::Channel> open_channel(const ClientOptions& options, const std::string& endpoint,
                                            bool own_connection) {
  const TlsOptions& tls = options.tls;
  const Address address = parse_address(endpoint, wants_tls(tls));
  grpc::ChannelArguments arguments = proto::channel_arguments(address.host);
  arguments.SetMaxReceiveMessageSize(options.reply_bytes_max > 0 ? options.reply_bytes_max : -1);
  arguments.SetMaxSendMessageSize(options.request_bytes_max > 0 ? options.request_bytes_max : 2 * 1024 * 1024);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS,
                   static_cast<int>(std::max<int64_t>(options.keepalive_time_nanos / 1'000'000, 10'000)));
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, static_cast<int>(options.keepalive_timeout_nanos / 1'000'000));
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // by default a quiet stream stops pinging
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  // Of a socket: the name of its file. Else gRPC makes it of the target.
  if (const std::string& path = address.unix_path; !path.empty())
    arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, path.substr(path.rfind('/') + 1));
  if (own_connection) arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // The retry filter of gRPC 1.51 aborts on a response without a status, which etcd can send while it shuts down.
  if (own_connection) arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
  if (address.secure && tls.skip_verify) {
    grpc::experimental::TlsChannelCredentialsOptions o;
    o.set_verify_server_certs(false);
    o.set_check_call_host(false);
    o.set_certificate_verifier(std::make_shared<grpc::experimental::NoOpCertificateVerifier>());
    std::vector<grpc::experimental::IdentityKeyCertPair> pair;
    if (!tls.cert.empty()) pair.push_back({read_file(tls.key), read_file(tls.cert)});
    o.set_certificate_provider(
        std::make_shared<grpc::experimental::StaticDataCertificateProvider>(unused_root_certificate(), pair));
    o.watch_root_certs();
    if (!pair.empty()) o.watch_identity_key_cert_pairs();
    credentials = grpc::experimental::TlsCredentials(o);
  } else if (address.secure) {
    grpc::SslCredentialsOptions o;
    if (!tls.cacert.empty()) o.pem_root_certs = read_file(tls.cacert);
    if (!tls.cert.empty()) {
      o.pem_cert_chain = read_file(tls.cert);
      o.pem_private_key = read_file(tls.key);
    }
    credentials = grpc::SslCredentials(o);
    if (!tls.server_name.empty()) arguments.SetSslTargetNameOverride(tls.server_name);
  }
  auto channel = grpc::CreateCustomChannel(target_of(address), credentials, arguments);
  // gRPC ends its threads with its last channel, and waits for them. So the first one stays until leave().
  [[maybe_unused]] static const auto* const first = new std::shared_ptr<grpc::Channel>(channel);
  return channel;
}

// gRPC puts the address of the connection that it chose into the call before it writes to it; until then the call's
// peer is the name that was asked for. (For a Unix socket both are the same: there only gRPC's own words tell.)
bool never_sent(const grpc::Status& status, const grpc::ClientContext& context, const std::string& endpoint) {
  if (status.error_code() != grpc::StatusCode::UNAVAILABLE) return false;
  std::string target = target_of(parse_address(endpoint, false));
  if (context.peer() != target) return false;
  return !target.starts_with("unix:") || status.error_message().starts_with("failed to connect to all addresses");
}

// All endpoints are tried at once, first the one whose turn it is; those that are connected take turns. gRPC goes on
// with a connection only while somebody waits for it: so each is waited for, a little at a time.
int Client::connected(Clock::time_point until) {
  size_t count = channels_.size();
  const Deadline take_any = count == 1 ? Deadline() : std::min(until, Clock::now() + kWaitForAlternative);
  for (size_t turn = 0;; ++turn) {
    const auto now = Clock::now();
    int found = -1;
    for (size_t i = 0; i < count; ++i) {
      size_t k = (next_ + i) % count;
      const bool eligible = now >= std::min(take_any, avoided_until_[k].load());
      if (channels_[k]->GetState(true) == GRPC_CHANNEL_READY && eligible && found < 0) found = static_cast<int>(k);
    }
    if (found >= 0) {
      next_ = (static_cast<size_t>(found) + 1) % count;
      return found;
    }
    if (now >= until) return -1;
    grpc::Channel& one = *channels_[(next_ + turn) % count];
    grpc_connectivity_state state = one.GetState(false);
    if (state != GRPC_CHANNEL_READY || count > 1)
      one.WaitForStateChange(state, wall_time(count == 1 ? until : std::min(until, now + kConnectSlice)));
  }
}

ClientOptions Client::asked() const {
  ClientOptions o = options_;
  o.token = token();
  return o;
}

void Client::explain_wait() {
  if (explained_.exchange(true)) return;
  const std::vector<EndpointState> states = probe_endpoints(asked());
  if (!speaks_as_etcd) fprintf(stderr, "%sStill retrying; press Ctrl-C to stop.\n", outage_text(states).c_str());
  for (const EndpointState& state : states)
    if (speaks_as_etcd && !state.reason.empty())
      fprintf(stderr, "%s: %s\n", state.endpoint.c_str(), state.reason.c_str());
}

// A connection that breaks comes back; a leader may need help.
void Client::explain_retry(const grpc::Status& status) {
  if (!speaks_as_etcd && is_etcd_error(status, "no leader")) explain_wait();
}

const grpc::Status& Client::noted(const grpc::Status& status) {
  if (is_role_error(status) || is_audit_error(status)) return status;
  if (is_transient(status) || status.error_message().starts_with("unknown service etcdserverpb."))
    record_outage(asked());
  return status;
}

grpc::Status Client::no_connection() {
  if (speaks_as_etcd) explain_wait();  // where etcdctl has a line of its log
  return noted(deadline_exceeded());
}

std::shared_ptr<grpc::Channel> Client::connected_channel() {
  auto until = std::max(after(options_.dial_timeout_nanos), Clock::now()) +
               std::max(after(options_.command_timeout_nanos) - Clock::now(), Clock::duration(0));
  int at = connected(until);
  return at < 0 ? nullptr : channels_[static_cast<size_t>(at)];
}

void Client::prepare(grpc::ClientContext& context, bool timed, bool require_leader) {
  if (timed) context.set_deadline(wall_time(command_deadline()));
  if (const std::string current = token(); !current.empty()) context.AddMetadata("token", current);
  context.AddMetadata("client-api-version", kClientApiVersion);
  if (require_leader) context.AddMetadata("hasleader", "true");
}

// A write that may have been carried out must not be repeated blindly.
void Client::note_unknown_outcome(const grpc::Status& status, const std::string& endpoint) {
  const bool silent = status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
  if (!silent && !status.error_message().starts_with("etcdserver: request timed out")) return;
  if (!speaks_as_etcd)
    record_outage(asked(), "The outcome of the request is unknown: check whether it was applied before you retry.\n");
  else if (silent)
    fprintf(stderr, "%s: timed out; the outcome of the request is unknown\n", endpoint.c_str());
}

Deadline Client::command_deadline(bool timed) const {
  return timed || timeout_given ? after(options_.command_timeout_nanos) : Deadline::max();
}

void Client::avoid(const std::shared_ptr<grpc::Channel>& channel) {
  for (size_t i = 0; i < channels_.size(); ++i)
    if (channels_[i] == channel) avoided_until_[i] = Clock::now() + kAvoidFor;
}

grpc::Status Client::attempt(const Attempt& call, bool idempotent, bool timed) {
  const auto status = call_endpoints(call, {.until = command_deadline(timed), .idempotent = idempotent});
  return status ? noted(*status) : no_connection();
}

grpc::Status Client::retry(Deadline until, const Attempt& call) {
  return call_endpoints(call, {.until = until, .fail_over = true}).value_or(deadline_exceeded());
}

std::optional<grpc::Status> Client::call_endpoints(const Attempt& call, const Policy& policy) {
  const Deadline until = policy.until;
  const bool endless = until == Deadline::max(), fail_over = policy.fail_over && channels_.size() > 1;
  const auto patience = after(options_.dial_timeout_nanos);  // of a call without an end, before it says why it waits
  Backoff attempt_limit(std::min(kFirstAttemptMax, (until - Clock::now()) / 5), kAttemptMax);
  attempt_limit.next();
  bool renewed = false;
  std::set<int> refusing;
  std::optional<grpc::Status> refusal;  // It says more than the timeout that follows it.
  while (true) {
    int at = connected(endless ? patience : until);
    if (at < 0 && endless) {
      if (!speaks_as_etcd) explain_wait();
      at = connected(until);
    }
    if (at < 0) return refusal;
    const std::string& endpoint = options_.endpoints[static_cast<size_t>(at)];
    const std::shared_ptr<grpc::Channel>& channel = channels_[static_cast<size_t>(at)];
    grpc::ClientContext context;
    if (policy.with_token)
      prepare(context, false);
    else
      context.AddMetadata("client-api-version", kClientApiVersion);
    context.set_deadline(wall_time(fail_over ? std::min(until, Clock::now() + attempt_limit.last()) : until));
    grpc::Status status = call(channel, &context);
    // An etcd member rejects a token until it has applied the login, so the next call goes to the token's issuer.
    if (status.ok() && !policy.with_token) next_ = static_cast<size_t>(at);
    if (status.ok()) return status;
    if (!policy.idempotent) note_unknown_outcome(status, endpoint);
    if (Clock::now() >= until) return status;
    if (policy.with_token && needs_new_token(status) && !std::exchange(renewed, true)) {
      if (grpc::Status login = authenticate(until); !login.ok()) return login;
      continue;
    }
    renewed = false;
    if (is_learner_error(status) || is_audit_error(status) || (is_role_error(status) && !policy.fail_over)) {
      refusal = status;
      refusing.insert(at);
      if (refusing.size() == channels_.size()) return status;
      avoid(channel);
    } else if (options_.waits_for_rate_limit && is_etcd_error(status, "too many requests")) {
      refusal = status;
    } else if (fail_over && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      attempt_limit.next();  // the whole cluster may be slow
      avoid(channel);
    } else if (status.error_code() != grpc::StatusCode::UNAVAILABLE ||
               (!policy.idempotent && !never_sent(status, context, endpoint))) {
      return status;
    }
    if (endless && Clock::now() >= patience && !speaks_as_etcd) explain_wait();
    usleep(kRetryPauseMicros);
  }
}

std::string Client::token() const {
  const std::lock_guard guard(token_mutex_);
  return token_;
}

void Client::set_token(const std::string& token) {
  const std::lock_guard guard(token_mutex_);
  token_ = token;
}

bool Client::needs_new_token(const grpc::Status& status) const {
  return !options_.user.empty() && is_token_error(status);
}

// The token is empty if authentication is disabled.
grpc::Status Client::log_in(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                            std::string* token) {
  pb::AuthenticateRequest request;
  if (has_login()) {
    const auto& [user, password] = logins_[login_ % logins_.size()];
    request.set_name(user);
    request.set_password(password);
  }
  pb::AuthenticateResponse reply;
  const grpc::Status status = pb::Auth::NewStub(channel)->Authenticate(context, request, &reply);
  if (!status.ok() && !is_etcd_error(status, "authentication is not enabled")) return status;
  set_token(reply.token());
  if (token != nullptr) *token = reply.token();
  return {};
}

grpc::Status Client::authenticate(Deadline until) {
  const Attempt login = [&](const auto& channel, auto* context) { return log_in(channel, context, nullptr); };
  // The first login uses a new connection, and may take long if the password hash is expensive.
  const Policy policy{.until = until, .fail_over = !token().empty(), .with_token = false};
  const std::optional<grpc::Status> status = call_endpoints(login, policy);
  return status ? *status : no_connection();
}

void Client::add_login(const std::string& user, const std::string& password) { logins_.emplace_back(user, password); }

std::shared_ptr<grpc::Channel> Client::member_channel(const std::string& endpoint) {
  const std::lock_guard guard(members_mutex_);
  std::shared_ptr<grpc::Channel>& channel = member_channels_[endpoint];
  if (!channel) channel = open_channel(options_, endpoint, true);
  return channel;
}

void Client::disconnect(const std::string& endpoint) {
  const std::lock_guard guard(members_mutex_);
  member_channels_.erase(endpoint);
}

grpc::Status Client::log_in_at(const std::string& endpoint, std::string* token) {
  grpc::ClientContext context;
  context.AddMetadata("hasleader", "true");
  const int64_t timeout = options_.command_timeout_nanos;
  context.set_deadline(wall_time(after(timeout > 0 ? timeout : ClientOptions().command_timeout_nanos)));
  return log_in(member_channel(endpoint), &context, token);
}

grpc::Status Client::call_member(const std::string& endpoint, const MemberCall& how, const Attempt& call) {
  std::string own_token = token();
  const auto send = [&] {
    grpc::ClientContext context;
    if (how.needs_leader) context.AddMetadata("hasleader", "true");
    if (!own_token.empty()) context.AddMetadata("token", own_token);
    context.set_deadline(wall_time(after(how.timeout.count())));
    return call(member_channel(endpoint), &context);
  };
  const auto rejected = [&](const grpc::Status& status) {
    if (!how.needs_root) return !own_token.empty() && is_token_error(status);
    return is_access_error(status) || status.error_message().starts_with("etcdserver: authentication failed");
  };
  grpc::Status status = send();
  // Each login gets two attempts, because a change of users may invalidate a new token.
  for (size_t i = 0; rejected(status) && i < 2 * logins_.size(); ++i) {
    if (i > 0) ++login_;
    status = log_in_at(endpoint, &own_token);
    if (status.ok()) status = send();
  }
  return status;
}

Client make_client(Context& context) { return Client(client_options(context)); }
Client make_client(Context& context, const std::string& endpoint) {
  ClientOptions o = client_options(context);
  o.endpoints = {endpoint};
  return Client(std::move(o));
}

}  // namespace fairlead::ctl
