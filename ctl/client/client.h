// The connection to a cluster: one gRPC channel per endpoint, tokens, deadlines, and a retry that is safe.
//
// Calls go round the endpoints that are connected. A read that fails with Unavailable is tried at the next one until
// the deadline. A write is tried again only when it was surely not applied: when gRPC never found a connection to send
// it on. Of one that was sent nobody knows what became, whatever the error says (clientv3's rule: at most once).
//
// A call that a learner or a standby rejects goes to another endpoint. One with an expired token gets a new token.
//
// Threads: any, also at the same time.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "ctl/cli/command.h"
#include "ctl/cli/exit.h"
#include "proto/rpc.grpc.pb.h"

namespace fairlead::ctl {

namespace pb = etcdserverpb;

using Deadline = std::chrono::steady_clock::time_point;  // max(): none

struct TlsOptions {
  std::string cert, key, cacert;  // files
  std::string server_name;
  bool insecure_transport = true;
  bool skip_verify = false;
  bool given() const { return !cert.empty() || !key.empty() || !cacert.empty() || !server_name.empty(); }
};
// For endpoints without scheme.
inline bool wants_tls(const TlsOptions& tls) { return tls.given() || !tls.insecure_transport; }

struct ClientOptions {
  std::vector<std::string> endpoints;
  TlsOptions tls;
  std::string user, password, token;
  int64_t dial_timeout_nanos = 2'000'000'000;
  int64_t command_timeout_nanos = 5'000'000'000;
  int64_t keepalive_time_nanos = 2'000'000'000;
  int64_t keepalive_timeout_nanos = 6'000'000'000;
  int request_bytes_max = 0;  // 0: 2 MiB
  int reply_bytes_max = 0;    // 0: no limit
  bool waits_for_rate_limit = false;  // A call that fails with "too many requests" is repeated until its timeout.
};

// From the global flags and ETCDCTL_*; ends the program on bad ones, as etcdctl does. Asks for a password where needed,
// once.
ClientOptions client_options(Context& context);

// Ends the program where the domain has no records. Endpoints without TLS only if `insecure`.
std::vector<std::string> discover_endpoints(const std::string& domain, const std::string& service, bool insecure);

std::string ask_password(const std::string& prompt);

// How a failed call reads: etcd's own text, or "rpc error: code = ... desc = ..." as grpc-go words others.
std::string error_text(const grpc::Status& status);
bool is_etcd_error(const grpc::Status& status, std::string_view text);
// Why a server could not be asked, in a few words: "connection refused", "no answer in time".
std::string short_error(const grpc::Status& status);
bool is_unknown_name(const grpc::Status& status);  // the host has no address
bool is_connection_failure(const grpc::Status& status);
bool is_learner_error(const grpc::Status& status);
bool is_role_error(const grpc::Status& status);   // The cluster is a standby or demoted, and did not apply the request.
bool is_rate_limit_error(const grpc::Status& status);
bool is_audit_error(const grpc::Status& status);  // The member has a strict audit log that fails, and did nothing.
bool is_token_error(const grpc::Status& status);  // A new login may help.
bool is_access_error(const grpc::Status& status);  // A new login, or one as another user, may help.
bool is_transient(const grpc::Status& status);    // a timeout, or an unavailable member

// A channel to one endpoint, with TLS as the options and the endpoint's scheme say. With `own_connection` it shares no
// connection with other channels of this process.
std::shared_ptr<grpc::Channel> open_channel(const ClientOptions& options, const std::string& endpoint,
                                            bool own_connection = false);
// Whether nobody can have seen the request of this call, which ended with `status`.
bool never_sent(const grpc::Status& status, const grpc::ClientContext& context, const std::string& endpoint);

class Client {
 public:
  explicit Client(ClientOptions options);  // logs in where there is a user; ends the program if that fails
  struct Unconnected {};
  Client(ClientOptions options, Unconnected);  // only for call_member(); it neither connects nor logs in yet

  const ClientOptions& options() const { return options_; }
  const std::vector<std::string>& endpoints() const { return options_.endpoints; }
  // What authenticate() got, or --auth-jwt-token.
  std::string token() const;
  // Whether the server rejected the token, and this client has the password to get another.
  bool needs_new_token(const grpc::Status& status) const;
  grpc::Status authenticate(Deadline until);
  // Now plus --command-timeout. Without `timed` there is a deadline only if the user gave that flag.
  Deadline command_deadline(bool timed = true) const;

  // Stub: pb::KV, pb::Lease, ...; call: &pb::KV::Stub::Range. Without a deadline when `timed` is false.
  template <typename Service, typename Request, typename Reply>
  grpc::Status call(grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
                    const Request& request, Reply* reply, bool idempotent, bool timed = true) {
    return attempt(
        [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
          return (*Service::NewStub(channel).*method)(context, request, reply);
        },
        idempotent, timed);
  }

  using Attempt = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext*)>;
  // Like call(), for a call that needs more than one method of a stub, such as a stream. `call` may run several times.
  grpc::Status attempt(const Attempt& call, bool idempotent, bool timed);
  // For small requests that are safe to repeat: an endpoint that does not answer quickly is skipped for the next.
  grpc::Status retry(Deadline until, const Attempt& call);
  // For some seconds, other endpoints are preferred to this one.
  void avoid(const std::shared_ptr<grpc::Channel>& channel);

  // Calls one member, and fails at once if it cannot connect. If the member rejects the token, the client logs in there and
  // repeats the call, because an etcd member accepts a token only once it has applied the login.
  struct MemberCall {
    std::chrono::nanoseconds timeout;
    bool needs_leader = true;  // A member without a leader fails the call, instead of waiting for one.
    bool needs_root = false;   // The client also logs in if it has no token yet, or lacks a permission.
  };
  grpc::Status call_member(const std::string& endpoint, const MemberCall& how, const Attempt& call);
  grpc::Status log_in_at(const std::string& endpoint, std::string* token = nullptr);
  std::shared_ptr<grpc::Channel> member_channel(const std::string& endpoint);
  void disconnect(const std::string& endpoint);
  void add_login(const std::string& user, const std::string& password);  // is tried if the others are rejected
  bool has_login() const { return !logins_.empty(); }
  void set_token(const std::string& token);

  // For streams: a connected channel, or null after both timeouts; and a context with the token.
  std::shared_ptr<grpc::Channel> connected_channel();
  void prepare(grpc::ClientContext& context, bool timed, bool require_leader = false);
  // What a call ends with that found no connection.
  grpc::Status no_connection();
  // What came of a stream: where the cluster did not serve it, the program's end will say why (outage.h).
  const grpc::Status& noted(const grpc::Status& status);
  // For calls that go on trying: says on standard error what they wait for; the first time only.
  void explain_wait();
  void explain_retry(const grpc::Status& status);  // of a stream that broke and is opened again

 private:
  struct Policy {
    Deadline until;
    bool idempotent = true;
    bool fail_over = false;  // each attempt has a short deadline of its own
    bool with_token = true;
  };
  // Empty if no endpoint was connected in time.
  std::optional<grpc::Status> call_endpoints(const Attempt& call, const Policy& policy);
  // Which endpoint's turn it is, of those that are connected or connect in time; -1 where none does.
  int connected(Deadline until);
  grpc::Status log_in(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context, std::string* token);
  void note_unknown_outcome(const grpc::Status& status, const std::string& endpoint);
  ClientOptions asked() const;  // to ask these endpoints again, as the same user

  ClientOptions options_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::atomic<size_t> next_{0};                       // whose turn it is
  std::vector<std::atomic<Deadline>> avoided_until_;  // by channel
  mutable std::mutex token_mutex_;
  std::string token_;
  std::vector<std::pair<std::string, std::string>> logins_;  // users and passwords
  std::atomic<size_t> login_{0};                             // the one that is in use
  std::mutex members_mutex_;
  std::map<std::string, std::shared_ptr<grpc::Channel>> member_channels_;
  std::atomic<bool> explained_{false};  // the wait
};

// A client of the global flags.
Client make_client(Context& context);
// The same for one endpoint only.
Client make_client(Context& context, const std::string& endpoint);

// Ends the program unless the call went well.
inline void must(const grpc::Status& status, int code = kExitError, const std::string& before = "") {
  if (!status.ok()) fail(code, before.empty() ? error_text(status) : before + " (" + error_text(status) + ")");
}

}  // namespace fairlead::ctl
