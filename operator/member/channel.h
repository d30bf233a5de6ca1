// Helpers that all of the operator's gRPC calls share.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "base/status.h"
#include "operator/member/member.h"
#include "proto/grpc_channel.h"

namespace fairlead::member {

// Each reconciliation opens a new channel. A cached one could still be in reconnect backoff long after the member has
// recovered. `host` is the name to verify in the member's certificate.
inline std::shared_ptr<grpc::Channel> open_channel(const std::string& endpoint,
                                                   const Credentials* credentials = nullptr,
                                                   const std::string& host = "") {
  grpc::ChannelArguments arguments = proto::channel_arguments(endpoint.substr(0, endpoint.rfind(':')));
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  if (credentials == nullptr) {
    return grpc::CreateCustomChannel(endpoint, grpc::InsecureChannelCredentials(), arguments);
  }
  if (!host.empty()) arguments.SetSslTargetNameOverride(host);  // Pods are dialed by IP address.
  grpc::SslCredentialsOptions options{credentials->authorities, credentials->key, credentials->certificate};
  return grpc::CreateCustomChannel(endpoint, grpc::SslCredentials(options), arguments);
}

inline Status to_status(const grpc::Status& status) {
  return status.ok() ? Status() : Status(static_cast<Code>(status.error_code()), status.error_message());
}

}  // namespace fairlead::member
