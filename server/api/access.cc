#include "server/api/access.h"

#include <algorithm>

#include "server/mvcc/errors.h"

namespace fairlead::api {
namespace {

struct HttpRoute {
  std::string_view path;  // A final * matches anything.
  HttpAccess access;
  int ports;
};
// e2e/cluster/http_access_test.py tries each of these as an anonymous visitor of a reverse proxy.
constexpr HttpRoute kHttpRoutes[] = {
    {"/v3/*", HttpAccess::kGateway, kClientPort},
    {"/v3beta/*", HttpAccess::kGateway, kClientPort},
    {"/v2/*", HttpAccess::kV2, kClientPort},
    {"/ui/api/*", HttpAccess::kConsole, kClientPort},
    {"/ui/*", HttpAccess::kPublic, kClientPort},
    {"/ui", HttpAccess::kPublic, kClientPort},
    {"/", HttpAccess::kDiscovery, kClientPort},
    {"/new", HttpAccess::kDiscovery, kClientPort},
    {"/health", HttpAccess::kPublic, kClientPort | kMetricsPort},
    {"/livez*", HttpAccess::kPublic, kClientPort | kMetricsPort},
    {"/readyz*", HttpAccess::kPublic, kClientPort | kMetricsPort},
    {"/metrics", HttpAccess::kPublic, kClientPort | kMetricsPort},
    {"/version", HttpAccess::kPublic, kClientPort | kMetricsPort | kPeerPort},
    {"/config/local/log", HttpAccess::kAdmin, kClientPort | kMetricsPort},
    {"/debug/requests", HttpAccess::kAdmin, kClientPort | kMetricsPort},
    {"/debug/vars", HttpAccess::kPublic, kClientPort},
    {"/debug/pprof*", HttpAccess::kPublic, kClientPort},
    {"/downgrade/enabled", HttpAccess::kPublic, kPeerPort},
    {"/members", HttpAccess::kPublic, kPeerPort},
    {"/members/hashkv", HttpAccess::kPublic, kPeerPort},
    {"/members/promote/*", HttpAccess::kAdmin, kPeerPort},
};

}  // namespace

std::optional<HttpAccess> http_access_of(std::string_view path, HttpPort port) {
  for (const HttpRoute& route : kHttpRoutes) {
    const bool matches =
        route.path.ends_with('*') ? path.starts_with(route.path.substr(0, route.path.size() - 1)) : path == route.path;
    if (matches && (route.ports & port) != 0) return route.access;
  }
  if (port != kClientPort) return std::nullopt;
  constexpr size_t kDiscoveryTokenDigits = 32;
  if (std::min(path.find_first_not_of("0123456789abcdef", 1), path.size()) == 1 + kDiscoveryTokenDigits)
    return HttpAccess::kDiscovery;
  // The v2 API redirects a path such as //v2/keys.
  return path.find("v2/") != std::string_view::npos ? std::optional(HttpAccess::kV2) : std::nullopt;
}

Status AccessControl::open(std::string_view auth_token) {
  ASSIGN_OR_RETURN(std::optional<identity::JwtOptions> jwt, parse_auth_token(auth_token));
  if (!jwt) return {};
  return identities_.use_jwt(*jwt);
}

Requester AccessControl::requester(const net::CallRef& call) {
  Result<state::Caller> who = caller(call);
  return {who.is_ok() ? who->user : std::string(), std::string(call->peer_address())};
}

Result<state::Caller> AccessControl::caller(const net::CallRef& call) {
  if (!node_.state().auth().enabled()) return state::Caller();
  if (authorized_call_ == call.get()) return *authorized_caller_;
  return identities_.resolve(*call);
}

std::string AccessControl::caller_name(const net::ServerCall& call) {
  if (!node_.state().auth().enabled()) return std::string(call.peer_common_name());
  Result<state::Caller> who = identities_.resolve(call);
  return who.is_ok() ? std::move(who->user) : "";
}

std::string AccessControl::caller_name(const net::HttpRequest& request) {
  if (!node_.state().auth().enabled()) return request.peer_common_name;
  Result<state::Caller> who =
      identities_.resolve(Identities::without_bearer(request.header("authorization")), certificate_user(request));
  return who.is_ok() ? std::move(who->user) : "";
}

Status AccessControl::require_admin(const net::CallRef& call) {
  ASSIGN_OR_RETURN(state::Caller who, caller(call));
  return node_.state().check_admin(who);
}

void AccessControl::with_caller(const net::CallRef& call, std::function<void(const Result<state::Caller>&)> use) {
  if (!node_.state().auth().enabled()) return use(state::Caller());
  Result<state::Caller> who = caller(call);
  if (who.is_ok() && !who->anonymous()) return use(who);
  identities_.learn(call, [this, call, use = std::move(use)](const Status& learned) {
    if (!call->done()) use(learned.is_ok() ? caller(call) : learned);
  });
}

std::string_view AccessControl::certificate_user(const net::HttpRequest& request) const {
  for (const std::string_view name : {"via", "forwarded", "x-forwarded-for", "x-real-ip"})
    if (!request.header(name).empty()) return {};
  return certificate_sign_in_ ? std::string_view(request.peer_common_name) : std::string_view();
}

void AccessControl::sign_out(const net::ServerCall& call) {
  node_.users().tokens().drop(Identities::token_of(call));
  local_logins_.drop(Identities::token_of(call));
}

void AccessControl::with_http_admin(const net::HttpRequest& request, std::function<void(const Status&)> use) {
  if (!node_.state().auth().enabled()) return use(Status());
  std::string token(Identities::without_bearer(request.header("authorization")));
  auto check = [this, token, common_name = std::string(certificate_user(request))]() -> Status {
    ASSIGN_OR_RETURN(state::Caller who, identities_.resolve(token, common_name));
    return node_.state().check_admin(who);
  };
  // Catching up with the cluster cannot help a caller who has shown nothing.
  if (const Status status = check(); status.is_ok() || status == mvcc::err_user_empty()) return use(status);
  identities_.learn(token,
                    [check, use = std::move(use)](const Status& learned) { use(learned.is_ok() ? check() : learned); });
}

// ---- the gate before every handler

Status AccessControl::authorize(Access access, const Result<state::Caller>& who) const {
  RETURN_IF_ERROR(who.status());
  if (!node_.state().auth().enabled()) return {};
  if (access == Access::kAdmin) return node_.state().check_admin(*who);
  return who->anonymous() ? mvcc::err_user_empty() : Status();
}

// A refusal is said only after this member has caught up: it may not know the token yet, or a right that was granted
// through another member.
void AccessControl::run_authorized(Access access, const net::UnaryMethod& inner, net::CallRef call, Bytes request,
                                   bool again) {
  constexpr io::Nanos kDiagnosisPatience = 2 * io::kSecond;
  Result<state::Caller> who = caller(call);
  if (access == Access::kDiagnosis && !who.is_ok())
    if (const std::string* user = local_logins_.user_of(Identities::token_of(*call))) {
      who = state::Caller();
      who->user = *user;
      who->kind = state::Caller::Kind::kSimpleToken;
      who->auth_revision = node_.state().auth().revision();
    }
  if (Status s = authorize(access, who); !s.is_ok()) {
    if (again) return call->finish(s);
    if (access == Access::kDiagnosis)
      loop_.add_timer(loop_.now() + (local_logins_.allowed() && !identities_.jwt() ? 0 : kDiagnosisPatience),
                      [call, s] { call->finish(s); });
    return identities_.learn(call, [this, access, &inner, call, request](const Status& learned) {
      if (!learned.is_ok()) return call->finish(learned);
      if (!call->done()) run_authorized(access, inner, call, request, true);
    });
  }
  authorized_call_ = call.get();
  authorized_caller_ = &*who;
  inner(std::move(call), std::move(request));
  authorized_call_ = nullptr;
  authorized_caller_ = nullptr;
}

namespace {

// A stream whose caller is not known yet: what it sends waits, one message at a time, then the real handler takes over.
class Waiting final : public net::CallHandler {
 public:
  void on_message(net::ServerCall& call, Bytes in) override {
    if (inner_ && !replaying_) return inner_->on_message(call, std::move(in));
    messages_.push_back(std::move(in));
    if (!inner_) call.pause_input(true);
  }
  void on_half_close(net::ServerCall& call) override {
    if (inner_ && !replaying_) return inner_->on_half_close(call);
    half_closed_ = true;
  }
  void on_cancel(net::ServerCall& call, const Status& why) override {
    if (inner_) inner_->on_cancel(call, why);
  }
  void on_drained(net::ServerCall& call) override {
    if (inner_) inner_->on_drained(call);
  }
  void become(net::ServerCall& call, std::unique_ptr<net::CallHandler> inner) {
    inner_ = std::move(inner);
    if (!inner_) return;
    replaying_ = true;
    call.pause_input(false);  // more may come within this call
    for (size_t i = 0; i < messages_.size() && !call.done(); ++i) inner_->on_message(call, std::move(messages_[i]));
    messages_.clear();
    replaying_ = false;
    if (half_closed_ && !call.done()) inner_->on_half_close(call);
  }

 private:
  std::unique_ptr<net::CallHandler> inner_;
  std::vector<Bytes> messages_;
  bool replaying_ = false;
  bool half_closed_ = false;
};

}  // namespace

std::unique_ptr<net::CallHandler> AccessControl::open_authorized(Access access, const net::StreamMethod& inner,
                                                                 net::ServerCall& call) {
  Status s = authorize(access, caller(call.ref()));
  if (s.is_ok()) return inner(call);
  auto waiting = std::make_unique<Waiting>();
  // The handler lives as long as the call is not done.
  identities_.learn(call.ref(),
                    [this, access, &inner, ref = call.ref(), handler = waiting.get()](const Status& learned) {
                      if (ref->done()) return;
                      if (!learned.is_ok()) return ref->finish(learned);
                      if (Status again = authorize(access, caller(ref)); !again.is_ok()) return ref->finish(again);
                      handler->become(*ref, inner(*ref));
                    });
  return waiting;
}

void AccessControl::guard(net::Router& router) {
  for (const auto& route : router.routes()) {
    Access access = method_of(route->path).access;
    if (access == Access::kOpen) continue;
    if (route->unary) {
      auto inner = std::make_shared<net::UnaryMethod>(std::move(route->unary));
      route->unary = [this, access, inner](net::CallRef call, Bytes request) {
        if (!node_.state().auth().enabled()) return (*inner)(std::move(call), std::move(request));
        run_authorized(access, *inner, std::move(call), std::move(request), false);
      };
    } else if (access != Access::kKeys) {  // those ask for themselves, message by message
      auto inner = std::make_shared<net::StreamMethod>(std::move(route->stream));
      route->stream = [this, access, inner](net::ServerCall& call) {
        return node_.state().auth().enabled() ? open_authorized(access, *inner, call) : (*inner)(call);
      };
    }
  }
}

}  // namespace fairlead::api
