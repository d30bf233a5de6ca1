#include "server/api/audit_fields.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/join.h"
#include "base/proto_message.h"
#include "base/text.h"
#include "proto/fairlead.pb.h"
#include "server/api/kv_codec.h"

namespace fairlead::api {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Responses can be large, so they are read by field number. Requests are decoded exactly as their handlers do it.
enum : uint32_t { kSucceeded = 2, kResponses = 3, kNestedTxn = 4 };  // TxnResponse and ResponseOp
enum : uint32_t { kHeader = 1, kHeaderRevision = 3 };                // all responses, and ResponseHeader

bool is_one_of(std::string_view text, std::initializer_list<std::string_view> list) {
  return std::ranges::find(list, text) != list.end();
}

void add_key(audit::Line& line, const mvcc::PutRequest& r) { line.key("put", r.key, {}); }
void add_key(audit::Line& line, const mvcc::RangeRequest& r) { line.key("get", r.key, r.range_end); }
void add_key(audit::Line& line, const mvcc::DeleteRangeRequest& r) { line.key("delete", r.key, r.range_end); }

template <typename Request>
void decode_and_add_key(audit::Line& line, std::string_view encoded) {
  Request request;
  if (api::decode(encoded, request).is_ok()) add_key(line, request);
}

// Returns the response of the nested Txn at `index`.
std::string_view nested_response(std::string_view response, size_t index) {
  std::string_view found;
  for_each_field(response, [&](const ProtoField& field) {
    if (field.number == kResponses && index-- == 0) found = ProtoMessage(field.bytes).bytes(kNestedTxn);
  });
  return found;
}

void add_txn_keys(audit::Line& line, const mvcc::TxnRequest& txn, std::optional<std::string_view> response) {
  for (const bool succeeded : {true, false}) {
    if (response && (ProtoMessage(*response).number(kSucceeded) != 0) != succeeded) continue;
    const std::vector<mvcc::RequestOp>& ops = succeeded ? txn.success : txn.failure;
    for (size_t i = 0; i < ops.size(); ++i) {
      if (const auto* put = std::get_if<mvcc::PutRequest>(&ops[i].op)) add_key(line, *put);
      if (const auto* range = std::get_if<mvcc::RangeRequest>(&ops[i].op)) add_key(line, *range);
      if (const auto* deletion = std::get_if<mvcc::DeleteRangeRequest>(&ops[i].op)) add_key(line, *deletion);
      if (const auto* nested = std::get_if<mvcc::TxnRequest>(&ops[i].op))
        add_txn_keys(line, *nested, response ? std::optional(nested_response(*response, i)) : std::nullopt);
    }
  }
}

// The fields of other requests that are safe to log, and their names in the log.
const std::map<std::string, std::string>& logged_fields() {
  static const std::map<std::string, std::string> fields = {{"ID", "id"},
                                                            {"id", "id"},
                                                            {"TTL", "ttl"},
                                                            {"action", "action"},
                                                            {"alarm", "alarm"},
                                                            {"isLearner", "learner"},
                                                            {"key", "key"},
                                                            {"lease", "lease"},
                                                            {"memberID", "id"},
                                                            {"name", "name"},
                                                            {"peerURLs", "peer_urls"},
                                                            {"peer_urls", "peer_urls"},
                                                            {"permType", "permission"},
                                                            {"prefix", "prefix"},
                                                            {"range_end", "range_end"},
                                                            {"revision", "at_revision"},
                                                            {"role", "role"},
                                                            {"targetID", "id"},
                                                            {"user", "name"},
                                                            {"version", "version"}};
  return fields;
}

// A peer URL with a password is invalid, but the rejected call is still logged.
std::string without_credentials(std::string url) {
  const size_t scheme_end = url.find("://"), at = url.rfind('@');
  if (scheme_end != std::string::npos && at != std::string::npos && at > scheme_end)
    url.erase(scheme_end + 3, at - scheme_end - 2);
  return url;
}

void add_field(audit::Line& line, const std::string& name, const Message& message, const FieldDescriptor* field) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  const bool is_id = name == "id" || name == "lease";  // etcd's tools print these in hexadecimal
  if (field->is_repeated()) {
    std::vector<std::string> items;
    for (int i = 0; field->cpp_type() == FieldDescriptor::CPPTYPE_STRING && i < reflection.FieldSize(message, field);
         ++i)
      items.push_back(without_credentials(reflection.GetRepeatedString(message, field, i)));
    return line.text(name, join(items, ","));
  }
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_STRING:
      return line.text(name, reflection.GetString(message, field));
    case FieldDescriptor::CPPTYPE_ENUM:
      return line.text(name, reflection.GetEnum(message, field)->name());
    case FieldDescriptor::CPPTYPE_BOOL:
      return line.text(name, reflection.GetBool(message, field) ? "true" : "false");
    case FieldDescriptor::CPPTYPE_UINT64:
      return line.text(name, hex(reflection.GetUInt64(message, field)));
    case FieldDescriptor::CPPTYPE_INT64:
      return is_id ? line.text(name, hex(static_cast<uint64_t>(reflection.GetInt64(message, field))))
                   : line.number(name, reflection.GetInt64(message, field));
    default:
      return;
  }
}

// An enum is logged even if it has its default value, because that is a choice like any other.
void add_fields(audit::Line& line, const Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message.GetDescriptor()->field(i);
    const bool is_set =
        field->is_repeated() ? reflection.FieldSize(message, field) > 0 : reflection.HasField(message, field);
    if (!is_set && field->cpp_type() != FieldDescriptor::CPPTYPE_ENUM) continue;
    if (is_one_of(field->name(), {"perm", "leader"}) && field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE)
      add_fields(line, reflection.GetMessage(message, field));
    else if (const auto logged = logged_fields().find(std::string(field->name())); logged != logged_fields().end())
      add_field(line, logged->second, message, field);
  }
}

void add_other_fields(audit::Line& line, const net::Router::Route& route, std::string_view request) {
  const google::protobuf::MethodDescriptor* method =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(route.service + "." + route.method);
  if (method == nullptr || request.empty()) return;
  const std::unique_ptr<Message> message(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(method->input_type())->New());
  if (message->ParseFromArray(request.data(), static_cast<int>(request.size()))) add_fields(line, *message);
}

}  // namespace

bool is_read_only(const net::Router::Route& route, std::string_view request) {
  if (route.method == "Alarm") {
    etcdserverpb::AlarmRequest alarm;
    return alarm.ParseFromString(std::string(request)) && alarm.action() == etcdserverpb::AlarmRequest::GET;
  }
  mvcc::TxnRequest txn;
  return route.method == "Txn" && !request.empty() && api::decode(request, txn).is_ok() && mvcc::is_read_only(txn);
}

void add_request_fields(audit::Line& line, const net::Router::Route& route, std::string_view request,
                        std::span<const Bytes> response) {
  const std::string_view method = route.method;
  if (method == "Txn") {
    // Only a response without nested transactions has several parts, and the first one says which branch ran.
    const auto first = response.empty() ? std::nullopt : std::optional(response.front().view());
    if (first) line.text("branch", ProtoMessage(*first).number(kSucceeded) != 0 ? "success" : "failure");
    mvcc::TxnRequest txn;
    if (api::decode(request, txn).is_ok()) add_txn_keys(line, txn, first);
    return;
  }
  if (request.empty() || method == "Apply") return;
  if (route.service == "etcdserverpb.KV") {
    if (method == "Put") return decode_and_add_key<mvcc::PutRequest>(line, request);
    if (method == "DeleteRange") return decode_and_add_key<mvcc::DeleteRangeRequest>(line, request);
    if (method.starts_with("Range")) return decode_and_add_key<mvcc::RangeRequest>(line, request);
  }
  if (route.path == "/fairleadpb.KV/Put") {
    fairleadpb::PutRequest put;
    if (put.ParseFromString(std::string(request))) line.key("put", put.put().key(), {});
    return;
  }
  add_other_fields(line, route, request);
}

void add_response_fields(audit::Line& line, const net::Router::Route& route, std::string_view request,
                         std::string_view response) {
  enum : uint32_t { kLeaseId = 2, kMember = 2, kMemberId = 1, kLockKey = 2, kLeader = 2, kLeaderKey = 2 };
  const ProtoMessage message(response);
  const std::string_view method = route.method;
  if (method == "LeaseGrant" && ProtoMessage(request).number(kLeaseId) == 0)
    line.text("id", hex(message.number(kLeaseId)));
  if (method == "MemberAdd" || method == "ReplaceMember")
    line.text(method == "MemberAdd" ? "id" : "new_id", hex(ProtoMessage(message.bytes(kMember)).number(kMemberId)));
  if (method == "Lock") line.text("key", message.bytes(kLockKey));
  if (method == "Campaign") line.text("key", ProtoMessage(message.bytes(kLeader)).bytes(kLeaderKey));
}

void add_response_fields(audit::Line& line, std::string_view path, const net::HttpResponse& response) {
  if (!path.starts_with("/v2/members") || response.status != 201) return;
  const auto member = nlohmann::json::parse(response.body.view(), nullptr, false);
  if (member.contains("id") && member["id"].is_string()) line.text("id", member["id"].get<std::string>());
}

int64_t revision_of_response(const net::Router::Route& route, std::span<const Bytes> response) {
  if (response.empty() || (!route.service.starts_with("etcdserverpb.") && !route.service.starts_with("v3"))) return 0;
  return ProtoMessage(ProtoMessage(response.front().view()).bytes(kHeader)).integer(kHeaderRevision);
}

}  // namespace fairlead::api
