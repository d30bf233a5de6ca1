// Manages a cluster's authentication through etcd's Auth service. The client certificate authenticates as root.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "operator/member/member.h"

namespace fairlead::member {

Result<AuthState> read_auth_state(const std::shared_ptr<grpc::Channel>& channel, const std::string& password);
Status enable_auth(const std::shared_ptr<grpc::Channel>& channel, const std::string& password);
Status disable_auth(const std::shared_ptr<grpc::Channel>& channel);

}  // namespace fairlead::member
