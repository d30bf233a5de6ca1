#include "server/api/peer_endpoints.h"

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/api/pages.h"

namespace fairlead::api {
namespace {

constexpr std::string_view kPromote = "/members/promote/";

// As etcd writes members: what is empty is left out.
std::string members_body(const state::MemberMap& members) {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const auto& [id, m] : members) {
    nlohmann::ordered_json one = {{"id", id.value}, {"peerURLs", m.peer_urls}};
    if (m.is_learner) one["isLearner"] = true;
    if (!m.name.empty()) one["name"] = m.name;
    if (!m.client_urls.empty()) one["clientURLs"] = m.client_urls;
    list.push_back(std::move(one));
  }
  return list.dump() + "\n";
}

// The words of etcd's peers, who look at them.
net::HttpResponse promotion_refused(const Status& status) {
  std::string text(status.message());
  if (status == state::err_member_not_found()) return net::plain_error(404, "membership: ID not found");
  if (status == state::err_not_a_learner())
    return net::plain_error(412, "membership: can only promote a learner member");
  if (status == state::err_learner_not_ready()) return net::plain_error(412, text);
  if (status == node::err_timeout()) return net::plain_error(408, text);
  return net::plain_error(500, text);
}

}  // namespace

void PeerEndpoints::add_routes(net::Router& router) {
  router.add_raw(std::string(node::Node::peer_magic()), [this](std::unique_ptr<io::Stream> stream, std::string first) {
    node_.accept_peer(std::move(stream), std::move(first));
  });
  router.set_http([this](net::HttpRequest request, net::HttpReplyPtr reply) {
    if (!http_access_of(request.path, kPeerPort)) return reply->send(net::page_not_found());
    if (request.path == "/version") return reply->send(net::HttpResponse::json(200, version_body(node_)));
    if (request.path == "/downgrade/enabled") return downgrade_enabled(request, std::move(reply));
    if (request.path == "/members/hashkv") return serve_hash_kv(request, std::move(reply));
    if (request.path == "/members") {
      if (request.method != "GET") return reply->send(net::method_not_allowed("GET"));
      // With those whose addition is not known to be committed yet: they may be needed to commit it.
      return reply->send(with_cluster_id(net::HttpResponse::json(200, members_body(node_.roster().members_to_come()))));
    }
    if (request.path.starts_with(kPromote)) return promote(request, std::move(reply));
    reply->send(net::page_not_found());
  });
}

net::HttpResponse PeerEndpoints::with_cluster_id(net::HttpResponse response) const {
  response.headers.emplace_back("X-Etcd-Cluster-ID", hex(node_.cluster_id().value));
  return response;
}

void PeerEndpoints::promote(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  if (request.method != "POST") return reply->send(net::method_not_allowed("POST"));
  std::string_view text = std::string_view(request.path).substr(kPromote.size());
  state::MemberChange change;
  change.kind = state::MemberChange::Kind::kPromote;
  const std::optional<uint64_t> id = parse_integer<uint64_t>(text);
  if (!id)
    return reply->send(with_cluster_id(net::plain_error(404, "member " + std::string(text) + " not found in cluster")));
  change.id.value = *id;
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  // Our own members ask on their Raft connections; etcd's hand their client's token on. A member's certificate names no
  // user.
  net::HttpRequest without_certificate = request;
  without_certificate.peer_common_name.clear();
  access_.with_http_admin(without_certificate, [this, shared, change](const Status& allowed) {
    if (!allowed.is_ok()) return shared->send(with_cluster_id(net::plain_error(401, std::string(allowed.message()))));
    node_.membership().change(change, 0, [this, shared](const Status& status, const state::MemberChange*) {
      if (!status.is_ok()) return shared->send(with_cluster_id(promotion_refused(status)));
      shared->send(with_cluster_id(net::HttpResponse::json(200, members_body(node_.members()))));
    }, [shared] { return !shared->may_be_gone(); });
  });
}

// Whether a downgrade is under way, as of now.
void PeerEndpoints::downgrade_enabled(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  if (request.method != "GET") return reply->send(net::only_get_allowed());
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  node_.barrier().wait([this, shared](const Status& status) {
    if (!status.is_ok())
      return shared->send(
          net::HttpResponse::text(500, "failed linearized read: " + std::string(status.message()) + "\n"));
    shared->send(net::HttpResponse::text(200, node_.state().cluster_version().downgrade_enabled() ? "true" : "false"));
  });
}

// What etcd's members ask each other; the answer is theirs, so that tools that compare members work.
void PeerEndpoints::serve_hash_kv(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  std::string cluster = hex(node_.cluster_id().value);
  if (request.method != "GET") return reply->send(net::method_not_allowed("GET"));
  std::string_view theirs = request.header("x-etcd-cluster-id");
  if (!theirs.empty() && theirs != cluster) return reply->send(net::plain_error(412, "cluster ID mismatch"));
  auto body = nlohmann::json::parse(request.body, nullptr, false);
  if (!body.is_object() || (body.contains("revision") && !body["revision"].is_number_integer()))
    return reply->send(net::plain_error(400, "error unmarshalling request"));
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  node_.hasher().hash_kv(body.value("revision", int64_t{0}),
                         [shared, id = cluster](const Status& status, const node::HashReply& hash) {
                           if (!status.is_ok()) {
                             std::string_view text = status.message();
                             if (text.starts_with("etcdserver: mvcc")) text.remove_prefix(12);
                             return shared->send(net::plain_error(400, text));
                           }
                           // By hand: etcd's order of fields, and no field that is 0.
                           std::string out = "{\"header\":{\"revision\":" + std::to_string(hash.revision) + "}";
                           if (hash.kv.hash != 0) out += ",\"hash\":" + std::to_string(hash.kv.hash);
                           if (hash.kv.compact_revision != 0)
                             out += ",\"compact_revision\":" + std::to_string(hash.kv.compact_revision);
                           if (hash.kv.hash_revision != 0)
                             out += ",\"hash_revision\":" + std::to_string(hash.kv.hash_revision);
                           net::HttpResponse r = net::HttpResponse::json(200, out + "}");
                           r.headers.emplace_back("X-Etcd-Cluster-ID", id);
                           shared->send(std::move(r));
                         });
}

}  // namespace fairlead::api
