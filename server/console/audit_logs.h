// What the services that search the audit logs share. A call is logged only by the member that received it, so every
// member is asked.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/text.h"
#include "server/audit/log.h"
#include "server/node/node.h"

namespace fairlead::console {

// Says why a search is incomplete. A read error would name a path, which not every user should see.
inline std::string search_problem(const Status& status) {
  if (status.is_ok()) return "";
  const bool is_limit = status.code() == Code::kDeadlineExceeded || status.code() == Code::kResourceExhausted ||
                        status.code() == Code::kUnimplemented;
  return is_limit ? std::string(status.message()) : "the audit log cannot be read";
}

// Calls `add` once for each member, with its name and its response. That is null if it does not come within `timeout`.
// `search` makes the response of this member.
template <typename Response, typename Request, typename Search>
void ask_all_members(io::Loop& loop, node::Node& node, node::CallKind kind, const Request& request, io::Nanos timeout,
                     Search search, std::function<void(const std::string& name, const Response*, bool is_last)> add) {
  const auto awaited = std::make_shared<std::set<MemberId>>(std::set{node.member_id()});
  for (const auto& [id, member] : node.members()) awaited->insert(id);
  for (const MemberId id : std::set(*awaited)) {
    const auto listed = node.members().find(id);
    const bool has_name =
        listed != node.members().end() && !listed->second.name.empty() && is_utf8(listed->second.name);
    const auto add_once = [awaited, id, add,
                           name = has_name ? listed->second.name : hex(id.value)](const Response* response) {
      if (awaited->erase(id) != 0) add(name, response, awaited->empty());
    };
    if (id == node.member_id()) {
      loop.add_timer(loop.now() + timeout, [add_once] { add_once(nullptr); });
      search(request, [add_once](const Response& response) { add_once(&response); });
      continue;
    }
    node.peer_calls().call(
        id, kind, request.SerializeAsString(), timeout, [add_once](const Status& status, std::string_view payload) {
          Response response;
          add_once(status.is_ok() && response.ParseFromString(std::string(payload)) ? &response : nullptr);
        });
  }
}

// Answers the calls that ask_all_members() sends from other members.
template <typename Response, typename Request, typename Search>
node::PeerCalls::Handler search_handler(node::Node& node, Search search) {
  return [&node, search](const node::PeerCall& call, std::string_view payload) {
    Request request;
    if (!request.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return;
    search(request, [&node, call](const Response& response) {
      node.peer_calls().reply(call, {}, response.SerializeAsString());
    });
  };
}

}  // namespace fairlead::console
