#include "operator/member/registry.h"

#include <chrono>
#include <functional>

#include "base/text.h"
#include "operator/member/channel.h"
#include "operator/member/member.h"
#include "proto/rpc.grpc.pb.h"

namespace fairlead::member {
namespace {

using etcdserverpb::KV;

std::string size_key(const std::string& token) { return "/_etcd/registry/" + token + "/_config/size"; }

// Converts "http://host:1" to the gRPC target "host:1".
std::string address_of(const std::string& endpoint) {
  const size_t scheme = endpoint.find("://");
  return scheme == std::string::npos ? endpoint : endpoint.substr(scheme + 3);
}

Status ask(const std::vector<std::string>& endpoints,
           const std::function<grpc::Status(KV::Stub&, grpc::ClientContext*)>& call) {
  Status last = unavailable("no discovery endpoint is configured");
  for (const std::string& endpoint : endpoints) {
    const auto stub = KV::NewStub(open_channel(address_of(endpoint)));
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(kCallTimeoutMs));
    Status answer = to_status(call(*stub, &context));
    if (answer.is_ok()) return answer;
    last = Status(answer.code(), endpoint + ": " + std::string(answer.message()));
  }
  return last;
}

}  // namespace

Result<int> read_registry_size(const std::vector<std::string>& endpoints, const std::string& token) {
  etcdserverpb::RangeRequest request;
  request.set_key(size_key(token));
  etcdserverpb::RangeResponse reply;
  RETURN_IF_ERROR(ask(endpoints, [&](KV::Stub& kv, grpc::ClientContext* context) {
    reply.Clear();
    return kv.Range(context, request, &reply);
  }));
  if (reply.kvs().empty()) return 0;
  const std::string& text = reply.kvs(0).value();
  const int size = parse_integer<int>(text).value_or(0);
  if (size <= 0) {
    return invalid_argument(size_key(token) + " is \"" + text + "\", which is not a valid cluster size");
  }
  return size;
}

Status write_registry_size(const std::vector<std::string>& endpoints, const std::string& token, int size) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& absent = *request.add_compare();
  absent.set_key(size_key(token));
  absent.set_target(etcdserverpb::Compare::CREATE);
  absent.set_result(etcdserverpb::Compare::EQUAL);
  absent.set_create_revision(0);
  etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
  put.set_key(size_key(token));
  put.set_value(std::to_string(size));
  Status written = ask(endpoints, [&](KV::Stub& kv, grpc::ClientContext* context) {
    etcdserverpb::TxnResponse reply;
    return kv.Txn(context, request, &reply);
  });
  if (written.code() != Code::kPermissionDenied) return written;
  return {written.code(),
          "the discovery token has no cluster size, and the operator is not allowed to set it: create a token with the "
          "service's /new endpoint (" +
              std::string(written.message()) + ")"};
}

}  // namespace fairlead::member
