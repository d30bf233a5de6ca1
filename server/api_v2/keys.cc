#include "server/api_v2/keys.h"

#include <utility>

#include "base/planted.h"
#include "server/api_v2/json.h"

namespace fairlead::api_v2 {

void Keys::serve(const net::HttpRequest& request, Reply reply) {
  if (!allow_method(request, *reply, {"HEAD", "GET", "PUT", "POST", "DELETE"})) return;
  KeyRequest parsed;
  if (const v2::Error error = parsed.parse(request)) return reply->send(error_response(error, 0));
  parsed.quorum = parsed.quorum && request.method == "GET";
  if (!auth_.enabled()) return execute(std::move(parsed), std::move(reply));
  // Permissions apply to the normalized key.
  std::string key = parsed.path.substr(v2::kKeysRoot.size());
  if (request.path.ends_with('/')) key += '/';
  const bool recursive = parsed.recursive;
  auth_.require_key(request, std::move(key), recursive, reply,
                    [this, parsed = std::move(parsed), reply] { execute(parsed, reply); });
}

void Keys::execute(KeyRequest request, Reply reply) {
  if (Status s = node_.state().replication().check_readable(); !s.is_ok()) return reply->send(error_response(s));
  if (Status s = node_.check_gate(); !s.is_ok()) return reply->send(error_response(s));
  if (request.method) return write(request, std::move(reply));
  if (!request.quorum) return request.wait ? wait(request, std::move(reply)) : read(std::move(request), reply);
  // As in etcd, quorum takes precedence over wait.
  if (PLANTED(kV2StaleRead)) return read(std::move(request), std::move(reply));
  node_.barrier().wait([this, request = std::move(request), reply = std::move(reply)](const Status& waited) {
    const Status status = node_.barrier().check_role(waited, false);
    status.is_ok() ? read(request, reply) : reply->send(error_response(status));
  });
}

void Keys::write(const KeyRequest& request, Reply reply) {
  node::CallActive active = call_active(reply, loop_);
  auto done = [this, no_value = request.no_value_on_success, reply = std::move(reply)](const v2::Outcome& outcome) {
    if (outcome.error) return reply->send(error_response(outcome.error, outcome.index));
    const v2::Event event = outcome.changes.front().event();
    const bool created = !event.previous;
    const bool bare = no_value && !v2::removes(event.action);
    reply->send(
        make_response(created ? 201 : 200, outcome.index, bare ? action_json(event.action) : event_json(event)));
  };
  node_.v2().write(request.command(), std::move(done), std::move(active));
}

void Keys::wait(const KeyRequest& request, Reply reply) {
  const v2::Tree& tree = node_.state().v2();
  ++node_.v2().stats().watch_requests;
  if (const uint64_t start = tree.history().start_index(); request.wait_index != 0 && request.wait_index < start) {
    const std::string cause = "the requested history has been cleared [" + std::to_string(start) + "/" +
                              std::to_string(request.wait_index) + "]";
    return reply->send(error_response({v2::ErrorCode::kEventIndexCleared, cause}, tree.index()));
  }
  net::HttpResponse head = make_response(200, tree.index(), {});
  head.is_endless = true;
  reply->send_head(std::move(head));
  watchers_.add(request, std::move(reply));
}

// A large listing reserves memory in the response budget, like a large range. Once sent, it counts as unread data.
void Keys::read(KeyRequest request, Reply reply) {
  node::ReadBudget* budget = node_.reads().budget();
  if (try_read(request, *reply, budget == nullptr ? SIZE_MAX : budget->small_bytes())) return;
  auto reservation = std::make_shared<node::ReadBudget::Reservation>();
  auto resume = [this, budget, reservation, request = std::move(request), reply](const Status& status) {
    if (!status.is_ok()) return reply->send(error_response(status));
    const uint64_t available = budget->available().bytes_max;
    if (!try_read(request, *reply, available))
      reply->send(
          error_response(available < budget->largest().bytes_max / 2
                             ? node::err_too_many_requests()
                             : Status(Code::kResourceExhausted,
                                      "the listing does not fit into the member's memory; read smaller directories")));
    budget->release(*reservation);
  };
  const size_t bytes = budget->small_bytes() + 1;
  if (budget->reserve(*reservation, bytes)) return resume(Status());
  budget->wait({reservation.get(), bytes, false, [reply] { return reply->alive(); }, std::move(resume)});
}

// Returns false and sends nothing if the response exceeds `bytes_max`.
bool Keys::try_read(const KeyRequest& request, net::HttpReply& reply, size_t bytes_max) {
  const v2::Tree& tree = node_.state().v2();
  const std::optional<v2::Node> node = tree.find(request.path);
  if (node) {
    std::optional<std::string> body = listing_json(tree, *node, request.recursive, node::v2_time(loop_), bytes_max);
    if (!body) return false;
    reply.send(make_response(200, tree.index(), *std::move(body)));
  } else {
    reply.send(error_response(tree.why_missing(request.path), tree.index()));
  }
  node::V2Stats& stats = node_.v2().stats();
  ++stats.actions.at(static_cast<size_t>(v2::Action::kGet)).at(node ? 1 : 0);
  if (request.recursive) ++stats.recursive_gets.at(node ? 1 : 0);
  return true;
}

net::HttpResponse Keys::make_response(int status, uint64_t index, std::string body) const {
  net::HttpResponse response{status, "application/json", {}, Bytes::take(std::move(body))};
  response.headers.reserve(8);  // includes the CORS headers
  response.headers.emplace_back("X-Etcd-Index", std::to_string(index));
  response.headers.emplace_back("X-Raft-Index", std::to_string(node_.raft().commit().value));
  response.headers.emplace_back("X-Raft-Term", std::to_string(node_.raft().term().value));
  return with_cluster_id(std::move(response), node_.cluster_id());
}

net::HttpResponse Keys::error_response(const v2::Error& error, uint64_t index) const {
  return with_cluster_id(key_error(error, index), node_.cluster_id());
}

net::HttpResponse Keys::error_response(const Status& status) const {
  return error_response({v2::ErrorCode::kRaftInternal, std::string(status.message())}, 0);
}

}  // namespace fairlead::api_v2
