#include "server/discovery_service/v2_protocol.h"

#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "server/api_v2/json.h"
#include "server/net/path.h"

namespace fairlead::discovery_service {
namespace {

using api_v2::KeyRequest;

// The events that a long poll waits for.
struct Interest {
  std::string path;
  bool recursive = false;
  uint64_t from = 0;

  // Unlike /v2/keys, it hides _config in the history too: etcd would count such an event as a member.
  bool includes(const v2::Event& event) const {
    const std::string_view changed = event.node.path;
    if (event.index() < from) return false;
    return changed == path ||
           (recursive && v2::is_below(changed, path) && changed.find("/_", path.size()) == std::string_view::npos);
  }
};

std::optional<v2::Event> find_past_event(const v2::Tree& tree, std::string_view token, const Interest& interest) {
  if (interest.from >= tree.history().start_index()) {
    std::optional<v2::Event> event = tree.find_event(interest.path, interest.recursive, interest.from);
    while (event && !interest.includes(*event))
      event = tree.find_event(interest.path, interest.recursive, event->index() + 1);
    return event;
  }
  // Other tokens have filled the history. etcd would exit on error 401, so rebuild the event from the entries.
  const std::optional<Token> state = read_token(tree, token);
  for (const v2::Node& entry : state->entries) {
    const v2::Event event{v2::Action::kCreate, false, 0, entry, std::nullopt};
    if (interest.includes(event)) return event;
  }
  return std::nullopt;
}

// Returns the name of a parameter that /v2/keys supports but discovery does not.
const char* unsupported_parameter(const KeyRequest& request) {
  if (request.stream) return "stream";
  if (!request.method) return nullptr;
  if (request.prev_exist == true) return "prevExist=true";
  if (request.prev_index != 0) return "prevIndex";
  if (!request.prev_value.empty()) return "prevValue";
  if (request.ttl) return "ttl";
  return request.dir ? "dir" : nullptr;
}

}  // namespace

void V2Protocol::serve(const net::HttpRequest& request, const Reply& reply) {
  if (!api_v2::allow_method(request, *reply, {"HEAD", "GET", "PUT", "DELETE"})) return;
  const std::string token(leading_token(std::string_view(request.path).substr(1)));
  // Clean the path before prepending the token, so that ".." cannot escape it.
  const std::string key = net::clean_path(std::string_view(request.path).substr(1 + token.size()));
  net::HttpRequest as_key = request;
  as_key.path = std::string(api_v2::kKeysPrefix).append(path_of(token, key), v2::kKeysRoot.size());
  KeyRequest parsed;
  if (const v2::Error error = parsed.parse(as_key)) {
    registry_.rejections().count(Reason::kMalformed);
    return reply->send(api_v2::key_error(error, 0));
  }
  if (const char* name = unsupported_parameter(parsed))
    return reject({Reason::kMalformed, std::string(name) + " is not part of the discovery protocol"}, *reply);

  // A wait from an index needs no quorum. etcd exits if the wait for its own entry fails.
  if (parsed.wait && parsed.wait_index != 0 && !registry_.is_fenced() && has_token(registry_.tree(), token))
    return wait(token, parsed, reply);
  registry_.catch_up([this, token, parsed = std::move(parsed), reply] { execute(token, parsed, reply); },
                     [this, reply](const Rejection& rejection) { reject(rejection, *reply); });
}

void V2Protocol::execute(const std::string& token, const KeyRequest& request, const Reply& reply) {
  if (!has_token(registry_.tree(), token)) return reject(unknown_token(), *reply);
  if (request.method) return write(token, request, reply);
  request.wait ? wait(token, request, reply) : read(request, *reply);
}

void V2Protocol::read(const KeyRequest& request, net::HttpReply& reply) {
  const v2::Tree& tree = registry_.tree();
  const std::optional<v2::Node> node = tree.find(request.path);
  if (!node) return reject({Reason::kUnknownKey, request.path.substr(v2::kKeysRoot.size())}, reply);
  reply.send(make_response(200, *api_v2::listing_json(tree, *node, request.recursive, node::v2_time(loop_), SIZE_MAX)));
}

void V2Protocol::wait(const std::string& token, const KeyRequest& request, const Reply& reply) {
  const v2::Tree& tree = registry_.tree();
  const Interest interest{request.path, request.recursive,
                          request.wait_index == 0 ? tree.index() + 1 : request.wait_index};
  if (const std::optional<v2::Event> event = find_past_event(tree, token, interest))
    return reply->send(make_response(200, api_v2::event_json(*event)));
  Waits& waits = registry_.waits();
  if (const std::optional<Rejection> rejection = waits.check_capacity(token)) return reject(*rejection, *reply);
  reply->send_head(make_response(200, {}));
  if (!reply->alive()) return;

  const auto id = std::make_shared<Waits::Id>();
  // After an empty body, the client retries and finds that its token has expired.
  auto end = [&waits, id, reply] {
    waits.remove(*id);
    reply->on_gone(nullptr);
    reply->end();
  };
  auto deliver = [interest, reply, end](const v2::Event& event) {
    if (!interest.includes(event)) return;
    reply->send_chunk(Bytes::take(api_v2::event_json(event)));
    end();
  };
  *id = waits.add(token, {deliver, end});
  reply->on_gone([&waits, id] { waits.remove(*id); });
}

void V2Protocol::write(const std::string& token, const KeyRequest& request, const Reply& reply) {
  const std::string directory = path_of(token);
  if (v2::parent_of(request.path) != directory || request.path.ends_with("/_config"))
    return reject({Reason::kForbidden, "only /TOKEN/MEMBERID can be written: for another size get a new token"},
                  *reply);
  const Entry entry{token, request.path.substr(directory.size() + 1), request.value, Protocol::kV2,
                    call_active(reply, loop_)};
  auto rejected = [this, reply](const Rejection& rejection) { reject(rejection, *reply); };
  auto written = [this, reply, bare = request.no_value_on_success](const v2::Event& event) {
    if (v2::removes(event.action)) return reply->send(make_response(200, api_v2::event_json(event)));
    reply->send(make_response(201, bare ? api_v2::action_json(event.action) : api_v2::event_json(event)));
  };
  if (request.method == v2::Method::kDelete) return registry_.remove_entry(entry, written, rejected);
  registry_.add_entry(entry, written, rejected);
}

void V2Protocol::reject(const Rejection& rejection, net::HttpReply& reply) {
  registry_.rejections().count(rejection.reason);
  const ReasonCodes& codes = codes_of(rejection.reason);
  reply.send(make_response(codes.http_status, "{\"errorCode\":" + std::to_string(static_cast<int>(codes.error_code)) +
                                                  ",\"message\":" + json_string(codes.message) +
                                                  ",\"cause\":" + json_string(rejection.cause, JsonEscapes::kHtml) +
                                                  ",\"index\":" + std::to_string(registry_.tree().index()) + "}\n"));
}

net::HttpResponse V2Protocol::make_response(int status, std::string body) const {
  net::HttpResponse response{status, "application/json", {}, Bytes::take(std::move(body))};
  response.headers = {{"X-Etcd-Index", std::to_string(registry_.tree().index())},
                      {"X-Raft-Index", std::to_string(node_.raft().commit().value)},
                      {"X-Raft-Term", std::to_string(node_.raft().term().value)},
                      {"Cache-Control", "no-store"}};
  return api_v2::with_cluster_id(std::move(response), node_.cluster_id());
}

}  // namespace fairlead::discovery_service
