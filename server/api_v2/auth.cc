#include "server/api_v2/auth.h"

#include <utility>

#include "server/api_v2/auth_listings.h"
#include "server/net/path.h"

namespace fairlead::api_v2 {
namespace {

constexpr std::string_view kPrefix = "/v2/auth";

bool is_at_or_below(std::string_view path, std::string_view directory) {
  return path == directory || v2::is_below(path, directory);
}

// A password that could not be checked gets 503 instead of 401, so that the client tries its next endpoint.
net::HttpResponse key_refusal(const Status& status) {
  const bool wrong = status.code() == Code::kUnauthenticated;
  net::HttpResponse response = key_error(
      {wrong ? v2::ErrorCode::kUnauthorized : v2::ErrorCode::kRaftInternal, std::string(status.message())}, 0);
  if (!wrong) response.status = 503;
  return response;
}

}  // namespace

net::HttpResponse server_error(io::Logger& log, const Status& cause) {
  log.warn("v2 response error", {{"internal-server-error", cause.message()}});
  return message_error(500, "Internal Server Error");
}

Auth::Auth(const io::World& world, node::Node& node, int bcrypt_cost)
    : log_(*world.log),
      node_(node),
      passwords_(world, bcrypt_cost),
      guard_(node, passwords_),
      writer_(*world.loop, node) {}

// ---- checks

std::function<std::string(bool denied)> Auth::user_of(const net::HttpRequest& request) const {
  const Credentials given = Credentials::of(request);
  if (!enabled() || given.kind != Credentials::Kind::kPassword)
    return [name = enabled() ? given.user : request.peer_common_name](bool) { return name; };
  // The hash is read now, because the request may change the password or delete the user.
  const Result<User> user = find_user(node_.state().v2(), given.user);
  return [this, given, hash = user.is_ok() ? user->password : std::string()](bool denied) {
    return denied || passwords_.is_cached(given.user, hash, given.password) ? given.user : std::string();
  };
}

void Auth::require_key(const net::HttpRequest& request, std::string key, bool recursive, Reply reply,
                       std::function<void()> admitted) {
  KeyAccess access{std::move(key), request.method != "GET" && request.method != "HEAD", recursive};
  guard_.check(
      Credentials::of(request),
      [this, access = std::move(access)](const User* user) { return may_access(node_.state().v2(), user, access); },
      [this, reply = std::move(reply), admitted = std::move(admitted)](const Result<std::string>& user) {
        if (user.code() == Code::kResourceExhausted) ++node_.v2().stats().auth_refused;
        user.is_ok() ? admitted() : reply->send(with_cluster_id(key_refusal(user.status()), node_.cluster_id()));
      });
}

void Auth::require_root(const net::HttpRequest& request, Reply reply,
                        std::function<void(const std::string& user)> admitted) {
  auto check = [this, credentials = Credentials::of(request), reply = std::move(reply),
                admitted = std::move(admitted)](const Status& barrier) {
    if (!barrier.is_ok()) return respond(reply, barrier);
    guard_.check(credentials, has_root_role, [this, reply, admitted](const Result<std::string>& user) {
      user.is_ok() ? admitted(*user) : reply->send(error_response(user.status()));
    });
  };
  if (request.method == "GET") return check(Status());
  node_.barrier().wait(lifetime_.guard(std::move(check)));
}

// ---- routes

void Auth::serve(const net::HttpRequest& request, Reply reply) {
  if (is_at_or_below(request.path, "/v2/auth/users"))
    return serve_records(request, &Auth::serve_users, std::move(reply));
  if (is_at_or_below(request.path, "/v2/auth/roles"))
    return serve_records(request, &Auth::serve_roles, std::move(reply));
  if (request.path != "/v2/auth/enable") return reply->send(net::page_not_found());
  if (!allow_method(request, *reply, {"GET", "PUT", "DELETE"})) return;
  if (request.method != "GET") return admit(request, {}, &Auth::serve_enable, std::move(reply));
  respond(reply, std::string(enabled() ? R"({"enabled":true})" : R"({"enabled":false})"));
}

// Serves the list of users or roles, or the single record in the path.
void Auth::serve_records(const net::HttpRequest& request, Handler handler, Reply reply) {
  const std::string path = net::clean_path(std::string_view(request.path).substr(kPrefix.size()));
  const size_t slash = path.find('/', 1);
  std::string name = slash == std::string::npos ? std::string() : path.substr(slash + 1);
  if (name.find('/') != std::string::npos) return reply->send(message_error(400, "Invalid path"));
  const bool allowed =
      name.empty() ? allow_method(request, *reply, {"GET"}) : allow_method(request, *reply, {"GET", "PUT", "DELETE"});
  if (allowed) admit(request, std::move(name), handler, std::move(reply));
}

void Auth::admit(const net::HttpRequest& request, std::string name, Handler handler, Reply reply) {
  auto call =
      std::make_shared<Call>(Call{request.method, std::move(name), request.body, request.peer_address, {}, reply});
  require_root(request, std::move(reply), [this, handler, call](const std::string& user) {
    call->by_user = user;
    (this->*handler)(*call);
  });
}

// ---- endpoints

void Auth::serve_enable(const Call& call) { change(call, call.method == "PUT" ? plan_enable : plan_disable); }

void Auth::serve_users(const Call& call) {
  const v2::Tree& now = node_.state().v2();
  if (call.method == "GET")
    return respond(call.reply, call.name.empty() ? users_listing(now) : user_listing(now, call.name));
  if (call.method == "PUT") return put_user(call);
  change(call, [name = call.name](const v2::Tree& tree) { return plan_delete_user(tree, name); });
}

void Auth::put_user(const Call& call) {
  const Result<User> request = read_user_request(call.name, call.body);
  if (!request.is_ok()) return respond(call.reply, request.status());
  auto hashed = [this, call, request](const Result<std::string>& hash) {
    if (!hash.is_ok()) return respond(call.reply, hash.status());
    User user = *request;
    user.password = *hash;
    change(call, [user](const v2::Tree& tree) { return plan_put_user(tree, user); });
  };
  if (request->password.empty()) return hashed(std::string());
  passwords_.bcrypt().hash(request->password, std::move(hashed));
}

void Auth::serve_roles(const Call& call) {
  const v2::Tree& now = node_.state().v2();
  if (call.method == "GET")
    return respond(call.reply, call.name.empty() ? roles_listing(now) : role_listing(now, call.name));
  if (call.method == "DELETE")
    return change(call, [name = call.name](const v2::Tree& tree) { return plan_delete_role(tree, name); });
  const Result<Role> request = read_role_request(call.name, call.body);
  if (!request.is_ok()) return respond(call.reply, request.status());
  change(call, [role = *request](const v2::Tree& tree) { return plan_put_role(tree, role); });
}

void Auth::change(const Call& call, AuthWriter::Planner planner) {
  writer_.change(std::move(planner), call.reply,
                 [this, name = call.name, by_user = call.by_user, address = call.address,
                  reply = call.reply](const Result<AuthPlan>& plan) {
                   if (!plan.is_ok()) return respond(reply, plan.status());
                   log_.info(
                       plan->event,
                       {{"name", name}, {"result", plan->body}, {"by-user", by_user}, {"remote-address", address}});
                   respond(reply, plan->body, plan->status);
                 });
}

// ---- responses

void Auth::respond(const Reply& reply, const Result<std::string>& body, int status) const {
  net::HttpResponse response = body.is_ok() ? net::HttpResponse::json(status, body->empty() ? *body : *body + "\n")
                                            : error_response(body.status());
  reply->send(with_cluster_id(std::move(response), node_.cluster_id()));
}

net::HttpResponse Auth::error_response(const Status& status) const {
  switch (status.code()) {
    case Code::kInvalidArgument:
      return message_error(400, status.message());
    case Code::kUnauthenticated:
      return message_error(401, status.message());
    case Code::kPermissionDenied:
      return message_error(403, status.message());
    case Code::kNotFound:
      return message_error(404, status.message());
    case Code::kAlreadyExists:
      return message_error(409, status.message());
    case Code::kResourceExhausted:
      ++node_.v2().stats().auth_refused;
      return message_error(429, status.message());
    case Code::kOutOfRange:
      return message_error(500, status.message());
    case Code::kAborted:
      return key_error({v2::ErrorCode::kRaftInternal, std::string(status.message())}, 0);
    default:
      return server_error(log_, status);
  }
}

}  // namespace fairlead::api_v2
