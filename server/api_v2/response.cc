#include "server/api_v2/response.h"

#include <algorithm>

#include "base/join.h"
#include "base/text.h"

namespace fairlead::api_v2 {
namespace {

struct ErrorText {
  int status = 0;
  std::string_view message;
};

ErrorText text_of(v2::ErrorCode code) {
  using enum v2::ErrorCode;
  switch (code) {
    case kKeyNotFound:
      return {404, "Key not found"};
    case kCompareFailed:
      return {412, "Compare failed"};
    case kNotFile:
      return {403, "Not a file"};
    case kNotDir:
      return {400, "Not a directory"};
    case kNodeExists:
      return {412, "Key already exists"};
    case kRootReadOnly:
      return {400, "Root is read only"};
    case kDirNotEmpty:
      return {403, "Directory not empty"};
    case kUnauthorized:
      return {401, "The request requires user authentication"};
    case kPrevValueRequired:
      return {400, "PrevValue is Required in POST form"};
    case kTtlNotANumber:
      return {400, "The given TTL in POST form is not a number"};
    case kIndexNotANumber:
      return {400, "The given index in POST form is not a number"};
    case kInvalidField:
      return {400, "Invalid field"};
    case kInvalidForm:
      return {400, "Invalid POST form"};
    case kRefreshValue:
      return {400, "Value provided on refresh"};
    case kRefreshTtlRequired:
      return {400, "A TTL must be provided on refresh"};
    case kEventIndexCleared:
      return {400, "The event in requested index is outdated and cleared"};
    case kRaftInternal:
    case kNone:
      break;
  }
  return {500, "Raft Internal Error"};
}

}  // namespace

net::HttpResponse message_error(int status, std::string_view message) {
  return net::HttpResponse::json(status, "{\"message\":" + json_string(message, JsonEscapes::kHtml) + "}");
}

net::HttpResponse key_error(const v2::Error& error, uint64_t index) {
  const ErrorText text = text_of(error.code);
  std::string_view cause = error.cause;
  if (cause.starts_with(v2::kKeysRoot)) cause.remove_prefix(v2::kKeysRoot.size());
  std::string body = "{\"errorCode\":" + std::to_string(static_cast<int>(error.code));
  body += ",\"message\":" + json_string(text.message);
  if (!cause.empty()) body += ",\"cause\":" + json_string(cause, JsonEscapes::kHtml);
  body += ",\"index\":" + std::to_string(index) + "}\n";
  net::HttpResponse response = net::HttpResponse::json(text.status, body);
  response.headers.emplace_back("X-Etcd-Index", std::to_string(index));
  return response;
}

net::HttpResponse with_cluster_id(net::HttpResponse response, ClusterId cluster) {
  response.headers.emplace_back("X-Etcd-Cluster-Id", hex(cluster.value));
  return response;
}

bool allow_method(const net::HttpRequest& request, net::HttpReply& reply,
                  std::initializer_list<std::string_view> methods) {
  if (std::ranges::find(methods, request.method) != methods.end()) return true;
  reply.send(net::method_not_allowed(join(methods, ",")));
  return false;
}

}  // namespace fairlead::api_v2
