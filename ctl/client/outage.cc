#include "ctl/client/outage.h"

#include <algorithm>
#include <mutex>
#include <thread>

#include "ctl/cli/exit.h"
#include "ctl/client/wire.h"

namespace fairlead::ctl {
namespace {

const char* const kNoClientApi =
    "the server does not serve etcd's client API: is this a peer URL? The default client port is 2379";
constexpr std::string_view kRefused = "connection refused";

using Steady = std::chrono::steady_clock;

std::string url_of(const Address& address) {
  if (!address.unix_path.empty()) return (address.secure ? "unixs://" : "unix://") + address.unix_path;
  return (address.secure ? "https://" : "http://") + address.text();
}

// A TLS server may also respond to a plain request, but with an error status.
bool serves_plain_http(Address address, Steady::time_point until) {
  address.secure = false;
  const Result<std::unique_ptr<Wire>> wire = Wire::open(address, {}, until);
  return wire.is_ok() && (*wire)->serves_plain_http();
}

// Explains why a listening server closes connections. Usually only one side uses TLS.
std::string diagnose_closed_connection(const ClientOptions& options, const std::string& endpoint,
                                       Steady::time_point until) {
  const TlsOptions& tls = options.tls;
  const Address configured = parse_address(endpoint, wants_tls(tls));
  Address other = configured;
  other.secure = !configured.secure;
  if (serves_plain_http(configured, until))
    return configured.secure ? "the server does not use TLS: use " + url_of(other) : kNoClientApi;
  if (!configured.secure) {
    TlsOptions any;
    any.skip_verify = true;
    return Wire::open(other, any, until).is_ok() ? "the server requires TLS: use " + url_of(other) : "";
  }
  Result<std::unique_ptr<Wire>> wire = Wire::open(configured, tls, until);
  if (!wire.is_ok()) return "";
  if (!(*wire)->verify().empty())
    return "cannot verify the server's certificate: " + (*wire)->verify() +
           ((*wire)->verify() == (*wire)->wrong_name()
                ? "; use a name of the certificate in --endpoints, or add this one to the certificate"
                : "; pass its CA with --cacert");
  return tls.cert.empty()
             ? "the server closed the connection: it may require a client certificate (--cert and --key)"
             : "the server closed the connection: it may have rejected the client certificate; check its log";
}

EndpointState probe_endpoint(const ClientOptions& options, const std::string& endpoint,
                             std::chrono::milliseconds timeout) {
  if (std::string error = endpoint_error(endpoint); !error.empty())
    return {endpoint, EndpointState::kMisconfigured, error};
  if (const Status files = check_tls_files(options.tls); !files.is_ok())
    return {endpoint, EndpointState::kMisconfigured, std::string(files.message())};
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + timeout);
  if (!options.token.empty()) context.AddMetadata("token", options.token);
  pb::StatusResponse reply;
  // Uses a new connection, because the client's may be in reconnect backoff.
  std::shared_ptr<grpc::Channel> channel = open_channel(options, endpoint, true);
  grpc::Status status = pb::Maintenance::NewStub(channel)->Status(&context, pb::StatusRequest(), &reply);
  if (status.ok()) return {endpoint, reply.leader() != 0 ? EndpointState::kHasLeader : EndpointState::kNoLeader, ""};
  if (status.error_message().starts_with("etcdserver:")) return {endpoint, EndpointState::kReachable, ""};
  if (std::string problem = diagnose_misconfiguration(options, endpoint, status, timeout / 2); !problem.empty())
    return {endpoint, EndpointState::kMisconfigured, problem};
  return {endpoint, EndpointState::kUnreachable, short_error(status)};
}

std::string text_of(const EndpointState& state) {
  switch (state.kind) {
    case EndpointState::kNoLeader:
      return "reachable, but has no leader";
    case EndpointState::kHasLeader:
      return "reachable, has a leader";
    case EndpointState::kReachable:
      return "reachable";
    default:
      return state.reason == kRefused ? state.reason + ", no server is listening" : state.reason;
  }
}

// Collects all clients of the process that had a failure. `endpoint status` has one client per endpoint.
struct Outages {
  std::mutex mutex;
  std::string preamble;
  std::vector<ClientOptions> clients;
};
Outages& outages() {
  static Outages all;
  return all;
}

std::string explain_all() {
  std::unique_lock lock(outages().mutex);
  const std::vector<ClientOptions> clients = outages().clients;
  const std::string preamble = outages().preamble;
  lock.unlock();
  std::vector<EndpointState> states;
  std::vector<std::thread> threads;
  std::mutex mutex;
  for (const ClientOptions& options : clients)
    threads.emplace_back([&] {
      std::vector<EndpointState> some = probe_endpoints(options);
      std::lock_guard guard(mutex);
      states.insert(states.end(), some.begin(), some.end());
    });
  for (std::thread& t : threads) t.join();
  // Concurrent clients fail in arbitrary order.
  if (clients.size() > 1)
    std::sort(states.begin(), states.end(), [](const auto& a, const auto& b) { return a.endpoint < b.endpoint; });
  return preamble + outage_text(states);
}

}  // namespace

std::string diagnose_misconfiguration(const ClientOptions& options, const std::string& endpoint,
                                      const grpc::Status& status, std::chrono::milliseconds timeout) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) return kNoClientApi;
  // A failed DNS lookup is not repeated, because it may be slow.
  const bool ended = status.error_code() == grpc::StatusCode::UNAVAILABLE && !is_unknown_name(status) &&
                     !status.error_message().starts_with("etcdserver:") && short_error(status) != kRefused;
  return ended ? diagnose_closed_connection(options, endpoint, Steady::now() + timeout) : "";
}

std::vector<EndpointState> probe_endpoints(const ClientOptions& options, std::chrono::milliseconds timeout) {
  std::vector<EndpointState> states(options.endpoints.size());
  std::vector<std::thread> threads;
  threads.reserve(states.size());
  for (size_t i = 0; i < states.size(); ++i)
    threads.emplace_back([&, i] { states[i] = probe_endpoint(options, options.endpoints[i], timeout); });
  for (std::thread& t : threads) t.join();
  return states;
}

std::string outage_text(const std::vector<EndpointState>& states) {
  std::string out;
  for (const EndpointState& state : states) out += state.endpoint + ": " + text_of(state) + "\n";
  auto any = [&](EndpointState::Kind kind) {
    return std::any_of(states.begin(), states.end(), [&](const EndpointState& s) { return s.kind == kind; });
  };
  if (any(EndpointState::kHasLeader) || any(EndpointState::kReachable))
    out += "The request was not served in time: a member may be slow, or an election was in progress.\n";
  else if (any(EndpointState::kNoLeader))
    out += "The cluster has no leader: a majority of its members must be running and connected to each other.\n";
  else if (any(EndpointState::kMisconfigured))
    return out;
  else
    out += "Check that these members are running and that --endpoints is correct.\n";
  return out + "Run `fairleadctl doctor` with the same flags to find the cause.\n";
}

void record_outage(const ClientOptions& options, const std::string& preamble) {
  std::lock_guard lock(outages().mutex);
  std::vector<ClientOptions>& known = outages().clients;
  if (std::none_of(known.begin(), known.end(), [&](const auto& o) { return o.endpoints == options.endpoints; }))
    known.push_back(options);
  if (!preamble.empty()) outages().preamble = preamble;
  explain_error(explain_all);
}

}  // namespace fairlead::ctl
