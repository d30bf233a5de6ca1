#include "server/api_v2/members.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/join.h"
#include "base/text.h"
#include "base/url.h"
#include "server/api_v2/members_request.h"
#include "server/node/errors.h"

namespace fairlead::api_v2 {
namespace {

using state::MemberChange;
using Kind = MemberChange::Kind;

constexpr std::string_view kMembersPath = "/v2/members";

// Returns the part of the path after /v2/members/.
std::string_view name_in(std::string_view path) { return path.substr(std::min(path.size(), kMembersPath.size() + 1)); }

std::string member_json(const state::Member& member) {
  return R"({"id":")" + hex(member.id.value) + R"(","name":)" + json_string(member.name, JsonEscapes::kHtml) +
         R"(,"peerURLs":)" + list_json(member.peer_urls) + R"(,"clientURLs":)" + list_json(member.client_urls) + "}";
}

net::HttpResponse no_such_member(std::string_view id) {
  return message_error(404, "No such member: " + std::string(id));
}

// As in etcd, case and spaces are normalized only if the header has parameters.
std::string media_type(std::string_view header) {
  const size_t semicolon = header.find(';');
  if (semicolon == std::string_view::npos) return std::string(header);
  return lower_case(trimmed(header.substr(0, semicolon)));
}

// Returns an error response if the request is not a valid change.
std::optional<net::HttpResponse> parse_change(const net::HttpRequest& request, MemberChange& change) {
  change.kind = request.method == "POST" ? Kind::kAdd : request.method == "PUT" ? Kind::kUpdate : Kind::kRemove;
  if (change.kind != Kind::kAdd) {
    const std::string_view id = name_in(request.path);
    if (id.empty()) return net::plain_error(405, "Method Not Allowed");
    const std::optional<uint64_t> number = parse_integer<uint64_t>(id, 16);
    if (!number) return no_such_member(id);
    change.id.value = *number;
  }
  if (change.kind == Kind::kRemove) return std::nullopt;
  if (const std::string type = media_type(request.header("content-type")); type != "application/json")
    return message_error(415, "Bad Content-Type " + type + ", accept application/json");
  Result<std::vector<std::string>> urls = parse_peer_urls(request.body);
  if (!urls.is_ok()) return message_error(400, urls.status().message());
  change.peer_urls = *std::move(urls);
  return std::nullopt;
}

net::HttpResponse success(const MemberChange& change) {
  if (change.kind != Kind::kAdd) return net::HttpResponse::text(204, "");
  state::Member added;
  added.id = change.id;
  added.peer_urls = change.peer_urls;
  return net::HttpResponse::json(201, member_json(added) + "\n");
}

}  // namespace

void Members::serve(const net::HttpRequest& request, Reply reply) {
  if (request.path == "/v2/machines") return serve_machines(request, *reply);
  if (request.path != kMembersPath && !v2::is_below(request.path, kMembersPath))
    return reply->send(net::page_not_found());
  if (!allow_method(request, *reply, {"GET", "POST", "DELETE", "PUT"})) return;
  if (request.method == "GET") return send(*reply, get(name_in(request.path)));
  auto admitted = lifetime_.guard([this, request, reply](const std::string& user) { change(request, user, reply); });
  auth_.require_root(request, std::move(reply), std::move(admitted));
}

void Members::serve_machines(const net::HttpRequest& request, net::HttpReply& reply) const {
  if (!allow_method(request, reply, {"GET", "HEAD"})) return;
  std::vector<std::string> urls;
  for (const auto& [id, member] : node_.members())
    urls.insert(urls.end(), member.client_urls.begin(), member.client_urls.end());
  std::ranges::sort(urls);
  reply.send(net::HttpResponse::text(200, join(urls, ", ")));
}

net::HttpResponse Members::get(std::string_view name) const {
  if (name == "leader") {
    const auto leader = node_.members().find(node_.raft().leader());
    if (leader == node_.members().end()) return message_error(503, "During election");
    return net::HttpResponse::json(200, member_json(leader->second) + "\n");
  }
  if (!name.empty()) return message_error(404, "Not found");
  std::vector<std::string> members;
  for (const auto& [id, member] : node_.members()) members.push_back(member_json(member));
  return net::HttpResponse::json(200, R"({"members":[)" + join(members, ",") + "]}\n");
}

void Members::change(const net::HttpRequest& request, const std::string& user, const Reply& reply) {
  MemberChange wanted;
  if (std::optional<net::HttpResponse> refusal = parse_change(request, wanted))
    return send(*reply, *std::move(refusal));
  // Membership is shared with v3, and the v2 root user has no v3 permissions.
  if (node_.state().auth().enabled())
    return send(
        *reply,
        message_error(
            403, "v3 authentication is on: change the membership through the v3 API, as a user with the root role"));
  // A v2 client tries its next endpoint after a status of 500 or more.
  if (node_.is_learner()) return send(*reply, message_error(503, node::err_not_for_learner().message()));
  auto done = [this, wanted, user, address = request.peer_address, reply](const Status& status,
                                                                          const MemberChange* applied) {
    if (!status.is_ok()) return send(*reply, error_response(wanted, status));
    audit(*applied, user, address);
    send(*reply, success(*applied));
  };
  node_.membership().change(std::move(wanted), 0, lifetime_.guard(std::move(done)), call_active(reply, loop_));
}

// Logs the same line as a change through the v3 API.
void Members::audit(const MemberChange& change, const std::string& user, const std::string& address) const {
  const char* kind = change.kind == Kind::kAdd ? "add" : change.kind == Kind::kUpdate ? "update" : "remove";
  log_.info("client changed the cluster membership", {{"change", kind},
                                                      {"member-id", hex(change.id.value)},
                                                      {"peer-urls", join(change.peer_urls, ",")},
                                                      {"by-user", user},
                                                      {"remote-address", address}});
}

net::HttpResponse Members::error_response(const MemberChange& change, const Status& status) const {
  if (status == state::err_peer_urls_exist()) return message_error(409, "membership: peerURL exists");
  if (status == state::err_bad_member_urls()) return message_error(400, status.message());
  if (status != state::err_member_not_found()) return server_error(log_, status);
  const std::string id = hex(change.id.value);
  if (!std::ranges::binary_search(node_.state().removed(), change.id)) return no_such_member(id);
  if (change.kind == Kind::kRemove) return message_error(410, "Member permanently removed: " + id);
  return server_error(log_, not_found("the member " + id + " was removed"));
}

void Members::send(net::HttpReply& reply, net::HttpResponse response) const {
  reply.send(with_cluster_id(std::move(response), node_.cluster_id()));
}

}  // namespace fairlead::api_v2
