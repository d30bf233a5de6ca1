// Manages a cluster's authentication through etcd's Auth service. The client certificate authenticates as root.
#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "operator/member/member.h"

namespace fairlead::member {

// Returns whether authentication is enabled, and whether root can log in with `password`.
Result<AuthState> read_auth_state(const std::shared_ptr<grpc::Channel>& channel, const std::string& password);
// Creates the root user and role if necessary, sets root's password, and then enables authentication.
Status enable_auth(const std::shared_ptr<grpc::Channel>& channel, const std::string& password);
Status disable_auth(const std::shared_ptr<grpc::Channel>& channel);

}  // namespace fairlead::member
