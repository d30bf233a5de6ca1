#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {
namespace {

std::string describe_node(const Node& node) {
  std::string out = node.path + (node.dir ? "/" : "=" + node.value);
  out += "@" + std::to_string(node.created) + "," + std::to_string(node.modified);
  return node.expiration == 0 ? out : out + " until " + std::to_string(node.expiration);
}

}  // namespace

std::string target_of(const Request& request) {
  std::string query;
  auto add = [&query](bool given, const char* name, const std::string& value = "true") {
    if (given) query.append(query.empty() ? "?" : "&").append(name).append("=").append(value);
  };
  add(!request.value.empty(), "value", request.value);
  add(!request.prev_value.empty(), "prevValue", request.prev_value);
  add(request.prev_index != 0, "prevIndex", std::to_string(request.prev_index));
  add(request.prev_exist.has_value(), "prevExist", request.prev_exist == true ? "true" : "false");
  add(request.ttl != 0, "ttl", std::to_string(request.ttl));
  add(request.dir, "dir");
  add(request.recursive, "recursive");
  add(request.refresh, "refresh");
  add(request.quorum, "quorum");
  add(request.wait, "wait");
  add(request.stream, "stream");
  add(request.wait_index != 0, "waitIndex", std::to_string(request.wait_index));
  return "/v2/keys" + (request.path.empty() ? "/" : request.path) + query;
}

std::string describe(const Change& change) {
  const std::string out = change.action + " " + describe_node(change.node);
  return change.previous ? out + " (was " + describe_node(*change.previous) + ")" : out;
}

std::string describe(const Reply& reply) {
  if (reply.change) return describe(*reply.change);
  if (reply.listing.empty()) return "error " + std::to_string(reply.error) + " " + reply.cause;
  std::string out = "listing";
  for (const Node& node : reply.listing) out += " " + describe_node(node);
  return out;
}

std::string describe(const Op& op) {
  std::string out = "v2 op " + std::to_string(op.id) + " at m" + std::to_string(op.member + 1) + " ";
  out += op.request.method + " " + target_of(op.request) + " sent at " + std::to_string(op.invoked / io::kMillisecond);
  if (op.outcome == Op::Outcome::kExecuted)
    return out + " ms: " + describe(op.reply) + ", index " + std::to_string(op.index);
  return out + (op.outcome == Op::Outcome::kRefused ? " ms: refused, " : " ms: unknown, ") + op.reply.cause;
}

}  // namespace fairlead::sim::v2
